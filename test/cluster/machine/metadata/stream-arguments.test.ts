// The arguments that a stream follows can change, beside its policies; those that it was declared with stay.

import { expect, it } from 'vitest';
import type { MetadataCommand } from '../../../../cluster/machine/metadata-types.ts';
import { drain } from '../../../../cluster/machine/snapshot-pieces.ts';
import { metadataVersions, since } from '../../../../cluster/machine/versions.ts';
import { Bench, declareQueue, formedOf, openNode } from './support.ts';
import { applyPolicies, setPolicy } from './tenants-support.ts';

const knows = { machineVersion: since.streams };
const formed = (): Bench => new Bench(2, { initial: formedOf(3), versions: metadataVersions });

it('a stream follows replaced arguments and its policies, and an ordinary queue does as ever', () => {
  const bench = formed();
  for (let node = 1; node <= 3; node++) bench.run({ ...openNode(1, node), ...knows } as MetadataCommand);
  bench.version = since.streams;
  bench.run({ kind: 'raiseVersion', version: since.streams });
  const group = bench.machine.lastGroup + 1;
  bench.run({ kind: 'makeGroups', after: group - 1, groups: [{ kind: 'streams', voters: [1, 2, 3], leader: 1 }] });
  bench.run({ kind: 'placed', group, voters: [1, 2, 3], version: bench.machine.placement(group)!.version });
  const declared = { 'x-queue-type': 'stream', 'x-max-age': '7D' };
  bench.run(declareQueue('s', { arguments: declared }), declareQueue('q', { arguments: { 'x-max-length': 5 } }));
  const [stream, queue] = [bench.machine.queue('/', 's')!, bench.machine.queue('/', 'q')!];
  expect(stream.shard).toBe(group);
  const latest = (uid: number, shard: number) => {
    const rows = bench.machine.changes(shard, 0, bench.index).filter((row) => 'uid' in row && row.uid === uid);
    return rows.map((row) => ('arguments' in row ? row.arguments : null)).pop();
  };
  const longer = { 'x-queue-type': 'stream', 'x-max-age': '30D' };
  bench.run({ kind: 'configureQueue', uid: stream.uid, arguments: longer });
  expect(latest(stream.uid, group)).toEqual(longer);
  bench.run(setPolicy('p', { definition: { 'max-age': '10D', 'max-length': 3 } }));
  bench.run(applyPolicies(bench, { isLast: true, queues: [stream, queue].map(({ uid }) => [uid, 'p', null]) }));
  const limited = { ...longer, 'x-max-age': '10D', 'x-max-length': 3 };
  expect(latest(stream.uid, group)).toEqual(limited);
  const shorter = { 'x-queue-type': 'stream', 'x-max-age': '1D' };
  bench.run({ kind: 'configureQueue', uid: stream.uid, arguments: shorter });
  expect(latest(stream.uid, group)).toEqual({ ...limited, 'x-max-age': '1D' });
  bench.run({ kind: 'configureQueue', uid: queue.uid, arguments: {} });
  expect(latest(queue.uid, queue.shard)).toEqual({});
  const copy = formed();
  copy.machine.restore(Buffer.concat(drain(bench.machine.snapshot())));
  for (const { machine } of [bench, copy]) {
    expect(machine.effectiveArguments(stream.uid)).toEqual({ ...limited, 'x-max-age': '1D' });
    expect(machine.effectiveArguments(queue.uid)).toEqual({ 'x-max-length': 3 });
    // What AMQP compares a declaration with.
    expect(machine.queue('/', 's')!.arguments).toEqual(declared);
  }
});
