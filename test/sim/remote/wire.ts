// A wire from a node's process to the other broker. Bytes keep their order, but are cut anywhere, stall, or never arrive.
//
// State owned: the bytes on their way. Invariant: without faults the broker ends only the wires of dead or paused processes, so a forgotten wire stays open.

import type { Clock } from '../../../cluster/ports.ts';
import { heartbeatFrame } from '../../../node/amqp-wire/frames.ts';
import type { Wire, WireEvents } from '../../../node/bridges/ports.ts';
import type { RemoteBroker } from './broker.ts';
import { RemoteChannel } from './channel.ts';

const tickMilliseconds = 400;
const silentTicksMax = 6;
const stallMillisecondsMax = 3_000;

export class RemoteWire implements Wire {
  readonly #broker: RemoteBroker;
  readonly #process: Clock;
  readonly #events: WireEvents;
  readonly #channel: RemoteChannel;
  readonly #requests: Lane;
  readonly #answers: Lane;
  #isClosed = false;
  #isPaused = false;
  #silentTicks = 0;

  /** `process`: the clock of the node's process, whose tasks pause and end with it. */
  constructor(broker: RemoteBroker, process: Clock, events: WireEvents) {
    this.#broker = broker;
    this.#process = process;
    this.#events = events;
    this.#channel = new RemoteChannel(broker, (bytes) => this.#answers.add([bytes]));
    this.#requests = new Lane(broker, broker.clock, (chunk) => this.#channel.frames.push(chunk));
    this.#answers = new Lane(broker, process, (chunk) => {
      if (!this.#isClosed) events.data(chunk);
      if (broker.suffers('resets a connection', 60)) this.#reset();
    });
    broker.channels.add(this.#channel);
    broker.clock.after(tickMilliseconds, () => this.#tick());
  }

  get unsentBytes(): number {
    return this.#requests.bytes.length;
  }

  write(pieces: readonly Buffer[]): void {
    if (!this.#isClosed) this.#requests.add(pieces);
  }

  pause(isPaused: boolean): void {
    if (isPaused !== this.#isPaused) this.#answers.hold(isPaused);
    this.#isPaused = isPaused;
  }

  /** The broker may still read the bytes on their way. */
  close(): void {
    const broker = this.#broker;
    const delayMax = broker.suffers('notices a close late', 3) ? stallMillisecondsMax : 10;
    this.#isClosed = true;
    broker.clock.after(broker.random.integer(delayMax), () => this.#reset());
  }

  #tick(): void {
    const [broker, channel] = [this.#broker, this.#channel];
    if (!broker.channels.has(channel)) return;
    if (++this.#silentTicks > silentTicksMax) return this.#reset();
    this.#process.soon(() => (this.#silentTicks = 0));
    broker.clock.after(tickMilliseconds, () => this.#tick());
    if (broker.suffers('loses all further answers', 80)) this.#answers.hold(true);
    if (broker.suffers('stalls its answers', 40)) this.#stall(this.#answers);
    if (broker.suffers('stops reading', 40)) this.#stall(this.#requests);
    if (!channel.isOpen) return;
    this.#answers.add([heartbeatFrame]);
    if (!broker.suffers('blocks a connection', 40)) return;
    channel.send({ kind: 'connection.blocked', reason: 'low on memory' });
    this.#stall(this.#requests, () => channel.send({ kind: 'connection.unblocked' }));
  }

  #stall(lane: Lane, done = () => {}): void {
    const { clock, random } = this.#broker;
    lane.hold(true);
    clock.after(random.integer(stallMillisecondsMax), () => {
      lane.hold(false);
      done();
    });
  }

  #reset(): void {
    if (!this.#broker.channels.delete(this.#channel)) return;
    this.#requests.hold(true);
    this.#answers.hold(true);
    this.#channel.close();
    this.#process.after(1, () => this.#isClosed || this.#events.closed('the connection was reset', false));
  }
}

/** One direction of a wire. */
class Lane {
  bytes = Buffer.alloc(0);
  readonly #broker: RemoteBroker;
  readonly #clock: Clock;
  readonly #receive: (chunk: Buffer) => void;
  #holds = 0;
  #isDue = false;

  constructor(broker: RemoteBroker, clock: Clock, receive: (chunk: Buffer) => void) {
    this.#broker = broker;
    this.#clock = clock;
    this.#receive = receive;
  }

  add(pieces: readonly Buffer[]): void {
    this.bytes = Buffer.concat([this.bytes, ...pieces]);
    this.#passLater();
  }

  /** Adds or removes one reason to pass nothing on. */
  hold(isHeld: boolean): void {
    this.#holds += isHeld ? 1 : -1;
    this.#passLater();
  }

  #passLater(): void {
    if (this.#isDue || this.#holds > 0 || this.bytes.length === 0) return;
    const { random } = this.#broker;
    this.#isDue = true;
    this.#clock.after(1 + random.integer(10), () => {
      this.#isDue = false;
      if (this.#holds > 0) return;
      const chunk = this.bytes.subarray(0, 1 + random.integer(4 * this.bytes.length));
      this.bytes = this.bytes.subarray(chunk.length);
      this.#receive(chunk);
      // The port allows the reuse of a chunk.
      chunk.fill(0);
      this.#passLater();
    });
  }
}
