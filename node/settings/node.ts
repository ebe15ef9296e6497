// Settings: the node itself, and the cluster that it belongs to.

import {
  addressPattern,
  bytes,
  choice,
  common,
  GiB,
  integer,
  list,
  MiB,
  memberPattern,
  nameAllowed,
  namePattern,
  path,
  secret,
  type Table,
  text,
} from './spec.ts';

export const nodeSettings = {
  'node.name': common(
    text(
      '',
      new RegExp(`^$|${namePattern.source}`),
      nameAllowed,
      "The name of this node. Defaults to the name that cluster.nodes lists for node.number, or else to n followed by the node's number, such as n1.",
    ),
  ),
  'node.number': integer(
    0,
    0,
    99,
    'The number that identifies this node in the cluster. With 0, the node looks up its number by node.name in cluster.nodes, or uses 1 if cluster.nodes is empty.',
  ),
  'node.zone': common(
    text(
      '',
      /^$|^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/,
      nameAllowed,
      "The rack or availability zone that this node runs in. Once every node has a zone, each queue's replicas are spread across as many zones as possible.",
    ),
  ),
  'cluster.name': text('warren', namePattern, nameAllowed, 'The name of the cluster. Must be the same on all nodes.'),
  'cluster.nodes': common(
    list(
      [],
      7,
      memberPattern,
      'NUMBER=NAME@HOST:PEERPORT, separated by commas',
      'All nodes of a new cluster, such as 1=n1@host1:25672,2=n2@host2:25672,3=n3@host3:25672; the list must be the same on every node. If both this and cluster.join are empty, the node runs as a single-node cluster.',
    ),
  ),
  'cluster.join': list(
    [],
    16,
    addressPattern,
    'HOST:PEERPORT, separated by commas',
    'The addresses of one or more nodes of a running cluster that this node should join. Use it instead of cluster.nodes, on a node with an empty data directory.',
  ),
  'cluster.replaces': text(
    '',
    /^$|^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/,
    'the name or number of a node in the cluster',
    'The existing node that this node replaces when it joins with cluster.join. The replaced node is removed from the cluster.',
  ),
  'cluster.rescue': choice(
    '',
    ['', 'accept-loss'],
    'Set this to accept-loss only if a majority of the nodes is permanently lost. With accept-loss, the node starts without the other nodes so that you can save its data with warren backup. The node rejects clients and can never rejoin its cluster.',
  ),
  'cluster.rescue.process': integer(
    1,
    1,
    64,
    'When cluster.rescue is set, a node that has several processes starts only one of them. This setting selects the process by its number.',
  ),
  'cluster.secret': secret(
    '',
    /^$|^\S{16,256}$/,
    '16 to 256 characters without spaces',
    'The shared secret that nodes use to authenticate each other. It must be the same on all nodes, and is required if the cluster has more than one node.',
  ),
  'cluster.secret.file': common(
    path(
      '',
      'A file that contains cluster.secret, the shared secret that nodes use to authenticate each other. The secret must be the same on all nodes.',
    ),
  ),
  'cluster.secret.next': secret(
    '',
    /^$|^\S{16,256}$/,
    '16 to 256 characters without spaces',
    'The new secret during a rotation of cluster.secret. This node also accepts nodes that already use the new secret.',
  ),
  'cluster.secret.next.file': path('', 'A file that contains the value of cluster.secret.next.'),
  'cluster.secret.previous': secret(
    '',
    /^$|^\S{16,256}$/,
    '16 to 256 characters without spaces',
    'The old secret during a rotation of cluster.secret. This node still accepts nodes that use the old secret. Data that was encrypted with the old secret is re-encrypted with the current secret.',
  ),
  'cluster.secret.previous.file': path('', 'A file that contains the value of cluster.secret.previous.'),
  'data.folder': common(
    path(
      './data',
      'The directory for stored data. The node creates a subdirectory in it that is named after the node.',
      /^[^\0]+$/,
    ),
  ),
  'default.user': common(
    text(
      'guest',
      /^[^\0:]{1,255}$/,
      '1 to 255 characters without a colon',
      'The name of the administrator user that is created when a new cluster first starts.',
    ),
  ),
  'default.password': secret(
    'guest',
    /^[^\0]{1,255}$/,
    '1 to 255 characters',
    'The password of default.user, the administrator that is created when a new cluster first starts.',
  ),
  'default.password.file': common(
    path(
      '',
      'A file that contains default.password, the password of the administrator that is created when a new cluster first starts.',
    ),
  ),
  'password.length.min': integer(1, 1, 255, 'The minimum number of characters in a new user password.'),
  'password.pattern': text(
    '',
    /^[^\0]{0,1024}$/,
    'a regular expression',
    'A regular expression that new user passwords must match, such as [0-9] to require a digit.',
  ),
  'default.vhost': text(
    '/',
    /^[^\0]{1,255}$/,
    '1 to 255 characters',
    'A virtual host that is created, in addition to "/", when a new cluster first starts.',
  ),
  'default.queue.type': choice(
    'classic',
    ['classic', 'quorum'],
    "The type of a durable queue that is declared without a type. A virtual host's default_queue_type takes precedence.",
  ),
  'definitions.file': path(
    '',
    'A JSON file of definitions (virtual hosts, users, queues and so on), or a directory of such files, that the cluster imports before it serves clients. The definitions are imported again whenever the files change.',
  ),
  'loopback.users': list(
    ['guest'],
    16,
    /^[^\0,]{1,255}$/,
    'user names, separated by commas',
    "The users that may connect only from the node's own machine (localhost).",
  ),
  'log.level': common(
    choice(
      'info',
      ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'],
      'The minimum severity of the messages that the node logs.',
    ),
  ),
  'log.format': choice(
    'json',
    ['json', 'pretty'],
    "The format of the node's log output: json writes one JSON object per line, and pretty writes human-readable text.",
  ),
  'log.waiting.bytes': bytes(
    1 * MiB,
    0,
    1 * GiB,
    'The amount of log output that is buffered in memory when the program that reads it is slow. When the buffer is full, further lines are dropped and counted.',
  ),
  'stop.milliseconds': integer(
    10_000,
    100,
    600_000,
    'The time limit for a graceful shutdown. After this time, the process exits even if the shutdown is incomplete.',
  ),
} as const satisfies Table;
