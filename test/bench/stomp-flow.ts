// One run of messages by STOMP, through one queue. Each SEND is persistent and asks for a receipt.

import { type Flow, type FlowBroker, type FlowShape, idMax, Pump, type Template, uniqueName } from './flow.ts';
import { headOf, StompClient } from './stomp-client.ts';

export interface StompShape extends FlowShape {
  readonly prefetch: number;
  /** Empty: the broker chooses. */
  readonly queueType: string;
}

/** STOMP cannot delete a queue, so it expires after its subscriber has gone. */
const expiresMilliseconds = 5_000;
const idDigits = `${idMax}`.length;

export async function runStompFlow({ urls, pids = [] }: FlowBroker, shape: StompShape, seconds: number): Promise<Flow> {
  // RabbitMQ also declares the queue for a SEND, so both frames must have the same arguments.
  const queue = {
    destination: `/queue/${uniqueName()}`,
    'x-expires': expiresMilliseconds,
    ...(shape.queueType !== '' && { 'x-queue-type': shape.queueType }),
  };
  const subscriber = await StompClient.connect(urls[1 % urls.length]!);
  let publisher: StompClient | undefined;
  try {
    await subscriber.subscribe({ ...queue, 'prefetch-count': shape.prefetch });
    publisher = await StompClient.connect(urls[0]!);
    return await new Pump(publisher, [subscriber], templateOf(queue, shape), shape).run(seconds, pids);
  } finally {
    await Promise.all([publisher?.close(), subscriber.close()]);
  }
}

function templateOf(queue: Readonly<Record<string, string | number>>, { bodyBytes }: StompShape): Template {
  const headers = { ...queue, persistent: 'true', 'content-length': bodyBytes, receipt: '0'.repeat(idDigits) };
  const head = Buffer.from(headOf('SEND', headers));
  return { bytes: Buffer.concat([head, Buffer.alloc(bodyBytes + 1)]), bodyStart: head.length, writeId };
}

/** The receipt is the last header: two line feeds are between its digits and the body. */
function writeId(batch: Buffer, body: number, id: number): void {
  for (let at = body - 3, rest = id; rest > 0; at--, rest = Math.floor(rest / 10)) batch[at] = 0x30 + (rest % 10);
}
