// The will of one connection, which the shard of the retained messages keeps and publishes (`cluster/machine/queue/wills.ts`).
//
// State owned: what becomes of the will when the connection ends.

import {
  type CommandResult,
  type ConfirmTarget,
  isInForce,
  noExtras,
  type QueueRecord,
  ResultCode,
  type SessionCommand,
} from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { Reply } from '../api.ts';
import type { SessionContext } from '../context.ts';
import { repeatKeyOf } from '../publish/extras.ts';
import { newMessage } from '../publish/publishing.ts';
import { unavailable } from '../topology/topology.ts';
import type { Will } from './api.ts';
import { tooManyRetained } from './retained.ts';
import { authorOf } from './will-permissions.ts';

const pauseMillisecondsMax = 500;

/**
 * Sends a command, and then `again` while the shard answers that messages are on their way and `goesOn`. `done` gets the last result; null: it is
 * unknown.
 */
export function untilArrived(
  session: SessionContext,
  shard: number,
  command: SessionCommand,
  goesOn: () => boolean,
  done: (result: CommandResult | null) => void,
  again = command,
): void {
  const { cluster, clock } = session.broker;
  const send = (next: SessionCommand, pause: number) => {
    // A later incarnation must not speak for the connections of this one.
    if (cluster.incarnation !== session.id.incarnation) return done(null);
    cluster.pipe(shard).session(session, next, (result) => {
      if (result?.code !== ResultCode.returning || !goesOn()) return done(result);
      clock.after(pause, () => send(again, Math.min(2 * pause + 1, pauseMillisecondsMax)));
    });
  };
  send(command, 0);
}

export class KeptWill {
  /** As in `BrokerSubscriber.endWill`. */
  delay: number | null = null;
  routingKey = '';
  readonly #session: SessionContext;
  readonly #queue: QueueRecord;
  readonly #name: string;
  #lacksAuthor = false;

  constructor(session: SessionContext, queue: QueueRecord, name: string) {
    const { node, incarnation, connection } = session.id;
    this.#session = session;
    this.#queue = queue;
    this.#name = repeatKeyOf(name === '' ? `\0${node} ${incarnation} ${connection}` : name).toString('base64');
  }

  /** As `BrokerSubscriber.succeed`. */
  begin(resumes: boolean, will: Will | null, reply: Reply<boolean>): void {
    const { cluster, clock, options } = this.#session.broker;
    const queue = this.#queue;
    this.routingKey = will?.request.publication.routingKey ?? '';
    if (cluster.pipe(queue.shard).isStalled)
      return reply(will === null ? { ok: true, value: false } : { ok: false, error: unavailable(queue) });
    const since = Math.floor(clock.wall());
    // Clients that empty the queues must get in during an alarm.
    const isKept = will !== null && cluster.alarm === null;
    let [left, error]: [number, BrokerError | null] = [isKept ? 2 : 1, null];
    const answered = (code: ResultCode | null) => {
      if (code === ResultCode.lost)
        error = new BrokerError('connection-forced', 'a newer connection has taken over the client id');
      else if (code === ResultCode.rejected) error ??= tooManyRetained(queue.vhost, options.retainedMax);
      else if (isKept && code !== ResultCode.ok && code !== ResultCode.returning) error ??= unavailable(queue);
      if (--left === 0) reply(error === null ? { ok: true, value: isKept } : { ok: false, error });
    };
    this.#send({ kind: 'succeed', queue: queue.uid, name: this.#name, since, resumes }, answered);
    if (isKept) this.#store(will, since, answered);
  }

  #store(
    { request, isRetained, delayMilliseconds: delay }: Will,
    since: number,
    done: (code: ResultCode | null) => void,
  ): void {
    const session = this.#session;
    const { cluster, options } = session.broker;
    let refusal: ResultCode | null = null;
    const target: ConfirmTarget = {
      refused: (_tag, code) => {
        refusal = code;
      },
      unroutable: () => {
        refusal = ResultCode.noQueue;
      },
      confirmed: (_first, _last, ok) => done(refusal ?? (ok ? ResultCode.ok : null)),
    };
    const extras = {
      ...{ ...noExtras, delay, repeatKey: Buffer.from(this.#name, 'base64') },
      will: { connection: session.id.connection, since },
      lastValuesMax: isRetained ? options.retainedMax : 0,
    };
    const message = { ...newMessage(request, cluster.metadata.machineVersion, 0), extras };
    cluster.pipe(this.#queue.shard).publish(session, [this.#queue.uid], message, target, 1);
    this.#lacksAuthor = true;
    this.storeAuthor();
  }

  /** Call this again after an upgrade: a connection can be older than the version that stores authors. */
  storeAuthor(): void {
    const session = this.#session;
    const { cluster } = session.broker;
    if (!this.#lacksAuthor || !isInForce('willAuthors', cluster.metadata.machineVersion)) return;
    this.#lacksAuthor = false;
    const author = authorOf(session);
    if (author === null) return;
    const will = { queue: this.#queue.uid, name: this.#name, connection: session.id.connection };
    cluster.pipe(this.#queue.shard).session(session, { kind: 'author', ...will, author }, () => {});
  }

  end(done: () => void): void {
    const { delay } = this;
    this.#send({ ...this.#question, connection: this.#session.id.connection, delay }, done);
  }

  /** Changes nothing: no connection has the number 0. */
  get #question() {
    return { kind: 'end', queue: this.#queue.uid, name: this.#name, connection: 0, delay: null } as const;
  }

  #send(command: SessionCommand, done: (code: ResultCode | null) => void): void {
    const { clock, options } = this.#session.broker;
    const deadline = clock.now() + options.takeoverMilliseconds;
    const report = (result: CommandResult | null) => done(result?.code ?? null);
    untilArrived(this.#session, this.#queue.shard, command, () => clock.now() < deadline, report, this.#question);
  }
}
