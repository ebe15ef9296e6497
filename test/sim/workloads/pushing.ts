// Pushes of a queue, of ordered groups and of a stream, whose targets fail, while an operator changes, pauses and deletes them, and deletes their users.
// `pushes/ledger.ts` has the rules for messages, and `pushes/bridges.ts` those for runners.
//
// After the faults of the nodes each target has a last outage. No lease runs out then, so a healthy message of that time must have no failure at all.

import type { MetadataCommand, MetadataView } from '../../../cluster/index.ts';
import { pushComponent } from '../../../node/base/bridge-components.ts';
import type { PushDefinition } from '../../../node/bridges/pushes/definition.ts';
import { bodyOf } from '../../../node/message/stored.ts';
import type { Until } from '../drain.ts';
import { stretch } from '../pace.ts';
import { Publisher, toQueue } from '../publisher.ts';
import { activeEdition, definePush, marginMilliseconds, type PushTarget, startBridges } from '../pushes/bridges.ts';
import { Handler, sequenceIn, sequenceOf } from '../pushes/handler.ts';
import { PushLedger, type Source } from '../pushes/ledger.ts';
import { type RunningWorkload, running, type Workload, type WorkloadContext } from '../workload.ts';
import { noEvents, sessionInfo } from './leasing.ts';

const kinds = ['queue', 'groups', 'stream'] as const;
const timeoutMilliseconds = 1_000;
const leaseMilliseconds = timeoutMilliseconds + marginMilliseconds;
const lastOutageMilliseconds = 4_000;
const lookMilliseconds = 500;
const looksMax = 120;

const secondsOf = (milliseconds: number): number => (milliseconds * stretch) / 1000;

export const pushing: Workload = {
  name: 'pushing',
  timeIsSteady: true,
  start(context): RunningWorkload {
    const pushes = kinds.map((kind) => new Push(context, kind));
    context.world.inEachProcess((parts) => startBridges(context, parts, pushes));
    const verify = async (until: Until) => {
      for (let look = 0; look < looksMax && (look === 0 || !pushes.every(({ isAtRest }) => isAtRest)); look++) {
        for (const push of pushes) push.readDeadLetters();
        await until(() => false, lookMilliseconds);
      }
      return pushes.map((push) => push.finish()).find((problem) => problem !== null) ?? null;
    };
    return Object.assign(
      running(context, pushes, [], () => []),
      { verify },
    );
  },
};

class Push implements PushTarget {
  /** Also that of its queue and its user. */
  readonly name: string;
  readonly handler: Handler;
  readonly ledger: PushLedger;
  readonly #context: WorkloadContext;
  readonly #source: Source;
  readonly #dead: string;
  readonly #publisher: Publisher;
  #editions = 0;
  #life: 'busy' | 'last outage' | 'calm' | 'over' = 'busy';

  constructor(context: WorkloadContext, kind: (typeof kinds)[number]) {
    const { world } = context;
    const name = `${context.name}-${kind}`;
    const isStream = kind === 'stream';
    const groups = { queue: 0, groups: context.between(1, 5), stream: 1 }[kind];
    const tries = context.pick([null, 2, 2, 4]);
    this.name = name;
    this.#context = context;
    this.#dead = `${name}-dead`;
    this.#source = { isStream, groups, tries };
    this.ledger = new PushLedger(this.#source);
    this.handler = new Handler(context, this.ledger, tries !== null);
    const deadLetters = { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': this.#dead };
    const table = {
      'x-queue-type': isStream ? 'stream' : 'quorum',
      ...(kind === 'groups' && { 'x-message-groups': true }),
      ...(!isStream && { ...deadLetters, 'x-delivery-limit': tries === null ? -1 : tries - 1 }),
    };
    this.#publisher = new Publisher(context, {
      prepare: (session, start) => {
        // A stream must wait for its dead-letter queue, which the operator declares later.
        if (!isStream) session.declare(this.#dead);
        // The history sees no delivery of these messages: the ledger looks for lost ones.
        session.declare(name, { drops: true }, { arguments: table }, (answer) => answer === 'ok' && start());
      },
      next: () => {
        const sequence = this.ledger.sent();
        return { ...toQueue(name), ...(kind === 'groups' && { group: `g${sequence % groups}` }) };
      },
      stored: (id) => this.ledger.confirmed(sequenceOf(id)),
      mayPublish: (node) => world.hasNewFeatures(node),
      ...{ retries: false, everyMilliseconds: 700, burstMax: 6 },
    });
    context.repeat(
      () => (this.#life === 'over' ? null : context.between(20, 1_000)),
      () => {
        if (this.#life === 'busy' && context.oneIn(20)) this.handler.goDown(context.between(100, 4_000));
        const node = context.pick(world.nodesToTry());
        if (!world.hasNewFeatures(node)) return;
        world.inProcess(node, (cluster) => {
          const command = this.#command(cluster.metadata, { node, incarnation: cluster.incarnation });
          if (command === null) return;
          world.trace.line(name, `${command.kind} at node ${node}`);
          cluster.changeMetadata(command, () => {});
        });
      },
    );
  }

  pause(): void {
    const { clock } = this.#context.world;
    this.#life = 'last outage';
    this.handler.isFlaky = false;
    this.handler.goDown(lastOutageMilliseconds);
    clock.after(lastOutageMilliseconds / 2, () => {
      this.#life = 'calm';
      this.#publisher.pause();
    });
  }

  get isIdle(): boolean {
    return this.#life === 'calm' && this.#publisher.isIdle;
  }

  stop(): void {
    this.#publisher.stop();
  }

  /** A message that was taken and not settled would have come again by now. */
  get isAtRest(): boolean {
    const quietMilliseconds = this.#context.world.clock.now() - this.handler.lastRequestAt;
    return this.ledger.missing().length === 0 && quietMilliseconds > 2 * leaseMilliseconds;
  }

  /** The dead letters stay leased until the run is over. */
  readDeadLetters(): void {
    const { world } = this.#context;
    const request = { queue: this.#dead, count: 100, bytesMax: 1e7, waitMilliseconds: 0, leaseMilliseconds: 3_600_000 };
    world.request(this.#context.pick(world.nodesToTry()), (broker) => {
      const opened = broker.openSession(sessionInfo, noEvents);
      if (!opened.ok) return;
      opened.value.receive(request, (outcome) => {
        if (outcome.ok) for (const { message } of outcome.value) this.ledger.died(sequenceIn(bodyOf(message)));
        opened.value.close();
      });
    });
  }

  finish(): string | null {
    this.#life = 'over';
    const problem = this.ledger.finish() ?? (this.isAtRest ? null : 'its requests do not end');
    return problem && `${this.name}: ${problem}`;
  }

  /** The operator's next step. After the faults it only mends. */
  #command(metadata: MetadataView, home: { node: number; incarnation: number }): MetadataCommand | null {
    const [context, name, vhost] = [this.#context, this.name, '/'];
    const isBusy = this.#life === 'busy';
    const user = metadata.access.user(name);
    if (this.#source.isStream && metadata.queue(vhost, this.#dead) === undefined && (!isBusy || context.oneIn(15))) {
      const queue = { vhost, name: this.#dead, durable: true, autoDelete: false, exclusive: null };
      return { kind: 'declareQueue', ...queue, arguments: {}, home };
    }
    if (isBusy && context.oneIn(2)) return null;
    if (user === undefined)
      return { kind: 'setUser', name, permissions: [{ vhost, configure: '', write: '.*', read: name }] };
    if (activeEdition(metadata, name) === null) return this.#define(user.uid, false);
    if (!isBusy || !context.oneIn(5)) return null;
    if (context.oneIn(5)) return { kind: 'deleteUser', uid: user.uid };
    if (context.oneIn(8)) return { kind: 'clearParameter', vhost, component: pushComponent, name };
    return this.#define(user.uid, context.oneIn(3));
  }

  #define(userUid: number, paused: boolean): MetadataCommand {
    const [context, name, { isStream, tries }] = [this.#context, this.name, this.#source];
    const concurrency = context.pick([1, 3, 10]);
    const definition: PushDefinition = {
      ...{ queue: name, user: name, url: `http://${name}/${context.between(1, 2)}`, paused, concurrency },
      ...{ timeout: secondsOf(timeoutMilliseconds), 'retry-min': secondsOf(20), 'retry-max': secondsOf(200) },
      format: context.pick(['plain', 'lambda']),
      batch: context.pick([2, 10]),
      headers: { edition: `${++this.#editions}`, 'in-flight-max': `${isStream ? 1 : concurrency}` },
      ...(context.oneIn(5) && { rate: 50 / stretch }),
      ...(isStream && tries !== null && { tries, 'dead-letter-queue': this.#dead }),
    };
    return definePush(name, { definition, userUid });
  }
}
