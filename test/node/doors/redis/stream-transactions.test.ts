// MULTI and EXEC on streams are atomic, whatever their size and whichever groups hold the streams.

import { describe, expect, it, vi } from 'vitest';
import { streamBounds } from '../../../../cluster/machine/streams/bounds.ts';
import { machineVersions, shardVersions } from '../../../../cluster/machine/versions.ts';
import { StreamCommits } from '../../../../node/broker/entries/commits.ts';
import { RedisWorld } from '../../../support/redis-world.ts';

/** The streams `a` and `b` have one entry each. `isApart`: another protocol has declared them, in different groups. */
async function begin(isApart: boolean, versions = machineVersions) {
  const world = await RedisWorld.start({ nodes: 3, versions });
  await world.until(() =>
    world.cluster.nodes.every(({ cluster }) => cluster.metadata.machineVersion === versions.shard.length),
  );
  const client = world.connect(1);
  for (const key of ['a', 'b']) {
    if (isApart) await world.other().declare(key, { arguments: { 'x-queue-type': 'stream' } });
    await client.ask(`XADD ${key} * n 0`);
  }
  await world.run(3_000);
  const groupOf = (key: string) => world.cluster.node(1).cluster.metadata.queue('/', key)!.shard;
  expect(groupOf('a') !== groupOf('b')).toBe(isApart);
  return { world, client, groupOf };
}
const large = ['XADD', 'a', '*', 'n', 'x'.repeat(600_000)];

describe.each([
  ['in one group', false, []],
  ['in two groups', true, []],
  ['in one group, larger than an entry', false, [large, large]],
  ['in two groups, larger than an entry', true, [large, large]],
])('a transaction on streams %s', (_, isApart, padding) => {
  const transfer = ['MULTI', 'XADD a * n 1', 'XLEN b', 'XRANGE b - + COUNT 1', ...padding, 'XADD b * n 1', 'EXEC'];
  /** The number of transfers that each stream shows. */
  const transfersIn = ([a, b]: unknown[]) => [((a as number) - 1) / (1 + padding.length), (b as number) - 1];

  it('is never seen in half, and its reads see one state', async () => {
    const { world } = await begin(isApart);
    const rounds = padding.length > 0 ? 2 : 15;
    const writers = [1, 2, 3, 3].map((node) => world.connect(node).send(...Array(rounds).fill(transfer).flat()));
    const reader = world.connect(2);
    let [last, looks] = [0, 0];
    for (; last < rounds * writers.length && looks < 1_000; looks++) {
      const [a, b] = transfersIn([await reader.ask('XLEN a'), await reader.ask('XLEN b')]);
      const [inA, inB] = transfersIn((await reader.ask('MULTI', 'XLEN a', 'XLEN b', 'EXEC')) as unknown[]);
      expect([Number.isInteger(a), last <= a!, a! <= b!, b! <= inA!, inA === inB]).not.toContain(false);
      last = inA!;
    }
    await world.run(1_000);
    const lengths = writers.flatMap(({ replies }) => replies.filter(Array.isArray).map((reply) => reply[1] as number));
    expect(lengths.sort((x, y) => x - y)).toEqual(Array.from({ length: rounds * writers.length }, (_, i) => i + 1));
  });

  it('is atomic whenever its node dies', async () => {
    const seen = new Set<string>();
    for (let waited = 0, isAnswered = false; !isAnswered; waited += 1 + padding.length) {
      const { world, client } = await begin(isApart);
      const writer = world.connect(3);
      await writer.ask('PING', 'XLEN a');
      writer.send(...transfer);
      if (waited > 0) await world.cluster.clock.run(waited - 1);
      isAnswered = writer.replies.some(Array.isArray);
      world.cluster.kill(3);
      await world.cluster.clock.run(20_000);
      seen.add(`${transfersIn(await client.all('XLEN a', 'XLEN b'))}`);
    }
    expect([...seen]).toEqual(['0,0', '1,1']);
  });
});

describe('a transaction on streams', () => {
  it('adds nothing if one of its entries cannot be added', async () => {
    const { world, client } = await begin(true);
    await world.other().declare('queue');
    const replies = await client.ask('MULTI', 'XADD a * n 1', 'XADD new * n 1', 'XADD queue * n 1', 'EXEC');
    expect(replies).toEqual(Array(3).fill(expect.stringMatching(/^-WRONGTYPE .*'queue'/)));
    expect(await client.all('XLEN a', 'EXISTS new')).toEqual([1, 0]);
  });

  it('does not show a stream to the commands before the one that creates it', async () => {
    const { client } = await begin(false);
    const commands = [
      'XADD new NOMKSTREAM * n 1',
      'XINFO GROUPS new',
      'XLEN a',
      'EXISTS new',
      'XADD new * n 1',
      'XLEN new',
    ];
    const id = expect.stringMatching(/-0$/);
    expect(await client.ask('MULTI', ...commands, 'EXEC')).toEqual([null, '-ERR no such key', 1, 0, id, 1]);
  });

  it('is one commit although it asks whether a new stream exists', async () => {
    const { client } = await begin(false);
    const commits = vi.spyOn(StreamCommits.prototype, 'commit');
    const commands = ['XADD a * n 1', 'EXISTS a new b', 'TYPE new', 'XADD new * n 1', 'EXISTS a new b', 'TYPE new'];
    expect(await client.ask('MULTI', ...commands, 'EXEC')).toMatchObject({ 1: 2, 2: '+none', 4: 3, 5: '+stream' });
    expect(commits).toHaveBeenCalledOnce();
    commits.mockRestore();
  });

  it('limits the total size of its long answers', async () => {
    const { client } = await begin(false);
    const consumer = 'c'.repeat(200);
    await client.all('XGROUP CREATE a g $', ...Array(1_000).fill('XADD a * n 1'));
    await client.ask(`XREADGROUP GROUP g ${consumer} STREAMS a >`);
    const replies = await client.ask('MULTI', ...Array(100).fill('XPENDING a g - + 1000'), 'XLEN a', 'EXEC');
    const kinds = (replies as unknown[]).map((reply) => (Array.isArray(reply) ? reply.length : reply));
    expect([...new Set(kinds)]).toEqual([1_000, expect.stringContaining('too large'), 1_001]);
  });

  /** The stream `old` has entries whose times the state machine no longer knows. */
  async function withOldEntries(count: number) {
    const { world, client } = await begin(false, {
      ...machineVersions,
      streams: { ...streamBounds, rangeBytesMax: 2_048 },
    });
    const ids = await client.all(...Array(count).fill(`XADD old * n ${'x'.repeat(100)}`));
    for (let i = 0; i < 30; i++) ids.push((await client.ask(`XADD old * n ${'x'.repeat(100)}`))!);
    await world.run(1_000);
    return { world, client, ids };
  }
  const idsOf = (reply: unknown) => (reply as [[string, [string][]]] | null)?.[0][1].map(([id]) => id) ?? [];

  it('delivers old entries from the position that it has set', async () => {
    const { client, ids } = await withOldEntries(3_000);
    const read = 'XREADGROUP GROUP g c COUNT 2 STREAMS old >';
    const commands = ['XGROUP CREATE old g 0', read, read, `XGROUP SETID old g ${ids[2_000]}`, read, 'XPENDING old g'];
    const replies = (await client.ask('MULTI', ...commands, 'EXEC')) as unknown[];
    expect([1, 2, 4].flatMap((at) => idsOf(replies[at]))).toEqual([...ids.slice(0, 4), ...ids.slice(2_001, 2_003)]);
    expect(replies[5]).toMatchObject({ 0: 6 });
  });

  it('delivers old entries in its commit while other consumers compete for them', async () => {
    const { world, client, ids } = await withOldEntries(6_000);
    await client.ask('XGROUP CREATE old g 0');
    const workers = [1, 2, 3, 1, 2, 3].map((node, i) => {
      const commands = [`XREADGROUP GROUP g c${i} COUNT 400 STREAMS old >`, `XGROUP DELCONSUMER old g c${i}`];
      return world.connect(node).send(
        ...Array(6)
          .fill(['MULTI', ...commands, 'EXEC'])
          .flat(),
      );
    });
    await world.run(5_000);
    const results = workers.flatMap(({ replies }) => replies.filter(Array.isArray));
    expect(results.map(([, pending]) => pending)).toEqual(results.map(([read]) => idsOf(read).length));
    expect(results.flatMap(([read]) => idsOf(read)).sort()).toEqual(ids.sort());
  });

  it('does not show half of its entries to a waiting XREAD', async () => {
    const { world, client } = await begin(false);
    const reader = world.connect(2).send('XREAD BLOCK 0 STREAMS a $');
    await world.run(100);
    await client.ask('MULTI', large, large, large, large, 'EXEC');
    expect(idsOf((await reader.take(1))[0])).toHaveLength(4);
  });

  it('delivers old entries before it trims them', async () => {
    const { client, ids } = await withOldEntries(30);
    await client.ask('XGROUP CREATE old g 0');
    const commands = ['XREADGROUP GROUP g c COUNT 5 STREAMS old >', `XTRIM old MINID ${ids[5]}`, 'XLEN old'];
    const entries = ids.slice(0, 5).map((id) => [id, expect.anything()]);
    expect(await client.ask('MULTI', ...commands, 'EXEC')).toEqual([[['old', entries]], 5, 55]);
  });

  it('makes a read wait for it once another group shows it, and lets a later XADD of the pipeline wait too', async () => {
    const { world, client, groupOf } = await begin(true);
    const [participant, home] = ['a', 'b'].sort((x, y) => groupOf(x) - groupOf(y));
    const pipe = world.cluster.node(1).cluster.pipe(groupOf(participant!));
    const held = vi.spyOn(pipe, 'runSteps').mockImplementation(() => {});
    client.send('MULTI', 'XADD a * n 1', 'XADD b * n 1', 'EXEC');
    await world.run(100);
    const reader = world.connect(2);
    expect(await reader.ask(`XLEN ${home}`)).toBe(2);
    reader.send(`XLEN ${participant}`, `XADD ${participant} * n 2`);
    await world.run(100);
    expect(reader.replies).toEqual([]);
    const [call] = held.mock.calls;
    held.mockRestore();
    pipe.runSteps(...call!);
    expect(await reader.take(2)).toEqual([2, expect.stringMatching(/-2$/)]);
  });

  it('waits for a new leader of a group, and leaves no lock', async () => {
    const { world, groupOf } = await begin(true);
    const { node } = world.cluster.leaderOf(Math.max(groupOf('a'), groupOf('b')))!.cluster;
    const client = world.connect((node % 3) + 1);
    await client.ask('XLEN a');
    world.cluster.pause(node);
    expect(await client.ask('MULTI', 'XADD a * n 1', 'XADD b * n 1', 'XLEN a', 'XLEN b', 'EXEC')).toMatchObject({
      2: 2,
      3: 2,
    });
    expect(await client.all('XLEN a', 'XLEN b')).toEqual([2, 2]);
  });

  it('runs its commands in order while version 35 is in force', async () => {
    const { client } = await begin(true, {
      shard: shardVersions.slice(0, 35),
      metadata: machineVersions.metadata.slice(0, 35),
    });
    expect(await client.ask('MULTI', 'XLEN a', 'XADD a * n 1', 'XLEN b', 'XLEN a', 'EXEC')).toMatchObject({
      0: 1,
      2: 1,
      3: 2,
    });
  });
});

describe('DEL of a stream in a transaction', () => {
  const id = expect.stringMatching(/^\d+-\d+$/);
  const replace = (key: string) => ['MULTI', `DEL ${key}`, `XADD ${key} * n 1`, 'EXEC'];
  const repeated = (count: number, commands: readonly string[]): string[] => Array(count).fill(commands).flat();

  it('never shows the stream empty while it is replaced', async () => {
    const { world } = await begin(false);
    const writer = world.connect(1).send(...repeated(10, replace('a')));
    const reader = world.connect(2);
    const lengths = new Set<unknown>();
    for (let i = 0; i < 500 && writer.replies.length < 40; i++) lengths.add(await reader.ask('XLEN a'));
    expect(writer.replies.filter(Array.isArray)).toEqual(Array(10).fill([1, id]));
    expect([...lengths]).toEqual([1]);
  });

  it.each(['a', 'new'])('leaves one entry when three clients replace the stream %s together', async (key) => {
    const { world, client } = await begin(false);
    const writers = [1, 2, 3].map((node) => world.connect(node));
    for (const writer of writers) await writer.ask('XLEN b');
    for (const writer of writers) writer.send('MULTI', `DEL ${key}`, `XADD ${key} * n 1`, `XLEN ${key}`, 'EXEC');
    await world.run(1_000);
    expect(writers.map(({ replies }) => replies.at(-1))).toEqual(Array(3).fill([expect.any(Number), id, 1]));
    expect(await client.ask(`XLEN ${key}`)).toBe(1);
  });

  it('deletes only the entries that XLEN has counted', async () => {
    const { world, client } = await begin(false);
    const counter = world.connect(2).send(...repeated(10, ['MULTI', 'XLEN a', 'DEL a', 'XADD a * n 1', 'EXEC']));
    let added = 1;
    for (; added < 500 && counter.replies.length < 50; added++) expect(await client.ask('XADD a * n 2')).toEqual(id);
    const counted = counter.replies.filter(Array.isArray).reduce((sum, [length]) => sum + (length as number), 0);
    expect(counted + ((await client.ask('XLEN a')) as number)).toBe(added + 10);
  });

  it('deletes nothing if a later XADD fails', async () => {
    const { client } = await begin(false);
    await client.ask('RPUSH list x');
    const commands = ['DEL list', 'XADD b * n 1', 'DEL a', 'XADD a * n 1', 'XADD list * n 1'];
    expect(await client.ask('MULTI', ...commands, 'EXEC')).toEqual(Array(5).fill(expect.stringMatching(/^-WRONGTYPE/)));
    expect(await client.all('XRANGE a - +', 'XLEN b', 'LLEN list')).toEqual([[[id, ['n', '0']]], 1, 1]);
  });

  it('is atomic whenever its node dies', async () => {
    const seen = new Set<string>();
    for (let waited = 0, isAnswered = false; !isAnswered; waited += 2) {
      const { world, client } = await begin(false);
      const writer = world.connect(3);
      await writer.ask('PING', 'XLEN a');
      writer.send('MULTI', 'XADD b * n 1', 'DEL a', large, large, 'EXEC');
      if (waited > 0) await world.cluster.clock.run(waited - 1);
      isAnswered = writer.replies.some(Array.isArray);
      world.cluster.kill(3);
      await world.cluster.clock.run(20_000);
      seen.add(`${await client.all('XLEN a', 'XLEN b')}`);
    }
    expect([...seen]).toEqual(['1,1', '2,2']);
  });

  it('removes the consumer groups, and hides the key until a command creates it again', async () => {
    const { client } = await begin(false);
    await client.all('XGROUP CREATE a g 0', 'XGROUP CREATE b g 0', 'XREADGROUP GROUP g c STREAMS a >', 'RPUSH list x');
    const noGroup = expect.stringMatching(/^-NOGROUP/);
    const steps = [
      ['EXISTS a', 1],
      ['DEL a list a missing', 2],
      ['DEL a', 0],
      ['TYPE a', '+none'],
      ['XADD a NOMKSTREAM * n 1', null],
      ['XADD a * n 2', id],
      ['XINFO GROUPS a', []],
      ['XREADGROUP GROUP g c STREAMS b a > >', noGroup],
      ['XGROUP CREATE a g 0', '+OK'],
      ['XREADGROUP GROUP g c STREAMS a >', [['a', [[id, ['n', '2']]]]]],
      ['XPENDING a g', [1, id, id, [['c', '1']]]],
      ['XPENDING b g', [0, null, null, null]],
    ] as const;
    expect(await client.ask('MULTI', ...steps.map(([command]) => command), 'EXEC')).toEqual(
      steps.map(([, reply]) => reply),
    );
    expect(await client.ask('MULTI', 'DEL a', 'XGROUP CREATE a g $ MKSTREAM', 'XLEN a', 'EXEC')).toEqual([1, '+OK', 0]);
  });

  it.each([
    [['XLEN a', 'DEL a'], 'send DEL separately'],
    [['DEL a', 'XADD b * n 1'], 'send DEL separately'],
    [['DEL a', 'XADD a NOMKSTREAM * n 1'], 'send DEL separately'],
    [['DEL a', 'XADD a * n 1', 'DEL a'], 'send DEL separately'],
    [['XADD new * n 1', 'DEL new'], 'send DEL separately'],
    [['XLEN a', large, large, 'DEL a', 'XADD a * n 1'], 'too large to read and then delete'],
    [['XADD b * n 1', 'SET new token NX', 'XADD new * n 1'], 'as a lock and as a stream'],
  ])('is rejected before anything happens if it cannot be atomic (%#)', async (commands, text) => {
    const { client } = await begin(false);
    const replies = await client.all('MULTI', 'SET lock token NX', ...commands, 'EXEC', 'PING');
    expect(replies.slice(-2)).toEqual([expect.stringMatching(new RegExp(`^-EXECABORT .*${text}`)), '+PONG']);
    expect(await client.all('XRANGE a - +', 'XLEN b', 'EXISTS new lock')).toEqual([[[id, ['n', '0']]], 1, 0]);
  });

  it('is rejected for a stream that an earlier command of the pipeline creates', async () => {
    const { client } = await begin(false);
    expect(await client.ask('XADD new * n 1', 'MULTI', 'XADD a * n 1', 'DEL new', 'EXEC')).toMatch(/^-EXECABORT/);
    expect(await client.all('XLEN a', 'XLEN new')).toEqual([1, 1]);
  });

  it('does not replace a stream that another protocol creates before EXEC', async () => {
    const { world, client } = await begin(false);
    await client.all('MULTI', 'DEL other', 'XADD other * n 1');
    await world.other().declare('other', { arguments: { 'x-queue-type': 'stream' } });
    await world.connect(1).ask('XADD other * n 0');
    expect(await client.ask('EXEC')).toMatch(/^-EXECABORT .*another protocol/);
    expect(await client.ask('XRANGE other - +')).toEqual([[id, ['n', '0']]]);
  });

  it('deletes the keys if the transaction has no commands on streams', async () => {
    const { client } = await begin(false);
    expect(await client.ask('MULTI', 'DEL a', 'DEL b missing', 'EXISTS a b', 'EXEC')).toEqual([1, 1, 0]);
  });
});
