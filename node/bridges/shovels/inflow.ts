// Passes on the messages from another broker in order, as memory allows. The others wait in a backlog.
//
// A prefetch bounds no bytes, and messages can neither stay in the socket nor go back: RabbitMQ ends a connection that is not read for 30 seconds,
// and a message that returns has a failed delivery, and may expire or change its place.
//
// State owned: the backlog, and the source's part of the budget. An admitted message is read to its end, or sources would wait for each other's memory.

import { partBytesMax, type Timer } from '../../../cluster/index.ts';
import type { Received } from '../../amqp-wire/client.ts';
import { budgetLookMilliseconds } from '../budget.ts';
import type { Obstacle } from '../status.ts';
import type { BareRun } from '../work.ts';
import { type Arrival, Backlog } from './backlog.ts';
import type { Deliveries } from './deliveries.ts';
import type { RemotePlace } from './remote-place.ts';
import { Spool } from './spool.ts';

export interface InflowHost {
  /** Null: the source is a queue. */
  place(): RemotePlace | null;
  intake(): Deliveries;
  take(message: Received, position: number): void;
  /** The obstacle has changed. */
  tell(): void;
  /** A `claim` may succeed now. */
  retry(): void;
}

/** One source takes this part of `bridges.bytes.max` at most, and one more message. */
const ownShare = 1 / 16;

const crowded: Obstacle = {
  state: 'blocked',
  reason:
    'there is not enough memory for the next message, because other messages from remote brokers have used up the memory for forwarding',
  hint: 'pause the shovels that are slow or blocked, or raise bridges.bytes.max',
};

export class Inflow {
  obstacle: Obstacle | null = null;
  readonly #run: BareRun;
  readonly #host: InflowHost;
  #backlog: Backlog | null = null;
  /** The message that is arriving goes to the backlog. */
  #isDiverted = false;
  /** Of the message that has memory, and is not whole yet. */
  #admittedBytes = 0;
  /** Of the first message, if the reserve has admitted it. */
  #reservedBytes = 0;
  /** Ends the claim for a message that does not come. */
  #claim: Timer | null = null;
  #timer: Timer | null = null;
  #isDue = false;
  #isOver = false;

  constructor(run: BareRun, host: InflowHost) {
    this.#run = run;
    this.#host = host;
  }

  get hasBacklog(): boolean {
    return this.#backlog !== null && this.#backlog.length > 0;
  }

  get isPaused(): boolean {
    return this.#backlog?.spool.isFull === true;
  }

  /** A source without a consumer must `claim` before it has one again. */
  get awaitsMemory(): boolean {
    return this.#awaitedBytes > 0;
  }

  /** Sets memory aside for the message that the last connection has brought in vain. False: there is still none, or the backlog may not grow. */
  claim(prefetch: number): boolean {
    if (this.hasBacklog) return !this.isPaused && this.#backlog!.length < prefetch;
    if (!this.awaitsMemory) return true;
    const { node, after } = this.#run;
    if (this.#admit(this.#awaitedBytes))
      this.#claim = after(node.options.remoteMilliseconds, () => {
        this.#admittedBytes = 0;
        this.#hold();
      });
    this.#hold();
    this.#tell();
    return !this.awaitsMemory;
  }

  /** The message that had no memory may have left its queue. */
  stopWaiting(): void {
    this.#run.budget.waiting.delete(this.#run.session);
  }

  /** As `ServerSink.keeps`. */
  keeps(bodyBytes: number): boolean {
    if (this.#isOver || this.#host.intake().connection === null) return false;
    const keptBytes = this.#keptOf(bodyBytes);
    this.#isDiverted = this.hasBacklog || !this.#admit(keptBytes);
    return !this.#isDiverted && keptBytes === bodyBytes;
  }

  /** As `ServerSink.divert`. */
  divert(head: Received): ((piece: Buffer) => void) | undefined {
    if (!this.#isDiverted) return undefined;
    const keptBytes = this.#keptOf(head.bodyBytes);
    const place = this.#host.place();
    this.#isDiverted = place === null || !place.isBehind(head);
    if (this.#isDiverted) (this.#backlog ??= new Backlog(this.#openSpool())).begin(head, keptBytes);
    else if (!this.hasBacklog) this.stopWaiting();
    if (keptBytes === 0) return undefined;
    return (piece) => {
      place?.sum(piece);
      if (this.#isDiverted) this.#backlog!.add(piece);
    };
  }

  arrived(arrival: Arrival): void {
    if (this.#isDiverted) this.#backlog!.end(arrival.position!);
    else if (!this.hasBacklog) this.#pass(arrival);
    this.#isDiverted = false;
  }

  settled(): void {
    const { node, budget, compartment } = this.#run;
    this.#reservedBytes = 0;
    this.#hold();
    budget.offerIncoming();
    if (!this.hasBacklog || this.#isDue) return;
    // The outlet is within its work, and expects no change of the intake.
    this.#isDue = true;
    node.clock.soon(() => {
      this.#isDue = false;
      compartment.run(() => this.review());
    });
  }

  /** Bytes have come, or room. */
  review(): void {
    if (this.#isOver) return;
    const { connection } = this.#host.intake();
    // The work is about to stop.
    if (!this.#run.session.isOpen) return connection?.pause(true);
    const next = () => this.#backlog?.shift((bytes) => this.#admit(bytes)) ?? null;
    for (let arrival = next(); arrival !== null; arrival = next()) this.#pass(arrival);
    this.#hold();
    this.#backlog?.spool.makeRoom();
    connection?.pause(this.isPaused);
    this.#timer?.cancel();
    if (this.awaitsMemory && this.hasBacklog)
      this.#timer = this.#run.after(budgetLookMilliseconds, () => this.review());
    this.#tell();
  }

  /** The connection has ended. A stream's records stay, because its retention may have removed them. */
  lost(reason: string): void {
    const records = this.#host.place() === null ? null : (this.#backlog?.tear() ?? 0);
    this.#host.intake().lose(records);
    this.#isDiverted = false;
    if (records === null || records === 0) this.#giveUp(reason);
  }

  /** No further body is kept. */
  end(): void {
    this.#isOver = true;
    this.#drop();
  }

  /** Of the first message, while other sources have the memory for it; also after its connection. */
  get #awaitedBytes(): number {
    return this.#run.budget.waiting.get(this.#run.session)?.bytes ?? 0;
  }

  readonly #wake = (): void =>
    void this.#run.compartment.run(() => (this.hasBacklog ? this.review() : this.#host.retry()));

  #giveUp(reason: string): void {
    const { node, parameter } = this.#run;
    const details = { vhost: parameter.vhost, [parameter.component]: parameter.name, reason };
    if (this.hasBacklog)
      node.log.warn(details, 'a shovel or federation link lost its connection and must fetch its backlog again');
    this.#drop();
  }

  #drop(): void {
    this.#timer?.cancel();
    this.#claim?.cancel();
    this.#backlog?.spool.close();
    this.#backlog = this.#claim = this.obstacle = null;
    this.#isDiverted = false;
    this.#admittedBytes = 0;
    this.#hold();
  }

  #keptOf(bodyBytes: number): number {
    return bodyBytes <= this.#run.node.options.messageBytesMax ? bodyBytes : 0;
  }

  #pass({ message, position }: Arrival): void {
    this.#admittedBytes = 0;
    if (position !== null) this.#host.take(message, position);
  }

  #admit(size: number): boolean {
    const { node, budget, session } = this.#run;
    const { bytes } = this.#host.intake();
    const isClaimed = this.#claim !== null && size <= this.#admittedBytes;
    const fits = isClaimed || bytes + size <= partBytesMax || budget.incoming.hasRoom;
    const isAdmitted =
      bytes > 0 ? fits && bytes < ownShare * node.options.bytesMax : fits || budget.reserve.hasRoomFor(size);
    if (isAdmitted && !fits) this.#reservedBytes = size;
    this.#claim?.cancel();
    this.#claim = null;
    this.#admittedBytes = isAdmitted ? size : 0;
    if (isAdmitted) this.stopWaiting();
    else if (bytes === 0) budget.waiting.set(session, { bytes: size, wake: this.#wake });
    return isAdmitted;
  }

  #hold(): void {
    const { budget, session } = this.#run;
    if (this.#isOver || !session.isOpen) return;
    const bytes = this.#host.intake().bytes + this.#admittedBytes;
    this.#reservedBytes = Math.min(this.#reservedBytes, bytes);
    budget.reserve.hold(session, this.#reservedBytes);
    budget.incoming.hold(session, bytes - this.#reservedBytes);
  }

  #tell(): void {
    const before = this.obstacle;
    this.obstacle = this.awaitsMemory && !this.#run.budget.admitsIncoming(this.#awaitedBytes) ? crowded : null;
    if (this.obstacle !== before) this.#host.tell();
  }

  #openSpool(): Spool {
    return new Spool(this.#run, {
      isUrgent: () => this.#host.intake().connection?.awaitsAnswer === true,
      changed: () => this.review(),
      failed: () => {
        const { connection } = this.#host.intake();
        const what = 'sent messages that this node could not buffer on disk';
        this.#giveUp(`the source ${what}`);
        if (connection === null) this.#host.intake().lose(0);
        else connection.fail(what);
      },
    });
  }
}
