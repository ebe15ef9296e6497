// Translates RabbitMQ's MQTT sessions to Warren's (`mqtt-names.ts`). Imports and `warren migrate` use it. Translating twice changes nothing. PURE.
//
//                          RabbitMQ                                          Warren
//   a persistent session   one queue per QoS, `…qos0` and `…qos1`            the queue `…qos1`
//   MQTT 5 options         the table `x-mqtt-subscription-opts`              one binding argument each
//   the topic `a.b/c`      the key `a.b.c`, the same as for `a/b/c`          the key `a/b.c`

import type { Arguments } from '../../cluster/index.ts';
import { argumentsOf, clientIdOf, optionsOf } from './mqtt-names.ts';
import { subscribersExchange } from './names.ts';

/** The fields of a binding in exported definitions. */
export interface ExportedBinding {
  readonly source?: unknown;
  readonly destination?: unknown;
  readonly destination_type?: unknown;
  readonly routing_key?: unknown;
  readonly arguments?: unknown;
}

/** While `warren migrate` is unfinished, this global parameter says until when deletions of retained messages leave markers, in milliseconds since 1970. */
export const migrationParameter = 'migrate_retained';
/** The lifetime of a marker. Each copy also sets `migrationParameter` this far ahead. */
export const markerMilliseconds = 7 * 24 * 3_600_000;

const optionsArgument = 'x-mqtt-subscription-opts';

/** Returns the queue that holds the messages of one of RabbitMQ's queues. It differs only for the QoS 0 queue of a session. */
export function importedQueueOf(name: string): string {
  const merged = name.replace(/qos0$/, 'qos1');
  return clientIdOf(merged) === null ? name : merged;
}

/** True for both of RabbitMQ's queues of a session, and for Warren's. */
export const isSessionQueue = (name: unknown): name is string =>
  typeof name === 'string' && clientIdOf(importedQueueOf(name)) !== null;

export const bindsSession = (binding: ExportedBinding): boolean =>
  (binding.destination_type ?? 'queue') === 'queue' && isSessionQueue(binding.destination);

/** Returns why Warren rejects a global parameter with which RabbitMQ chooses the virtual host of an MQTT client, or null for any other parameter. */
export const vhostMappingProblem = (name: unknown): string | null =>
  name === 'mqtt_port_to_vhost_mapping' || name === 'mqtt_default_vhosts'
    ? `Warren does not support the global parameter '${name}', so MQTT clients would connect to the wrong virtual host. Set mqtt.vhost, or let the clients log in as VHOST:USER`
    : null;

/** Sparkplug's first level has a dot, as in `spBv1.0`. With `mqtt.sparkplug`, RabbitMQ writes that dot as three underscores. */
const sparkplugPrefix = /^(sp[AB]v[0-9]+)(?:\.|___)([0-9]+)(?=\.)/;

/** Returns Warren's key for RabbitMQ's key of a Sparkplug topic or filter. Other keys stay as they are. */
export const sparkplugKeyOf = (key: string): string => key.replace(sparkplugPrefix, '$1/$2');

/** Returns RabbitMQ's key for one of Warren's. */
export const withSplitDots = (key: string): string => key.replaceAll('/', '.');

/** Returns a session's binding in Warren's form, and any other binding unchanged. `isFromWarren`: Warren has exported the binding. */
export function importedBindingOf<Binding extends ExportedBinding>(binding: Binding, isFromWarren: boolean): Binding {
  if (!bindsSession(binding)) return binding;
  const destination = importedQueueOf(`${binding.destination}`);
  const isQos0 = destination !== binding.destination;
  const { routing_key: key, source } = binding;
  const given: Arguments = Object(binding.arguments);
  const isOfWarren = isFromWarren || `${key}`.includes('/') || Object.keys(argumentsOf(optionsOf(given))).length > 0;
  if (
    source !== subscribersExchange ||
    typeof key !== 'string' ||
    (isOfWarren && !isQos0 && !(optionsArgument in given))
  )
    return { ...binding, destination };
  const options: Arguments = Object(given[optionsArgument]);
  const own = argumentsOf({
    qos: isQos0 ? 0 : 1,
    noLocal: options['no-local'] === true,
    retainAsPublished: options['retain-as-published'] === true,
    subscriptionId: typeof options.id === 'number' ? options.id : 0,
    splitsDots: true,
  });
  return { ...binding, destination, routing_key: withSplitDots(sparkplugKeyOf(key)), arguments: own };
}
