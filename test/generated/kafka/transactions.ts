// Adds a transactional producer to a scene, and takes it through some steps.

import { expect, vi } from 'vitest';
import { describeCluster } from '../../../node/doors/kafka/schemas/connecting.ts';
import { describeTransactions, ownEpochSince } from '../../../node/doors/kafka/schemas/transactions.ts';
import { KafkaSpeaker } from '../../support/kafka-world.ts';
import { TransactionalClient } from '../../support/transactional-client.ts';
import { type Scene, speak } from './scene.ts';

/** The operations that exist for transactions alone. */
export const forTransactions = /Txn|Transactions|Producers/;

const firstVersions: Readonly<Record<string, number>> = {
  Produce: ownEpochSince.produce,
  EndTxn: ownEpochSince.endTxn,
  TxnOffsetCommit: ownEpochSince.txnOffsetCommit,
};
/** The `transaction.version` of a producer that sends this request. */
export const protocolOf = (operation: string, version: number): 1 | 2 =>
  version >= (firstVersions[operation] ?? Number.POSITIVE_INFINITY) ? 2 : 1;

/** Each returns an error code. */
const steps = {
  init: (client) => client.init(),
  add: (client, { topics }) => client.add(topics[0]!, 0),
  send: (client, { topics }) => client.send(topics[0]!, 0, 'a', 'b'),
  offset: (client, { topics, group }) => client.sendOffset(group, topics[0]!, 2),
  commit: (client) => client.end(true),
  abort: (client) => client.end(false),
  fence: (client) => new TransactionalClient((node) => client.at(node), client.id, client.version).init(),
  expire: async (client, { topics }) => {
    const error = (await client.init(1)) || (await client.add(topics[0]!, 0));
    await describeId(client.at(await client.coordinator()), client.id, /CompleteAbort/);
    return error;
  },
} satisfies Record<string, (client: TransactionalClient, scene: Scene) => Promise<number>>;
export type Step = keyof typeof steps;

export const states = {
  new: ['init'],
  added: ['init', 'add'],
  open: ['init', 'send', 'offset'],
  committed: ['init', 'send', 'offset', 'commit'],
  aborted: ['init', 'send', 'offset', 'abort'],
  'open again': ['init', 'send', 'abort', 'send', 'commit', 'send', 'offset'],
  raised: ['init', 'init'],
  fenced: ['init', 'send', 'offset', 'fence'],
  expired: ['expire'],
} as const satisfies Record<string, readonly Step[]>;

/** The transactional id is the name of the scene's group, so both have one coordinator. */
export async function withProducer(scene: Scene, history: readonly Step[], protocol: 1 | 2): Promise<Scene> {
  const asked = { includeClusterAuthorizedOperations: false, endpointType: 1, includeFencedBrokers: false };
  const { brokers } = (await speak(scene.port, (speaker) => speaker.ask(describeCluster, 0, asked)))!;
  const portOf = (node: number) => brokers.find(({ brokerId }) => brokerId === node)!.port;
  const speakers: KafkaSpeaker[] = [];
  const connect = (node: number) => speakers[speakers.push(new KafkaSpeaker(portOf(node))) - 1]!;
  const client = new TransactionalClient(connect, scene.group, protocol);
  try {
    for (const step of history) {
      expect(await steps[step](client, scene), `${step} of ${history}`).toBe(0);
      if (step === 'commit' || step === 'abort') await describeId(client.at(await client.coordinator()), client.id);
    }
    const producer = { ...client.names, sequence: client.sequences.get(`${scene.topics[0]}-0`) ?? 0 };
    return { ...scene, port: portOf(await client.coordinator()), producer };
  } finally {
    for (const speaker of speakers) speaker.end();
  }
}

/** Waits for a state; by default until all markers are written. */
export const describeId = (coordinator: KafkaSpeaker, id: string, state = /^(?!Prepare)/) =>
  vi.waitFor(
    async () => {
      const found = (await coordinator.ask(describeTransactions, 0, { transactionalIds: [id] }))!.transactionStates[0]!;
      expect(found.transactionState).toMatch(state);
      return found;
    },
    { timeout: 30_000, interval: 20 },
  );
