// Shared by the tests of topics in the metadata machine: a machine with groups of streams, and short functions for commands.

import type { Arguments, MetadataCommand, Retention, TopicSettings } from '../../../../cluster/index.ts';
import { kafkaDefaults, retentionIn } from '../../../../cluster/machine/metadata/topic-limits.ts';
import { drain } from '../../../../cluster/machine/snapshot-pieces.ts';
import { metadataVersions } from '../../../../cluster/machine/versions.ts';
import { Bench, bind, type CommandOf, declareExchange, declareQueue, formedOf, openNode } from './support.ts';

export const day = 24 * 3600 * 1000;
export const never = Number.POSITIVE_INFINITY;
/** The last machine version without records of topics, and the first one with them. */
export const [withoutRecords, withRecords] = [13, 14];

export class TopicBench extends Bench {
  /** The groups of streams. */
  readonly groups: number[] = [];

  constructor(version = withRecords) {
    super(2, { initial: formedOf(3) });
    for (let node = 1; node <= 3; node++)
      this.run({ ...openNode(1, node), machineVersion: metadataVersions.length } as MetadataCommand);
    this.upgrade(version);
    const after = this.machine.lastGroup;
    const voters = [1, 2, 3];
    this.run({ kind: 'makeGroups', after, groups: voters.map((leader) => ({ kind: 'streams', voters, leader })) });
    for (let group = after + 1; group <= after + 3; group++) {
      this.run({ kind: 'placed', group, voters, version: this.machine.placement(group)!.version });
      this.groups.push(group);
    }
  }

  upgrade(version = withRecords): void {
    this.run({ kind: 'raiseVersion', version });
    this.version = version;
    this.run({ kind: 'raiseVersion', version });
  }

  idOf(topic: string): number {
    return this.machine.topics.find('/', topic)!.id;
  }

  /** Each topic as `NAME: STREAMS`, with a stream's number before it if that is not its place. */
  topics(): string[] {
    return Array.from(this.machine.topics.all('/'), ({ name, partitions }) => {
      const streams = partitions.map(({ number, stream }, at) => (number === at ? '' : `${number}=`) + stream.name);
      return `${name}: ${streams.join(' ')}`;
    }).sort();
  }

  /** The limits that the groups have been told, by uid. */
  toldLimits(): Map<number, Retention> {
    const told = new Map<number, Retention>();
    for (const row of this.groups.flatMap((group) => this.machine.changes(group, 0, this.index))) {
      if (row.kind === 'delete') told.delete(row.uid);
      else if (row.kind !== 'fence') told.set(row.uid, retentionIn(row.arguments));
    }
    return told;
  }

  /** The limits that the group of a stream has been told. */
  limits(stream: string): Retention | undefined {
    return this.toldLimits().get(this.machine.queue('/', stream)!.uid);
  }

  snapshot(): Buffer {
    return Buffer.concat(drain(this.machine.snapshot()));
  }
}

export const keeping = (age: number, bytes = never, compaction: Retention['compaction'] = null): Retention => ({
  age,
  bytes,
  compaction,
});

export const ofStream = (more: Arguments = {}): Arguments => ({ 'x-queue-type': 'stream', ...more });
export const declareStream = (name: string, more: Arguments = {}) => declareQueue(name, { arguments: ofStream(more) });
export const declareSuperStream = (name: string, isOfKafka = false, autoDelete = false) =>
  declareExchange(name, 'direct', {
    autoDelete,
    arguments: { 'x-super-stream': true, ...(isOfKafka ? { 'x-kafka-topic': true } : {}) },
  });
export const bindPartition = (topic: string, stream: string, order: number) =>
  bind(topic, stream, `${order}`, { 'x-stream-partition-order': order });
export const unbindPartition = (topic: string, stream: string, order: number) =>
  ({ ...bindPartition(topic, stream, order), kind: 'unbind' }) as MetadataCommand;

const numbered = (from: number, to: number) =>
  Array.from({ length: to - from }, (_, at) => [from + at, `${from + at}`] as const);

/** As Kafka's door makes it, unless `rest` says otherwise. */
export const createTopic = (
  name: string,
  count: number,
  settings: TopicSettings = {},
  rest: Partial<CommandOf<'createTopic'>> = {},
): CommandOf<'createTopic'> =>
  ({
    ...{ kind: 'createTopic', vhost: '/', name, settings, defaults: kafkaDefaults },
    ...{ partitions: numbered(0, count), arguments: ofStream(), ...rest },
  }) as CommandOf<'createTopic'>;
export const growTopic = (id: number, from: number, to: number): MetadataCommand => ({
  kind: 'growTopic',
  id,
  partitions: numbered(from, to),
  arguments: ofStream(),
});
export const configureTopic = (
  id: number,
  changes: CommandOf<'configureTopic'>['changes'],
  replacesAll = false,
): MetadataCommand => ({ kind: 'configureTopic', id, changes, replacesAll });
