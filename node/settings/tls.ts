// Settings: TLS, the same for all doors. Each door has a port of its own for it.

import { choice, common, integer, path, secret, type Table, text } from './spec.ts';

/** A field of a client's certificate. It may be empty only if its default is. */
export const certificateField = (value: string, doc: string) =>
  text(
    value,
    new RegExp(`^(subject|common-name|(dns|email|uri)(:[0-9]{1,3})?)${value === '' ? '?' : ''}$`),
    'subject, common-name, dns, email or uri, with an optional index (dns:1 selects the second DNS name)',
    doc,
  );

export const tlsSettings = {
  'tls.certificate.file': common(
    path(
      '',
      "A file with the node's TLS certificate and any intermediate certificates. Required if a TLS port, such as amqp.tls.port or http.tls.port, is enabled.",
    ),
  ),
  'tls.key.file': common(
    path(
      '',
      'A file with the private key for the certificate in tls.certificate.file. Required if a TLS port is enabled.',
    ),
  ),
  'tls.key.password': secret(
    '',
    /^[^\0]{0,1024}$/,
    'up to 1024 characters',
    'The passphrase of the private key in tls.key.file, if the key is encrypted.',
  ),
  'tls.key.password.file': path('', 'A file that contains the value of tls.key.password.'),
  'tls.ca.file': path(
    '',
    'A file with the CA certificates that verify the certificates of AMQP, Kafka, MQTT, STOMP and Redis clients. If empty, the node does not request client certificates.',
  ),
  'tls.crl.file': path(
    '',
    "A PEM file with certificate revocation lists for client certificates, one list from each CA in tls.ca.file. If a CA's list is missing or expired, all certificates from that CA are rejected.",
  ),
  'tls.clients': choice(
    'optional',
    ['optional', 'required'],
    'Whether AMQP, Kafka, MQTT, STOMP and Redis clients that use TLS must present a certificate signed by a CA in tls.ca.file.',
  ),
  'tls.clients.depth': integer(
    100,
    0,
    255,
    "The maximum number of intermediate CAs in a client's certificate chain. A value below 100 disables TLS session resumption.",
  ),
  'tls.login.name': certificateField(
    'subject',
    'The field of a client certificate that provides the user name: the full subject (CN=client,O=shop), the common name (client), or a subject alternative name.',
  ),
  'tls.version.min': choice('1.2', ['1.2', '1.3'], 'The minimum TLS version that clients may use.'),
} as const satisfies Table;
