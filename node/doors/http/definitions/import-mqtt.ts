// The MQTT part of an import: translates RabbitMQ's sessions, and finds the other bindings whose MQTT messages have a different routing key in Warren.

import { isInForce, type MetadataView, notYetInForce, splitDotsArgument } from '../../../../cluster/index.ts';
import {
  bindsSession,
  importedBindingOf,
  importedQueueOf,
  isSessionQueue,
  sparkplugKeyOf,
} from '../../../broker/mqtt-imports.ts';
import { subscribersExchange } from '../../../broker/names.ts';
import { badRequest } from '../../http-kit/values.ts';
import type { Given } from '../api/declarations.ts';
import type { TenantPlan } from './import-tenants.ts';

const namedBindingsMax = 20;

export class MqttPlan {
  /** RabbitMQ's QoS 0 queues, renamed. Each one stands for its session only if the session has no QoS 1 queue. */
  readonly qos0Queues: { readonly item: Given; readonly what: string }[] = [];
  #hasSessions = false;
  #isFromRabbit = false;
  /** Bindings of `amq.topic` whose key may stand for an MQTT topic with a dot. */
  readonly #ambiguous: string[] = [];
  readonly #sparkplug: string[] = [];
  readonly #metadata: MetadataView;

  constructor(metadata: MetadataView) {
    this.#metadata = metadata;
  }

  /** Returns true if the queue is read later, as one of `qos0Queues`. */
  defers(item: Given, what: string): boolean {
    if (!isSessionQueue(item.name)) return false;
    const name = importedQueueOf(item.name);
    if (name !== item.name) this.qos0Queues.push({ item: { ...item, name }, what });
    return name !== item.name;
  }

  /** Returns the bindings to create for an exported one. */
  bindingsOf(item: Given, vhost: string, exporter: TenantPlan['exporter']): readonly Given[] {
    const isFromWarren = exporter === 'Warren';
    if (bindsSession(item)) {
      this.#hasSessions ||= !isFromWarren;
      const binding = importedBindingOf(item, isFromWarren);
      if (splitDotsArgument in Object(binding.arguments) && !isInForce('splitDots', this.#metadata.machineVersion))
        throw badRequest(notYetInForce('splitDots', "importing RabbitMQ's MQTT sessions", this.#metadata));
      return [binding];
    }
    const { source, destination, routing_key: key } = item;
    if (isFromWarren || source !== subscribersExchange || typeof key !== 'string') return [item];
    this.#isFromRabbit ||= exporter === 'RabbitMQ';
    const label = `'${key}' (bound to '${destination}' in vhost '${vhost}')`;
    const own = sparkplugKeyOf(key);
    if (own !== key) this.#sparkplug.push(label);
    // Each dot of the key may be a dot in a topic, and `*` now also matches a level that has dots.
    if (/[.*]/.test(own)) this.#ambiguous.push(label);
    // AMQP publishers still use the original key.
    return own === key ? [item] : [item, { ...item, routing_key: own }];
  }

  get warnings(): string[] {
    const warnings: string[] = [];
    if (this.#sparkplug.length > 0)
      warnings.push(
        `a dot in an MQTT topic becomes a slash in Warren's routing key, so Sparkplug's 'spBv1.0' becomes 'spBv1/0'. The import therefore added a copy with the slash for each of these amq.topic bindings: ${named(this.#sparkplug)}`,
      );
    const bindings =
      this.#ambiguous.length > 0 ? `. These amq.topic bindings may also need an update: ${named(this.#ambiguous)}` : '';
    if (this.#hasSessions || (this.#isFromRabbit && bindings !== ''))
      warnings.push(
        `Warren swaps dots and slashes to turn an MQTT topic into a routing key, so 'devices/10.0.0.1' becomes 'devices.10/0/0/1'. If your MQTT topics contain dots, update your AMQP routing keys and topic permissions (see the RabbitMQ migration page of the Warren manual)${bindings}`,
      );
    return warnings;
  }
}

function named(labels: readonly string[]): string {
  const more = labels.length - namedBindingsMax;
  return `${labels.slice(0, namedBindingsMax).join(', ')}${more > 0 ? `, and ${more} more` : ''}`;
}
