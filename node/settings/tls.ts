// Settings: TLS, the same for all doors. Each door has a port of its own for it.

import { choice, common, path, secret, type Table } from './spec.ts';

export const tlsSettings = {
  'tls.certificate.file': common(
    path(
      '',
      "file with the node's certificate and its intermediate certificates; needed with a port for TLS, such as amqp.tls.port or http.tls.port",
    ),
  ),
  'tls.key.file': common(path('', 'file with the key of that certificate; needed with a port for TLS')),
  'tls.key.password': secret(
    '',
    /^[^\0]{0,1024}$/,
    'up to 1024 characters',
    'passphrase of the key in tls.key.file, if it has one',
  ),
  'tls.key.password.file': path('', 'file with tls.key.password'),
  'tls.ca.file': common(
    path(
      '',
      'file with authorities that sign certificates of AMQP, Kafka, MQTT, STOMP and Redis clients; without it clients show none',
    ),
  ),
  'tls.crl.file': path(
    '',
    'file with lists of revoked certificates of clients (PEM), one from each authority of tls.ca.file; a list that is missing or out of date refuses its certificates',
  ),
  'tls.clients': common(
    choice(
      'optional',
      ['optional', 'required'],
      'whether AMQP, Kafka, MQTT, STOMP and Redis clients that use TLS must show a certificate that an authority of tls.ca.file has signed',
    ),
  ),
  'tls.login.name': choice(
    'subject',
    ['subject', 'common-name'],
    "which name in a client's certificate is the user of a login by EXTERNAL: the whole subject (CN=client,O=shop) or its common name (client)",
  ),
  'tls.version.min': choice('1.2', ['1.2', '1.3'], 'oldest version of TLS that clients may use'),
} as const satisfies Table;
