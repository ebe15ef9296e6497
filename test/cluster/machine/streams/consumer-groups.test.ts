// Consumer groups as streams keep them: which commands count, and that a snapshot has everything.

import { describe, expect, it } from 'vitest';
import { ByteReader, ByteWriter } from '../../../../cluster/machine/bytes.ts';
import { ResultCode } from '../../../../cluster/machine/commands.ts';
import { ConsumerGroups, nextVersion, parseGroupCommand } from '../../../../cluster/machine/streams/consumer-groups.ts';
import { since } from '../../../../cluster/machine/versions.ts';

const { ok, inequivalent, inUse, notFound } = ResultCode;
const save = (version: number, members: string | null = 'm') =>
  ({ kind: 'save', name: 'g', version, next: version + 1, generation: version, members }) as const;
const commit = (version: number, offset: number) =>
  ({ kind: 'commit', name: 'g', version, offsets: [[7, offset, 'ä']] }) as const;
const drop = (version: number, streams: readonly number[] | null, unchangedSince = 1_000) =>
  ({ kind: 'drop', name: 'g', version, streams, unchangedSince }) as const;

const { groupRows } = since;
const [older, detailed] = [since.groupDetails - 1, since.groupDetails];

function bytesOf(groups: ConsumerGroups, version: number): Buffer {
  const writer = new ByteWriter();
  groups.serialise(writer, version);
  return Buffer.concat(writer.pieces());
}

/** As a replica has them that installs a snapshot. */
function copyOf(groups: ConsumerGroups, version: number = detailed): ConsumerGroups {
  const restored = new ConsumerGroups();
  for (const _ of restored.restore(new ByteReader(bytesOf(groups, version)), version));
  return restored;
}

const parse = (command: unknown, version: number) => parseGroupCommand(JSON.stringify(command), version);

describe('a consumer group', () => {
  it('refuses what an earlier coordinator has sent, members and offsets', () => {
    const groups = new ConsumerGroups();
    expect([groups.apply(save(0), 1, groupRows), groups.apply(commit(1, 5), 2, groupRows)]).toEqual([ok, ok]);
    // Another node continues, and the commit of the first one comes late.
    expect([groups.apply(save(1), 3, groupRows), groups.apply(commit(2, 9), 4, groupRows)]).toEqual([ok, ok]);
    expect([groups.apply(commit(1, 6), 5, groupRows), groups.apply(save(1), 6, groupRows)]).toEqual([
      inequivalent,
      inequivalent,
    ]);
    expect(groups.get('g')).toMatchObject({ version: 2, generation: 1, members: 'm', changedAt: 4 });
    expect(groups.get('g')!.offsets.get(7)).toEqual({ offset: 9, note: 'ä', epoch: -1 });
  });

  it('refuses what was sent ahead by a coordinator that did not know of another one', () => {
    const groups = new ConsumerGroups();
    const [first, second] = [nextVersion(0, 4, groupRows), nextVersion(0, 5, groupRows)];
    expect(groups.apply({ ...save(0), next: second }, 1, groupRows)).toBe(ok);
    expect(groups.apply(commit(second, 9), 2, groupRows)).toBe(ok);
    // Both have continued from the same version, and the first one's commands come late.
    const late = [
      { ...save(0), next: first },
      commit(first, 5),
      { ...save(first), next: nextVersion(first, 4, groupRows) },
    ];
    expect(late.map((command) => groups.apply(command, 3, groupRows))).toEqual([
      inequivalent,
      inequivalent,
      inequivalent,
    ]);
    expect(groups.get('g')!.offsets.get(7)).toEqual({ offset: 9, note: 'ä', epoch: -1 });
  });

  it('that was deleted is not made again by what an earlier coordinator has sent', () => {
    const groups = new ConsumerGroups();
    const [first, second] = [nextVersion(0, 4, groupRows), nextVersion(0, 5, groupRows)];
    expect(groups.apply({ ...save(0, null), next: second }, 1, groupRows)).toBe(ok);
    expect(groups.apply(drop(second, null), 2, groupRows)).toBe(ok);
    const late = [{ ...save(0), next: first }, commit(first, 5)];
    const restored = copyOf(groups);
    for (const each of [groups, restored]) {
      expect(late.map((command) => each.apply(command, 3, groupRows))).toEqual([inequivalent, inequivalent]);
      expect(each.size).toBe(0);
      expect(each.apply({ ...save(0), next: second }, 4, groupRows)).toBe(ok);
    }
  });

  it('is dropped when it has no members, and has not changed since', () => {
    const groups = new ConsumerGroups();
    expect(groups.apply(drop(0, null), 1, groupRows)).toBe(notFound);
    groups.apply(save(0), 1, groupRows);
    groups.apply(commit(1, 5), 50, groupRows);
    expect(groups.apply(drop(1, null), 60, groupRows)).toBe(inUse);
    groups.apply(save(1, null), 70, groupRows);
    expect([groups.apply(drop(2, null, 69), 80, groupRows), groups.apply(drop(2, [7]), 80, groupRows)]).toEqual([
      inUse,
      ok,
    ]);
    expect([groups.get('g')!.offsets.size, groups.apply(drop(2, null, 70), 90, groupRows), groups.size]).toEqual([
      0,
      ok,
      0,
    ]);
  });

  it('is in a snapshot as it was, with negative offsets, epochs and its protocol type', () => {
    const groups = new ConsumerGroups();
    const offsets = [
      [1, -1, '', 3],
      [2, Number.MIN_SAFE_INTEGER, 'n', -(2 ** 31)],
      [3, Number.MAX_SAFE_INTEGER, '', 2 ** 31 - 1],
      [4, 0, ''],
    ];
    for (const command of [save(0), { ...commit(1, 5), offsets }, { ...save(1, null), protocolType: 'consumer' }])
      groups.apply(parse(command, detailed)!, 9, groupRows);
    const { protocolType, offsets: stored } = groups.get('g')!;
    expect([protocolType, stored.get(1)]).toEqual(['consumer', { offset: -1, note: '', epoch: 3 }]);
    expect([...copyOf(groups).entries()]).toEqual([...groups.entries()]);
  });

  it('has none of these before machine version 14, and the bytes that earlier releases read', () => {
    const groups = new ConsumerGroups();
    expect(parse(commit(1, -1), older)).toBeNull();
    expect(parse({ ...commit(1, 5), offsets: [[7, 5, '', 0]] }, older)).toBeNull();
    for (const command of [save(0), commit(1, 5), { ...save(1, null), protocolType: 'consumer' }])
      groups.apply(parse(command, older)!, 9, groupRows);
    const group = ['01000000', '67', '0200000000000000', '01000000', '0900000000000000', '00'];
    const offset = ['07000000', '0500000000000000', '02000000c3a4'];
    const expected = ['0000000000000000', '01000000', ...group, '01000000', ...offset];
    expect(bytesOf(groups, older).toString('hex')).toBe(expected.join(''));
    expect([...copyOf(groups, older).entries()]).toEqual([...groups.entries()]);
  });
});

it('malformed commands are none, nor are those with a value that a snapshot cannot hold', () => {
  expect(parse(save(0), detailed)).toEqual(save(0));
  for (const broken of [
    { ...save(0), version: -1 },
    { ...save(0), generation: 2 ** 31 },
    { ...save(0), protocolType: null },
    commit(0, -(2 ** 53)),
    { ...commit(0, 1), offsets: [[7, 1, '', 2 ** 31]] },
    { ...commit(0, 1), offsets: [[7, 1, '', null]] },
    { kind: 'drop', name: 'g' },
    5,
  ])
    expect(parse(broken, detailed)).toBeNull();
  expect(parseGroupCommand('{', detailed)).toBeNull();
});

it('a group with millions of versions in one term does not shut out the others', () => {
  const outcomes = [groupRows - 1, groupRows].map((machineVersion) => {
    const [groups, first] = [new ConsumerGroups(), nextVersion(0, 4, machineVersion)];
    groups.apply({ ...save(0), name: 'busy', next: first + 5_000_000 }, 1, machineVersion);
    return groups.apply({ ...save(0), next: first }, 2, machineVersion);
  });
  expect(outcomes).toEqual([inequivalent, ok]);
});

describe('the rows of a group', () => {
  const saveRows = (version: number, rows: Record<string, string | null>) => ({
    ...save(version, ''),
    rows: Object.entries(rows),
  });

  it('change one by one, are in a snapshot, and go with a save that has none', () => {
    const groups = new ConsumerGroups();
    groups.apply(saveRows(0, { a: '1', b: '2', c: 'ä' }), 1, groupRows);
    groups.apply(saveRows(1, { a: null, b: '3' }), 2, groupRows);
    expect(groups.apply(saveRows(1, { c: null }), 3, groupRows)).toBe(inequivalent);
    expect(Object.fromEntries(copyOf(groups, groupRows).get('g')!.rows!)).toEqual({ b: '3', c: 'ä' });
    groups.apply(save(2), 4, groupRows);
    expect(copyOf(groups, groupRows).get('g')!.rows).toBeNull();
  });

  it('are refused before their version, and in another shape', () => {
    const command = saveRows(0, { a: '1', b: null });
    expect([parse(command, groupRows - 1), parse(command, groupRows)]).toEqual([null, command]);
    for (const rows of [null, {}, ['ab'], [['a']], [[1, 'a']], [['a', 1]]])
      expect(parse({ ...command, rows }, groupRows)).toBeNull();
  });
});
