// Lets one session of the cluster have a client id of JMS. Unlike in `claims.ts`, the earlier session keeps its id, and the later one is refused.
//
//   take ──► no session here has the id ──► no other process says that it has ──► done
//
// No log records the ids. A process that does not answer counts as one without the id, so that a client can leave a dead node.
//
// State owned: the ids of this process. Invariant: of two requests that cross, at most one succeeds.

import { hash } from 'node:crypto';
import { BrokerError } from '../../base/errors.ts';
import type { Reply } from '../api.ts';
import type { BrokerContext } from '../context.ts';

const question = 'has a client id';

/** `since`: milliseconds since 1970. */
type Request = readonly [key: string, since: number, node: number];

interface Holder {
  readonly request: Request;
  stage: 'asking' | 'overtaken' | 'holding';
}

export class ClientIds {
  readonly #broker: Pick<BrokerContext, 'cluster' | 'clock' | 'options'>;
  /** By the hash of virtual host and id, which has a bounded length. */
  readonly #holders = new Map<string, Holder>();

  constructor(broker: Pick<BrokerContext, 'cluster' | 'clock' | 'options'>) {
    this.#broker = broker;
  }

  /** Answers the questions of other nodes from now on. */
  answerOthers(): void {
    this.#broker.cluster.answer(question, (body) => this.#isKeptFrom(body as Request));
  }

  #isKeptFrom([key, since, node]: Request): boolean {
    const holder = this.#holders.get(key);
    if (holder === undefined || holder.stage === 'overtaken' || node === this.#broker.cluster.node) return false;
    const [, ownSince, ownNode] = holder.request;
    if (holder.stage === 'holding' || (ownSince === since ? ownNode < node : ownSince < since)) return true;
    holder.stage = 'overtaken';
    return false;
  }

  /** Returns the function that frees the id. No reply follows that. */
  take(vhost: number, id: string, reply: Reply<void>): () => void {
    const { cluster, clock, options } = this.#broker;
    const key = hash('sha256', `${vhost} ${id}`, 'base64');
    const refuse = () => {
      const text = `the client id '${id.slice(0, 200)}' is in use: close its connection, or choose another id`;
      reply({ ok: false, error: new BrokerError('resource-locked', text) });
    };
    const holder: Holder = { request: [key, clock.wall(), cluster.node], stage: 'asking' };
    const free = () => this.#holders.get(key) === holder && this.#holders.delete(key);
    if (this.#holders.has(key)) {
      refuse();
      return free;
    }
    this.#holders.set(key, holder);
    void cluster.ask(question, holder.request, { milliseconds: options.takeoverMilliseconds }).then(({ answers }) => {
      if (this.#holders.get(key) !== holder) return;
      if (holder.stage === 'asking' && !answers.some(({ value }) => value === true)) {
        holder.stage = 'holding';
        reply({ ok: true, value: undefined });
      } else if (free()) refuse();
    });
    return free;
  }
}
