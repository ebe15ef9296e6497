// Where the dead letters of a virtual host can go, by the lists of a management API. Routing keys are ignored, except at the default exchange. PURE.

import { bindsSession } from '../broker/mqtt-imports.ts';
import { missingDefinitions } from './definitions.ts';
import type { PolicyRow } from './policies.ts';
import { deadLetterTargetOf, lesserKindOf, type QueueRow, shownSetting } from './queue-rules.ts';

export interface ExchangeRow {
  readonly vhost: string;
  readonly name: string;
  readonly type: string;
  readonly durable?: boolean;
  readonly auto_delete?: boolean;
  readonly arguments?: Readonly<Record<string, unknown>>;
  readonly policy?: string | null;
}

export interface BindingRow {
  readonly source: string;
  readonly destination: string;
  readonly destination_type: string;
}

/** The objects of one virtual host. */
export interface VhostLists {
  readonly queues: readonly QueueRow[];
  readonly exchanges: readonly ExchangeRow[];
  readonly bindings: readonly BindingRow[];
  readonly policies: readonly PolicyRow[];
}

export interface Reached {
  readonly queues: ReadonlySet<QueueRow>;
  readonly exchanges: ReadonlySet<ExchangeRow>;
}

const byName = <T extends { readonly name: string }>(rows: readonly T[]) => new Map(rows.map((row) => [row.name, row]));

export class DeadLetterRoutes {
  readonly queues: ReadonlyMap<string, QueueRow>;
  readonly policies: ReadonlyMap<string, PolicyRow>;
  readonly #exchanges: ReadonlyMap<string, ExchangeRow>;
  /** By their source. */
  readonly #bindings = new Map<string, BindingRow[]>();

  constructor({ queues, exchanges, bindings, policies }: VhostLists) {
    this.queues = byName(queues);
    this.policies = byName(policies);
    this.#exchanges = byName(exchanges);
    for (const binding of bindings) {
      if (!this.#bindings.has(binding.source)) this.#bindings.set(binding.source, []);
      this.#bindings.get(binding.source)!.push(binding);
    }
  }

  /** Returns all that dead letters of these queues can pass, also if they die again. */
  reach(starts: readonly QueueRow[]): Reached {
    const [queues, exchanges] = [new Set<QueueRow>(), new Set<ExchangeRow>()];
    const add = <T>(set: Set<T>, row: T | undefined) => row !== undefined && set.add(row);
    const follow = (queue: QueueRow) => {
      const { exchange, key } = deadLetterTargetOf(queue);
      if (exchange === '' && key !== undefined) add(queues, this.queues.get(key));
      else if (exchange !== undefined) add(exchanges, this.#exchanges.get(exchange));
    };
    starts.forEach(follow);
    // The loop over a set also visits what is added meanwhile, but each of the two adds to the other.
    for (let before = 0; before < queues.size + exchanges.size;) {
      before = queues.size + exchanges.size;
      for (const exchange of exchanges) {
        const alternate = this.#alternateOf(exchange);
        if (alternate !== undefined) add(exchanges, this.#exchanges.get(alternate));
        if (exchange.name === '') for (const queue of this.queues.values()) queues.add(queue);
        for (const { destination, destination_type: type } of this.#bindings.get(exchange.name) ?? [])
          if (type === 'queue') add(queues, this.queues.get(destination));
          else add(exchanges, this.#exchanges.get(destination));
      }
      queues.forEach(follow);
    }
    return { queues, exchanges };
  }

  /** Returns why this broker's exchange may route a message to fewer queues `here`, or null. */
  differenceOf(exchange: ExchangeRow, here: DeadLetterRoutes): string | null {
    const { name, type } = exchange;
    if (name === '') return null;
    const own = here.#exchanges.get(name);
    if (own === undefined) return 'that exchange exists only on the source broker';
    if (own.type !== type)
      return `that exchange has the type '${own.type}' on Warren, but the type '${type}' on the source broker`;
    const lesser = lesserKindOf(exchange, own);
    if (lesser !== null) return lesser;
    const [ownAlternate, alternate] = [here.#alternateOf(own), this.#alternateOf(exchange)];
    if (alternate !== undefined && ownAlternate !== alternate)
      return `that exchange's alternate-exchange is ${shownSetting(ownAlternate)} on Warren, but is ${shownSetting(alternate)} on the source broker${own.policy ? ` (check the policy '${own.policy}' on Warren)` : ''}`;
    // Exclusive queues are not migrated, and an MQTT client that has moved changes its own subscriptions.
    const bindings = (this.#bindings.get(name) ?? []).filter(
      (one) => !bindsSession(one) && (one.destination_type !== 'queue' || !this.queues.get(one.destination)?.exclusive),
    );
    const owns = { bindings: here.#bindings.get(name) ?? [] };
    const [missing] = missingDefinitions({ bindings }, owns, undefined).bindings as readonly BindingRow[];
    return missing === undefined
      ? null
      : `a binding from exchange '${name}' to '${missing.destination}' is missing on Warren`;
  }

  #alternateOf({ arguments: declared, policy }: ExchangeRow): string | undefined {
    const definition = policy ? this.policies.get(policy)?.definition : undefined;
    return (declared?.['alternate-exchange'] ?? definition?.['alternate-exchange']) as string | undefined;
  }
}
