// Rare situations that a run met. A simulation without a truncation proves nothing about truncations, so important situations are counted and
// required. Marks come from replicas (`invariants.ts`), log lines of nodes, and events of clients.
//
// State owned: a count per mark.

import type { HistoryEvent } from '../history.ts';

/** Marks that every long enough series of seeds must meet. */
export const wantedMarks = [
  'leader elected',
  'two leaders at once',
  'log truncated',
  'follower behind by many entries',
  'snapshot installed',
  'snapshot installed while another leads',
  'restart with a log',
  'restart lost unsynced entries',
  'commit without one replica',
  'publish without an answer',
  'publish nacked',
  'publish returned',
  'confirmed after a failover',
  'redelivered',
  'delivered after an ack',
  'channel ended by the broker',
  'queue deleted and declared again',
  'node fenced',
  'dead process fenced',
  'lease on the metadata lost',
  'work left for later entries',
  'log rewritten',
] as const;

/** Marks that a series with changes of members must meet too. */
export const membershipMarks = [
  'joint phase begun',
  'ended in a joint phase',
  'configuration cut off',
  'node joined',
  'node left',
  'node replaced',
  'replica moved away',
  'replicas lowered',
  'group made',
  'group sealed',
  'group dropped',
] as const;

export class Marks {
  readonly #counts = new Map<string, number>();

  hit(name: string, count = 1): void {
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + count);
  }
  count(name: string): number {
    return this.#counts.get(name) ?? 0;
  }
  add(other: Readonly<Record<string, number>>): void {
    for (const [name, count] of Object.entries(other)) this.hit(name, count);
  }
  /** By name, for tables and between processes. */
  all(): Record<string, number> {
    return Object.fromEntries([...this.#counts].sort(([left], [right]) => (left < right ? -1 : 1)));
  }
}

/** Finds marks in a node's log line. */
export function markLog(marks: Marks, event: string): void {
  if (event.startsWith('metadata lease lost')) marks.hit('lease on the metadata lost');
  if (event.startsWith('the cluster declared this node unreachable')) marks.hit('node fenced');
  if (event.startsWith('a node process has died')) marks.hit('dead process fenced');
  if (event === 'a node is joining the cluster') marks.hit('node joined');
  if (event.startsWith('a replica has moved to another node')) marks.hit('replica moved away');
  if (event === 'creating shards') marks.hit('group made');
  if (event.startsWith('a shard (Raft group) no longer accepts new queues')) marks.hit('group sealed');
  if (event.includes('giving up leadership')) marks.hit('leadership given up by a disk');
}

/** Finds marks in the clients' events of a whole run. */
export function markHistory(marks: Marks, events: readonly HistoryEvent[]): void {
  const settled = new Set<string>();
  const ids = new Map<number, string>();
  const deleted = new Set<string>();
  const tried = new Map<string, number>();
  const wasUnknown = new Set<string>();
  const died = new Set<string>();
  for (const [place, event] of events.entries()) {
    switch (event.kind) {
      case 'publish':
        ids.set(place, event.id);
        tried.set(event.id, place);
        break;
      case 'outcome': {
        const id = ids.get(event.publish)!;
        if (event.outcome === 'unknown') {
          marks.hit('publish without an answer');
          wasUnknown.add(id);
        } else if (event.outcome === 'refused') marks.hit('publish nacked');
        else if (wasUnknown.has(id)) marks.hit('confirmed after a failover');
        break;
      }
      case 'returned':
        marks.hit('publish returned');
        break;
      case 'deliver':
        ids.set(place, event.id);
        if (event.redelivered) marks.hit('redelivered');
        if (settled.has(`${event.queue} ${event.id}`)) marks.hit('delivered after an ack');
        if (!event.redelivered && died.has(`${event.queue} ${event.id}`)) marks.hit('delivered after a redrive');
        break;
      case 'settle': {
        const delivery = events[event.deliver];
        if (delivery?.kind === 'deliver' && event.settlement === 'ack') settled.add(`${delivery.queue} ${delivery.id}`);
        if (delivery?.kind === 'deliver' && event.settlement === 'discard')
          died.add(`${delivery.queue} ${delivery.id}`);
        break;
      }
      case 'answer': {
        const asked = events[event.invoke];
        if (asked?.kind === 'invoke' && asked.operation.kind === 'commit') marks.hit(`transaction ${event.answer}`);
        break;
      }
      case 'end':
        if (!event.graceful) marks.hit('channel ended by the broker');
        break;
      case 'invoke': {
        const { operation } = event;
        if (operation.kind === 'delete') deleted.add(operation.queue);
        if (operation.kind === 'declare' && deleted.has(operation.queue)) marks.hit('queue deleted and declared again');
        break;
      }
      default:
        break;
    }
  }
}
