// Bugs in topics, their conversion to records, and the hold of that upgrade. The simulation of the whole cluster hunts them, in the runs that change topics.

import type { Mutant } from '../museum/mutant.ts';

type Row = Omit<Mutant, 'simulation' | 'seedsMax' | 'pitfall'>;

const file = 'cluster/machine/metadata/topics.ts';

const rows: readonly Row[] = [
  {
    name: 'topic-takes-a-stream',
    mistake: 'a new topic takes the place of a stream that has the name of its partition',
    file,
    find: '!isName(name) || live(vhost.queues.get(name)) !== undefined',
    replace: '!isName(name)',
    also: [
      {
        file: 'node/broker/topics/changes.ts',
        find: 'metadata.queue(vhost, stream) !== undefined',
        replace: 'false',
      },
    ],
  },
  {
    name: 'late-deletion-goes-by-name',
    mistake: 'the id of a topic follows from its name, so a late deletion meets a new topic',
    file,
    find: 'const id = topology.takeUid(); this.table.put({ id, name, isPartitioned: true',
    replace:
      'const id = [...name].reduce((sum, letter) => (sum * 31 + letter.charCodeAt(0)) % 1e9, 0) + 1e9; this.table.put({ id, name, isPartitioned: true',
  },
  {
    name: 'new-partition-misses-the-settings',
    mistake: 'the group of a new partition is told its limits before the stream belongs to its topic',
    file,
    find: 'this.table.addPartition(id, exchange, { number, uid: queue.record.uid, isOwn: true });',
    replace:
      'rows.created(queue); this.table.addPartition(id, exchange, { number, uid: queue.record.uid, isOwn: true });',
    also: [
      {
        file,
        find: 'partitionBinding(topic, number, key) }); rows.created(queue);',
        replace: 'partitionBinding(topic, number, key) });',
      },
    ],
  },
  {
    name: 'conversion-takes-the-shorter-age',
    mistake: 'the conversion keeps the age of the streams, though the topic showed a longer one',
    file: 'cluster/machine/metadata/topic-parts.ts',
    find: 'age: most(({ age }) => age),',
    replace: 'age: Math.min(shown.age, ...others.map(({ age }) => age)),',
  },
  {
    name: 'snapshot-drops-the-settings-of-topics',
    mistake: 'a topic that is restored from a snapshot has no settings',
    file: 'cluster/machine/metadata/topic-table.ts',
    find: 'this.#topics.put(owner, record);',
    replace: 'this.#topics.put(owner, { ...record, settings: {} });',
  },
  {
    name: 'new-leader-ignores-the-hold',
    mistake: 'a leader holds an upgrade only if it has noted the beginning of the wait itself',
    file: 'cluster/leading/version-raiser.ts',
    find: 'if (hold !== null) {',
    replace:
      'this.hasNoted ||= isKnown && hold?.wait === null; if (hold !== null && (hold.wait === null || this.hasNoted)) {',
  },
];

export const topicMutants: readonly Mutant[] = rows.map((row) => ({
  ...row,
  pitfall: 'topics',
  simulation: 'cluster',
  nodes: 3,
  workloads: ['topics'],
  seedsMax: 200,
}));
