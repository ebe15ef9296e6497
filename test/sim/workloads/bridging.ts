// Shovels and federation links to and from simulated brokers with faults of their own (`remote/`), while an operator pauses, changes and deletes them.
//
// No message may leave its source before its destination has it, and each confirmed one must arrive. Then the bridges are deleted, and no wire may stay open.

import { partBytesMax } from '../../../cluster/index.ts';
import { noEvents as noChannelEvents } from '../../../node/bridges/declaring.ts';
import type { Wires } from '../../../node/bridges/ports.ts';
import { bodyOf as storedBodyOf } from '../../../node/message/stored.ts';
import { bodyOf, idOf, messageId, propertiesOf } from '../bodies.ts';
import type { Until } from '../drain.ts';
import type { ProcessParts } from '../machine.ts';
import { stretch } from '../pace.ts';
import { Publisher } from '../publisher.ts';
import { startBridges } from '../pushes/bridges.ts';
import { RemoteBroker } from '../remote/broker.ts';
import { RemoteOperator, remoteDestination, remoteSource, type Shape } from '../remote/operator.ts';
import { RemoteWire } from '../remote/wire.ts';
import { type Witness, withWitness } from '../remote/witness.ts';
import { withFalseLeads } from '../shovels/overlap.ts';
import { Reader } from '../shovels/reader.ts';
import { type RunningWorkload, running, type Workload, type WorkloadContext } from '../workload.ts';
import { noEvents, sessionInfo } from './leasing.ts';
import { firstOf, lastingProblem, remainsIn } from './shoveling.ts';

const shapes: readonly Shape[] = [
  { way: 'out', source: 'queue' },
  { way: 'out', source: 'stream' },
  { way: 'in', source: 'queue' },
  { way: 'in', source: 'stream' },
  { way: 'in', source: 'exchange' },
  { way: 'between', source: 'queue' },
  { way: 'between', source: 'stream' },
  { way: 'federated', source: 'queue' },
  { way: 'federated', source: 'exchange' },
];

export const bridging: Workload = {
  name: 'bridging',
  start(context): RunningWorkload {
    const { world } = context;
    const forwarded = new Map<string, boolean>();
    const flows = shapes.map((shape) => new Flow(context, shape, forwarded));
    let early: string | null = null;
    const witness: Witness = {
      forwarded: (id, isStored) => forwarded.set(id, isStored || forwarded.get(id) === true),
      settled(id) {
        if (!flows.some((flow) => flow.hasArrived(id))) early ??= `${id} is settled before the other broker has it`;
      },
    };
    const overlaps = context.oneIn(2);
    const isOver = () => !overlaps || flows[0]!.operator.task !== 'meddling';
    // With this memory a source holds about two messages, and has a backlog.
    const bytesMax = context.oneIn(2) ? 4_096 : undefined;
    const brokerAt = (host: string) => flows.find(({ name }) => name === host)!.remote;
    world.inEachProcess((parts) => {
      const [cluster, broker] = [withFalseLeads(context, parts, isOver), withWitness(parts.broker, witness)];
      const open: Wires['open'] = ({ host }, _vhost, events) => new RemoteWire(brokerAt(host), parts.clock, events);
      startBridges(context, { ...parts, cluster, broker }, [], { open }, bytesMax);
    });
    const mistake = () =>
      early ?? firstOf(flows.map(({ name, remote }) => remote.problem && `${name}: ${remote.problem}`));
    const look = () => mistake() ?? firstOf(flows.map((flow) => flow.look()));
    const verify = async (until: Until) => {
      const problem = mistake() ?? (await lastingProblem(until, look));
      if (problem !== null) return problem;
      for (const { operator } of flows) operator.task = 'clearing';
      const remains = () => firstOf(world.invariants.shards().map((shard) => remainsIn(shard, world.nodesToTry())));
      return lastingProblem(until, () => look() ?? remains());
    };
    const publishers = flows.flatMap((flow) => flow.publishers);
    return Object.assign(
      running(context, publishers, flows, () => []),
      { verify },
    );
  },
};

/** One bridge, with a broker of its own. */
class Flow {
  readonly name: string;
  readonly operator: RemoteOperator;
  readonly remote: RemoteBroker;
  readonly publishers: Publisher[] = [];
  readonly #context: WorkloadContext;
  /** Null: the destination is at the other broker. */
  readonly #reader: Reader | null;
  readonly #confirmed = new Set<string>();
  readonly #arrived = new Set<string>();
  #largeLeft: number;

  constructor(context: WorkloadContext, shape: Shape, forwarded: ReadonlyMap<string, boolean>) {
    const [{ world, random }, { way, source }] = [context, shape];
    const remote = new RemoteBroker(world.clock, random);
    this.operator = new RemoteOperator(context, shape);
    this.name = this.operator.local.name;
    this.remote = remote;
    this.#context = context;
    this.#reader = way === 'in' || way === 'federated' ? new Reader(context, this.operator.local) : null;
    this.#largeLeft = context.pick([0, 0, 0, 2]);
    remote.calmness = context.pick([1, 1, 2, 8]);
    remote.trace = (text) => world.trace.line(this.name, `the other broker: ${text}`);
    remote.onAcknowledged = ({ body }, isMultiple) => {
      const id = idOf(body)!;
      // A stream's last record is read again, and acknowledged alone. Its former runner may have missed the shard's answer.
      const isStored = source === 'stream' && !isMultiple ? forwarded.has(id) : forwarded.get(id);
      if (!isStored && !this.hasArrived(id)) remote.problem ??= `${id} is acknowledged before its destination has it`;
    };
    remote.declare(remoteDestination);
    if (way === 'out') this.#publishHere();
    else this.#publishThere(source);
    if (way === 'federated' && source === 'queue') world.inEachProcess((parts) => this.#consumeLater(parts));
  }

  pause(): void {
    this.operator.task = 'mending';
    this.remote.calmness = 0;
  }

  stop(): void {}

  hasArrived(id: string): boolean {
    for (const { body } of this.remote.queues.get(remoteDestination)!.messages.splice(0)) this.#note(body);
    return this.#arrived.has(id);
  }

  /** Reads on, and returns what has not happened yet. */
  look(): string | null {
    const { name, remote } = this;
    this.#reader?.read(500);
    for (const id of this.#reader?.ids ?? []) this.#arrived.add(id);
    const missing = [...this.#confirmed].filter((id) => !this.hasArrived(id));
    if (missing.length > 0)
      return `${name}: ${missing.length} of ${this.#confirmed.size} messages are missing, first ${missing[0]}`;
    return this.operator.task === 'clearing' && remote.channels.size > 0
      ? `${name}: a wire of the deleted bridge stays open`
      : null;
  }

  #note(body: Buffer): void {
    const id = idOf(body);
    if (id !== null && body.equals(bodyOf(id))) this.#arrived.add(id);
    else this.remote.problem ??= `${id} has arrived with a damaged body`;
  }

  /** Few sizes, so that returned messages look alike. */
  #nextBytes(): number {
    return this.#context.pick([60, 400]) + (this.#context.oneIn(30) && this.#largeLeft-- > 0 ? partBytesMax : 0);
  }

  #publishHere(): void {
    const publisher = new Publisher(this.#context, {
      prepare: (_session, start) => start(),
      // The history sees no delivery of these messages, so it gets no targets.
      next: () => (this.operator.isReady ? { exchange: '', routingKey: this.name, targets: [] } : null),
      stored: (id) => this.#confirmed.add(id),
      bytes: () => this.#nextBytes(),
      ...{ retries: false, everyMilliseconds: 700, burstMax: 6 },
    });
    this.publishers.push(publisher);
  }

  #publishThere(source: Shape['source']): void {
    const [context, remote] = [this.#context, this.remote];
    const key = { exchange: source === 'exchange' ? remoteSource : '', routingKey: remoteSource };
    if (source === 'exchange') remote.exchanges.add(remoteSource);
    else remote.declare(remoteSource, source === 'stream');
    const publish = () => {
      for (let left = context.between(1, 6); left > 0; left--) {
        const id = messageId(this.name, this.#confirmed.size, this.#nextBytes());
        if (remote.publish({ ...key, properties: propertiesOf(id), body: bodyOf(id) })) this.#confirmed.add(id);
        else if (this.#confirmed.size > 0)
          remote.problem ??= `${id} is lost, because the bridge has removed its binding`;
      }
    };
    context.repeat(() => (this.operator.task === 'meddling' ? context.between(20, 2_000) : null), publish);
  }

  /** The consumers of a federated queue come and go. */
  #consumeLater(parts: ProcessParts): void {
    const later = (task: () => void) => parts.clock.after(this.#context.between(200, 4_000) * stretch, task);
    later(() => {
      if (this.operator.task === 'clearing') return;
      const opened = parts.broker.openSession(sessionInfo, noEvents);
      later(() => {
        if (opened.ok) opened.value.close();
        this.#consumeLater(parts);
      });
      if (!opened.ok) return;
      const channel = opened.value.openChannel({
        ...{ ...noChannelEvents, canDeliver: true },
        deliver: (consumer, ordinal, message) => {
          this.#note(storedBodyOf(message));
          channel.settle('accept', consumer, ordinal, 1);
        },
      });
      channel.consume(
        { queue: this.name, tag: 'worker', noAck: false, exclusive: false, prefetch: 20, arguments: {} },
        () => {},
      );
    });
  }
}
