// What a seed builds for one publisher: a source, one shovel or a chain of two, and a destination.

import type { Arguments, BindingRecord, MetadataCommand } from '../../../cluster/index.ts';
import type { StoredShovel } from '../../../node/bridges/shovels/definition.ts';
import type { WorkloadContext } from '../workload.ts';
import type { Store } from './reader.ts';

export const sourceKinds = ['queue', 'one-try', 'stream', 'exchange'] as const;
export type SourceKind = (typeof sourceKinds)[number];
const destinationKinds = ['queue', 'stream', 'fan-out', 'vhost', 'full', 'late'] as const;

export const ofStream = { 'x-queue-type': 'stream' };
/** A reader's lease may run out any number of times. */
export const ofQueue = { 'x-queue-type': 'quorum', 'x-delivery-limit': -1 };

type Fields = Partial<StoredShovel>;

export class Layout {
  /** Also that of its user, and the beginning of all other names. */
  readonly name: string;
  /** Must succeed in this order, before a shovel is defined. */
  readonly setUp: MetadataCommand[] = [];
  readonly shovels = new Map<string, StoredShovel>();
  readonly source: Store;
  /** The binding that the shovel of an exchange makes for its own queue. */
  readonly ownBinding: BindingRecord | null = null;
  /** Each must get every message. */
  readonly destinations: Store[] = [];
  /** `src-delete-after` of the first shovel. */
  readonly limit: 'never' | 'queue-length' | number = 'never';
  /** The destination with `reject-publish`. */
  full: Store | null = null;
  /** The only binding of the destination, which comes and goes. */
  lateBinding: BindingRecord | null = null;
  readonly #context: WorkloadContext;

  constructor(context: WorkloadContext, kind: SourceKind) {
    const name = `${context.name}-${kind}`;
    this.name = name;
    this.#context = context;
    const permissions = ['/', name].map((vhost) => ({ vhost, configure: '.*', write: '.*', read: '.*' }));
    this.setUp.push({ kind: 'setVhost', name }, { kind: 'setUser', name, permissions });
    let from: Fields;
    if (kind === 'exchange') {
      this.source = { vhost: '/', name: `amq.shovel.${'0'.repeat(16)}.${name}`, isStream: false };
      this.ownBinding = bindingOf(this.#exchange('in'), this.source);
      from = { 'src-exchange': this.ownBinding.source, 'own-queue': this.source.name };
    } else {
      const tables = { queue: ofQueue, 'one-try': { ...ofQueue, 'x-delivery-limit': 0 }, stream: ofStream };
      this.source = this.#queue('source', tables[kind]);
      if (context.oneIn(3)) this.limit = context.oneIn(3) ? 'queue-length' : context.between(1, 60);
      from = { ...readFrom(this.source), 'src-delete-after': this.limit };
    }
    if (context.oneIn(3)) {
      const middle = this.#queue('middle', context.pick([ofQueue, ofStream]));
      this.#shovel(from, { 'dest-queue': middle.name });
      from = readFrom(middle);
    }
    this.#shovel(from, this.#destination(context.pick(destinationKinds)));
  }

  #destination(kind: (typeof destinationKinds)[number]): Fields {
    const add = (table: Arguments) => {
      this.destinations.push(this.#queue(`${kind}${this.destinations.length + 1}`, table));
      return this.destinations.at(-1)!;
    };
    switch (kind) {
      case 'queue':
      case 'stream':
        return { 'dest-queue': add(kind === 'queue' ? ofQueue : ofStream).name };
      case 'vhost': {
        const { name } = this;
        this.destinations.push({ vhost: name, name, isStream: false });
        return { 'dest-uri': `amqp:///${name}`, 'dest-queue': name, 'dest-queue-args': ofQueue };
      }
      case 'full':
        this.full = add({ ...ofQueue, 'x-max-length': this.#context.between(4, 12), 'x-overflow': 'reject-publish' });
        return { 'dest-queue': this.full.name };
      case 'late':
        this.lateBinding = bindingOf(this.#exchange('out'), add(ofQueue));
        return { 'dest-exchange': this.lateBinding.source };
      case 'fan-out': {
        const exchange = this.#exchange('out');
        for (const store of [ofQueue, ofQueue, ofStream].map(add))
          this.setUp.push({ kind: 'bind', ...bindingOf(exchange, store) });
        return { 'dest-exchange': exchange };
      }
    }
  }

  #shovel(from: Fields, to: Fields): void {
    const usual = { 'src-uri': 'amqp://', 'dest-uri': 'amqp://', user: this.name, serial: '0' };
    this.shovels.set(`${this.name}-${this.shovels.size + 1}`, { ...usual, ...from, ...to });
  }

  /** Two queues share their shard or not, by chance. */
  #queue(role: string, table: Arguments): Store {
    const [place, isStream] = [{ vhost: '/', name: `${this.name}-${role}` }, table === ofStream];
    this.setUp.push({
      ...{ kind: 'declareQueue', ...place, durable: true, autoDelete: false, exclusive: null, arguments: table },
      ...(!isStream && { shard: this.#context.between(1, 3) }),
      home: { node: 1, incarnation: 1 },
    });
    return { ...place, isStream };
  }

  #exchange(role: string): string {
    const name = `${this.name}-${role}`;
    const traits = { durable: true, autoDelete: false, internal: false, arguments: {} };
    this.setUp.push({ kind: 'declareExchange', vhost: '/', name, type: 'fanout', ...traits });
    return name;
  }
}

const readFrom = ({ name, isStream }: Store): Fields => ({
  'src-queue': name,
  ...(isStream && { 'src-consumer-args': { 'x-stream-offset': 'first' } }),
});

function bindingOf(source: string, { vhost, name }: Store): BindingRecord {
  return { vhost, source, destination: { kind: 'queue', name }, routingKey: '', arguments: {} };
}
