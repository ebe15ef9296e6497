// Signed envelopes, checked by AWS's validator for Node.js.

import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer, globalAgent } from 'node:https';
import { createRequire } from 'node:module';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { KeySealer } from '../../../../../node/access/access-keys.ts';
import { confirmationCopy } from '../../../../../node/doors/sqs/sns/copies.ts';
import { Signatures } from '../../../../../node/doors/sqs/sns/signatures.ts';
import { createAuthority, createCertificate } from '../../../../support/certificates.ts';
import { callSns } from '../../../../support/sns-client.ts';
import { api, bodies, metadata, subscribe, topic, useWorld, world } from './world.ts';

const Validator = createRequire(import.meta.url)('sns-validator');

useWorld();

/** Starts an HTTPS proxy to the third node, because the validator fetches certificates only by HTTPS. Returns its host. */
async function startProxy(): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'warren-sns-'));
  createAuthority(folder, 'ca');
  createCertificate(folder, 'proxy', { authority: 'ca' });
  const [ca, cert, key] = ['ca.pem', 'proxy.pem', 'proxy.key'].map((name) => readFileSync(join(folder, name)));
  rmSync(folder, { recursive: true });
  const server = createServer({ cert, key }, async (request, response) => {
    const answer = await fetch(new URL(request.url!, world.urls[2]));
    response.writeHead(answer.status).end(await answer.text());
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  globalAgent.options.ca = ca;
  onTestFinished(() => {
    delete globalAgent.options.ca;
    server.close().closeAllConnections();
  });
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const validatorFor = (host: string) => {
  const validator = new Validator(new RegExp(`^${RegExp.escape(host)}$`));
  return promisify(validator.validate.bind(validator));
};
const keyNames = () =>
  [...metadata().parameters.parameters(null)]
    .map(({ name }) => name)
    .filter((name) => name.startsWith('sns_signing_key_'));

it('envelopes of both signature versions are valid, whichever node signs them or serves the certificate', async () => {
  const host = await startProxy();
  const validate = validatorFor(host);
  const key = await world.addSqsUser('signer', [{ vhost: '/', configure: '', write: '.*', read: '' }]);
  for (const [node, SignatureVersion] of ['1', '2'].entries()) {
    const name = `signed${SignatureVersion}`;
    const TopicArn = await topic(name, node === 0 ? {} : { SignatureVersion });
    await subscribe(TopicArn, name);
    const input = { TopicArn, Message: 'grüße\n"€"', ...(node === 0 && { Subject: 'hello' }) };
    await callSns(world.urls[node]!, 'Publish', input, key, world.cluster.clock.now(), {
      forwarded: `proto=https;host="${host}"`,
    });
    const envelope = JSON.parse((await bodies(name))[0]!);
    await expect(validate(envelope)).resolves.toMatchObject({ SignatureVersion });
    await expect(validate({ ...envelope, Message: 'changed' })).rejects.toThrow(/signature is invalid/);
    const pem = await (await fetch(new URL(new URL(envelope.SigningCertURL).pathname, world.urls[0]))).text();
    expect(new X509Certificate(pem).validToDate.getUTCFullYear()).toBe(9999);
  }
  expect(keyNames()).toHaveLength(1);
  expect((await fetch(new URL(`/SimpleNotificationService-${'0'.repeat(32)}.pem`, world.urls[0]))).status).toBe(404);
});

it('a confirmation is valid, also from a node that cannot open the stored key', async () => {
  const host = await startProxy();
  const before = keyNames().length;
  const signatures = new Signatures(world.contexts[0]!.admin, new KeySealer('another secret'), `https://${host}/`);
  const caller = { origin: 'http://publisher', principal: { user: 'guest', uid: null, tags: [] }, remoteAddress: '' };
  const named = { arn: 'arn:aws:sns:eu-west-1:000000000000:t', notes: { attributes: {} } };
  const { head } = await confirmationCopy(
    { signatures, wall: Date.now } as never,
    caller as never,
    named as never,
    'token',
  );
  await expect(validatorFor(host)(JSON.parse(`${head}`))).resolves.toMatchObject({ Type: 'SubscriptionConfirmation' });
  expect(keyNames()).toHaveLength(before + 1);
});

it('the API neither shows, exports nor changes a key', async () => {
  const path = `global-parameters/${keyNames()[0]}`;
  for (const list of ['global-parameters', 'definitions', 'definitions?secrets=true']) {
    const { status, body } = await api('GET', list);
    expect([status, JSON.stringify(body)]).toEqual([200, expect.not.stringContaining('sns_signing_key_')]);
  }
  for (const method of ['GET', 'PUT'])
    expect((await api(method, path, method === 'PUT' ? { value: {} } : undefined)).status).toBe(400);
});

it('a key is replaced when the cluster gets a secret, and when the key is deleted', async () => {
  const caller = { origin: 'http://publisher', principal: { user: 'guest', uid: null, tags: [] }, remoteAddress: '' };
  const signerWith = (secret: string) => {
    const signatures = new Signatures(world.contexts[0]!.admin, new KeySealer(secret), '');
    return async () => new URL((await signatures.sign({}, '2', caller as never)).SigningCertURL).pathname;
  };
  const unprotected = await signerWith('')();
  const sign = signerWith('a new secret');
  const path = await sign();
  expect(path).not.toBe(unprotected);
  const statusOf = async () => (await fetch(new URL(path, world.urls[0]))).status;
  expect(await statusOf()).toBe(200);
  expect((await api('DELETE', `global-parameters/sns_signing_key_${/[0-9a-f]{32}/.exec(path)}`)).status).toBe(204);
  expect(await statusOf()).toBe(404);
  expect(await sign()).not.toBe(path);
});
