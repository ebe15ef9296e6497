// The table of rights: each operation, the users who may ask for it, and the requests that do so. Every door asks this table, and tests call each
// entry. Pure.
//
//   requests   what the entries name                             who the user is
//   api        routes below /api/                                name and password, or the web UI's session
//   messages   routes below /api/ for programs                   the same
//   http       all other routes of the HTTP port                 the same
//   sqs, sns   operations of Amazon SQS and SNS                  access key
//   cli        commands of `warren`, which ask the routes above  name and password
//
// A route, SQS operation or command without an entry here does not work: add it to the row of its operation, or add a row. AMQP and other protocols
// with connections name what their clients send themselves, by the operations of this table (`rights` in `doors/door.ts`); the broker asks it for them.
//
// Two rules apply to all rows. An operation in a virtual host requires permissions in that virtual host. And every login obeys `loopback.users`: these users
// can connect only from the node's own machine, and a browser must have used the machine's address or `localhost`.

/** By RabbitMQ's rules, `administrator` includes all others, `monitoring` and `policymaker` include `management`. */
export type Tag = 'management' | 'monitoring' | 'policymaker' | 'administrator';
/** A user's permission for a name, by one of the three patterns. */
export type Right = 'configure' | 'write' | 'read';
/** `target`: the exchange that something is forwarded to. `destination` and `source`: the ends of a binding. */
export type Thing = 'queue' | 'exchange' | 'target' | 'destination' | 'source';
export type RequestKind = 'api' | 'messages' | 'http' | 'sqs' | 'sns' | 'cli';

export interface Operation {
  /** `anybody`: without a login. `user`: any user; with a tag: the users that have it. */
  readonly who: 'anybody' | 'user' | Tag;
  /** The permissions that the operation requires on queues and exchanges. `any`: one of the three is enough. */
  readonly on: { readonly [T in Thing]?: Right | 'any' };
  /** True if web pages of other sites may send this request: it changes nothing, and browsers hide the answer from such pages. */
  readonly isOpenToPages: boolean;
  readonly requests: { readonly [K in RequestKind]?: readonly string[] };
}

type Row<O> = Pick<Operation, 'who' | 'requests'> & { readonly on?: O };

const look = <const O extends Operation['on'] = Record<never, never>>({ who, on, requests }: Row<O>) => ({
  who,
  on: (on ?? {}) as O,
  isOpenToPages: true,
  requests,
});
const change = <const O extends Operation['on'] = Record<never, never>>(row: Row<O>) => ({
  ...look(row),
  isOpenToPages: false,
});

/** The manual shows these names. */
export const operations = {
  // -- messages --
  'publish messages': change({
    who: 'user',
    on: { exchange: 'write' },
    requests: {
      api: ['POST exchanges/:vhost/:exchange/publish'],
      messages: ['POST queues/:vhost/:queue/messages', 'POST queues/:vhost/:queue/batch'],
      sqs: ['SendMessage', 'SendMessageBatch'],
      sns: ['Publish', 'PublishBatch'],
      cli: ['publish'],
    },
  }),
  'receive messages': change({
    who: 'user',
    on: { queue: 'read' },
    requests: {
      api: ['POST queues/:vhost/:queue/get'],
      messages: ['POST queues/:vhost/:queue/receive'],
      sqs: ['ReceiveMessage'],
      cli: ['consume'],
    },
  }),
  'settle received messages': change({
    who: 'user',
    on: { queue: 'read' },
    requests: {
      messages: ['POST queues/:vhost/:queue/ack', 'POST queues/:vhost/:queue/nack', 'POST queues/:vhost/:queue/extend'],
      sqs: ['DeleteMessage', 'DeleteMessageBatch', 'ChangeMessageVisibility', 'ChangeMessageVisibilityBatch'],
    },
  }),
  'look at waiting messages': look({
    who: 'user',
    on: { queue: 'read' },
    requests: {
      messages: [
        'GET queues/:vhost/:queue/messages',
        'GET queues/:vhost/:queue/find',
        'GET topics/:vhost/:topic/find',
        'GET queues/:vhost/:queue/schemas/:schema',
        'GET topics/:vhost/:topic/schemas/:schema',
      ],
      cli: ['get', 'find'],
    },
  }),
  'delete waiting messages': change({
    who: 'user',
    on: { queue: 'read' },
    requests: {
      api: ['DELETE queues/:vhost/:queue/contents'],
      sqs: ['PurgeQueue'],
      cli: ['purge'],
    },
  }),
  'move messages to other queues': change({
    who: 'user',
    on: { queue: 'read', target: 'write' },
    requests: {
      api: ['POST queues/:vhost/:queue/move', 'POST queues/:vhost/:queue/replay', 'POST queues/:vhost/:queue/redrive'],
      sqs: ['StartMessageMoveTask'],
      cli: ['redrive start', 'replay'],
    },
  }),
  'stop moving messages': change({
    who: 'user',
    on: { queue: 'read' },
    requests: {
      api: ['DELETE queues/:vhost/:queue/redrive'],
      sqs: ['CancelMessageMoveTask'],
      cli: ['redrive cancel'],
    },
  }),

  // -- queues, exchanges, bindings --
  'declare and delete queues': change({
    who: 'user',
    on: { queue: 'configure' },
    requests: {
      api: [
        'PUT queues/:vhost/:queue',
        'DELETE queues/:vhost/:queue',
        'PUT stream/super-streams/:vhost/:stream',
        'PUT topics/:vhost/:topic',
        'DELETE topics/:vhost/:topic',
        'DELETE mqtt-sessions/:vhost/:client',
      ],
      sqs: [
        'CreateQueue',
        'DeleteQueue',
        'SetQueueAttributes',
        'TagQueue',
        'UntagQueue',
        'AddPermission',
        'RemovePermission',
      ],
      cli: [
        'queues declare',
        'queues delete',
        'streams declare',
        'streams delete',
        'topics create',
        'topics change',
        'topics delete',
      ],
    },
  }),
  'declare a queue with a dead-letter exchange': change({
    who: 'user',
    on: { queue: 'read', target: 'write' },
    requests: {},
  }),
  'declare and delete exchanges': change({
    who: 'user',
    on: { exchange: 'configure' },
    requests: {
      api: ['PUT exchanges/:vhost/:exchange', 'DELETE exchanges/:vhost/:exchange'],
      sns: [
        'CreateTopic',
        'DeleteTopic',
        'SetTopicAttributes',
        'TagResource',
        'UntagResource',
        'AddPermission',
        'RemovePermission',
      ],
      cli: ['exchanges declare', 'exchanges delete'],
    },
  }),
  'declare an exchange with an alternate exchange': change({
    who: 'user',
    on: { exchange: 'read', target: 'write' },
    requests: {},
  }),
  'bind and unbind': change({
    who: 'user',
    on: { destination: 'write', source: 'read' },
    requests: {
      api: [
        'POST bindings/:vhost/e/:source/q/:name',
        'DELETE bindings/:vhost/e/:source/q/:name/:key',
        'POST bindings/:vhost/e/:source/e/:name',
        'DELETE bindings/:vhost/e/:source/e/:name/:key',
      ],
      sns: ['Subscribe', 'ConfirmSubscription', 'SetSubscriptionAttributes', 'Unsubscribe'],
      cli: ['bindings add', 'bindings delete'],
    },
  }),
  'ask for one queue': look({
    who: 'user',
    on: { queue: 'any' },
    requests: {
      messages: ['GET topics/:vhost/:topic/partitions'],
      sqs: [
        'GetQueueUrl',
        'GetQueueAttributes',
        'ListQueues',
        'ListQueueTags',
        'ListDeadLetterSourceQueues',
        'ListMessageMoveTasks',
      ],
    },
  }),
  'ask for one exchange': look({
    who: 'user',
    on: { exchange: 'any' },
    requests: {
      sns: [
        'ListTopics',
        'GetTopicAttributes',
        'ListTagsForResource',
        'ListSubscriptions',
        'ListSubscriptionsByTopic',
        'GetSubscriptionAttributes',
      ],
    },
  }),
  'view queues, exchanges and bindings': look({
    who: 'management',
    requests: {
      api: [
        'GET queues',
        'GET queues/:vhost',
        'GET queues/:vhost/:queue',
        'GET queues/:vhost/:queue/bindings',
        'GET topics',
        'GET topics/:vhost',
        'GET topics/:vhost/:topic',
        'GET queues/:vhost/:queue/redrive',
        'GET dead-letters',
        'GET exchanges',
        'GET exchanges/:vhost',
        'GET exchanges/:vhost/:exchange',
        'GET exchanges/:vhost/:exchange/destinations',
        'GET exchanges/:vhost/:exchange/bindings/source',
        'GET exchanges/:vhost/:exchange/bindings/destination',
        'GET consumer-groups',
        'GET consumer-groups/:vhost',
        'GET consumer-groups/:vhost/:group',
        'GET transactions',
        'GET transactions/:vhost',
        'GET mqtt-sessions',
        'GET mqtt-sessions/:vhost',
        'GET mqtt-sessions/:vhost/:client',
        'GET bindings',
        'GET bindings/:vhost',
        'GET bindings/:vhost/e/:source/q/:name',
        'GET bindings/:vhost/e/:source/q/:name/:key',
        'GET bindings/:vhost/e/:source/e/:name',
        'GET bindings/:vhost/e/:source/e/:name/:key',
      ],
      cli: [
        'queues list',
        'queues show',
        'streams list',
        'streams show',
        'topics list',
        'topics show',
        'groups list',
        'groups show',
        'transactions list',
        'exchanges list',
        'bindings list',
        'redrive status',
        'top queues',
      ],
    },
  }),
  'move and delete consumer groups': change({
    who: 'user',
    on: { queue: 'read' },
    requests: {
      api: ['POST consumer-groups/:vhost/:group/offsets', 'DELETE consumer-groups/:vhost/:group'],
      cli: ['groups reset', 'groups delete'],
    },
  }),
  'abort the transaction of a Kafka producer': change({
    who: 'administrator',
    requests: { api: ['POST transactions/:vhost/abort'], cli: ['transactions abort'] },
  }),

  // -- connections --
  'connect, and use channels': change({
    who: 'user',
    requests: {},
  }),
  'view connections, channels and consumers': look({
    who: 'management',
    requests: {
      api: [
        'GET connections',
        'GET connections/:connection',
        'GET connections/:connection/channels',
        'GET connections/username/:user',
        'GET channels',
        'GET channels/:channel',
        'GET consumers',
        'GET consumers/:vhost',
        'GET vhosts/:vhost/connections',
        'GET vhosts/:vhost/channels',
      ],
      cli: ['connections list', 'top connections'],
    },
  }),
  'close connections': change({
    who: 'management',
    requests: {
      api: ['DELETE connections/:connection', 'DELETE connections/username/:user'],
      cli: ['connections close'],
    },
  }),

  // -- the cluster --
  'check the health of a node': look({
    who: 'anybody',
    requests: {
      http: ['GET /health', 'GET /health/live', 'GET /health/ready'],
      cli: ['health'],
    },
  }),
  'read metrics': look({ who: 'anybody', requests: { http: ['GET /metrics'] } }),
  'read per-object metrics': look({
    who: 'monitoring',
    requests: { http: ['GET /metrics/per-object', 'GET /metrics/detailed'] },
  }),
  'list the nodes': look({
    who: 'anybody',
    requests: {
      http: ['GET /cluster'],
      cli: ['cluster status', 'cluster join', 'cluster replace'],
    },
  }),
  'open the web UI, sign in and out': look({ who: 'anybody', requests: { http: ['GET /'] } }),
  'view live statistics': look({ who: 'management', requests: { http: ['GET /ui/live'] } }),
  'view the cluster status': look({
    who: 'management',
    requests: {
      api: [
        'GET overview',
        'GET findings',
        'GET cluster-name',
        'GET upgrade',
        'GET replication',
        'GET nodes',
        'GET nodes/:node',
        'GET nodes/:node/memory',
        'GET deprecated-features',
        'GET deprecated-features/used',
        'GET extensions',
        'GET feature-flags',
        'GET openapi',
        'GET whoami',
        'GET aliveness-test/:vhost',
        'GET healthchecks/node',
        'GET healthchecks/node/:node',
        'GET health/checks/:check',
        'GET health/checks/:check/:about',
        'GET health/checks/certificate-expiration/:within/:unit',
        'GET health/checks/quorum-queues-without-elected-leaders/vhost/:vhost/pattern/:pattern',
      ],
      cli: ['status', 'version', 'upgrade status'],
    },
  }),
  'run cluster diagnostics': look({
    who: 'monitoring',
    requests: {
      api: [
        'GET checkup',
        'GET message-balance',
        'GET nodes/:node/drain',
        'GET auth/attempts/:node',
        'GET health/checks/quorum-queues-without-elected-leaders/all-vhosts/pattern/:pattern',
      ],
      cli: ['doctor'],
    },
  }),
  'drain a node': change({
    who: 'administrator',
    requests: {
      api: ['PUT nodes/:node/drain', 'DELETE nodes/:node/drain'],
      cli: ['drain'],
    },
  }),
  'remove a node': change({
    who: 'administrator',
    requests: {
      http: ['POST /cluster/nodes/:node/leave'],
      cli: ['cluster leave'],
    },
  }),
  'change the replication factor': change({
    who: 'administrator',
    requests: { api: ['PUT replication'], cli: ['cluster replication'] },
  }),
  "rebuild a node's replica": change({
    who: 'administrator',
    requests: {
      http: ['POST /groups/:group/rebuild'],
      cli: ['rebuild'],
    },
  }),
  'change cluster-wide settings': change({
    who: 'administrator',
    requests: {
      api: [
        'PUT cluster-name',
        'PUT feature-flags/:name/enable',
        'POST rebalance/queues',
        'PUT global-parameters/:name',
        'DELETE global-parameters/:name',
      ],
      cli: ['upgrade hold', 'upgrade finish'],
    },
  }),

  // -- users, virtual hosts, policies --
  'view virtual hosts': look({
    who: 'management',
    requests: {
      api: ['GET vhosts', 'GET vhosts/:vhost', 'GET vhost-limits', 'GET vhost-limits/:vhost'],
      cli: ['vhosts list'],
    },
  }),
  'change virtual hosts': change({
    who: 'administrator',
    requests: {
      api: [
        'PUT vhosts/:vhost',
        'DELETE vhosts/:vhost',
        'PUT vhost-limits/:vhost/:limit',
        'DELETE vhost-limits/:vhost/:limit',
      ],
      cli: ['vhosts add', 'vhosts delete'],
    },
  }),
  'view users and permissions': look({
    who: 'administrator',
    requests: {
      api: [
        'GET users',
        'GET users/without-permissions',
        'GET users/:user',
        'GET users/:user/permissions',
        'GET users/:user/topic-permissions',
        'GET users/:user/access-keys',
        'GET user-limits',
        'GET user-limits/:user',
        'GET permissions',
        'GET permissions/:vhost/:user',
        'GET topic-permissions',
        'GET topic-permissions/:vhost/:user',
        'GET topic-permissions/:vhost/:user/:exchange',
        'GET vhosts/:vhost/permissions',
        'GET vhosts/:vhost/topic-permissions',
        'GET changes',
        'GET audit',
      ],
      cli: ['users list', 'permissions list', 'limits list', 'audit'],
    },
  }),
  'change users and permissions': change({
    who: 'administrator',
    requests: {
      api: [
        'PUT users/:user',
        'DELETE users/:user',
        'POST users/bulk-delete',
        'POST users/:user/access-keys',
        'DELETE users/:user/access-keys/:id',
        'PUT user-limits/:user/:limit',
        'DELETE user-limits/:user/:limit',
        'PUT permissions/:vhost/:user',
        'DELETE permissions/:vhost/:user',
        'PUT topic-permissions/:vhost/:user',
        'DELETE topic-permissions/:vhost/:user',
        'DELETE topic-permissions/:vhost/:user/:exchange',
      ],
      cli: [
        'users add',
        'users password',
        'users tags',
        'users delete',
        'permissions set',
        'permissions clear',
        'limits set',
        'limits clear',
      ],
    },
  }),
  'view policies': look({
    who: 'management',
    requests: {
      api: [
        'GET policies',
        'GET policies/:vhost',
        'GET policies/:vhost/:policy',
        'GET operator-policies',
        'GET operator-policies/:vhost',
        'GET operator-policies/:vhost/:policy',
      ],
      cli: ['policies list'],
    },
  }),
  'change policies': change({
    who: 'policymaker',
    requests: {
      api: ['PUT policies/:vhost/:policy', 'DELETE policies/:vhost/:policy'],
      cli: ['policies set', 'policies delete'],
    },
  }),
  'change operator policies': change({
    who: 'administrator',
    requests: {
      api: ['PUT operator-policies/:vhost/:policy', 'DELETE operator-policies/:vhost/:policy'],
    },
  }),
  'view parameters': look({
    who: 'policymaker',
    requests: {
      api: [
        'GET parameters',
        'GET parameters/:component',
        'GET parameters/:component/:vhost',
        'GET parameters/:component/:vhost/:name',
        'GET global-parameters',
        'GET global-parameters/:name',
      ],
      cli: ['federation upstreams'],
    },
  }),
  'change parameters': change({
    who: 'policymaker',
    requests: {
      api: [
        'PUT parameters/:component/:vhost/:name',
        'DELETE parameters/:component/:vhost/:name',
        'DELETE shovels/vhost/:vhost/:name',
      ],
      cli: [
        'pushes add',
        'pushes change',
        'pushes delete',
        'shovels add',
        'shovels delete',
        'federation add',
        'federation delete',
      ],
    },
  }),
  'view pushes': look({
    who: 'management',
    requests: {
      api: ['GET pushes', 'GET pushes/:vhost', 'GET pushes/:vhost/:name'],
      cli: ['pushes list', 'pushes show'],
    },
  }),
  'pause and resume pushes': change({
    who: 'policymaker',
    requests: {
      api: ['POST pushes/:vhost/:name/pause', 'POST pushes/:vhost/:name/resume'],
      cli: ['pushes pause', 'pushes resume'],
    },
  }),
  'view shovels': look({
    who: 'management',
    requests: {
      api: ['GET shovels', 'GET shovels/:vhost', 'GET shovels/vhost/:vhost/:name'],
      cli: ['shovels list', 'shovels show'],
    },
  }),
  'pause, resume and restart shovels': change({
    who: 'policymaker',
    requests: {
      api: [
        'POST shovels/vhost/:vhost/:name/pause',
        'POST shovels/vhost/:vhost/:name/resume',
        'DELETE shovels/vhost/:vhost/:name/restart',
      ],
      cli: ['shovels pause', 'shovels resume'],
    },
  }),
  'view federation links': look({
    who: 'management',
    requests: {
      api: [
        'GET federation-links',
        'GET federation-links/:vhost',
        'GET federation-links/state/down',
        'GET federation-links/:vhost/state/down',
      ],
      cli: ['federation list'],
    },
  }),
  'pause, resume and restart federation links': change({
    who: 'policymaker',
    requests: {
      api: [
        'POST federation-upstreams/:vhost/:name/pause',
        'POST federation-upstreams/:vhost/:name/resume',
        'DELETE federation-upstreams/:vhost/:name/restart',
        'DELETE federation-links/vhost/:vhost/:id/:node/restart',
      ],
      cli: ['federation pause', 'federation resume'],
    },
  }),
  'export definitions': look({
    who: 'administrator',
    requests: {
      api: ['GET definitions', 'GET definitions/:vhost'],
      cli: ['definitions export'],
    },
  }),
  'import definitions': change({
    who: 'administrator',
    requests: {
      api: ['POST definitions', 'POST definitions/:vhost', 'POST import-checks', 'POST import-checks/:vhost'],
      cli: ['definitions import'],
    },
  }),
  'back up the cluster': change({
    who: 'administrator',
    requests: {
      api: [
        'PUT backups/:backup',
        'DELETE backups/:backup',
        'POST backups/:backup/cuts',
        'GET backups/:backup/pages',
        'GET backups/:backup/records',
        'GET backups/:backup/metadata',
      ],
      cli: ['backup', 'backup list', 'backup verify', 'backup prune'],
    },
  }),
  'restore a backup': change({
    who: 'administrator',
    requests: {
      api: [
        'GET restore',
        'GET restore/run',
        'PUT restore/run',
        'DELETE restore/run',
        'POST restore/steps',
        'POST restore/data',
        'GET restore/metadata',
        'POST restore/metadata',
        'POST restore/offsets',
        'POST restore/subscriptions',
        'POST restore/max-age',
      ],
      cli: ['restore'],
    },
  }),
  'migrate messages from RabbitMQ': change({
    who: 'administrator',
    requests: {
      messages: [
        'POST queues/:vhost/:queue/restore',
        'GET mqtt-retained/:vhost/import',
        'POST mqtt-retained/:vhost/import',
      ],
      cli: ['migrate'],
    },
  }),
} as const satisfies Readonly<Record<string, Operation>>;

export type OperationName = keyof typeof operations;
/** The things on which an operation takes permissions. */
export type ThingOf<O extends OperationName> = keyof (typeof operations)[O]['on'];

/** The operations that take a permission on a queue. */
export type QueueOperation = {
  [O in OperationName]: 'queue' extends ThingOf<O> ? O : never;
}[OperationName];

/** The rights that a door checks before an operation. */
export interface Access extends Pick<Operation, 'who' | 'on' | 'isOpenToPages'> {
  readonly operation: OperationName;
}

const byRequest = new Map<string, Access>();
for (const [operation, { who, on, isOpenToPages, requests }] of Object.entries<Operation>(operations))
  for (const [kind, entries] of Object.entries(requests))
    for (const entry of entries) {
      // Every route of the management API takes a tag, as in RabbitMQ.
      const least = kind === 'api' && who === 'user' ? 'management' : who;
      byRequest.set(`${kind} ${entry}`, { operation: operation as OperationName, who: least, on, isOpenToPages });
    }

/** `entry`: a request of one of these kinds. Throws if the table lacks it: nothing is open because it was forgotten. */
export function accessOf(entry: string, ...kinds: readonly RequestKind[]): Access {
  for (const kind of kinds) {
    const access = byRequest.get(`${kind} ${entry}`);
    if (access !== undefined) return access;
  }
  const where = `as '${kinds.join("' or '")}' of an operation in node/access/operations.ts`;
  throw new Error(`internal error: no access rule is defined for '${entry}'. Add it ${where}`);
}
