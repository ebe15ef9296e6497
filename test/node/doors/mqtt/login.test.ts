// The user and the client id of a client with a certificate.

import { expect, it } from 'vitest';
import { alternativeNamesOf } from '../../../../cluster/os/certificate.ts';
import { mqttOptions } from '../../../../node/doors/mqtt/door.ts';
import { loginOf } from '../../../../node/doors/mqtt/login.ts';
import { defaultSettings } from '../../../../node/settings/index.ts';

const alternativeNames = alternativeNamesOf(
  'DNS:one.example, IP Address:127.0.0.1, URI:"urn:a\\u002c DNS:forged", DNS:two.example, email:a@b.example',
);
const certificate = { subject: 'CN=meter,O=shop', commonName: 'meter', alternativeNames };

function login(clientId: string, settings: object) {
  const options = mqttOptions({ ...defaultSettings(), 'mqtt.certificate.login': 'on', ...settings });
  return loginOf({ clientId, userName: null, password: null, properties: {} } as never, certificate, options, {
    hasUser: () => false,
  });
}

it.each([
  ['subject', 'CN=meter,O=shop'],
  ['common-name', 'meter'],
  ['dns', 'one.example'],
  ['dns:1', 'two.example'],
  ['dns:2', ''],
  ['uri', 'urn:a, DNS:forged'],
  ['email:0', 'a@b.example'],
])('the field %s names the user %j', (field, user) => {
  expect(login('c', { 'tls.login.name': field })).toMatchObject({ user, password: null });
});

it('the client id must equal the chosen field, if the certificate has it', () => {
  const check = (field: string) => ({ 'mqtt.certificate.client.id': field });
  expect(login('two.example', check('dns:1'))).toMatchObject({ mechanism: 'EXTERNAL' });
  for (const id of ['one.example', '']) expect(login(id, check('dns:1'))).toMatchObject({ reason: 0x85 });
  expect(login('any', check('dns:2'))).toMatchObject({ mechanism: 'EXTERNAL' });
});
