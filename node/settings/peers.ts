// Settings: connections between nodes.

import type { ClusterLimits } from '../../cluster/index.ts';
import {
  addressPattern,
  bytes,
  choice,
  common,
  hostAllowed,
  hostPattern,
  integer,
  MiB,
  path,
  secret,
  type Table,
  text,
  type Values,
} from './spec.ts';

export const peerSettings = {
  'peer.host': common(
    text(
      '127.0.0.1',
      hostPattern,
      hostAllowed,
      'The address to listen on for connections from other nodes. 0.0.0.0 means all IPv4 addresses.',
    ),
  ),
  'peer.port': integer(
    0,
    0,
    65535,
    "The port for connections from other nodes. 0 means this node's port in cluster.nodes, or 25672 if cluster.nodes is empty.",
  ),
  'peer.address': text(
    '',
    new RegExp(`^$|${addressPattern.source}`),
    'HOST:PORT',
    "The address that other nodes use to reach this node. Defaults to this node's address in cluster.nodes, or else to peer.host and peer.port.",
  ),
  'peer.tls.mode': common(
    choice(
      'off',
      ['off', 'optional', 'required'],
      'Whether connections between nodes use mutual TLS, with the files in peer.tls.certificate.file, peer.tls.key.file and peer.tls.ca.file. The value optional also allows connections without TLS. Use optional while you add certificates, and switch to required once every node has a certificate.',
    ),
  ),
  'peer.tls.certificate.file': path(
    '',
    'A file with the certificate that this node presents to other nodes. One of the names in the certificate must equal node.name.',
  ),
  'peer.tls.key.file': path('', 'A file with the private key for the certificate in peer.tls.certificate.file.'),
  'peer.tls.key.password': secret(
    '',
    /^[^\0]{0,1024}$/,
    'up to 1024 characters',
    'The passphrase of the private key in peer.tls.key.file, if the key is encrypted.',
  ),
  'peer.tls.key.password.file': path('', 'A file that contains the value of peer.tls.key.password.'),
  'peer.tls.ca.file': path(
    '',
    'A file with the CA certificates that verify the certificates of other nodes. It can contain several CAs, for example during a CA rotation.',
  ),
  'peer.tls.crl.file': path(
    '',
    "A PEM file with certificate revocation lists for node certificates, one list from each CA in peer.tls.ca.file. If a CA's list is missing or expired, all certificates from that CA are rejected.",
  ),
  'peer.frame.bytes.max': bytes(64 * MiB, 4 * MiB, 512 * MiB, 'The maximum size of a frame sent between nodes.'),
  'peer.handshake.milliseconds': integer(
    5000,
    50,
    60_000,
    'The time that another node has to authenticate with cluster.secret after it connects.',
  ),
  'peer.redial.milliseconds': integer(
    20,
    1,
    60_000,
    'The initial delay before this node reconnects to another node. The delay doubles after each failed attempt.',
  ),
  'peer.redial.milliseconds.max': integer(
    1000,
    1,
    600_000,
    'The maximum delay between attempts to reconnect to another node.',
  ),
} as const satisfies Table;

export const transportLimits = (settings: Values<typeof peerSettings>): ClusterLimits['transport'] => ({
  frameBytesMax: settings['peer.frame.bytes.max'],
  handshakeMilliseconds: settings['peer.handshake.milliseconds'],
  redialMilliseconds: settings['peer.redial.milliseconds'],
  redialMillisecondsMax: settings['peer.redial.milliseconds.max'],
});
