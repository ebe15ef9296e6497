// The wait of one session for entries of several streams.
//
// State owned: the present wait, and the turn of its command.

import type { SessionContext } from '../context.ts';
import { ownKeysMax, timerMillisecondsMax, tooManyKeys, tooManyWait, type Waiter } from '../lists/links.ts';
import type { Awaited } from './api.ts';
import { refusalOf } from './keys.ts';

export class Waiting implements Waiter {
  readonly #session: SessionContext;
  #wait: { readonly awaited: readonly Awaited[]; end(): void; wake(): void } | null = null;
  #turn = 0;

  constructor(session: SessionContext) {
    this.#session = session;
  }

  /** As `BrokerEntries.wait`. */
  async begin(awaited: readonly Awaited[], milliseconds: number, isFirst: boolean): Promise<number> {
    const { cluster, clock, links, lines, options } = this.#session.broker;
    const keys = awaited.length;
    if (links.waiting >= options.lists.waitingMax) throw tooManyWait(options.lists);
    if (keys > ownKeysMax && links.watchedKeys + keys > options.lists.watchedMax) throw tooManyKeys(options.lists);
    const until = clock.now() + milliseconds;
    if (isFirst) this.#turn = links.nextTurn();
    return new Promise((resolve) => {
      const end = () => {
        this.#wait = null;
        for (const stop of stops.splice(0)) stop();
        timer.cancel();
        links.endWait(this);
        links.watchedKeys -= keys;
      };
      const finish = (leftMin: number) => {
        end();
        resolve(Math.max(leftMin, until - clock.now()));
      };
      // A woken consumer must read even if its time is just over, because the rest of its line waits for that read.
      const wake = () => finish(1);
      const timer = clock.after(Math.min(milliseconds, timerMillisecondsMax), () => finish(0));
      const stops = awaited.flatMap(({ stream, next, group }) => {
        const queue = stream === null ? undefined : cluster.metadata.queueByUid(stream.uid);
        if (queue === undefined) return [];
        return group === null
          ? cluster.awaitStream(queue.shard, queue.uid, next, wake)
          : lines.join(queue, group, next, { turn: this.#turn, wake });
      });
      this.#wait = { awaited, end, wake };
      links.beginWait(this);
      links.watchedKeys += keys;
      this.review();
    });
  }

  /** Ends a wait for a key that has got another stream, or that the user may no longer read. */
  review(): void {
    const { broker, vhost } = this.#session;
    const isOver = ({ key, stream }: Awaited) =>
      broker.cluster.metadata.queue(vhost, key)?.uid !== stream?.uid || refusalOf(this.#session, key, 'read') !== null;
    if (this.#wait?.awaited.some(isOver)) this.#wait.wake();
  }

  close(): void {
    this.#wait?.end();
  }
}
