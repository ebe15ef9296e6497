// The virtual hosts: their names, uids and settings.
//
//   setVhost → present → deleteVhost → leaving: hidden, while the topology removes its contents → gone
//
// State owned: all virtual hosts in order of their uids, including leaving ones; the last assigned uid.
//
// Invariants: only a restore reuses a uid; no two virtual hosts have the same name, not counting leaving ones.
//
// PURE.

import { foldHash } from '../bytes.ts';
import { firstVhostUid, type Vhost } from './graph.ts';
import { textHash } from './hash.ts';
import type { VhostCommand, VhostRecord } from './tenant-types.ts';

/** The virtual host that every cluster begins with. */
export const firstVhost: VhostRecord = {
  uid: firstVhostUid,
  name: '/',
  description: '',
  tags: [],
  defaultQueueType: null,
  metadata: {},
  limits: {},
};

type SetVhost = Extract<VhostCommand, { readonly kind: 'setVhost' }>;
type SetVhostLimit = Extract<VhostCommand, { readonly kind: 'setVhostLimit' }>;

export class VhostTable {
  /** Uids ascend. */
  readonly #all = new Map<number, Vhost>();
  readonly #byName = new Map<string, Vhost>();
  /** Uids of deleted virtual hosts whose content is still being removed, ascending. */
  #leaving: number[] = [];
  #lastUid = 0;
  #sum = 0;

  get lastUid(): number {
    return this.#lastUid;
  }
  get count(): number {
    return this.#byName.size;
  }

  get(name: string): Vhost | undefined {
    return this.#byName.get(name);
  }
  /** Finds a virtual host by its uid. Undefined: it does not exist, or is leaving. */
  withUid(uid: number): Vhost | undefined {
    const vhost = this.#all.get(uid);
    return vhost?.isLeaving === true ? undefined : vhost;
  }
  /** Virtual hosts that clients see. */
  values(): Iterable<Vhost> {
    return this.#byName.values();
  }
  /** All virtual hosts in order of their uids, including deleted ones that are not empty yet. */
  all(): Iterable<Vhost> {
    return this.#all.values();
  }
  /** The virtual host with the last assigned uid, if it still exists. */
  get last(): Vhost | undefined {
    return this.#all.get(this.#lastUid);
  }
  /** The next deleted virtual host whose contents must be removed. */
  get leaving(): Vhost | undefined {
    return this.#leaving.length === 0 ? undefined : this.#all.get(this.#leaving[0]!);
  }

  create({ name }: SetVhost): Vhost {
    return this.put({ ...firstVhost, uid: this.#lastUid + 1, name }, false);
  }

  /** True also for a virtual host that is leaving. */
  has(uid: number): boolean {
    return this.#all.has(uid);
  }

  /** Like `put`, for any free uid. Both maps stay in the order of the uids, as a snapshot restores them. */
  insert(record: VhostRecord): Vhost {
    const lastUid = Math.max(this.#lastUid, record.uid);
    const later = record.uid === lastUid ? [] : [...this.#all.values()].filter((one) => one.record.uid > record.uid);
    this.#lastUid = 0;
    const vhost = this.put(record, false);
    this.#lastUid = lastUid;
    for (const one of later) {
      const { uid, name } = one.record;
      if (this.#all.delete(uid)) this.#all.set(uid, one);
      if (!one.isLeaving && this.#byName.delete(name)) this.#byName.set(name, one);
    }
    return vhost;
  }

  /** Uids must ascend. */
  put(record: VhostRecord, isLeaving: boolean): Vhost {
    if (record.uid <= this.#lastUid || (!isLeaving && this.#byName.has(record.name)))
      throw new Error(`virtual host out of place: uid ${record.uid}`);
    const vhost: Vhost = { record, isLeaving, queues: new Map(), own: new Set(), exchanges: new Map() };
    this.#lastUid = record.uid;
    this.#all.set(record.uid, vhost);
    if (isLeaving) this.#leaving.push(record.uid);
    else this.#byName.set(record.name, vhost);
    this.#sum = (this.#sum + hashOf(vhost)) >>> 0;
    return vhost;
  }

  change(vhost: Vhost, command: SetVhost): void {
    const { description, tags, defaultQueueType, metadata } = vhost.record;
    this.#replace(vhost, {
      ...vhost.record,
      description: command.description ?? description,
      tags: command.tags ?? tags,
      defaultQueueType: command.defaultQueueType === undefined ? defaultQueueType : command.defaultQueueType,
      metadata: command.metadata ?? metadata,
    });
  }

  limit(vhost: Vhost, { name, value }: SetVhostLimit): void {
    const { [name]: _, ...others } = vhost.record.limits;
    this.#replace(vhost, { ...vhost.record, limits: value === null ? others : { ...others, [name]: value } });
  }

  /** Marks a virtual host as deleted. A new one may have its name at once. */
  leave(vhost: Vhost): void {
    this.#sum = (this.#sum - hashOf(vhost)) >>> 0;
    vhost.isLeaving = true;
    this.#sum = (this.#sum + hashOf(vhost)) >>> 0;
    this.#byName.delete(vhost.record.name);
    this.#leaving.push(vhost.record.uid);
    this.#leaving.sort((left, right) => left - right);
  }

  /** Removes an empty virtual host. */
  remove(vhost: Vhost): void {
    const { uid, name } = vhost.record;
    if (this.#byName.get(name) === vhost) this.#byName.delete(name);
    this.#leaving = this.#leaving.filter((other) => other !== uid);
    this.#all.delete(uid);
    this.#sum = (this.#sum - hashOf(vhost)) >>> 0;
  }

  /** Restores the last assigned uid from a snapshot. */
  restoreLastUid(uid: number): void {
    this.#lastUid = uid;
  }

  hash(): number {
    return foldHash(this.#sum, this.#lastUid);
  }

  #replace(vhost: Vhost, record: VhostRecord): void {
    this.#sum = (this.#sum - hashOf(vhost)) >>> 0;
    vhost.record = record;
    this.#sum = (this.#sum + hashOf(vhost)) >>> 0;
  }
}

const hashOf = ({ record, isLeaving }: Vhost): number => textHash(`v${isLeaving ? 1 : 0}${JSON.stringify(record)}`);
