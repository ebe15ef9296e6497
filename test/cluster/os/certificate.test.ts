// Names in certificates: as Node.js gives them, and as RabbitMQ 3.10 wrote them for the same certificates.

import { expect, it } from 'vitest';
import { namesOf } from '../../../cluster/os/certificate.ts';

it('names a client as RabbitMQ does, and as the first release did', () => {
  const subject = [
    'C=DE',
    'postalCode=10115',
    'street=Weg 1',
    String.raw`O=Müller\, Söhne \+ Co ~ x`,
    'OU=a',
    String.raw`OU=b\\c + UID=u1`,
    'GN=Jörg',
    'SN=Müller',
    'title=Dr',
    'serialNumber=42',
    'emailAddress=a@b.de',
    String.raw`CN=Smith\, John`,
    'CN=client',
    '1.3.6.1.4.1.99999.1=odd',
  ];
  const { released, ...names } = namesOf(subject.join('\n'));
  expect(names).toEqual({
    subject:
      String.raw`1.3.6.1.4.1.99999.1=odd,CN=client,CN=Smith\, John,EMAILADDRESS=a@b.de,SERIALNUMBER=42,TITLE=Dr,SN=M\C3\BCller,GIVENNAME=J\C3\B6rg,` +
      String.raw`OU=b\\c+UID=u1,OU=a,O=M\C3\BCller\, S\C3\B6hne \+ Co \7E x,2.5.4.9=Weg 1,2.5.4.17=10115,C=DE`,
    commonName: 'Smith, John,client',
  });
  expect(released).toEqual({ subject: subject.toReversed().join(','), commonName: 'client' });
  expect(namesOf('O=shop')).toMatchObject({ subject: 'O=shop', commonName: '' });
});
