// STOMP's clients while nodes lose power and fall silent: what has a receipt arrives, and a message whose ACK has one does not come again.

import { expect, it } from 'vitest';
import { randomFrom } from '../../../cluster/machine/shard/random.ts';
import { rounds } from '../../../support/rounds.ts';
import { testSeeds } from '../../../support/seed.ts';
import { type Script, StompWorld } from '../../../support/stomp-world.ts';

const destination = '/topic/t';
const lasting = { id: 1, destination, durable: true, ack: 'client-individual', 'prefetch-count': 20 };

it.each(testSeeds(rounds(1, 3)))('a durable subscriber misses no message with a receipt, seed %i', async (seed) => {
  const world = await StompWorld.start({ seed });
  const random = randomFrom(seed);
  let silent = 0;
  const connect = (): Script => {
    const node = 1 + random(3);
    if (!world.cluster.node(node).alive || node === silent) return connect();
    return world.socket(node).send('CONNECT', { 'accept-version': '1.2' });
  };
  const [senders, workers] = [[connect()], [await connect().do('SUBSCRIBE', lasting)]];
  let passer = connect();
  const [got, done, again] = [new Set<string>(), new Set<string>(), [] as string[]];
  let sent = 0;
  const step = async (sends: boolean) => {
    if (senders.at(-1)!.isClosed || senders.at(-1)!.node === silent) senders.push(connect());
    if (workers.at(-1)!.isClosed) workers.push(connect().send('SUBSCRIBE', lasting));
    // An exclusive queue beside the durable one, which ends with its node.
    if (passer.isClosed || sent === 0) passer = connect().send('SUBSCRIBE', { id: 1, destination, ack: 'client' });
    const [sender, receipt] = [senders.at(-1)!, `${sent++}`];
    if (sends && random(4) > 0) sender.send('SEND', { destination, receipt }, receipt);
    else if (sends)
      sender
        .send('BEGIN', { transaction: 't' })
        .send('SEND', { destination, transaction: 't' }, receipt)
        .send('COMMIT', { transaction: 't', receipt });
    const worker = workers.at(-1)!;
    for (const { body, headers } of worker.messages.splice(0)) {
      if (done.has(body)) again.push(body);
      got.add(body);
      worker.send('ACK', { id: headers.ack!, receipt: body });
    }
    for (const body of worker.receipts) done.add(body);
    worker.answers.length = 0;
    await world.run(20);
  };
  for (let fault = 0; fault < 5; fault++) {
    const [node, isKill] = [1 + random(3), random(2) === 0];
    if (isKill) world.kill(node);
    else world.cluster.pause((silent = node));
    for (let left = random(300); left > 0; left--) await step(true);
    silent = 0;
    if (isKill) await world.restart(node);
    else world.cluster.resume(node);
    for (let left = 50; left > 0; left--) await step(true);
  }
  for (let left = 500; left > 0; left--) await step(false);
  const receipts = senders.flatMap((sender) => sender.receipts);
  expect(Math.min(receipts.length, done.size)).toBeGreaterThan(100);
  expect({ lost: receipts.filter((body) => !got.has(body)), again }).toEqual({ lost: [], again: [] });
  for (const row of world.cluster.nodes) expect(row.fatal).toBeNull();
});
