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
      'name of this node; default: its name in cluster.nodes, or n and its number',
    ),
  ),
  'node.number': integer(
    0,
    0,
    99,
    'number of this node; default (0): the number that cluster.nodes gives to node.name, or 1',
  ),
  'node.zone': common(
    text(
      '',
      /^$|^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/,
      nameAllowed,
      'a name that the nodes of one rack or availability zone share: the replicas of a queue are in as many zones as there are, once every node has one',
    ),
  ),
  'cluster.name': text('warren', namePattern, nameAllowed, 'name of the cluster, the same on all its nodes'),
  'cluster.nodes': common(
    list(
      [],
      7,
      memberPattern,
      'NUMBER=NAME@HOST:PEERPORT, separated by commas',
      'all nodes of a new cluster, the same on each of them: 1=n1@host1:25672,2=n2@host2:25672,…; empty: this node alone',
    ),
  ),
  'cluster.join': common(
    list(
      [],
      16,
      addressPattern,
      'HOST:PEERPORT, separated by commas',
      'any nodes of a running cluster that this node joins; in place of cluster.nodes, for a node with an empty data folder',
    ),
  ),
  'cluster.replaces': text(
    '',
    /^$|^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/,
    'name or number of a node of the cluster',
    'with cluster.join: the node whose place this one takes; that one leaves the cluster',
  ),
  'cluster.rescue': choice(
    '',
    ['', 'accept-loss'],
    'accept-loss: most other nodes are lost permanently. This node starts alone and rejects clients, so that warren backup can read its data. It can never rejoin its cluster',
  ),
  'cluster.rescue.process': integer(1, 1, 64, 'with cluster.rescue: the process to start, if the node has several'),
  'cluster.secret': common(
    secret(
      '',
      /^$|^\S{16,256}$/,
      '16 to 256 characters without spaces',
      'shared secret by which nodes know each other, the same on all; needed as soon as there are two',
    ),
  ),
  'cluster.secret.file': common(path('', 'file with cluster.secret')),
  'cluster.secret.next': secret(
    '',
    /^$|^\S{16,256}$/,
    '16 to 256 characters without spaces',
    'the secret that replaces cluster.secret soon: nodes that have it already are let in',
  ),
  'cluster.secret.next.file': path('', 'file with cluster.secret.next'),
  'cluster.secret.previous': secret(
    '',
    /^$|^\S{16,256}$/,
    '16 to 256 characters without spaces',
    'the secret before cluster.secret: nodes that still have it are let in, and what it protects is sealed with the new one',
  ),
  'cluster.secret.previous.file': path('', 'file with cluster.secret.previous'),
  'data.folder': common(path('./data', 'folder for data; the node makes one of its own name in it', /^[^\0]+$/)),
  'default.user': common(
    text('guest', /^[^\0:]{1,255}$/, '1 to 255 characters, no colon', 'user that a new cluster begins with'),
  ),
  'default.password': common(secret('guest', /^[^\0]{1,255}$/, '1 to 255 characters', 'password of default.user')),
  'default.password.file': common(path('', 'file with default.password')),
  'password.length.min': integer(1, 1, 255, 'characters that a new password of a user needs'),
  'password.pattern': text(
    '',
    /^[^\0]{0,1024}$/,
    'a regular expression',
    'what a new password of a user must match, such as [0-9]',
  ),
  'default.vhost': text(
    '/',
    /^[^\0]{1,255}$/,
    '1 to 255 characters',
    'virtual host that a new cluster begins with, beside "/"',
  ),
  'default.queue.type': choice(
    'classic',
    ['classic', 'quorum'],
    'type of a durable queue that is declared without one, unless its virtual host has a default_queue_type',
  ),
  'definitions.file': common(
    path(
      '',
      'JSON file of definitions (virtual hosts, users, queues, ...), or a folder of them, that the cluster takes in before it serves clients, and again after a change',
    ),
  ),
  'loopback.users': list(
    ['guest'],
    16,
    /^[^\0,]{1,255}$/,
    'user names, separated by commas',
    'users that may connect from this machine only',
  ),
  'log.level': common(
    choice(
      'info',
      ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'],
      'least severe log line that is written',
    ),
  ),
  'log.format': common(choice('json', ['json', 'pretty'], 'json: one object on each line; pretty: for people')),
  'log.waiting.bytes': bytes(
    1 * MiB,
    0,
    1 * GiB,
    'log lines kept in memory while the reader of the log is slow; further lines are dropped and counted',
  ),
  'stop.milliseconds': integer(10_000, 100, 600_000, 'longest time for a clean stop; then the process ends anyway'),
} as const satisfies Table;
