// `warren topics`, and `publish`, `get` and `consume` with the name of a topic, on real nodes.

import { createRequire } from 'node:module';
import { expect, test } from 'vitest';
import { partitionOfKey } from '../../cluster/machine/metadata/partitioner.ts';
import { runLine } from '../support/command-line.ts';
import { useCluster } from './support.ts';

const cluster = useCluster();

let turn = 0;
/** Asks another node each time. */
const warren = (line: string | readonly string[], input = '') =>
  runLine(line, { WARREN_CLI_HTTP: cluster().nodes[turn++ % 3]!.http.slice('http://'.length) }, input);
const said = async (line: string, input = '') => {
  const { out, errors } = await warren(line, input);
  return `${out}${errors}`.trim();
};
async function records(line: string): Promise<string[]> {
  const { out } = await warren(`${line} --json`);
  const rows = out.split('\n').filter((row) => row !== '');
  return rows.map((row) => JSON.parse(row)).map(({ partition, payload }) => `${partition} ${payload}`);
}

test('a key gets the partition that the clients of Kafka choose', () => {
  const { Partitioners } = createRequire(import.meta.url)('kafkajs');
  const partitionMetadata = Array.from({ length: 997 }, (_, partitionId) => ({ partitionId, leader: 1 }));
  for (const key of ['', 'a', 'ab', 'abc', 'abcd', 'äpfel und birnen', '顧客 12345']) {
    const message = { key: Buffer.from(key) };
    expect(partitionOfKey(message.key, 997)).toBe(Partitioners.DefaultPartitioner()({ partitionMetadata, message }));
  }
});

test('a topic is made, changed, shown and deleted', async () => {
  expect(await said('topics create orders --partitions 2 --max-age 30d')).toBe(
    "topic 'orders' created: it has 2 partitions and keeps 30 d",
  );
  expect(await said('topics create orders')).toContain("topic 'orders' in vhost '/' already exists");
  expect(await said('topics change order --max-age 1d')).toContain("no topic 'order'");
  expect(await said('topics change orders --max-age 7')).toContain('the unit is missing');
  expect(await said('topics change orders --partitions 1')).toContain('from 2 to 1: it can only increase');
  const changed = await said(
    'topics change orders --partitions 3 --max-age forever --max-bytes 2GiB --set segment.ms=5',
  );
  expect(changed).toContain('it has 3 partitions and keeps 2.0 GiB per partition');
  expect(await said('topics change orders --unset retention.bytes')).toContain('keeps everything');
  expect(await said('topics')).toMatch(/orders +3 +0 +0 B +0\/s +everything/);
  for (const command of ['topics', 'streams'])
    expect(await said(`${command} show orders`)).toMatch(/2 +orders-2 .*\n\nretention.ms=-1\nsegment.ms=5$/);
  expect(await said('topics delete orders')).toBe("topic 'orders' and its records deleted");
  expect(await said('topics')).toBe('no topics');
});

test('a change names a setting that does not exist, and a limit that a policy shortens', async () => {
  expect(await said('topics create capped --max-age 30d')).not.toContain('policy');
  expect(await said('topics change capped --unset retention.mss')).toContain("unknown topic setting 'retention.mss'");
  await warren('policies set cap ^capped max-age=1D');
  await expect
    .poll(() => said('topics change capped --max-age forever'))
    .toContain('a policy sets a lower retention limit');
  await warren('topics delete capped');
});

test('commands for queues say that a name is that of a topic', async () => {
  await warren('topics create visits --partitions 2');
  for (const command of ['purge', 'queues show', 'queues delete']) {
    expect(await said(`${command} visits`)).toContain(`'visits' is a topic, not a queue. Use "warren topics"`);
    expect(await said(`${command} visit`)).not.toContain('topic');
  }
  await warren('topics delete visits');
});

test('a declaration says that it adds partitions, and a deletion takes the whole topic', async () => {
  await warren('streams declare parts --partitions 2');
  expect((await warren('streams declare parts --partitions 4')).out).toBe("stream 'parts' extended by 2 partitions\n");
  expect(await said('streams delete parts')).toBe("stream 'parts' deleted, including 4 partitions");
  expect(await said('streams')).toBe('no streams');
});

test('records are published and read by the name of their topic, and by their key', async () => {
  await warren('topics create prices --partitions 3');
  const [ofApples, ofPears] = ['apples', 'pears'].map((key) => partitionOfKey(Buffer.from(key), 3));
  await warren('publish prices --lines --key-separator :', 'apples:1\npears:2\napples:3\n');
  await warren('publish prices 4 --key apples');
  await warren('publish prices 5 --partition 1');
  const apples = [1, 3, 4].map((price) => `${ofApples} ${price}`);
  expect(await records('get prices --key apples --count 9')).toEqual(apples);
  const all = [...apples, `${ofPears} 2`, '1 5'].sort();
  expect((await records('get prices --count 9')).sort()).toEqual(all);
  expect((await records('consume prices --until-empty')).sort()).toEqual(all);
  expect(await records('get prices --partition 1 --offset -1')).toEqual(['1 5']);
  expect(await warren('get prices --key plums')).toMatchObject({ code: 1, out: '' });
  expect(await said('get prices --partition 3')).toContain('it has 3 partitions, numbered from 0');

  const following = records('consume prices --key plums --count 2');
  for (const price of [6, 7]) await warren(`publish prices ${price} --key plums --partition ${price % 3}`);
  expect((await following).sort()).toEqual(['0 6', '1 7']);
});

test('a plain topic is consumed from its first record, and -p is the password', async () => {
  await warren('streams declare single');
  await warren('publish single one -u guest -p guest');
  expect(await said('consume single --until-empty -u guest -p guest')).toBe('one');
});

test('the indents of a large file do not count for the size of an import', async () => {
  const file = `{"topics": [\n${' '.repeat(17 * 2 ** 20)}{"vhost": "/", "name": "größe", "partitions": 1}]}`;
  expect((await warren('definitions import -', file)).out).toContain('topics 1');
  expect(await said('topics delete größe')).toContain('and its records deleted');
});

test('a name is that of a queue, if a queue and a topic share it', async () => {
  await warren('topics create both');
  await warren('queues declare both');
  await warren('publish both waiting');
  await warren('publish both stored --partition 0');
  expect([await said('get both'), await said('get both --partition 0')]).toEqual(['waiting', 'stored']);
});
