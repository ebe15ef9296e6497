// Operators make, grow, configure, bind and delete a few topics through all nodes at once, while the cluster is upgraded to records of topics.
//
// Streams apply the limits that their topics show. A topic is whole or absent, takes nobody's stream, and is missed by commands for an earlier one of its name.
// The conversion keeps the longer of two ages, and does not begin while the upgrade is held.

import type { Cluster, MetadataView, TopicSettings } from '../../../cluster/index.ts';
import { holdParameter, isSameRetention, partitionBinding, upgradeHoldOf } from '../../../cluster/index.ts';
import type { BrokerChannel, ChannelEvents, Reply, SessionEvents } from '../../../node/broker/api.ts';
import type { TopicChange } from '../../../node/broker/topics/api.ts';
import { upgradeOf } from '../../../node/observe/statistics/upgrade.ts';
import type { Until } from '../drain.ts';
import type { RunningWorkload, Workload, WorkloadContext } from '../workload.ts';

const day = 24 * 3600 * 1000;
const endMilliseconds = 30_000;
const info = {
  principal: { user: 'guest', uid: null, tags: [] },
  vhost: '/',
  protocol: 'simulated',
  remoteAddress: '127.0.0.1',
  clientProperties: {},
};
const noEvents: SessionEvents = { pause() {}, resume() {}, blocked() {}, unblocked() {}, shutdown() {} };
const someSettings: readonly TopicSettings[] = [
  {},
  { 'retention.ms': '-1' },
  { 'retention.ms': `${day}` },
  { 'retention.bytes': '1000000' },
  { 'cleanup.policy': 'compact' },
];
const stream = (name: string) => ({
  ...{ name, durable: true, exclusive: false, autoDelete: false },
  arguments: { 'x-queue-type': 'stream', 'x-max-age': '3D' },
});

export const topics: Workload = {
  name: 'topics',
  start(context): RunningWorkload {
    const operators = new Operators(context);
    let isPaused = false;
    context.repeat(
      () => (isPaused ? null : context.between(10, 200)),
      () => isPaused || operators.step(),
    );
    return {
      pause() {
        isPaused = true;
      },
      isIdle: true,
      stop() {},
      queues: () => [],
      verify: (until) => operators.verify(until),
    };
  },
};

class Operators {
  readonly #context: WorkloadContext;
  #problem: string | null = null;
  /** Uid of `foreign-0`, a stream that nobody deletes. */
  #foreign = 0;
  /** Uids of the first partitions that `again` has had, and the id of the first such topic. Only that topic is deleted. */
  readonly #incarnations = new Set<number>();
  #firstId = 0;
  /** Steps until the operator ends the hold of the upgrade; 0: there is none. */
  #holdSteps: number;
  /** The hold was seen before the last node was replaced, and the operator has not begun to end it. */
  #isHeld = false;
  /** Topic `drifted` was seen with streams of one day, and settings of thirty. */
  #hasDrifted = false;

  constructor(context: WorkloadContext) {
    this.#context = context;
    this.#holdSteps = context.oneIn(3) ? context.between(100, 400) : 0;
  }

  step(): void {
    const context = this.#context;
    const node = context.pick(context.world.nodesToTry());
    context.operations++;
    context.world.inProcess(node, (cluster) => {
      this.#watch(cluster.metadata);
      this.#hold(cluster);
      const operations = [this.#mix, this.#mix, this.#mix, this.#beside, this.#again, this.#whole, this.#drift];
      context.pick(operations).call(this, node, cluster);
    });
  }

  #hold(cluster: Cluster): void {
    const { metadata } = cluster;
    const isThere = upgradeHoldOf(metadata) !== null;
    if (this.#isHeld && metadata.topics.hasRecords) this.#problem ??= 'the upgrade has become final during its hold';
    this.#holdSteps = Math.max(0, this.#holdSteps - 1);
    const isEarly = upgradeOf(metadata).state === 'none' || upgradeOf(metadata).state === 'replacing';
    this.#isHeld = this.#holdSteps > 0 && (this.#isHeld || (isThere && isEarly && !metadata.topics.hasRecords));
    const parameter = { vhost: null, component: '', name: holdParameter };
    if (this.#holdSteps === 0 && isThere) cluster.changeMetadata({ kind: 'clearParameter', ...parameter }, () => {});
    if (this.#holdSteps > 0 && !isThere && isEarly && !metadata.topics.hasRecords)
      cluster.changeMetadata({ kind: 'setParameter', ...parameter, value: { hours: 24 } }, () => {});
  }

  #ask(node: number, question: (channel: BrokerChannel, reply: Reply<unknown>) => void): void {
    this.#context.world.request(node, (broker) => {
      const opened = broker.openSession(info, noEvents);
      if (!opened.ok) return;
      const session = opened.value;
      question(session.openChannel({} as ChannelEvents), () => session.close(() => {}));
    });
  }

  #change(node: number, change: TopicChange): void {
    this.#ask(node, (channel, reply) => channel.changeTopic(change, reply));
  }

  /** Anything that a door can do to topics and their parts. */
  #mix(node: number): void {
    const context = this.#context;
    const [name, number] = [context.pick(['one', 'two']), context.between(0, 3)];
    const [settings, binding] = [context.pick(someSettings), partitionBinding(name, number, `${number}`)];
    const wanted = { name, partitions: number + 1, settings };
    const exchange = { name, type: 'direct', durable: true, autoDelete: false, internal: false } as const;
    const questions: ((channel: BrokerChannel, reply: Reply<unknown>) => void)[] = [
      (channel, reply) => channel.changeTopic({ kind: 'create', ...wanted, isOfKafka: true }, reply),
      (channel, reply) => channel.changeTopic({ kind: 'declare', ...wanted, isOfKafka: false }, reply),
      (channel, reply) => channel.changeTopic({ kind: 'grow', name, count: number + 1 }, reply),
      (channel, reply) => channel.changeTopic({ kind: 'configure', name, changes: settings, replacesAll: true }, reply),
      (channel, reply) => channel.changeTopic({ kind: 'delete', name }, reply),
      (channel, reply) => channel.declareExchange({ ...exchange, arguments: { 'x-super-stream': true } }, reply),
      (channel, reply) => channel.declareQueue(stream(binding.destination.name), reply),
      (channel, reply) => channel.deleteQueue(binding.destination.name, false, false, reply),
      (channel, reply) => channel.deleteExchange(name, false, reply),
      (channel, reply) => channel.bind(binding, reply),
      (channel, reply) => channel.unbind(binding, reply),
    ];
    this.#ask(node, context.pick(questions));
  }

  /** Makes and deletes a topic whose partition would have the name of a stream. */
  #beside(node: number): void {
    if (this.#foreign === 0)
      return this.#ask(node, (channel, reply) => channel.declareQueue(stream('foreign-0'), reply));
    const name = 'foreign';
    const create = { kind: 'create', name, partitions: 1, settings: {}, isOfKafka: true } as const;
    this.#change(node, this.#context.oneIn(2) ? create : { kind: 'delete', name });
  }

  #again(node: number, cluster: Cluster): void {
    if (!cluster.metadata.topics.hasRecords) return;
    if (this.#firstId > 0 && this.#context.oneIn(2))
      cluster.changeMetadata({ kind: 'deleteTopic', id: this.#firstId }, () => {});
    else this.#change(node, { kind: 'create', name: 'again', partitions: 1, settings: {}, isOfKafka: true });
  }

  /** Topic `whole` has three partitions or five. It grows as the last thing that happens to some, so that their limits are compared in the end. */
  #whole(node: number, { metadata }: Cluster): void {
    if (!metadata.topics.hasRecords) return;
    const name = `whole${this.#context.between(1, 2)}`;
    const changes: TopicChange[] = [
      { kind: 'declare', name, partitions: 3, settings: { 'retention.bytes': '2000000' }, isOfKafka: false },
      { kind: 'grow', name, count: 5 },
      { kind: 'delete', name: 'whole1' },
    ];
    this.#change(node, this.#context.pick(changes));
  }

  #drift(node: number, cluster: Cluster): void {
    const { topics: known } = cluster.metadata;
    const name = 'drifted';
    if (known.hasRecords || this.#hasDrifted) return;
    const [short, long] = [1, 30].map((days) => ({ 'retention.ms': `${days * day}` }));
    // Older releases took any value for the parameter, without a word to the streams.
    const parameter = { kind: 'setParameter', vhost: '/', component: 'kafka', name, value: long! } as const;
    if (known.find('/', name) !== undefined) cluster.changeMetadata(parameter, () => {});
    else if (cluster.metadata.exchange('/', name) === undefined)
      this.#change(node, { kind: 'create', name, partitions: 2, settings: short!, isOfKafka: true });
  }

  #watch(metadata: MetadataView): void {
    const { topics: known } = metadata;
    this.#foreign ||= metadata.queue('/', 'foreign-0')?.uid ?? 0;
    const again = known.find('/', 'again');
    if (again !== undefined) {
      this.#incarnations.add(again.partitions[0]!.uid);
      this.#firstId ||= again.id;
    }
    if (this.#incarnations.size > 2) this.#problem ??= 'a late command has deleted a new topic';
    for (const { name, partitions } of known.all('/'))
      if (name.startsWith('whole') && partitions.length !== 3 && partitions.length !== 5)
        this.#problem ??= `topic ${name} was seen with ${partitions.length} partitions`;
    if (known.find('/', 'drifted')?.settings['retention.ms'] === `${30 * day}`) this.#hasDrifted = true;
  }

  async verify(until: Until): Promise<string | null> {
    const { world } = this.#context;
    const problems = () => world.nodesToTry().flatMap((node) => this.#problemAt(node) ?? []);
    this.#holdSteps = 0;
    this.#isHeld = false;
    world.inProcess(world.nodesToTry()[0]!, (cluster) => this.#hold(cluster));
    await until(() => problems().length === 0, endMilliseconds);
    return this.#problem ?? problems()[0] ?? null;
  }

  #problemAt(node: number): string | null {
    const { world } = this.#context;
    let problem: string | null = `node ${node} does not serve`;
    world.inProcess(node, ({ metadata }) => {
      problem = this.#problemIn(metadata, node);
    });
    return problem;
  }

  #problemIn(metadata: MetadataView, node: number): string | null {
    const { topics: known } = metadata;
    if (!known.hasRecords) return `node ${node} has no records of topics`;
    if (this.#foreign > 0 && known.withId(this.#foreign) === undefined) return 'a topic has taken the stream foreign-0';
    for (const { name, settings, adjusted, partitions } of known.all('/'))
      for (const { uid, stream: record } of partitions) {
        const [shown, applied] = [known.retention(uid)!, this.#context.world.limitsAt(node, record.shard, uid)];
        if (applied !== null && (applied === undefined || !isSameRetention(shown, applied)))
          return `stream ${record.name} applies ${JSON.stringify(applied)} at node ${node}, and shows ${JSON.stringify(shown)}`;
        // A second making of the topic may have set the parameter back before the conversion.
        if (name === 'drifted' && adjusted !== undefined && shown.age < 30 * day)
          return `the conversion has shortened ${name} to ${JSON.stringify(settings)}`;
      }
    return null;
  }
}
