// The manual's page about schemas: Apicurio Registry with its state in Warren, Confluent's serializers, and their records in a real browser.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import { isLong } from '../support/rounds.ts';
import { hasNoBrowser, useBrowser } from '../ui/browser.ts';
import { cacheFolder, isMissing, manualExample, source, useHarness } from './programs.ts';
import { hasNoSerializers, serializers } from './schemas/serializers.ts';

const free = await freePorts(14);
const withFreePorts = (text: string) =>
  text.replace(/\d{4}/g, (port) => `${free[[9092, 9093, 9094, 8081, 8082].indexOf(Number(port))]}`);
const [setting = '', url = ''] = withFreePorts(manualExample('guides/schemas.md', 'ini')).trim().split(' = ');
const servers = free.slice(0, 3).map((port) => `127.0.0.1:${port}`);
const registryJar = join(cacheFolder, 'apicurio/quarkus-run.jar');
const hasNoRegistry = isMissing('Apicurio Registry', { command: 'jar', args: ['--list', '--file', registryJar] });
const formats = { avro: 'Avro', json: 'JSON', protobuf: 'Protobuf' };

const askRegistry = (path: string, method = 'GET', body?: object) =>
  fetch(`${url}/${path}`, { method, headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) });
const register = async (type: string) =>
  (await askRegistry('subjects/later/versions', 'POST', { schema: JSON.stringify({ type }) })).status;
const listSubjects = async () => ((await (await askRegistry('subjects')).json()) as string[]).sort();

describe.skipIf(hasNoRegistry || hasNoSerializers || hasNoBrowser || !isLong)('a schema registry beside Warren', () => {
  const harness = useHarness({
    ports: free.slice(5),
    settingsOf: (node) => ({ 'kafka.port': `${free[node - 1]}`, [setting]: url }),
  });
  const visitors = useBrowser();
  const orders = (...args: string[]) =>
    harness()
      .start(serializers(source('schemas/orders.py'), servers.join(), url, ...args))
      .finished();

  async function startRegistry() {
    const folder = mkdtempSync(join(tmpdir(), 'warren-registry-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const file = join(folder, 'registry.properties');
    writeFileSync(file, withFreePorts(manualExample('guides/schemas.md', 'properties')));
    const args = [`-Dquarkus.config.locations=${file}`, `-Djava.io.tmpdir=${folder}`];
    const registry = harness().start({ command: 'java', args: [...args, '-jar', registryJar] });
    await registry.wrote('Listening on');
    await expect
      .poll(async () => (await fetch(`http://127.0.0.1:${free[4]}/health/ready`)).status, { timeout: 90_000 })
      .toBe(200);
    return registry;
  }

  it('keeps its schemas through the death of a node and its own, and the web UI decodes with them', async () => {
    const registry = await startRegistry();
    await orders('write', 'shoes');

    const headers = { authorization: `Basic ${btoa('guest:guest')}` };
    const made = await fetch(`${harness().http[0]}/api/topics/%2F/kafkasql-journal`, { headers });
    expect(await made.json()).toMatchObject({ settings: { 'retention.ms': '-1' } });
    const journal = await fetch(`${harness().http[0]}/api/queues/%2F/kafkasql-journal-0`, { headers });
    const leader = Number(((await journal.json()) as { leader: string }).leader.at(-1)) - 1;
    await harness().kill(leader);
    expect(await register('long')).toBe(200);
    expect((await askRegistry('config/later', 'PUT', { compatibility: 'BACKWARD' })).status).toBe(200);
    await orders('write', 'socks');
    const subjects = await listSubjects();

    await registry.kill();
    await startRegistry();
    expect(await listSubjects()).toEqual(subjects);
    expect([await register('string'), await register('double')]).toEqual([409, 200]);
    expect((await orders('read', '6')).toSorted()).toEqual(
      Object.keys(formats).flatMap((topic) =>
        ['shoes', 'socks'].map((item) => `${topic} 9223372036854775807 ${item} -9007199254740993`),
      ),
    );

    const node = harness().http[(leader + 1) % 3]!;
    const page = await visitors().enter(node);
    for (const [topic, format] of Object.entries(formats)) {
      await page.goto(`${node}/#/topics/%2F/${topic}`);
      await page.getByText(new RegExp(`^Value: ${format}, schema \\d+`)).waitFor();
      await page
        .getByRole('button', { name: /^{"id": ?9223372036854775807}$/ })
        .nth(1)
        .click();
      await expect
        .poll(async () => (await page.locator('.view pre').innerText()).replace(/\s/g, ''))
        .toBe(
          '{"id":9223372036854775807,"item":"socks","price":{"cents":-9007199254740993,"currency":"EUR"},"sizes":{"left":42},"at":{"seconds":1700000000}}',
        );
    }
  }, 300_000);
});
