// mqtt.js in a real browser, with the cluster of `warren start`.

import { describe, expect, it, onTestFinished } from 'vitest';
import { startWarren } from '../../node/library/index.ts';
import { hasNoBrowser, servePage, useBrowser } from './browser.ts';

describe.skipIf(hasNoBrowser)('mqtt.js in a browser', () => {
  const visitors = useBrowser();

  it('gets its own message on a page of websocket.origins, and is not guest on another page', async () => {
    const port = await servePage('mqtt/dist/mqtt.min.js');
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
