// Writes the golden cluster `queues`: three in-memory nodes run the steps that `scene.ts` describes. Node 3 installs a
// snapshot with live entries. At the end two nodes stop cleanly, and one is killed. `golden.test.ts` opens the cluster.

import {
  type Arguments,
  CommitFlag,
  ConsumeFlag,
  type Extras,
  encodeRoute,
  ResultCode,
  SettleOperation,
  settleFailed,
} from '../../cluster/index.ts';
import type { MetadataCommand, QueueRecord } from '../../cluster/machine/metadata-types.ts';
import { type MemoryCluster, type MemoryNode, statusOf } from '../support/memory-cluster.ts';
import { consume, declareQueue, Publisher } from '../support/messages.ts';
import { MqttWorld } from '../support/mqtt-world.ts';
import { newMessage } from '../support/new-message.ts';
import { writeEntries } from './entries.ts';
import { writeLists } from './lists.ts';
import { saveCluster } from './memory-folders.ts';
import {
  bindings,
  copyQueues,
  deadLettered,
  delays,
  deletedQueue,
  encryptionOf,
  exchanges,
  failuresLeft,
  goldenLimits,
  groupOf,
  joinQueues,
  type LaterQueue,
  largeBody,
  laterCount,
  laterQueues,
  leasedAccepted,
  leasedCount,
  leasedHeld,
  leaseMilliseconds,
  letterCount,
  nodes,
  pickQueues,
  plainCount,
  queueNames,
  rankedReturned,
  repeatKey,
  routeBodies,
  routeQueues,
  sparseCount,
  sparseLeft,
  team,
  teamBodies,
  teamPublished,
  tuned,
  type WorkQueue,
  workCount,
  workQueues,
} from './scene.ts';
import { mqtt, writeSessions } from './sessions.ts';

const patience = 20_000;

class Scene {
  readonly world: MqttWorld;
  readonly cluster: MemoryCluster;
  readonly publisher = new Publisher();
  readonly queues = new Map<string, QueueRecord>();
  #published = 0;

  constructor(world: MqttWorld) {
    this.world = world;
    this.cluster = world.cluster;
  }

  async play(): Promise<void> {
    const { world } = this;
    // The steps read what nodes 1 and 2 deliver. Clients of MQTT and Redis use node 3.
    for (const { cluster, feed } of this.cluster.nodes.slice(0, 2)) cluster.setFeed(feed);
    await this.#declare();
    await this.#publish('plain', 1, plainCount);
    await this.#publish('leased', 1, leasedCount);
    await this.#publish('source', 1, letterCount);
    await this.#publishLarge();
    await this.#refuse();
    await this.#leaveSparse();
    await writeSessions(world, 3, 'snapshot');
    await writeLists(world, 3, 'snapshot');
    await writeEntries(world, 3, 'snapshot');
    await this.#heed();
    await this.#invite();
    await this.#work();
    await this.#pick();
    await this.#copy('amq.fanout', copyQueues);
    await this.#relay();
    await this.#copy('amq.direct', joinQueues, 2);
    await this.#hold();
    await this.#tune();
    await writeSessions(world, 3, 'log');
    await writeLists(world, 3, 'log');
    await writeEntries(world, 3, 'log');
    // Some entries come after the last snapshots.
    await this.cluster.clock.run(1_000);
  }

  queue(name: string): QueueRecord {
    return this.queues.get(name)!;
  }

  async #declare(): Promise<void> {
    const flags = { durable: true, autoDelete: false, internal: false, arguments: {} };
    for (const exchange of exchanges)
      await this.#change({ kind: 'declareExchange', vhost: '/', ...exchange, ...flags });
    for (const [i, name] of [...queueNames, deletedQueue].entries())
      this.queues.set(
        name,
        await declareQueue(this.cluster, 1 + (i % nodes), name, name === 'source' ? deadLettered : {}),
      );
    for (const { source, queue, routingKey } of bindings) {
      const destination = { kind: 'queue', name: queue } as const;
      await this.#change({ kind: 'bind', vhost: '/', source, destination, routingKey, arguments: {} });
    }
    await this.#change({ kind: 'deleteQueue', uid: this.queue(deletedQueue).uid });
  }

  async #change(command: MetadataCommand, expected: number = ResultCode.ok): Promise<void> {
    let code: number | null | undefined;
    this.cluster.node(1).cluster.changeMetadata(command, (result) => {
      code = result?.code ?? null;
    });
    await this.#until(() => code !== undefined, command.kind);
    if (code !== expected) throw new Error(`${command.kind} came to ${code}`);
  }

  /** Publishes messages, each in an entry of its own. */
  async #publish(name: string, first: number, last: number, through = 1): Promise<void> {
    for (let i = first; i <= last; i++) {
      this.publisher.publish(this.cluster.node(through), this.queue(name), `${name} ${i}`);
      await this.#confirmed();
    }
  }

  async #publishLarge(): Promise<void> {
    this.publisher.publish(this.cluster.node(2), this.queue('large'), largeBody.toString());
    await this.#confirmed();
  }

  #confirmed(): Promise<void> {
    this.#published++;
    return this.#until(() => this.publisher.confirmedTags.size === this.#published, 'a confirm');
  }

  /** Rejected messages of `source` become dead letters. */
  async #refuse(): Promise<void> {
    const queue = this.queue('source');
    const leases = consume(this.cluster.node(2), queue, 1);
    await this.#until(() => leases().length === letterCount, 'the messages to be refused');
    const pipe = this.cluster.node(2).cluster.pipe(queue.shard);
    for (const { leaseOrdinal } of leases()) pipe.settle(SettleOperation.discard, settleFailed, 1, leaseOrdinal, 1);
    await this.#until(() => this.#status('letters')?.ready === letterCount, 'dead letters');
  }

  /** Adds entries while a node is down: so many that it gets a snapshot afterwards, and so few live ones that they come in a file of their own. */
  async #leaveSparse(): Promise<void> {
    const { cluster } = this;
    cluster.kill(3);
    const queue = this.queue('sparse');
    const leases = consume(cluster.node(1), queue, 2);
    await this.#publish('sparse', 1, sparseCount, 2);
    await this.#until(() => leases().length === sparseCount, 'the messages of the sparse queue');
    const pipe = cluster.node(1).cluster.pipe(queue.shard);
    for (const { leaseOrdinal } of leases())
      if (leaseOrdinal % sparseLeft > 0) pipe.settle(SettleOperation.accept, 0, 2, leaseOrdinal, 1);
    await this.#until(() => this.#status('sparse')?.unsettled === sparseCount / sparseLeft, 'the sparse queue');
    await this.world.restart(3);
    await this.#until(() => this.#hasKept(3), 'a snapshot with live entries');
  }

  /** A consumer holds some messages when the nodes stop. */
  async #hold(): Promise<void> {
    const queue = this.queue('leased');
    const { cluster, feed } = this.cluster.node(2);
    const pipe = cluster.pipe(queue.shard);
    pipe.consume(
      this,
      { consumer: 3, queue: queue.uid, unsettledMax: leasedHeld, grantedTo: 1e9, priority: 0, flags: 0, tag: 'holder' },
      () => {},
    );
    const count = () => feed.leases.filter(({ consumer }) => consumer === 3).length;
    await this.#until(() => count() === leasedHeld, 'leases');
    pipe.settle(SettleOperation.accept, 0, 3, 1, leasedAccepted);
    await this.#until(() => count() === leasedHeld + leasedAccepted, 'more leases');
    await this.#until(() => this.#status('leased')?.unsettled === leasedHeld, 'the leased queue');
  }

  /** Features of machine version 4: priorities, failures, single active consumer, times and limits. */
  async #heed(): Promise<void> {
    for (const [i, name] of (Object.keys(laterQueues) as LaterQueue[]).entries()) {
      this.queues.set(name, await declareQueue(this.cluster, 1 + (i % nodes), name, laterQueues[name]));
      for (let n = 1; n <= laterCount; n++) {
        const options = name === 'lasting' ? { expiration: 3_000_000_000 } : { priority: (n - 1) % 6 };
        this.publisher.publish(this.cluster.node(1), this.queue(name), `${name} ${n}`, options);
        await this.#confirmed();
      }
    }
    await this.#giveBack('ranked', 4, rankedReturned, 0, 1);
    await this.#giveBack('failing', 5, laterCount, settleFailed, failuresLeft);
    await this.#giveBack('single', 6, 1, 0, 1);
  }

  /** Features of machine version 6: virtual hosts, users, permissions, policies and parameters. */
  async #invite(): Promise<void> {
    const { vhost, limits, user, permission, topicPermission, policy, parameter, exchange } = team;
    const { name, tags, hash, algorithm } = user;
    const change = (command: MetadataCommand) => this.#change(command);
    await change({ kind: 'setVhost', name: vhost, description: 'a team', defaultQueueType: 'quorum' });
    for (const [limit, value] of Object.entries(limits))
      await change({ kind: 'setVhostLimit', vhost, name: limit as keyof typeof limits, value });
    await change({ kind: 'setUser', name, tags, password: { hash, algorithm, scram: null } });
    await change({ kind: 'setPermission', user: name, vhost, ...permission });
    await change({ kind: 'setTopicPermission', user: name, vhost, ...topicPermission });
    await change({ kind: 'setParameter', vhost, ...parameter });
    const flags = { durable: true, autoDelete: false, internal: false, arguments: {} };
    await change({ kind: 'declareExchange', vhost, ...exchange, ...flags });
    const queue = await declareQueue(this.cluster, 2, team.queue, {}, { vhost });
    this.queues.set('team', queue);
    await change({
      kind: 'bind',
      vhost,
      source: exchange.name,
      destination: { kind: 'queue', name: team.queue },
      routingKey: '3',
      arguments: {},
    });
    for (let n = 1; n <= teamPublished; n++) {
      this.publisher.publish(this.cluster.node(1), queue, `${team.queue} ${n}`);
      await this.#confirmed();
    }
    await change({ kind: 'setPolicy', vhost, isOperator: false, ...policy });
    await this.#until(() => this.#status('team')?.ready === teamBodies.length, 'the policy to drop messages');
  }

  /** Features of machine version 7: groups, deduplication, delays, retries, leases for a time, redrives; and dead letters that their target refuses. */
  async #work(): Promise<void> {
    for (const [i, name] of (Object.keys(workQueues) as WorkQueue[]).entries())
      this.queues.set(name, await declareQueue(this.cluster, 1 + (i % nodes), name, workQueues[name]));
    for (const name of Object.keys(workQueues))
      for (let n = 1; name !== 'full' && n <= workCount; n++) await this.#ask(name, n);
    await this.#giveBack('retried', 7, workCount, settleFailed, 1, 0);
    await this.#lend();
    await this.#discard('stuck', 10, workCount);
    await this.#until(() => this.#status('full')?.ready === 1, 'a dead letter in the full queue');
    await this.#fill();
    // Each message moves a second after the one before: some are still there when the nodes stop.
    const { uid, shard } = this.queue('moving');
    this.cluster
      .node(1)
      .cluster.pipe(shard)
      .redrive(this, { queue: uid, to: 'moved', perSecond: 1 }, () => {});
    await this.#until(() => (this.#status('moving')?.ready ?? 0) < workCount, 'the redrive to begin');
  }

  /** Features of machine version 15. Their entries follow the last snapshots, so that later versions apply them again. */
  async #pick(): Promise<void> {
    for (const [name, terms] of Object.entries(pickQueues))
      this.queues.set(name, await declareQueue(this.cluster, 1, name, terms));
    await this.#publish('spared', 1, 2);
    await this.#discard('spared', 11, 2);
    await this.#until(() => this.#status('tight')?.ready === 1, 'a dead letter in the tight queue');
    await this.#publish('picked', 1, workCount);
    const { uid, shard } = this.queue('picked');
    const { messages } = this.cluster.node(1).cluster.waitingPage(shard, uid, { index: 0, ordinal: 0 }, workCount)!;
    const pipe = this.cluster.node(2).cluster.pipe(shard);
    for (const { index, ordinal } of [messages[2]!, messages[4]!]) pipe.pick(this, 12, uid, index, ordinal, () => {});
    await this.#until(() => this.#status('picked')?.unsettled === 2, 'picked messages');
    pipe.settle(SettleOperation.accept, 0, 12, 1, 1);
    await this.#until(() => this.#status('picked')?.unsettled === 1, 'a picked message to leave');
  }

  /** Sends a delayed message from shard 1 through an exchange. Only the first of `queues` has room. `shard`: theirs. */
  async #copy(source: string, queues: Readonly<Record<string, Arguments>>, shard?: number): Promise<void> {
    for (const [name, terms] of Object.entries(queues)) {
      this.queues.set(name, await this.#declareIn(shard, name, terms));
      const destination = { kind: 'queue', name } as const;
      await this.#change({ kind: 'bind', vhost: '/', source, destination, routingKey: '', arguments: {} });
    }
    const [row, first] = [this.cluster.node(1), Object.keys(queues)[0]!];
    const extras = { delay: 1, keptIn: row.cluster.metadata.vhost('/')!.uid };
    const key = Buffer.from(`${String.fromCharCode(source.length)}${source}\0`);
    this.publisher.publish(row, { shard: 1, uid: 0 }, `${first} 1`, { extras, key });
    await this.#confirmed();
    await this.#until(() => this.#status(first)?.ready === 1, 'a copy');
  }

  /** Queues are spread evenly, so those that land in another shard are replaced by spare ones. */
  async #declareIn(shard: number | undefined, name: string, terms: Arguments): Promise<QueueRecord> {
    for (;;) {
      const queue = await declareQueue(this.cluster, 1, name, terms, shard === undefined ? {} : { near: [shard] });
      if (queue.shard === (shard ?? queue.shard)) return queue;
      await this.#change({ kind: 'deleteQueue', uid: queue.uid });
      await declareQueue(this.cluster, 1, `spare ${queue.uid}`);
    }
  }

  async #relay(): Promise<void> {
    for (const [name, terms] of Object.entries(routeQueues))
      this.queues.set(name, await declareQueue(this.cluster, 1, name, terms));
    const targets = Object.keys(routeQueues).map((name) => this.queue(name));
    const route = encodeRoute(targets.map(({ shard, uid }) => ({ shard, queues: [uid] })))!;
    const { cluster } = this.cluster.node(1);
    const { shard, uid } = this.queue('home');
    const pipe = cluster.pipe(shard);
    const vhost = cluster.metadata.vhost('/')!.uid;
    const publish = () => {
      for (const [i, body] of routeBodies.home.entries())
        pipe.publish(this, body === 'relayed' ? route : [uid], newMessage(Buffer.from(body)), new Publisher(), i + 1);
    };
    const ignore = () => {};
    pipe.commit(
      this,
      { flags: CommitFlag.carriesRoutes, ticket: 0, vhost, following: 3, relayed: 1 },
      ignore,
      publish,
      ignore,
    );
    await this.#until(() => this.#status('away')?.ready === 1 && this.#status('narrow')?.ready === 1, 'relayed copies');
  }

  async #tune(): Promise<void> {
    const { uid } = await declareQueue(this.cluster, 1, tuned.name, { 'x-queue-type': 'stream' });
    const change = { kind: 'configureTopic', id: uid, replacesAll: false, expects: { 'retention.ms': null } } as const;
    await this.#change({ ...change, changes: { 'retention.ms': tuned.accepted } });
    await this.#change({ ...change, changes: { 'retention.ms': tuned.refused } }, ResultCode.refused);
  }

  /** Publishes message `n` of a queue as that needs it. The queue `once` gets a repeat of its first message each time. */
  async #ask(name: string, n: number): Promise<void> {
    const asked: Readonly<Record<string, Partial<Extras>>> = {
      grouped: { group: groupOf(n) },
      once: { repeatKey },
      delayed: { delay: delays[n - 1]! },
    };
    const extras = asked[name];
    const options = extras === undefined ? {} : { extras };
    this.publisher.publish(this.cluster.node(1), this.queue(name), `${name} ${n}`, options);
    await this.#confirmed();
  }

  /** Two receivers take half of the messages each, and never settle them. */
  async #lend(): Promise<void> {
    const { uid, shard } = this.queue('lent');
    const { cluster, feed } = this.cluster.node(2);
    const half = workCount / 2;
    for (const [i, milliseconds] of leaseMilliseconds.entries()) {
      const consumer = 8 + i;
      const receive = { consumer, queue: uid, unsettledMax: half, grantedTo: half, priority: 0, tag: 'receiver' };
      const command = { ...receive, flags: ConsumeFlag.receives, leaseMilliseconds: milliseconds };
      cluster.pipe(shard).consume(this, command, () => {});
      const given = () => feed.leases.filter((lease) => lease.shard === shard && lease.consumer === consumer).length;
      await this.#until(() => given() === half, 'leases for a time');
      cluster.pipe(shard).cancel(this, consumer, 0, null);
    }
  }

  /** Rejects all messages of a queue. */
  async #discard(name: string, consumer: number, count: number): Promise<void> {
    const queue = this.queue(name);
    const leases = consume(this.cluster.node(2), queue, consumer);
    await this.#until(() => leases().length === count, `messages of ${name}`);
    const pipe = this.cluster.node(2).cluster.pipe(queue.shard);
    pipe.settle(SettleOperation.discard, settleFailed, consumer, 1, count);
  }

  /** Publishes to each shard until it takes a snapshot, so that the entries of the later steps stay in the log. */
  async #fill(): Promise<void> {
    for (const shard of [1, 2, 3]) {
      const name = `filler ${shard}`;
      const queue = await declareQueue(this.cluster, shard, name, {}, { near: [shard] });
      this.queues.set(name, queue);
      const before = this.#snapshotIndex(queue.shard);
      for (let n = 1; this.#snapshotIndex(queue.shard) === before; n++) await this.#publish(name, n, n);
      this.cluster
        .node(shard)
        .cluster.pipe(queue.shard)
        .purge(this, queue.uid, 0, () => {});
      await this.#until(() => this.#status(name)?.ready === 0, 'the filler to be purged');
    }
  }

  /** Gives a consumer this many messages, which it returns, this many times. `left`: ready messages afterwards. */
  async #giveBack(
    name: string,
    consumer: number,
    count: number,
    flags: number,
    times: number,
    left = laterCount,
  ): Promise<void> {
    const { uid, shard } = this.queue(name);
    const { cluster, feed } = this.cluster.node(2);
    const pipe = cluster.pipe(shard);
    const options = { consumer, queue: uid, unsettledMax: 0, grantedTo: count, priority: 0, flags: 0, tag: name };
    pipe.consume(this, options, () => {});
    for (let time = 1; time <= times; time++) {
      const given = () => feed.leases.filter((lease) => lease.consumer === consumer).length;
      await this.#until(() => given() === time * count, `messages of ${name}`);
      if (time < times) pipe.credit(consumer, 0, (time + 1) * count);
      pipe.settle(SettleOperation.requeue, flags, consumer, (time - 1) * count + 1, count);
    }
    await this.#until(
      () => this.#status(name)?.ready === left && this.#status(name)?.unsettled === 0,
      `messages back in ${name}`,
    );
    pipe.cancel(this, consumer, 0, null);
  }

  #status(name: string) {
    return statusOf(this.cluster.node(1), this.queue(name));
  }

  #snapshotIndex(shard: number): number {
    const { groups } = this.cluster.node(1).cluster.status();
    return groups.find(({ group }) => group === shard)!.snapshotIndex;
  }

  #hasKept(node: number): boolean {
    const row = this.cluster.node(node);
    return row.cluster.isReady && row.disk.paths().some(({ path }) => path.endsWith('.kept'));
  }

  async #until(condition: () => boolean, what: string): Promise<void> {
    if (!(await this.cluster.until(condition, patience))) throw new Error(`${what}: not within ${patience} ms`);
  }

  async stop(row: MemoryNode): Promise<void> {
    let isStopped = false;
    void row.cluster.stop().then(() => {
      isStopped = true;
    });
    await this.#until(() => isStopped, `node ${row.node} to stop`);
  }
}

export async function makeQueues(release: string): Promise<void> {
  const scene = new Scene(await MqttWorld.start({ nodes, encryptionOf, limits: goldenLimits, mqtt }));
  await scene.play();
  await scene.stop(scene.cluster.node(1));
  await scene.stop(scene.cluster.node(2));
  scene.cluster.kill(3);
  saveCluster(scene.cluster, `${release}/queues`);
}
