// A client of Redis that survives every fault of the brokers: after each loss it connects to any node. It sends one pipeline at a time.
//
// State owned: its socket, the replies so far, and one timer for its next turn or the end of its patience.

import type { Connection, Net, Timer } from '../../cluster/ports.ts';
import { encodeCommand, type Reply, replyReader } from '../support/resp.ts';
import { hostOf } from './actor.ts';
import type { WorkloadContext } from './workload.ts';

export const redisPort = 6379;
/** Longer than the shorter deadline of pipes. */
const patienceMilliseconds = 7_000;

/** Yields pipelines, and gets their replies. It is not continued after one whose effect is unknown. */
export type Turn = Generator<readonly string[], void, Reply[]>;

export class RedisClient {
  isPaused = false;
  readonly #context: WorkloadContext;
  readonly #name: string;
  readonly #net: Net;
  readonly #problems: string[];
  readonly #begin: () => Turn;
  #socket: Connection | null = null;
  #timer: Timer | null = null;
  #asked: { readonly turn: Turn; readonly count: number; readonly replies: Reply[] } | null = null;

  /** Takes turn after turn until it is paused. BUSYGROUP counts as a reply. Errors other than LOADING and those of an alarm are `problems`. */
  constructor(context: WorkloadContext, role: string, problems: string[], begin: () => Turn) {
    this.#context = context;
    this.#name = `${context.name}-${role}`;
    this.#net = context.world.clientNet(this.#name);
    this.#problems = problems;
    this.#begin = begin;
    this.#rest();
  }

  get isIdle(): boolean {
    return this.#asked === null;
  }

  #after(milliseconds: number, task: () => void): void {
    this.#timer?.cancel();
    this.#timer = this.#context.world.clock.after(milliseconds, task);
  }

  #rest(): void {
    this.#asked = null;
    this.#after(this.#context.between(0, 500), () => {
      if (this.isPaused) this.#socket?.close();
      else if (this.#socket === null) this.#connect();
      else this.#continue(this.#begin(), []);
    });
  }

  #hangUp(): void {
    this.#context.world.trace.line(this.#name, 'connection ended');
    this.#socket?.close();
    this.#socket = null;
    this.#rest();
  }

  #connect(): void {
    const { world } = this.#context;
    const host = hostOf(this.#context.pick(world.nodesToTry()));
    world.trace.line(this.#name, `connects to ${host}`);
    this.#net.connect({ host, port: redisPort }, (_, socket) => {
      this.#socket = socket;
      this.#rest();
      if (socket === null) return;
      socket.onData = replyReader((reply) => socket === this.#socket && this.#take(reply));
      socket.onClose = () => socket === this.#socket && this.#hangUp();
    });
  }

  #continue(turn: Turn, replies: Reply[]): void {
    const context = this.#context;
    const { done, value: commands } = turn.next(replies);
    if (done) return this.#rest();
    context.operations++;
    context.world.trace.line(this.#name, `sends ${commands.join('; ')}`);
    this.#asked = { turn, count: commands.length, replies: [] };
    this.#socket!.write(commands.map(encodeCommand));
    this.#after(context.oneIn(8) ? context.pick([0, 1, 5, 200]) : patienceMilliseconds, () => this.#hangUp());
  }

  #take(reply: Reply): void {
    this.#context.world.trace.line(this.#name, `gets ${JSON.stringify(reply)}`);
    if (this.#asked === null) return void this.#problems.push(`${this.#name} got ${reply} without a command`);
    const { turn, count, replies } = this.#asked;
    if (replies.push(reply) < count) return;
    const errors = replies
      .flat()
      .filter((reply) => typeof reply !== 'number')
      .map(String)
      .filter((text) => text.startsWith('-') && !text.startsWith('-BUSYGROUP'));
    if (errors.length === 0) return this.#continue(turn, replies);
    if (!/^-(LOADING|OOM publishing is blocked)/.test(errors[0]!))
      this.#problems.push(`${this.#name} got ${errors[0]}`);
    if (this.#context.oneIn(2)) this.#hangUp();
    else this.#rest();
  }
}
