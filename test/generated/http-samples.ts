// A valid request for each route of the HTTP door. Its path, fields and query follow from the route's row; this file only knows a good value for each name.

import { queueArgumentRows } from '../../node/broker/topology/queue-arguments.ts';
import { encodeProperties } from '../../node/message/fields.ts';
import { encodeMoved } from '../../node/message/moved.ts';
import { allRoutes, fieldsOf } from '../support/http-routes.ts';
import { guest } from './bench.ts';
import { encoded, queryOf, type WireRequest } from './http-wire.ts';
import { Embedded, type Fields, isBranch, textOf } from './json-trees.ts';

/** A request whose `tree` can be spoilt at any place. */
export interface Sample {
  /** The route, or the operation. */
  readonly name: string;
  /** Makes the tree anew, because a request may use up a lease or a name. */
  tree(): Fields | Promise<Fields>;
  wire(tree: Fields): WireRequest;
}

/** What only the running cluster knows. */
export interface Live {
  readonly node: string;
  /** Publishes a message to the queue `jobs`, leases it, and returns its handle. */
  lease(): Promise<string>;
}

/** A route, with the names of its parameters and fields. */
interface Described {
  readonly method: string;
  readonly path: string;
  readonly inQuery: readonly string[];
  readonly inBody: readonly string[];
}

const described = allRoutes.map((route): Described => {
  const { inQuery, inBody } = fieldsOf(route);
  return { ...route, inQuery: inQuery.map(({ name }) => name), inBody: inBody.map(({ name }) => name) };
});

/** The web UI has no table. */
const uiRoutes: Described[] = [
  { method: 'GET', path: '/' },
  { method: 'GET', path: '/ui/live', inQuery: ['path'] },
  { method: 'GET', path: '/ui/session' },
  { method: 'POST', path: '/ui/session', inBody: ['user', 'password'] },
  { method: 'GET', path: '/ui/provider', inQuery: ['page'] },
  { method: 'GET', path: '/ui/:hash/:file' },
].map((route) => ({ inQuery: [], inBody: [], ...route }));

const death = { queue: 'jobs', reason: 'rejected', exchange: '', time: 1, 'routing-keys': ['jobs'] };
const properties = {
  ...{ content_type: 'text/plain', priority: 1, expiration: '600000', timestamp: 1, user_id: guest.user },
  headers: { a: [1], CC: ['other'], 'x-delay': 0, 'x-group-id': 'g', 'x-death': [death], 'x-sqs-sent': 1 },
};
const redrive = new Embedded({ deadLetterTargetArn: 'arn:aws:sqs:eu-west-1:0:other', maxReceiveCount: 1 });
const rights = { configure: '^a.*b', write: '.*', read: '.*' };
const policy = { pattern: '^policed', 'apply-to': 'all', priority: 1, definition: { 'max-length': 1000 } };
const hash = Buffer.alloc(36).toString('base64');
const binding = { source: 'hub', destination_type: 'queue', routing_key: 'key', arguments: {} };

/** All that the samples name. A DELETE names `spare`, and so does a limit, which would refuse later requests. */
export const definitions = {
  vhosts: [{ name: 'spare', description: '', tags: ['a'], limits: { 'max-queues': 9 } }],
  users: ['someone', 'spare'].map((name) => ({ name, password_hash: hash, tags: [], limits: { 'max-channels': 9 } })),
  permissions: ['someone', 'spare'].map((user) => ({ user, vhost: '/', ...rights })),
  topic_permissions: ['someone', 'spare'].map((user) => ({ user, vhost: '/', exchange: 'hub', write: '', read: '' })),
  policies: ['known', 'spare'].map((name) => ({ name, vhost: '/', ...policy })),
  parameters: ['known', 'spare'].flatMap((name) => [
    {
      name,
      vhost: '/',
      component: 'federation-upstream',
      value: { uri: 'amqp://127.0.0.1:1', user: 'someone', paused: true },
    },
    { name, vhost: '/', component: 'notes', value: { a: 1 } },
    { name, vhost: '/', component: 'operator_policy', value: policy },
    {
      name,
      vhost: '/',
      component: 'push',
      value: { queue: 'absent', url: 'http://127.0.0.1:1/', user: 'someone', paused: true },
    },
    {
      name,
      vhost: '/',
      component: 'shovel',
      value: { 'src-uri': 'amqp://', 'src-queue': 'absent', 'dest-uri': 'amqp://', user: 'someone', paused: true },
    },
  ]),
  global_parameters: ['known', 'spare'].map((name) => ({ name, value: 1 })),
  exchanges: ['hub', 'spare'].map((name) => ({ name, vhost: '/', type: 'topic', arguments: {} })),
  queues: [
    { name: 'jobs', vhost: '/', arguments: { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'other' } },
    ...['other', 'spare'].map((name) => ({ name, vhost: '/' })),
    ...['known', 'spare'].map((id) => ({ name: `mqtt-subscription-${id}qos1`, vhost: '/' })),
    { name: 'log', vhost: '/', arguments: { 'x-queue-type': 'stream' } },
  ],
  topics: ['known', 'spare'].map((name) => ({ name, vhost: '/', partitions: 2, settings: { 'retention.ms': '-1' } })),
  bindings: [
    ...['jobs', 'other', 'log', 'spare'].map((destination) => ({ destination, vhost: '/', ...binding })),
    { destination: 'spare', vhost: '/', ...binding, destination_type: 'exchange' },
  ],
};

/** Values of the names in paths. Other names get `known`. */
const pathValues: Fields = {
  ...{ vhost: '/', queue: 'jobs', exchange: 'hub', source: 'hub', user: 'someone', component: 'notes', key: 'key' },
  ...{ limit: 'max-connections', check: 'port-listener', about: '1', within: '1', unit: 'days', pattern: '^w' },
  schema: '1',
};

/** Values of the fields that a route's description names. Other fields are left out. */
const fieldValues: Fields = {
  ...rights,
  ...policy,
  ...{ durable: true, auto_delete: false, internal: false, type: 'topic', arguments: { a: 1 }, routing_key: 'key' },
  ...{ properties, payload: 'text', payload_encoding: 'string', headers: new Embedded({ a: 1 }), exchange: 'hub' },
  ...{ count: 2, ackmode: 'reject_requeue_false', encoding: 'auto', truncate: 100, wait_seconds: 0, lease_seconds: 60 },
  ...{ delay_seconds: 1, requeue: true, failed: true, to: 'other', from_queue: 'jobs', reason: 'rejected' },
  ...{ per_second: 1, partitions: 1, tags: 'a,b', password_hash: hash, users: ['spare'], name: 'known', value: 100 },
  ...{ hashing_algorithm: 'rabbit_password_hashing_sha256', description: 'text', default_queue_type: 'quorum' },
  ...{ only: 'queue', lengths_age: 60, user: guest.user, event: 'setUser', vhost: '/', object: 'jobs', limit: 5 },
  ...{ since: '2020-01-01T00:00Z', until: '2999-01-01T00:00Z', family: 'queue_metrics', queue: ['^w.*k'] },
  ...{ text: 'text', key: 'key', header: 'a=1', cursor: '0_0_0_0_0_0_0_0_0_0_0__', ids: ['1-1-0'] },
  ...{ lengths_incr: 5, msg_rates_age: 60, msg_rates_incr: 5, 'if-empty': false, 'if-unused': false, force: false },
  ...{ streams_from: 0, streams_count: 1, readers: true, history: true, dry_run: false, tracing: false },
  ...{ path: ['/api/queues?page=1'], page: 'http://127.0.0.1/' },
};
const listQuery = { page: 1, page_size: 9, name: '.', use_regex: true, sort: 'name', columns: 'name,arguments.a' };
const headers = {
  ...{ 'content-type': 'application/json', accept: 'text/html', 'accept-encoding': 'identity' },
  ...{ 'x-forwarded-for': '127.0.0.1', origin: undefined },
};

let made = 0;
const moved = (fields: Parameters<typeof encodeProperties>[0]) =>
  Buffer.concat(encodeMoved(Buffer.from('\0\x04work'), encodeProperties(fields), [Buffer.from('moved')]));

/** Returns a value of the argument that its rule accepts. */
const goodValue = ({ check }: { check(value: never): string | null }) =>
  [600_000, 9, true, 'quorum', 'all', '7D', 'drop-head', 'at-most-once', 'lazy'].find(
    (value) => check(value as never) === null,
  );

/** What some arguments need beside them. */
const besideOthers = { 'x-dead-letter-exchange': '', 'x-delayed-retry-min': 1 };

type Variant = (live: Live) => Fields | Promise<Fields>;
const newQueue =
  (given: Fields): Variant =>
  () => ({ names: { queue: `made-${++made}` }, body: { arguments: given } });
const withHandles: Variant = async ({ lease }) => ({ body: { handles: [await lease()] } });
const toExchange: Variant = () => ({ names: { name: 'spare' } });
const toQueue: Variant = () => ({ names: { name: 'jobs' } });
const ofSpare: Variant = () => ({ names: { user: 'spare', vhost: 'spare' } });

/** Routes that need more than the usual values, or have several forms. The parts of each variant are added to the usual ones. */
const variants: readonly (readonly [RegExp, ...Variant[]])[] = [
  [
    /^PUT \/api\/queues/,
    newQueue({ 'x-queue-type': 'stream' }),
    newQueue({
      'x-sqs': new Embedded({ attributes: { VisibilityTimeout: '1', RedrivePolicy: redrive }, tags: { a: 'b' } }),
    }),
    ...queueArgumentRows.map(([name, { value, of, beside }]) =>
      newQueue({
        ...(of === 'streams' ? { 'x-queue-type': 'stream' } : beside && besideOthers),
        [name]: goodValue(value),
      }),
    ),
  ],
  [/^PUT \/api\/exchanges/, () => ({ names: { exchange: `made-${++made}` } })],
  [
    /^PUT \/api\/topics/,
    () => ({
      names: { topic: `made-${++made}` },
      body: { partitions: 2, settings: { 'retention.ms': 1000 }, if: 'absent' },
    }),
  ],
  [
    /super-streams/,
    () => ({ names: { stream: `made-${++made}` }, body: { partitions: undefined, 'binding-keys': ['a'] } }),
  ],
  [
    /^POST .*\/messages$/,
    () => ({
      headers: { 'warren-properties': new Embedded(properties), 'idempotency-key': `${++made}`, 'x-delay': 0 },
    }),
    ...['jobs', 'log'].map((queue) => () => ({
      names: { queue },
      query: { batch: true },
      body: { messages: [{ payload: { a: 1 }, properties, idempotency_key: `${++made}` }] },
    })),
    () => ({ query: { batch: true }, body: { messages: [{ payload: 'AAAA', payload_encoding: 'base64' }] } }),
  ],
  [/\/batch$/, () => ({ body: { messages: [{ payload: 'text', properties }] } })],
  [/^GET .*\/messages$/, () => ({}), () => ({ names: { queue: 'log' }, query: { offset: 'first' } })],
  [/\/publish$/, () => ({}), () => ({ body: { messages: [{ routing_key: 'key', payload: 'text' }] } })],
  [/\/receive$/, () => ({}), () => ({ body: { count: 1, encoding: 'raw' } })],
  [/\/(ack|nack|extend)$/, withHandles],
  [/\/restore$/, () => ({ query: { batch: `${++made}` }, body: moved({ headers: { a: 1 }, expiration: '600000' }) })],
  [/^GET .*mqtt-retained/, () => ({ query: { topic: 'a/b' } })],
  [/mqtt-retained/, () => ({ body: { topic: 'a/b', payload: 'AQ==', user_properties: [['a', 'b']] } })],
  // With `isAlone` it begins no restore, which would pause the bridges.
  [/^PUT .*restore\/run$/, () => ({ body: { backup: 'known', began: 1, isAlone: true } })],
  [/backups\/:backup\/cuts$/, () => ({ body: { vhost: '/', queue: 'jobs', topic: undefined } })],
  [/restore\/steps$/, () => ({ query: { vhost: '/', queue: 'jobs', series: 1 }, body: { kind: 'look' } })],
  [/restore\/subscriptions$/, () => ({ body: { vhost: '/', group: 'known' } })],
  [/\/redrive$/, () => ({ names: { queue: 'spare' } })],
  [/\/e\/:name/, toExchange],
  [/\/q\/:name/, toQueue],
  [/-limits\/.*:limit$/, ofSpare],
  [/^DELETE \/api\/topic-permissions/, () => ({ names: { user: 'spare', exchange: 'hub' } })],
  [/^PUT \/api\/vhosts/, () => ({ names: { vhost: 'spare' } })],
  [/^PUT \/api\/users/, () => ({}), () => ({ body: { password_hash: undefined, password: 'secret', scram: true } })],
  [/^POST \/api\/import-checks$/, () => ({ body: firstOfEach() })],
  [/^POST \/api\/import-checks\//, () => ({ body: { queues: [{ name: 'checked', arguments: { a: 1 } }] } })],
  [/^POST \/api\/definitions$/, () => ({ query: { skip: 'unsupported' }, body: firstOfEach() })],
  [/^POST \/api\/definitions\//, () => ({ body: { queues: [{ name: `made-${++made}`, arguments: { a: 1 } }] } })],
  [/\/offsets$/, () => ({ body: { to: 'earliest', topic: 'log', partition: 0 } })],
  [/feature-flags\//, () => ({ names: { name: 'tenants' } })],
  [/^POST \/ui\/session/, () => ({ body: guest })],
];

const firstOfEach = () => Object.fromEntries(Object.entries(definitions).map(([name, [first]]) => [name, [first]]));

/** With valid numbers these routes rightly remove a node or a replica. So this name gets a number that does not exist. */
const exceptions: Fields = { 'POST /groups/:group/rebuild': 'group', 'POST /cluster/nodes/:node/leave': 'node' };

function usualTree({ method, path, inQuery, inBody }: Described, live: Live): Record<string, Fields> {
  const names = [...path.matchAll(/:(\w+)/g)].map(([, name]) => name!);
  const nameFor = (name: string) => {
    if (name === 'node') return live.node;
    const isDeleted = method === 'DELETE' && name === names.at(-1) && !['key', 'limit', 'group'].includes(name);
    return isDeleted ? 'spare' : (pathValues[name] ?? 'known');
  };
  const valuesOf = (named: readonly string[]) =>
    Object.fromEntries(named.filter((name) => name in fieldValues).map((name) => [name, fieldValues[name]]));
  const shown = inQuery.includes('sort_reverse')
    ? listQuery
    : method === 'GET' && !path.startsWith('/ui')
      ? { columns: 'name' }
      : {};
  return {
    names: Object.fromEntries(names.map((name) => [name, nameFor(name)])),
    query: { ...valuesOf(inQuery), ...shown },
    headers: {},
    body: valuesOf(inBody),
  };
}

function wireOf(method: string, path: string, { names, query, headers: more, body }: Fields): WireRequest {
  const kept = exceptions[`${method} ${path}`];
  const target = path.replace(/:(\w+)/g, (_, name: string) => {
    const text = encoded(Object(names)[name] ?? '');
    return name === kept ? `9999${text.replace(/^\w+$/, '')}` : text;
  });
  const bytes = Buffer.isBuffer(body) ? body : Buffer.from(textOf(body ?? ''));
  return {
    method,
    target: `${target}?${queryOf(query)}`,
    headers: { ...headers, ...(isBranch(more) ? more : {}) },
    body: method === 'GET' ? Buffer.alloc(0) : bytes,
  };
}

export function httpSamples(live: Live): Sample[] {
  return [...described, ...uiRoutes].flatMap((route) => {
    const name = `${route.method} ${route.path}`;
    const [, ...forms] = variants.find(([pattern]) => pattern.test(name)) ?? [null, () => ({})];
    return forms.map((variant: Variant) => ({
      name,
      async tree() {
        const tree: Record<string, unknown> = usualTree(route, live);
        for (const [part, more] of Object.entries(await variant(live)))
          tree[part] = isBranch(more) ? { ...(tree[part] as Fields), ...more } : more;
        return tree;
      },
      wire: (tree: Fields) => wireOf(route.method, route.path, tree),
    }));
  });
}
