// Recipes of the manual that would lose messages if a step were missing, run as they are written.

import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { runLine } from '../support/command-line.ts';
import { root } from '../support/root.ts';
import { useCluster } from './support.ts';

const cluster = useCluster({ nodes: 1 });

test('a poison message ends in the queue for failures, after all recipes for the queue `work`', async () => {
  const { http } = cluster().nodes[0]!;
  const page = readFileSync(`${root}node/docs/guides/retries.md`, 'utf8');
  const lines = [...page.matchAll(/^npx warren (.*)$/gm)].map(([, line]) => line!.replaceAll('"', ''));
  for (const line of [...lines, 'queues declare work'])
    expect(await runLine(line, { WARREN_CLI_HTTP: http }), line).toMatchObject({ code: 0 });
  const ask = async (path: string, body?: object) => {
    const sent = body === undefined ? {} : { method: 'POST', body: JSON.stringify(body) };
    const headers = { authorization: `Basic ${btoa('guest:guest')}` };
    return JSON.parse(await (await fetch(`${http}/api/queues/%2F/${path}`, { headers, ...sent })).text());
  };
  expect((await ask('work')).effective_policy_definition).toMatchObject({
    'delivery-limit': 20,
    'delayed-retry-multiplier': 2,
  });
  await ask('work/messages', { order: 1 });
  await ask('work/get', { ackmode: 'reject_requeue_false' });
  expect(await ask('failed/receive', { wait_seconds: 20 })).toMatchObject({ messages: [{ payload: '{"order":1}' }] });
});
