// Settings: TLS, the same for all doors. Each door has a port of its own for it.

import { choice, common, integer, path, secret, type Table, text } from './spec.ts';

/** A field of a client's certificate. It may be empty only if its default is. */
export const certificateField = (value: string, doc: string) =>
  text(
    value,
    new RegExp(`^(subject|common-name|(dns|email|uri)(:[0-9]{1,3})?)${value === '' ? '?' : ''}$`),
    'subject, common-name, dns, email or uri; dns:1 is the second DNS name',
    doc,
  );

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
  'tls.clients.depth': integer(
    100,
    0,
    255,
    "maximum number of intermediate authorities in a client's certificate chain. Below 100, TLS sessions are not resumed",
  ),
  'tls.login.name': certificateField(
    'subject',
    "the field of a client's certificate that names its user: the subject (CN=client,O=shop), its common name (client), or a subject alternative name",
  ),
  'tls.version.min': choice('1.2', ['1.2', '1.3'], 'oldest version of TLS that clients may use'),
} as const satisfies Table;
