// A group with Kafka's consumer protocol, through its door: members join, commit, stall, lose answers, restart and leave.
//
// No two members can commit for a partition at the same time. A commit in an earlier epoch is refused once its partition was given up. No member is
// fenced, whichever node dies. At rest the partitions are divided evenly.

import { ErrorCode } from '../../../node/doors/kafka/errors.ts';
import { findCoordinator } from '../../../node/doors/kafka/schemas/connecting.ts';
import { createTopics } from '../../../node/doors/kafka/schemas/topics.ts';
import { GroupMember } from '../../support/group-member.ts';
import type { Until } from '../drain.ts';
import { ifLost, KafkaSockets } from '../kafka-sockets.ts';
import { rest } from '../transactor.ts';
import type { RunningWorkload, Workload, WorkloadContext } from '../workload.ts';

const name = 'rebalanced';
const [membersCount, partitionsEach] = [4, 2];
const endMilliseconds = 120_000;

export const rebalancing: Workload = {
  name: 'rebalancing',
  needsKafka: true,
  start: (context) => new Consumers(context),
};

/** The time in which a member had a partition for certain, in steps: from when it was told, until it sent its last commit that was stored. */
interface Tenure {
  readonly member: string;
  readonly partition: number;
  readonly from: number;
  until: number;
}

class Consumers implements RunningWorkload {
  readonly isIdle = true;
  readonly #context: WorkloadContext;
  readonly #members: GroupMember[] = [];
  readonly #tenures: Tenure[] = [];
  #problem: string | null = null;
  #step = 0;
  #life: 'busy' | 'calm' | 'over' = 'busy';

  constructor(context: WorkloadContext) {
    this.#context = context;
    const serverAssignor = context.pick(['uniform', 'range']);
    for (let seat = 0; seat < membersCount; seat++) void this.#run(seat, serverAssignor);
  }

  pause(): void {
    this.#life = 'calm';
  }
  stop(): void {}
  queues(): readonly string[] {
    return [];
  }

  #happens(oneIn: number): boolean {
    return this.#life === 'busy' && this.#context.oneIn(oneIn);
  }

  async #run(seat: number, serverAssignor: string): Promise<void> {
    const sockets = new KafkaSockets(this.#context, `member${seat}`);
    const terms = { groupId: name, subscribedTopicNames: [name], serverAssignor, rebalanceTimeoutMs: 3_000 };
    for (let life = 1; this.#life !== 'over'; life++) {
      const ids = { memberId: `m${seat}.${life}`, instanceId: seat === 0 ? 'static' : null };
      const member = new GroupMember(await this.#coordinator(sockets), { ...terms, ...ids });
      this.#members[seat] = member;
      const held = new Map<number, Tenure>();
      while ((await this.#consume(member, held).catch(ifLost)) !== 'left')
        member.speaker = await this.#coordinator(sockets);
    }
    sockets.closeAll();
  }

  /** Also makes the topic. */
  async #coordinator(sockets: KafkaSockets) {
    const context = this.#context;
    const topics = [
      { name, numPartitions: membersCount * partitionsEach, replicationFactor: -1, assignments: [], configs: [] },
    ];
    for (;;) {
      sockets.closeAll();
      await rest(context, 300);
      const node = context.pick(context.world.nodesToTry());
      if (!context.world.hasNewFeatures(node)) continue;
      const speaker = sockets.connect(node);
      const made = await speaker.ask(createTopics, 7, { topics, timeoutMs: 0, validateOnly: false }).catch(ifLost);
      if (made?.topics[0]?.errorCode !== ErrorCode.topicAlreadyExists) continue;
      const found = await speaker.ask(findCoordinator, 3, { key: name, keyType: 0, coordinatorKeys: [] }).catch(ifLost);
      if (found?.errorCode === ErrorCode.none) return sockets.connect(found.nodeId);
    }
  }

  async #consume(member: GroupMember, held: Map<number, Tenure>): Promise<'left' | 'failed'> {
    const [context, { memberId, instanceId }] = [this.#context, member.terms];
    let givenUp: { readonly partition: number; readonly epoch: number } | undefined;
    while (this.#life !== 'over') {
      if (this.#happens(25)) {
        await member.send({ memberEpoch: instanceId === null ? -1 : -2 }).catch(ifLost);
        break;
      }
      while (this.#happens(6)) await member.send();
      const { epoch } = member;
      const { errorCode } = await member.beat();
      if (errorCode === ErrorCode.fencedMemberEpoch) this.#problem ??= `${memberId} is fenced in epoch ${epoch}`;
      if (errorCode !== ErrorCode.none) return epoch > 0 && member.epoch === 0 ? 'left' : 'failed';
      if (
        givenUp !== undefined &&
        member.epoch > givenUp.epoch &&
        (await member.commit(name, givenUp.partition, 0, givenUp.epoch)) === 0
      )
        this.#problem ??= `${memberId} commits for partition ${givenUp.partition}, which it gave up in epoch ${givenUp.epoch}`;
      for (const partition of member.partitions)
        if (!held.has(partition)) held.set(partition, { member: memberId, partition, from: ++this.#step, until: 0 });
      const tenures = [...held.values()];
      for (const { partition } of tenures)
        if (!member.partitions.includes(partition) && held.delete(partition))
          givenUp = { partition, epoch: member.epoch };
      await rest(context, context.random.integer(this.#happens(30) ? 6_000 : 1_000));
      // The last commit for a partition comes before the heartbeat that gives it up.
      if (tenures.length > 0) await this.#commit(member, context.pick(tenures));
    }
    return 'left';
  }

  async #commit(member: GroupMember, tenure: Tenure): Promise<void> {
    const sentAt = ++this.#step;
    if ((await member.commit(name, tenure.partition, sentAt)) !== ErrorCode.none) return;
    if (tenure.until === 0) this.#tenures.push(tenure);
    tenure.until = sentAt;
    const { partition, from } = tenure;
    const rival = this.#tenures.find(
      (one) => one !== tenure && one.partition === partition && one.from < sentAt && from < one.until,
    );
    if (rival !== undefined) this.#problem ??= `${tenure.member} and ${rival.member} both have partition ${partition}`;
  }

  async verify(until: Until): Promise<string | null> {
    const shares = () => this.#members.map(({ partitions }) => partitions);
    const isEven = () =>
      new Set(shares().flat()).size === membersCount * partitionsEach &&
      shares().every(({ length }) => length === partitionsEach);
    await until(() => isEven() || this.#problem !== null, endMilliseconds);
    this.#life = 'over';
    const problem = this.#problem ?? (isEven() ? null : `at rest the members have ${JSON.stringify(shares())}`);
    return problem && `${this.#context.name}: ${problem}`;
  }
}
