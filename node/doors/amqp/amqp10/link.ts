// One link from its attach to its detach. What it does in between is its `Role`. PURE.
//
//   attaching ──► attached ──► leaving (the broker takes its messages back) ──► detached
//
// State owned: the stage, and the client's attach until it is answered. Invariants: the client gets one attach and then one detach, also if the link is
// refused. The link keeps its handle until the client has sent a detach too.

import { errorOf, type Fault, faultOf, limitExceeded } from '../../../amqp-wire/amqp10-composites.ts';
import type { Arguments, BrokerChannel, Outcome, QueueDeclaration, Reply } from '../../../broker/api.ts';
import type { Fields } from '../../../message/amqp10/fields.ts';
import { ubyte, uint, ulong, type Value } from '../../../message/amqp10/values.ts';
import type { LinkHost } from './hosts.ts';

/** The places of the fields of `attach`. */
export const Attach = {
  name: 0,
  handle: 1,
  role: 2,
  settleMode: 3,
  source: 5,
  target: 6,
  unsettled: 7,
  deliveryCount: 9,
  bytesMax: 10,
  desiredCapabilities: 12,
  properties: 13,
} as const;
const SettleMode = { unsettled: 0, settled: 1, mixed: 2 } as const;

export const tooManyLinks = ({ linksMax }: { readonly linksMax: number }): Fault =>
  limitExceeded(
    `the connection has reached its limit of ${linksMax} links (amqp.links.max). If the attach frame or selector of a link is larger than 1 KiB, each KiB counts as one link`,
  );

export interface Role {
  flow(fields: Fields): void;
  /** The link is attached, or what it has waited for may be there: room in the socket or the window, or the end of a pause. */
  resume(): void;
  /** `isForced`: the client has not asked for the end, and may still work on deliveries. */
  leave(isForced: boolean, done: () => void): void;
}

export class Link {
  readonly host: LinkHost;
  readonly name: string;
  /** This node's handle. */
  readonly handle: number;
  /** The client receives. */
  readonly isOutgoing: boolean;
  readonly isPresettled: boolean;
  stage: 'attaching' | 'attached' | 'leaving' | 'detached' = 'attaching';
  role: Role | null = null;
  /** A queue that was made for this link, and is deleted with it. */
  ownQueue: string | null = null;
  /** The queue of a durable subscription. It is deleted if the client closes the link, and does not just detach it. */
  lastingQueue: string | null = null;
  #request: Fields | null;
  readonly #requestBytes: number;
  #selectorWeight = 0;
  /** The field `closed` of the client's detach; null: it has sent none. */
  #clientCloses: boolean | null = null;

  constructor(host: LinkHost, handle: number, request: Fields, requestBytes: number) {
    this.host = host;
    this.handle = handle;
    this.name = request.text(Attach.name, 'name') ?? '';
    this.isOutgoing = request.flag(Attach.role, 'role');
    this.isPresettled = request.number(Attach.settleMode, 'snd-settle-mode', SettleMode.mixed) === SettleMode.settled;
    this.#request = request;
    this.#requestBytes = requestBytes;
    host.connection.backlogChanged(requestBytes);
  }

  /** A link keeps its name and filters, so it counts once for each KiB of its attach, or of its selector's weight. */
  get weight(): number {
    return Math.ceil(Math.max(this.#requestBytes, this.#selectorWeight) / 1024);
  }

  /** Throws if the connection has no room for the selector that the link is to keep. */
  keepSelector(weight: number): void {
    const { connection } = this.host;
    const further = Math.max(0, Math.ceil(weight / 1024) - this.weight);
    if (connection.linkCount + further > connection.options.linksMax) throw tooManyLinks(connection.options);
    connection.linkCount += further;
    this.#selectorWeight = weight;
  }

  /** Returns a reply for one step of the attach. A fault refuses the link. */
  step<T>(next: (value: T) => void): Reply<T> {
    return (outcome: Outcome<T>) => {
      if (this.stage !== 'attaching') return;
      if (outcome.ok) this.attempt(() => next(outcome.value));
      else this.fail(outcome.error);
    };
  }

  attempt(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.fail(faultOf(error));
    }
  }

  /** Makes `ownQueue`, as a step of the attach. */
  declareOwnQueue(table: Arguments, next: (name: string) => void): void {
    const declaration = { name: '', durable: false, exclusive: true, autoDelete: this.isOutgoing, arguments: table };
    this.host.backend.declareQueue(
      declaration,
      this.step(({ name }) => next((this.ownQueue = name))),
    );
  }

  /** `declareIfMissing`, as a step of the attach. */
  withQueue<T>(declaration: QueueDeclaration | null, ask: (reply: Reply<T>) => void, next: (value: T) => void): void {
    declareIfMissing(this.host.backend, declaration, ask, this.step(next));
  }

  /** `terminus`: the source or target at this node. */
  accept(terminus: Value, properties: Value = null): void {
    this.#answer(terminus, properties);
    if (this.#clientCloses === null) this.role!.resume();
    else this.#leave(null);
  }

  fail(fault: Fault): void {
    if (this.stage === 'attaching') this.#answer(null, null);
    if (this.stage === 'attached') this.#leave(fault);
  }

  detachedByClient(closes: boolean): void {
    this.#clientCloses = closes;
    if (this.stage === 'attached') this.#leave(null);
    else if (this.stage === 'detached') this.host.linkEnded(this.handle);
  }

  /** Sends the detach of a link that is leaving. */
  finish(fault: Fault | null = null): void {
    if (this.stage !== 'leaving') return;
    this.stage = 'detached';
    this.host.send('detach', uint(this.handle), fault !== null || this.#clientCloses, errorOf(fault));
    if (this.#clientCloses !== null) this.host.linkEnded(this.handle);
  }

  /** The session ends. */
  abandon(): void {
    if (this.stage === 'attaching') this.#answer(null, null);
    if (this.stage === 'attached') this.#leave(null);
  }

  #answer(terminus: Value, properties: Value): void {
    const { host, isOutgoing } = this;
    const request = this.#request!;
    this.#request = null;
    this.stage = 'attached';
    host.connection.backlogChanged(-this.#requestBytes);
    const [mode, source, target, deliveryCount, bytesMax] = isOutgoing
      ? [
          ubyte(this.isPresettled ? SettleMode.settled : SettleMode.unsettled),
          terminus,
          request.value(Attach.target),
          uint(0),
          null,
        ]
      : [
          request.value(Attach.settleMode),
          request.value(Attach.source),
          terminus,
          null,
          ulong(host.connection.options.messageBytesMax),
        ];
    // A receiver chooses when it settles. This node settles first.
    const receiverMode = isOutgoing ? request.value(Attach.settleMode + 1) : ubyte(0);
    const last = [null, null, deliveryCount, bytesMax, null, null, properties];
    // The response repeats the link's addresses and filters, even if the frame then exceeds the client's max-frame-size.
    host.send('attach', this.name, uint(this.handle), !isOutgoing, mode, receiverMode, source, target, ...last);
  }

  /** A client that has asked gets its answer once its messages are back and the link's queue is deleted, because it may check that next. */
  #leave(fault: Fault | null): void {
    const { role, ownQueue, lastingQueue, host } = this;
    this.stage = 'leaving';
    if (host.transfers.drop(this.handle)) host.connection.after(0, () => host.resumeDeliveries());
    if (fault !== null) this.finish(fault);
    let pending = 2;
    const done = () => void (--pending > 0 || this.finish());
    // A subscription stays while it has other consumers.
    const deleted: Reply<unknown> = (outcome) => {
      if (!outcome.ok && outcome.error.code !== 'precondition-failed') this.finish(outcome.error);
      done();
    };
    const unsubscribes = fault === null && this.#clientCloses === true && lastingQueue !== null;
    const left = unsubscribes ? () => host.backend.deleteQueue(lastingQueue, true, false, deleted) : done;
    if (role === null) done();
    else role.leave(fault !== null, left);
    if (ownQueue === null) done();
    else host.backend.deleteQueue(ownQueue, false, false, done);
  }
}

/** Calls `ask`. If that finds no queue, and there is a declaration, declares it and asks again. */
export function declareIfMissing<T>(
  backend: BrokerChannel,
  declaration: QueueDeclaration | null,
  ask: (reply: Reply<T>) => void,
  done: Reply<T>,
): void {
  ask((first) => {
    if (first.ok || first.error.code !== 'not-found' || declaration === null) return done(first);
    // Another client may have declared it meanwhile, with arguments.
    backend.declareQueue(declaration, (declared) =>
      ask((second) => done(second.ok || declared.ok ? second : declared)),
    );
  });
}
