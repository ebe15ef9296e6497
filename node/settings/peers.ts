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
    text('127.0.0.1', hostPattern, hostAllowed, 'address to listen on for other nodes; 0.0.0.0 for all of IPv4'),
  ),
  'peer.port': common(integer(0, 0, 65535, 'port for other nodes; default (0): the one in cluster.nodes, or 25672')),
  'peer.address': common(
    text(
      '',
      new RegExp(`^$|${addressPattern.source}`),
      'HOST:PORT',
      'address at which other nodes reach this one; default: its address in cluster.nodes, or peer.host and peer.port',
    ),
  ),
  'peer.tls.mode': common(
    choice(
      'off',
      ['off', 'optional', 'required'],
      'mutual TLS between nodes. optional: also connections without it, until all nodes have it; required: no others',
    ),
  ),
  'peer.tls.certificate.file': common(
    path('', "file with this node's certificate for other nodes; one of its names is node.name"),
  ),
  'peer.tls.key.file': common(path('', 'file with the key of that certificate')),
  'peer.tls.key.password': secret(
    '',
    /^[^\0]{0,1024}$/,
    'up to 1024 characters',
    'passphrase of the key in peer.tls.key.file, if it has one',
  ),
  'peer.tls.key.password.file': path('', 'file with peer.tls.key.password'),
  'peer.tls.ca.file': common(
    path('', 'file with the authorities that sign certificates of nodes; several while they change'),
  ),
  'peer.tls.crl.file': path(
    '',
    'file with lists of revoked certificates of nodes (PEM), one from each authority of peer.tls.ca.file; a list that is missing or out of date refuses its certificates',
  ),
  'peer.frame.bytes.max': bytes(64 * MiB, 4 * MiB, 512 * MiB, 'largest frame between nodes'),
  'peer.handshake.milliseconds': integer(
    5000,
    50,
    60_000,
    'timeout for another node to prove that it knows cluster.secret',
  ),
  'peer.redial.milliseconds': integer(
    20,
    1,
    60_000,
    'first wait before this node connects to another one again; each wait is twice as long as the last',
  ),
  'peer.redial.milliseconds.max': integer(
    1000,
    1,
    600_000,
    'longest wait before this node connects to another one again',
  ),
} as const satisfies Table;

export const transportLimits = (settings: Values<typeof peerSettings>): ClusterLimits['transport'] => ({
  frameBytesMax: settings['peer.frame.bytes.max'],
  handshakeMilliseconds: settings['peer.handshake.milliseconds'],
  redialMilliseconds: settings['peer.redial.milliseconds'],
  redialMillisecondsMax: settings['peer.redial.milliseconds.max'],
});
