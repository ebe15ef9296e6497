// The memory that idle connections keep alive in a real node.

import { connectAsync } from 'mqtt';
import { expect, it, onTestFinished } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import { useCluster } from './support.ts';

const [mqttPort] = await freePorts(1);
const cluster = useCluster({
  nodes: 1,
  settings: { 'mqtt.port': `${mqttPort}` },
  // Without frequent collections the metric would count garbage.
  launchOf: () => ({
    flags: ['--expose-gc', '--import', 'data:text/javascript,setInterval(gc, 500).unref()'],
    environment: {},
  }),
});

it('an idle MQTT client keeps little memory of the traffic that passed while it published', async () => {
  const { http } = cluster().nodes[0]!;
  const externalBytes = async () => {
    const metrics = await (await fetch(`${http}/metrics`)).text();
    return Number(/^warren_memory_bytes\{kind="external"\} (\d+)$/m.exec(metrics)![1]);
  };
  const otherTraffic = {
    method: 'POST',
    headers: { authorization: `Basic ${btoa('guest:guest')}`, 'content-type': 'application/json' },
    body: JSON.stringify({ routing_key: 'k', properties: {}, payload: 'x'.repeat(20_000), payload_encoding: 'string' }),
  };
  const clients = 400;
  const before = await externalBytes();
  for (let number = 0; number < clients; number++) {
    const client = await connectAsync(`mqtt://guest:guest@127.0.0.1:${mqttPort}`, { reconnectPeriod: 0 });
    onTestFinished(() => void client.end(true));
    await client.publishAsync(`devices/${number}`, 'reading', { qos: 1 });
    const response = await fetch(`${http}/api/exchanges/%2F/amq.direct/publish`, otherTraffic);
    expect(await response.json()).toEqual({ routed: false });
  }
  await expect.poll(async () => ((await externalBytes()) - before) / clients).toBeLessThan(10 * 1024);
});
