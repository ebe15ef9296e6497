// Kafka's door on each node of a world in memory. The world runs while a request waits for its answer.

import { kafkaOptions } from '../../node/doors/kafka/door.ts';
import { saslAuthenticate, saslHandshake } from '../../node/doors/kafka/schemas/connecting.ts';
import { createTopics } from '../../node/doors/kafka/schemas/topics.ts';
import { createKafkaServer } from '../../node/doors/kafka/server.ts';
import { defaultSettings, type Settings } from '../../node/settings/index.ts';
import { type DoorWorld, MemoryClient } from './door-world.ts';
import { type KafkaSpeaker, speakerInMemory } from './kafka-world.ts';
import { TransactionalClient } from './transactional-client.ts';

class KafkaScript extends MemoryClient {
  readonly ends = speakerInMemory(
    (bytes) => this.write(bytes),
    () => this.close(),
  );

  protected receive(bytes: Buffer): void {
    this.ends.receive(bytes);
  }
}

export type KafkaDoors = Awaited<ReturnType<typeof kafkaIn>>;

/** Call it once for each life of the nodes. */
export async function kafkaIn(world: DoorWorld, settings: Partial<Settings> = {}) {
  const options = kafkaOptions(
    { ...defaultSettings(), 'kafka.transaction.milliseconds.max': 24 * 3600 * 1000, ...settings },
    'memory',
  );
  const doors = await Promise.all(
    world.cluster.nodes.map(({ node }) => world.openDoor(node, (parts) => createKafkaServer(options, parts))),
  );

  function connect(node: number, user = 'guest'): KafkaSpeaker {
    const script = world.attach(new KafkaScript(world, node), doors[node - 1]![1]);
    const { speaker } = script.ends;
    const ask = speaker.ask.bind(speaker);
    void ask(saslHandshake, 1, { mechanism: 'PLAIN' });
    void ask(saslAuthenticate, 2, { authBytes: Buffer.from(`\0${user}\0${user}`) });
    speaker.ask = async (api, version, request) => {
      let isAnswered = false;
      const answer = ask(api, version, request).finally(() => (isAnswered = true));
      await world.until(() => isAnswered || script.isClosed);
      return isAnswered ? answer : null;
    };
    return speaker;
  }

  function producer(id: string, version: 1 | 2, user?: string): TransactionalClient {
    const client = new TransactionalClient((node) => connect(node, user), id, version);
    client.pause = () => world.run();
    client.coordinator = (name = id) => coordinatorOf(name);
    return client;
  }

  /** The nodes have not told each other of this door, so FindCoordinator does not work. */
  async function coordinatorOf(name: string, asked = 1): Promise<number> {
    const store = world.brokers[asked]!.consumerGroups;
    store.slotOf('/', name, () => {});
    await world.until(() => store.knownSlotOf('/', name) !== null);
    return Math.max(1, store.coordinatorOf(store.knownSlotOf('/', name)!));
  }

  async function makeTopic(name: string, numPartitions = 1): Promise<void> {
    const configs = [{ name: 'retention.ms', value: '-1' }];
    const topics = [{ name, numPartitions, replicationFactor: -1, assignments: [], configs }];
    await connect(1).ask(createTopics, 7, { topics, timeoutMs: 0, validateOnly: false });
    await world.run();
  }

  return { world, connect, coordinatorOf, producer, makeTopic };
}
