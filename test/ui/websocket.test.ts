// mqtt.js in a real browser, with the cluster of `warren start`.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { startWarren } from '../../node/library/index.ts';
import { root } from '../support/root.ts';
import { hasNoBrowser, useBrowser } from './browser.ts';

describe.skipIf(hasNoBrowser)('mqtt.js in a browser', () => {
  const visitors = useBrowser();

  it('gets its own message on a page of websocket.origins, and is not guest on another page', async () => {
    const script = readFileSync(join(root, 'node_modules/mqtt/dist/mqtt.min.js'));
    const pages = createServer(({ url }, response) =>
      response.end(url === '/mqtt.js' ? script : '<!doctype html><script src="/mqtt.js"></script>'),
    );
    await once(pages.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void pages.close());
    const { port } = pages.address() as AddressInfo;
    const warren = await startWarren({ settings: { 'websocket.origins': `http://localhost:${port}` } });
    onTestFinished(warren.stop);
    const program = `(async () => {
      const client = await mqtt.connectAsync('${warren.httpUrl.replace('http', 'ws')}/ws', { reconnectPeriod: 0 });
      const received = new Promise((resolve) => client.on('message', (topic, body) => resolve(topic + ' ' + body.length)));
      await client.subscribeAsync('page/+', { qos: 1 });
      await client.publishAsync('page/one', 'x'.repeat(1000000), { qos: 1 });
      return received;
    })().catch((error) => error.message)`;
    const runAt = async (host: string) => (await visitors().open(`http://${host}:${port}/`)).evaluate(program);
    expect(await runAt('localhost')).toBe('page/one 1000000');
    expect(await runAt('127.0.0.1')).toBe('Connection refused: Not authorized');
  });
});
