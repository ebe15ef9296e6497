// Finds queues whose messages are in a loop: clients of this node return them to the queue, and get them again, without an end.
//
// State owned: when the loop of each such queue began. A `nack` with requeue counts towards no delivery limit, so nothing else ends or shows such a loop.

import type { QueueRecord } from '../../../cluster/index.ts';
import { queueCounts, type Sums } from '../../broker/tallies.ts';
import type { Finding } from './counts.ts';
import { count, rounded } from './findings.ts';

/** Fewer redeliveries per second are ordinary retries. */
const redeliveriesMin = 1;
/** More redeliveries than this for each acknowledged message are a loop. */
const redeliveriesEach = 2;

interface Loop {
  readonly since: number;
  redelivered: number;
  taken: number;
}

export class Returning {
  readonly #loops = new Map<number, Loop>();
  readonly #milliseconds: number;

  /** `milliseconds`: a loop is a finding after this time. */
  constructor(milliseconds: number) {
    this.#milliseconds = milliseconds;
  }

  /** `changed`: sums whose counts or rates changed in the last interval. `now`: its end. `seconds`: its length. */
  sample(changed: readonly Sums[], now: number, seconds: number): void {
    for (const { id, rates } of changed) {
      if (typeof id !== 'number') continue;
      const rateOf = (count: (typeof queueCounts)[number]) => rates[queueCounts.indexOf(count)]!;
      const redelivered = rateOf('redeliver');
      const taken = rateOf('ack') + rateOf('deliver_no_ack') + rateOf('get_no_ack');
      if (redelivered < redeliveriesMin || redelivered <= redeliveriesEach * taken) this.#loops.delete(id);
      else
        this.#loops.set(id, {
          since: this.#loops.get(id)?.since ?? Math.round(now - seconds * 1000),
          redelivered,
          taken,
        });
    }
  }

  /** `queueOf`: undefined for a deleted queue. */
  findings(now: number, queueOf: (uid: number) => QueueRecord | undefined): Finding[] {
    return [...this.#loops].flatMap(([uid, { since, redelivered, taken }]) => {
      const queue = queueOf(uid);
      if (queue === undefined || now - since < this.#milliseconds) return [];
      const { vhost, name } = queue;
      return [
        {
          severity: 'warning',
          kind: 'queue-messages-return',
          object: { kind: 'queue', name, vhost },
          since,
          text: `Queue ${name} is in a redelivery loop: it redelivers ${count(rounded(redelivered), 'message')} per second`,
          cause: `consumers requeue the messages or disconnect before acknowledging them. The consumers acknowledge ${taken === 0 ? 'no messages' : `${count(rounded(taken), 'message')} per second`}. A nack with requeue does not count toward the delivery limit`,
          hint: 'if a consumer cannot process a message, reject the message without requeue so that it is dead-lettered. Alternatively, delay retries with a policy that sets delayed-retry-type=all and delayed-retry-min=1000',
        },
      ];
    });
  }
}
