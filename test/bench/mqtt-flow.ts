// One run of messages by MQTT, to one topic.

import { generate } from 'mqtt-packet';
import { type Flow, type FlowBroker, type FlowShape, Pump, type Template, uniqueName } from './flow.ts';
import { forEachIndex, MqttClient, type Qos, removeSession } from './mqtt-client.ts';

export interface MqttShape extends FlowShape {
  /** With 1 the subscribers have lasting sessions; with 2 the publisher has one too. */
  readonly qos: Qos;
}

/** Returns null if the broker does not grant the QoS. */
export async function runMqttFlow(
  { urls, pids = [] }: FlowBroker,
  shape: MqttShape,
  seconds: number,
): Promise<Flow | null> {
  const { qos } = shape;
  const topic = uniqueName();
  const clients: MqttClient[] = [];
  const sessions: string[] = [];
  const open = async (node: number, clientId: string, isLasting: boolean) => {
    const client = await MqttClient.connect(urls[node % urls.length]!, clientId, isLasting);
    clients.push(client);
    if (isLasting) sessions.push(clientId);
    return client;
  };
  try {
    const granted = new Set<number>();
    await forEachIndex(shape.subscribers, async (i) =>
      granted.add(await (await open(i + 1, `${topic}s${i}`, qos > 0)).subscribe(topic, qos)),
    );
    if (granted.has(0x80)) throw new Error(`the broker refuses a subscription to ${topic}`);
    if (granted.size > 1 || !granted.has(qos)) return null;
    const subscribers = [...clients];
    const publisher = await open(0, `${topic}p`, qos === 2);
    return await new Pump(publisher, subscribers, templateOf(topic, shape), shape).run(seconds, pids);
  } finally {
    await Promise.all(clients.map((client) => client.close()));
    await forEachIndex(sessions.length, (i) => removeSession(urls[0]!, sessions[i]!));
  }
}

function templateOf(topic: string, { qos, bodyBytes }: MqttShape): Template {
  const flags = { qos, messageId: 1, dup: false, retain: false };
  const bytes = generate({ cmd: 'publish', topic, payload: Buffer.alloc(bodyBytes), ...flags });
  const writeId = (batch: Buffer, body: number, id: number) => batch.writeUInt16BE(id, body - 2);
  return { bytes, bodyStart: bytes.length - bodyBytes, writeId: qos === 0 ? null : writeId };
}
