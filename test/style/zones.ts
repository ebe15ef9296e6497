// The zones of the code: what their files may import, and which globals they may use.
//
// Each file belongs to one zone, the first whose pattern matches. A zone lists the zones that it may import, and those of which it may import only types.

type ZoneName =
  | 'raft-ts'
  | 'checksum'
  | 'machine'
  | 'ports'
  | 'os'
  | 'transport'
  | 'log'
  | 'cluster/index'
  | 'host'
  | 'errors'
  | 'turns'
  | 'operations'
  | 'message'
  | 'records'
  | 'api'
  | 'codec'
  | 'listener'
  | 'door'
  | 'amqp server'
  | 'amqp'
  | 'kafka'
  | 'mqtt'
  | 'stomp'
  | 'redis'
  | 'queue arguments'
  | 'websocket'
  | 'bulkhead'
  | 'cli'
  | 'migration'
  | 'backup'
  | 'pages'
  | 'http'
  | 'answers'
  | 'broker'
  | 'bridges'
  | 'started'
  | 'client'
  | 'library'
  | 'hosts'
  | 'plain'
  | 'process'
  | 'history'
  | 'chaos'
  | 'test';

export interface Zone {
  readonly name: ZoneName;
  readonly files: RegExp;
  readonly imports: readonly ZoneName[];
  /** Zones of which only types may be imported. */
  readonly types?: readonly ZoneName[];
  /** Modules of Node and npm: none, those that only compute, or all. */
  readonly modules: 'none' | 'computing' | 'all';
  /** `pure`: no clock, randomness, timers, promises, process. `ports`: no clock, randomness, timers, process: these are passed in as ports. */
  readonly globals: 'pure' | 'ports' | 'all';
}

const inCluster: readonly ZoneName[] = ['raft-ts', 'machine', 'checksum', 'ports', 'transport', 'log', 'host'];
const inNode: readonly ZoneName[] = [
  'errors',
  'turns',
  'operations',
  'message',
  'records',
  'api',
  'codec',
  'bulkhead',
  'listener',
  'door',
  'amqp server',
  'amqp',
  'kafka',
  'mqtt',
  'stomp',
  'redis',
  'queue arguments',
  'websocket',
  'http',
  'answers',
  'broker',
  'bridges',
  'started',
  'hosts',
  'plain',
  'process',
  'cluster/index',
];

const zones: readonly Zone[] = [
  { name: 'raft-ts', files: /^cluster\/raft-ts\/src\//, imports: ['raft-ts'], modules: 'none', globals: 'pure' },
  // Asks the process which instructions it has. The answer changes no sum.
  { name: 'checksum', files: /^cluster\/checksums\/vector-loop\.ts$/, imports: [], modules: 'none', globals: 'all' },
  // The only functions of a module that replicated states may depend on.
  {
    name: 'checksum',
    files: /^cluster\/checksums\//,
    imports: ['checksum'],
    modules: 'computing',
    globals: 'pure',
  },
  {
    name: 'machine',
    files: /^cluster\/machine\//,
    imports: ['machine', 'checksum'],
    types: ['raft-ts'],
    modules: 'none',
    globals: 'pure',
  },
  { name: 'ports', files: /^cluster\/ports\.ts$/, imports: [], modules: 'none', globals: 'ports' },
  { name: 'os', files: /^cluster\/os\//, imports: ['ports', 'os'], modules: 'all', globals: 'all' },
  {
    name: 'transport',
    files: /^cluster\/transport\//,
    imports: ['transport', 'ports'],
    types: ['raft-ts'],
    modules: 'computing',
    globals: 'ports',
  },
  {
    name: 'log',
    files: /^cluster\/(log|encryption|background)\//,
    imports: ['log', 'checksum', 'ports', 'raft-ts'],
    modules: 'computing',
    globals: 'ports',
  },
  {
    name: 'cluster/index',
    files: /^cluster\/index\.ts$/,
    imports: [...inCluster, 'os'],
    modules: 'none',
    globals: 'ports',
  },
  { name: 'host', files: /^cluster\//, imports: inCluster, modules: 'computing', globals: 'ports' },
  {
    name: 'errors',
    files: /^node\/base\/(errors|outcome)\.ts$/,
    imports: ['errors'],
    modules: 'none',
    globals: 'pure',
  },
  { name: 'hosts', files: /^node\/base\/hosts\.ts$/, imports: [], modules: 'none', globals: 'pure' },
  {
    name: 'turns',
    files: /^node\/base\/shared-turns\.ts$/,
    imports: [],
    types: ['cluster/index'],
    modules: 'none',
    globals: 'pure',
  },
  // The table of rights, for all doors.
  { name: 'operations', files: /^node\/access\/operations\.ts$/, imports: [], modules: 'none', globals: 'pure' },
  {
    name: 'message',
    files: /^node\/message\/(amqp10\/|filters\/)?[^/]+$/,
    imports: ['message', 'errors'],
    types: ['cluster/index'],
    modules: 'none',
    globals: 'pure',
  },
  // Batches in the format of Kafka.
  { name: 'records', files: /^node\/message\/kafka-batch\/libzstd\.ts$/, imports: [], modules: 'all', globals: 'all' },
  {
    name: 'records',
    files: /^node\/message\/kafka-batch\//,
    imports: ['records', 'message', 'errors', 'cluster/index'],
    modules: 'computing',
    globals: 'pure',
  },
  // The part of the broker that every door may import. Those of Redis's streams and Kafka's transactions have promises.
  {
    name: 'api',
    files: /^node\/broker\/(entries|transactions)\/api\.ts$/,
    imports: [],
    types: ['message', 'errors', 'cluster/index'],
    modules: 'none',
    globals: 'ports',
  },
  {
    name: 'api',
    files: /^node\/(broker\/(([a-z-]+\/)?api|names|mqtt-(names|imports))|access\/(principal|audit-entry))\.ts$/,
    imports: ['api'],
    types: ['message', 'errors', 'cluster/index'],
    modules: 'none',
    globals: 'pure',
  },
  {
    name: 'codec',
    files: /^node\/(amqp-wire\/|doors\/amqp\/((content|codec[\w-]*)\.ts$|codec\/))/,
    imports: ['codec', 'message', 'errors'],
    types: ['cluster/index'],
    modules: 'none',
    globals: 'pure',
  },
  {
    name: 'bulkhead',
    files: /^node\/(base\/bulkhead|broker\/guarded-broker)\.ts$/,
    imports: ['bulkhead', 'errors'],
    types: ['api'],
    modules: 'none',
    globals: 'pure',
  },
  {
    name: 'listener',
    files: /^node\/(doors\/listener\/|observe\/statistics\/connections\.ts$)/,
    imports: ['listener', 'bulkhead', 'message', 'errors'],
    types: ['api', 'cluster/index'],
    modules: 'none',
    globals: 'ports',
  },
  // A protocol in the list of doors.
  {
    name: 'door',
    files: /^node\/doors\/[a-z0-9-]+\/door\.ts$/,
    imports: [
      'amqp server',
      'kafka',
      'mqtt',
      'stomp',
      'redis',
      'websocket',
      'http',
      'listener',
      'process',
      'cluster/index',
    ],
    types: ['amqp', 'operations'],
    modules: 'none',
    globals: 'ports',
  },
  {
    name: 'amqp server',
    files: /^node\/doors\/amqp\/server\.ts$/,
    imports: ['amqp', 'api', 'listener', 'errors', 'turns'],
    types: ['cluster/index'],
    modules: 'none',
    globals: 'ports',
  },
  {
    name: 'amqp',
    files: /^node\/doors\/amqp\//,
    imports: ['amqp', 'codec', 'api', 'listener', 'message', 'errors'],
    types: ['cluster/index'],
    modules: 'computing',
    globals: 'pure',
  },
  {
    name: 'kafka',
    files: /^node\/doors\/kafka\//,
    imports: ['kafka', 'api', 'bulkhead', 'listener', 'message', 'records', 'errors', 'hosts', 'plain'],
    types: ['cluster/index'],
    modules: 'computing',
    globals: 'ports',
  },
  {
    name: 'mqtt',
    files: /^node\/doors\/mqtt\//,
    imports: ['mqtt', 'api', 'listener', 'message', 'errors'],
    types: ['cluster/index'],
    modules: 'none',
    globals: 'pure',
  },
  // A command on streams takes several requests and reads, so it is written with promises.
  {
    name: 'redis',
    files: /^node\/doors\/redis\/streams\//,
    imports: ['redis', 'api', 'message', 'errors'],
    types: ['cluster/index'],
    modules: 'computing',
    globals: 'ports',
  },
  {
    name: 'redis',
    files: /^node\/doors\/redis\//,
    imports: ['redis', 'api', 'listener', 'message', 'errors'],
    types: ['cluster/index'],
    modules: 'computing',
    globals: 'pure',
  },
  {
    name: 'stomp',
    files: /^node\/doors\/stomp\//,
    imports: ['stomp', 'api', 'queue arguments', 'listener', 'message', 'errors'],
    types: ['cluster/index'],
    modules: 'computing',
    globals: 'pure',
  },
  // The table of the arguments of queues, for doors that get them as text.
  {
    name: 'queue arguments',
    files: /^node\/broker\/topology\/(queue-arguments|argument-values)\.ts$/,
    imports: ['queue arguments', 'cluster/index'],
    modules: 'none',
    globals: 'pure',
  },
  {
    name: 'websocket',
    files: /^node\/doors\/websocket\//,
    imports: ['websocket', 'http', 'listener', 'errors', 'process', 'cluster/index'],
    types: ['api'],
    modules: 'all',
    globals: 'all',
  },
  // An AMQP client of another broker.
  {
    name: 'migration',
    files: /^node\/migration\//,
    imports: ['migration', 'api', 'bridges', 'codec', 'message', 'cluster/index'],
    modules: 'all',
    globals: 'all',
  },
  {
    name: 'backup',
    files: /^node\/backup\//,
    imports: ['backup', 'plain', 'cluster/index'],
    types: ['answers'],
    modules: 'all',
    globals: 'all',
  },
  { name: 'answers', files: /^node\/http-answers\//, imports: ['answers'], modules: 'all', globals: 'pure' },
  // `migrate --check` reads a configuration as a node does.
  {
    name: 'cli',
    files: /^node\/cli\/migrate\/check\.ts$/,
    imports: ['cli', 'plain', 'migration', 'process'],
    types: ['answers'],
    modules: 'all',
    globals: 'all',
  },
  // Commands know the cluster only by HTTP.
  {
    name: 'cli',
    files: /^node\/cli\//,
    imports: ['cli', 'started', 'hosts', 'plain', 'operations', 'migration', 'backup'],
    types: ['answers'],
    modules: 'all',
    globals: 'all',
  },
  // Code that runs in browsers.
  {
    name: 'pages',
    files: /^node\/doors\/http\/ui\/pages\//,
    imports: ['pages'],
    types: ['answers'],
    modules: 'all',
    globals: 'all',
  },
  {
    name: 'http',
    files: /^node\/doors\/(http|http-kit|sqs)\//,
    imports: [
      'http',
      'answers',
      'broker',
      'bridges',
      'api',
      'queue arguments',
      'bulkhead',
      'message',
      'errors',
      'operations',
      'hosts',
      'plain',
      'process',
      'cluster/index',
    ],
    types: ['listener'],
    modules: 'all',
    globals: 'all',
  },
  {
    name: 'broker',
    files: /^node\/(broker\/|access\/(logins|roles)\.ts$)/,
    imports: [
      'broker',
      'api',
      'hosts',
      'queue arguments',
      'message',
      'records',
      'errors',
      'turns',
      'operations',
      'cluster/index',
    ],
    types: ['process'],
    modules: 'all',
    globals: 'all',
  },
  // All but their connections run in the simulator.
  {
    name: 'bridges',
    files: /^node\/bridges\/(?!outbound\/)/,
    imports: [
      'bridges',
      'broker',
      'turns',
      'codec',
      'api',
      'bulkhead',
      'message',
      'errors',
      'hosts',
      'plain',
      'cluster/index',
    ],
    types: ['process'],
    modules: 'computing',
    globals: 'ports',
  },
  // The file in which `warren start` announces its nodes' ports.
  { name: 'started', files: /^node\/base\/started-clusters\.ts$/, imports: [], modules: 'all', globals: 'all' },
  // An npm package of its own.
  { name: 'client', files: /^node\/client\//, imports: ['client'], modules: 'all', globals: 'all' },
  // What a node and the commands have in common.
  {
    name: 'plain',
    files:
      /^node\/base\/(amazon-signature|backup-parameters|saved-metadata|keys|undici-client|exit-codes|networks|pattern-size|quantities|bridge-components|topic-names|text|nearest)\.ts$/,
    imports: ['plain'],
    types: ['cluster/index'],
    modules: 'all',
    globals: 'all',
  },
  // Runs in the processes of other programs.
  { name: 'library', files: /^node\/library\//, imports: [], modules: 'all', globals: 'all' },
  {
    name: 'process',
    files: /^node\//,
    imports: [...inNode, 'cli'],
    types: ['library'],
    modules: 'all',
    globals: 'all',
  },
  { name: 'history', files: /^test\/history(\.ts$|\/)/, imports: ['history'], modules: 'none', globals: 'pure' },
  // Uses public protocols only, and the checker of client histories.
  { name: 'chaos', files: /^chaos\//, imports: ['chaos', 'history', 'started'], modules: 'all', globals: 'all' },
  {
    name: 'test',
    files: /^test\//,
    imports: [
      ...inCluster,
      ...inNode,
      'client',
      'library',
      'pages',
      'os',
      'cli',
      'migration',
      'backup',
      'history',
      'chaos',
      'test',
    ],
    modules: 'all',
    globals: 'all',
  },
];

export const zoneOf = (path: string): Zone | undefined => zones.find((zone) => zone.files.test(path));
