// Groups with the consumer protocol (KIP-848) and real clients of Kafka: members come and go, coordinators die, and a group changes its protocol.
//
// A member takes the nodes' addresses, its group, its client id, its `group.protocol`, and a topic or a pattern that begins with ^. It prints
// `assigned PARTITION`, `revoked PARTITION` (also for a lost one), `read PARTITION VALUE` and `error TEXT`. It leaves at the end of its input.

import { expect, onTestFailed, test, vi } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import { findCoordinator } from '../../node/doors/kafka/schemas/connecting.ts';
import { listGroups, offsetFetch } from '../../node/doors/kafka/schemas/groups.ts';
import { createTopics } from '../../node/doors/kafka/schemas/topics.ts';
import { describeGroup } from '../generated/kafka/members.ts';
import { speak } from '../generated/kafka/scene.ts';
import { classPathOf, kafkaMembers } from '../interop/kafka-clients.ts';
import { feedDuring } from '../interop/kafka-feed.ts';
import { type Command, linesAfter, type Program, source, useHarness } from '../interop/programs.ts';

const free = await freePorts(12);
const ports = free.slice(0, 3);
const harness = useHarness({
  ports: free.slice(3),
  settings: { 'kafka.group.heartbeat.milliseconds': '1000' },
  settingsOf: (node) => ({ 'kafka.port': `${ports[node - 1]}` }),
});
const servers = ports.map((port) => `127.0.0.1:${port}`).join();
const isAbsent = kafkaMembers.some((client) => client.isAbsent);
/** Shorter than a session, so that no wait ends because a member has timed out. */
const eventually = <T>(check: () => T | Promise<T>) => vi.waitFor(check, { timeout: 40_000, interval: 100 });

/** Returns the names of its partitions. */
async function createTopic(name: string, numPartitions: number): Promise<string[]> {
  const topics = [{ name, numPartitions, replicationFactor: -1, assignments: [], configs: [] }];
  const request = { topics, timeoutMs: 30_000, validateOnly: false };
  const answer = await speak(ports[0]!, (speaker) => speaker.ask(createTopics, 7, request));
  expect(answer).toMatchObject({ topics: [{ errorCode: 0 }] });
  return Array.from({ length: numPartitions }, (_, number) => `${name}-${number}`);
}

function heldBy({ lines }: Program): string[] {
  const held = new Set<string>();
  for (const [event, partition] of lines.map((line) => line.split(' ')))
    if (event === 'assigned') held.add(partition!);
    else if (event === 'revoked') held.delete(partition!);
  return [...held];
}

/** The programs of a group, which reads the topic of its name. */
class Group {
  /** The running ones, by client id. */
  readonly members = new Map<string, Program>();
  readonly #all: Program[] = [];
  readonly #name: string;
  readonly #partitions: readonly string[];
  /** The records in each partition. */
  #count = 0;

  constructor(name: string, partitions: readonly string[]) {
    this.#name = name;
    this.#partitions = partitions;
    onTestFailed(() => {
      for (const program of this.#all) console.log(program.report().replace(/^read .*\n/gm, ''));
    });
  }

  start(id: string, { command, args }: Command, protocol: string, subscription = this.#name): void {
    const program = harness().start({ command, args: [...args, servers, this.#name, id, protocol, subscription] });
    this.members.set(id, program);
    this.#all.push(program);
  }

  async stop(id: string): Promise<void> {
    this.members.get(id)!.endInput();
    await this.members.get(id)!.finished();
    this.members.delete(id);
  }

  /** The lines of all members, past and present. */
  printed(prefix: string): string[] {
    return this.#all.flatMap((program) => linesAfter(program, prefix));
  }

  /** `CLIENT PARTITION` for each partition, as the members say. */
  get holdings(): string[] {
    return [...this.members].flatMap(([id, program]) => heldBy(program).map((one) => `${id} ${one}`)).sort();
  }

  /** Returns its port. */
  coordinator(): Promise<number> {
    return eventually(async () => {
      const asked = { key: this.#name, keyType: 0, coordinatorKeys: [] };
      const answer = await speak(ports[0]!, (speaker) => speaker.ask(findCoordinator, 0, asked));
      expect(answer).toMatchObject({ errorCode: 0 });
      return answer!.port;
    });
  }

  /** Waits until the group is stable with the consumer protocol, and its coordinator agrees with the members. Returns the description. */
  settle() {
    return eventually(async () => {
      const described = await describeGroup({ port: await this.coordinator(), group: this.#name });
      expect(described).toMatchObject({ groupState: 'Stable', members: { length: this.members.size } });
      const assigned = described.members.flatMap(({ clientId, assignment }) =>
        assignment.topicPartitions.flatMap(({ topicName, partitions }) =>
          partitions.map((number) => `${clientId} ${topicName}-${number}`),
        ),
      );
      expect(this.holdings).toEqual(assigned.sort());
      return described;
    });
  }

  /** Writes records by the node of this index during the work, and until later ones are read. Returns the partitions that were revoked meanwhile. */
  async during(work: (next: () => number) => Promise<unknown>, node = 0): Promise<string[]> {
    const revoked = () => this.#all.map((program) => linesAfter(program, 'revoked '));
    const before = revoked();
    this.#count = await feedDuring(harness().urls[node]!, this.#partitions, this.#count, async (next) => {
      await work(next);
      await this.expectRead(next() + 1);
    });
    return revoked()
      .flatMap((some, at) => some.slice(before[at]?.length))
      .sort();
  }

  /** Waits until the record at this offset is committed in each of these partitions. */
  expectCommitted(partitions: readonly string[], offset: number, node: number): Promise<void> {
    const asked = { groupId: this.#name, topics: null, groups: [], requireStable: false };
    return eventually(async () => {
      const { topics } = (await speak(ports[node]!, (speaker) => speaker.ask(offsetFetch, 7, asked)))!;
      const beyond = topics[0]!.partitions.filter(({ committedOffset }) => committedOffset > offset);
      const names = beyond.map(({ partitionIndex }) => `${this.#name}-${partitionIndex}`);
      expect(partitions.filter((one) => !names.includes(one))).toEqual([]);
    });
  }

  /** Waits until the first `count` records of each partition are read. */
  async expectRead(count = this.#count): Promise<void> {
    const written = this.#partitions.flatMap((one) => Array.from({ length: count }, (_, value) => `${one} ${value}`));
    await eventually(() => {
      const read = new Set(this.printed('read '));
      expect(written.filter((record) => !read.has(record))).toEqual([]);
    });
  }
}

test.skipIf(isAbsent)(
  'members give up only the partitions that move, and none when their coordinator is killed',
  { timeout: 400_000 },
  async () => {
    const partitions = await createTopic('orders', 10);
    const group = new Group('orders', partitions);
    const clients = kafkaMembers.map(({ name, prepare, hasPatterns }) => {
      const id = name.replace(/\W/g, '');
      return { id, command: prepare(), pattern: hasPatterns ? `^(orders|for-${id}-.*)$` : undefined };
    });

    for (const [others, { id, command, pattern }] of clients.entries()) {
      const revoked = await group.during(() => {
        group.start(id, command, 'consumer', pattern);
        return group.settle();
      });
      const gained = heldBy(group.members.get(id)!).sort();
      expect(gained, id).toHaveLength(Math.floor(partitions.length / (others + 1)));
      expect(revoked, `${id} joins`).toEqual(others === 0 ? [] : gained);
    }

    const { groupEpoch } = await group.settle();
    for (let round = 0; round < 3; round++) {
      const victim = ports.indexOf(await group.coordinator());
      const survivor = (victim + 1) % 3;
      const revoked = await group.during(async (next) => {
        await harness().kill(victim);
        await group.expectCommitted(partitions, next(), survivor);
        await harness().repair();
        await group.expectCommitted(partitions, next(), survivor);
      }, survivor);
      expect(revoked, `kill ${round}`).toEqual([]);
      expect(await group.settle()).toMatchObject({ groupEpoch });
    }

    await expectToolShows(group);

    const seekers = clients.filter(({ pattern }) => pattern !== undefined).map(({ id }) => id);
    const displaced = await group.during(async () => {
      const added = await Promise.all(seekers.map((id) => createTopic(`for-${id}-new`, 1)));
      await feedDuring(harness().urls[0]!, added.flat(), 0, () =>
        Promise.all(seekers.map((id) => group.members.get(id)!.wrote(`read for-${id}-new-0 0`))),
      );
      const { members } = await group.settle();
      const withPattern = members.filter(({ subscribedTopicRegex }) => subscribedTopicRegex);
      expect(withPattern.map(({ clientId }) => clientId).sort()).toEqual(seekers.sort());
    });
    expect(displaced, 'new topics').toEqual([]);

    for (const { id } of clients.slice(0, -1)) {
      const held = heldBy(group.members.get(id)!).sort();
      expect(await group.during(() => group.stop(id).then(() => group.settle())), `${id} leaves`).toEqual(held);
    }
    await group.expectRead();
    // A member that found no offset would begin with the first record.
    expect(group.printed('read orders-').filter((line) => line.endsWith(' 0'))).toHaveLength(partitions.length);
  },
);

async function expectToolShows(group: Group): Promise<void> {
  const args = ['-cp', classPathOf('kafka-jvm'), source('kafka-jvm/Tools.java'), source('kafka-jvm/groups.txt')];
  const printed = (
    await harness()
      .start({ command: 'java', args: [...args, servers] })
      .finished()
  ).join('\n');
  expect(printed).toMatch(/^orders +Consumer +Stable/m);
  expect(printed).toMatch(new RegExp(`^orders .* uniform +Stable +${group.members.size}`, 'm'));
  const rows = printed.matchAll(/^orders +orders +(\d+) +\d+ +\d+ +\d+ +\S+ +\/127\.0\.0\.1 +(\w+)/gm);
  expect(Array.from(rows, ([, number, id]) => `${id} orders-${number}`).sort(), printed).toEqual(group.holdings);
}

test.skipIf(isAbsent)('a group changes its protocol member by member, and back', async () => {
  const clients = kafkaMembers
    .filter(({ name }) => name === 'Java 4.4' || name === 'librdkafka')
    .map(({ name, prepare }) => ({ id: name.replace(/\W/g, ''), command: prepare() }));
  // Each client is the first to change in one of the groups.
  const roll = async (order: typeof clients) => {
    const name = `rolled-${order[0]!.id}`;
    const group = new Group(name, await createTopic(name, 2));
    const expectShares = (groupType: string, shares: number[]) =>
      eventually(async () => {
        expect(
          order.map(({ id }) => heldBy(group.members.get(id)!).length),
          name,
        ).toEqual(shares);
        const asked = { statesFilter: ['Stable'], typesFilter: [groupType] };
        const listed = await speak(await group.coordinator(), (speaker) => speaker.ask(listGroups, 5, asked));
        expect(listed!.groups.map(({ groupId }) => groupId)).toContain(name);
      });
    const restart = async ({ id, command }: (typeof clients)[number], protocol: string) => {
      await group.stop(id);
      group.start(id, command, protocol);
    };
    for (const { id, command } of order) group.start(id, command, 'classic');
    await group.during(() => expectShares('classic', [1, 1]));
    for (const [from, to] of [
      ['classic', 'consumer'],
      ['consumer', 'classic'],
    ] as const) {
      await group.during(async () => {
        await restart(order[0]!, to);
        const warning = `"${name}","msg":"a consumer is waiting for all members with group.protocol=${from}`;
        await eventually(() => expect(harness().logs().includes(warning), warning).toBe(true));
        await expectShares(from, [0, 2]);
      });
      await group.during(() => restart(order[1]!, to).then(() => expectShares(to, [1, 1])));
    }
    await group.expectRead();
    expect(group.printed('read ').filter((line) => line.endsWith(' 0'))).toHaveLength(2);
    expect(group.printed('error ')).toEqual([]);
  };
  await Promise.all([clients, clients.toReversed()].map(roll));
});
