// The policies that apply to each queue and exchange. Those without policies take no memory here.
//
// State owned: the field `applied` of queues and exchanges, and the running sum of all these fields. It is a field because a Map of 100,000 queues
// would stop the node for 20 ms each time it grows.
//
// PURE.

import { foldHash } from '../bytes.ts';
import type { Applied, ExchangeNode, QueueNode } from './graph.ts';
import { textHash } from './hash.ts';

/** A row in a snapshot. `target`: a queue's uid, or the negated position of an exchange in the snapshot. */
export type AppliedRow = readonly [
  target: number,
  policy: string | null,
  operatorPolicy: string | null,
  version: number,
];

export type AppliedEntry = readonly [target: QueueNode | ExchangeNode, applied: Applied];

export class AppliedTable {
  /** Queues and exchanges with policies. */
  #count = 0;
  #sum = 0;

  get sum(): number {
    return this.#sum;
  }

  set(target: QueueNode | ExchangeNode, applied: Applied): void {
    this.forget(target);
    if (applied.policy === null && applied.operatorPolicy === null) return;
    target.applied = applied;
    this.#count++;
    this.#sum = (this.#sum + hashOf(target, applied)) >>> 0;
  }

  forget(target: QueueNode | ExchangeNode): void {
    const { applied } = target;
    if (applied === undefined) return;
    target.applied = undefined;
    this.#count--;
    this.#sum = (this.#sum - hashOf(target, applied)) >>> 0;
  }

  /** Copies only references: first of queues, then of exchanges. */
  capture(queues: readonly QueueNode[], exchanges: readonly ExchangeNode[]): AppliedEntry[] {
    const entries: AppliedEntry[] = [];
    if (this.#count === 0) return entries;
    for (const target of queues) if (target.applied !== undefined) entries.push([target, target.applied]);
    for (const target of exchanges) if (target.applied !== undefined) entries.push([target, target.applied]);
    return entries;
  }
}

export function appliedRow([target, applied]: AppliedEntry, places: ReadonlyMap<ExchangeNode, number>): AppliedRow {
  const { policy, operatorPolicy, version } = applied;
  const number = 'matcher' in target ? -places.get(target)! : target.record.uid;
  return [number, policy, operatorPolicy, version];
}

const hashOf = (target: QueueNode | ExchangeNode, applied: Applied): number =>
  foldHash(foldHash(namesHash(applied), applied.version), target.hash);

/** Cached hashes, because thousands of queues share one `Applied`. */
const namesHashes = new WeakMap<Applied, number>();

function namesHash(applied: Applied): number {
  let hash = namesHashes.get(applied);
  if (hash === undefined) {
    hash = textHash(JSON.stringify([applied.policy, applied.operatorPolicy]));
    namesHashes.set(applied, hash);
  }
  return hash;
}
