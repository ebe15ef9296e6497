// What behaves differently in Warren than in a RabbitMQ with given definitions and plugins, for `warren migrate --check`. PURE.

import type { Definitions, Note } from './definitions.ts';
import { matchPolicies, type PolicyRow } from './policies.ts';
import { dropsBursts, hasExpiry, isMqttSession, labelOf, type QueueRow } from './queue-rules.ts';

const namesMax = 10;

export function named(names: readonly string[]): string {
  const more = names.length - namesMax;
  return `${names.slice(0, namesMax).join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
}

/** Returns the objects of a section. A file can contain anything. */
export function rowsOf<Row>(definitions: Definitions, section: string): Row[] {
  const items = definitions[section];
  return Array.isArray(items) ? items.map((item) => ({ vhost: '/', ...Object(item) })) : [];
}

/** Returns the queues with their types, and with the settings of every policy that matches them. */
function queuesOf(definitions: Definitions): QueueRow[] {
  const operators = rowsOf<PolicyRow & { component: string; value: object }>(definitions, 'parameters')
    .filter(({ component }) => component === 'operator_policy')
    .map((one) => ({ ...one, ...one.value }));
  const policies = [...rowsOf<PolicyRow>(definitions, 'policies'), ...operators].map((one) => ({
    ...one,
    priority: one.priority ?? 0,
    'apply-to': one['apply-to'] ?? 'all',
  }));
  return rowsOf<QueueRow>(definitions, 'queues').map((row) => {
    const queue = { ...row, type: `${row.arguments?.['x-queue-type'] ?? row.type ?? 'classic'}` };
    const matching = matchPolicies(queue, policies).map(({ definition }) => definition);
    return { ...queue, effective_policy_definition: Object.assign({}, ...matching) };
  });
}

const has = (queue: QueueRow, setting: string): boolean =>
  (queue.arguments?.[`x-${setting}`] ?? queue.effective_policy_definition?.[setting]) !== undefined;

/** Each rule is about the queues that it selects. */
const queueRules: readonly (Note & { readonly selects: (queue: QueueRow) => boolean })[] = [
  {
    selects: (queue) => queue.type === 'quorum' && !has(queue, 'delivery-limit'),
    what: 'These quorum queues have no delivery limit, so Warren redelivers a failing message forever, while RabbitMQ 4 drops or dead-letters it after 20 deliveries',
    step: 'If you rely on that limit, set delivery-limit in a policy for these queues.',
  },
  {
    selects: (queue) => queue.type === 'classic' && has(queue, 'max-priority'),
    what: 'In these priority queues, a requeued message returns to its original position within its priority, and not to the front',
    step: 'Check consumers that reject a message and expect it to be redelivered immediately.',
  },
  {
    selects: (queue) => !isMqttSession(queue) && queue.type !== 'stream' && (dropsBursts(queue) || hasExpiry(queue)),
    what: 'The migration moves messages in bursts and restarts their time to live. These queues have a TTL, an expiry or a length limit, so they may drop messages during the migration',
    step: 'If these queues must not drop messages, remove their TTL, expiry and length limits on both brokers during the migration.',
  },
  {
    selects: ({ type }) => type === 'stream',
    what: 'Streams are created empty, and their records stay in RabbitMQ',
    step: 'Let the consumers read the streams to the end in RabbitMQ, then run the migration with --leave-streams.',
  },
];

export function differencesOf(definitions: Definitions): Note[] {
  const queues = queuesOf(definitions);
  const notes = queueRules.flatMap(({ selects, what, step }) => {
    const labels = queues.filter(selects).map(labelOf);
    return labels.length === 0 ? [] : [{ what: `${what}: ${named(labels)}`, step }];
  });
  const delaying = rowsOf<QueueRow>(definitions, 'exchanges').filter(({ type }) => type === 'x-delayed-message');
  if (delaying.length > 0)
    notes.push({
      what: `A delayed message can be migrated only after its delay has ended. These exchanges may hold delayed messages: ${named(delaying.map(labelOf))}`,
      step: 'Keep RabbitMQ and the migration running until the last delayed message is due. If RabbitMQ has several nodes, list the management API addresses of all nodes in --from-nodes.',
    });
  return notes;
}

/** The alternatives to the plugins that Warren lacks. */
const missingPlugins: Readonly<Record<string, string>> = {
  rabbitmq_auth_backend_ldap: 'Create the users in Warren, or use OAuth 2 tokens.',
  rabbitmq_auth_backend_http: 'Create the users in Warren, or use OAuth 2 tokens.',
  rabbitmq_event_exchange: 'Read the audit log, or subscribe to the MQTT topics below $SYS/brokers.',
  rabbitmq_message_deduplication: 'Publish with the header x-deduplication-id.',
  rabbitmq_random_exchange: 'Instead of a random exchange, let the consumers share one queue.',
  rabbitmq_recent_history_exchange: 'Use a stream, or retained MQTT messages.',
  rabbitmq_sharding: 'Use a topic with partitions, or an x-modulus-hash exchange with your own queues.',
  rabbitmq_stream: "Read and write streams with AMQP, HTTP or Kafka clients in place of RabbitMQ's stream clients.",
  rabbitmq_tracing: 'Use OpenTelemetry trace headers, or bind an additional queue.',
  rabbitmq_trust_store: 'Add the certificate authority that issued the certificates to tls.ca.file.',
};
/** Warren has these plugins' features, or does not need them. */
const coveredPlugins =
  /^rabbitmq_(amqp1_0|auth_backend_(cache|oauth2|internal_loopback)|auth_mechanism_ssl|aws|consistent_hash_exchange|delayed_message_exchange|jms_topic_exchange|(exchange_|queue_)?federation.*|management.*|(web_)?(mqtt|stomp).*|peer_discovery_.*|prometheus|shovel.*|stream_(management|common)|top|web_dispatch)$/;

/** An enabled plugin may be unused, so it is a difference and does not block the migration. */
export const pluginDifferencesOf = (plugins: readonly string[]): Note[] =>
  [...new Set(plugins)]
    .filter((name) => name.startsWith('rabbit') && !coveredPlugins.test(name))
    .map((name) => ({
      what: `Warren does not have the plugin ${name}`,
      step: Object.hasOwn(missingPlugins, name) ? missingPlugins[name]! : 'Check that no client depends on it.',
    }));
