// Sends any frames on one connection of AMQP 1.0, and says what the node has answered.

import { Decoder } from '../../../node/message/amqp10/decoder.ts';
import { isTyped, numberOf, type Typed, type Value } from '../../../node/message/amqp10/values.ts';
import { codes, frameOf, headerBytes, protocolMark } from '../../bench/amqp10-wire.ts';
import { show } from '../dice.ts';
import type { OpenWire, Wire } from '../wires.ts';
import type { Frame, Name } from './frames.ts';

const answerMillisecondsMax = 20_000;
const names = new Map<number | undefined, Name>(Object.entries(codes).map(([name, code]) => [code, name as Name]));
const nameOf = (value: Value) =>
  isTyped(value) && value.type === 'described' ? names.get(numberOf(value.descriptor)) : undefined;

export class Caller {
  /** The node's frames, and the outcomes and errors in them. A delivery counts as one transfer. */
  readonly seen: Name[] = [];
  readonly #wire: Wire;
  #rest = Buffer.alloc(0);
  #last: Value = null;
  #isEnded = false;
  #fault: unknown = null;
  #wake = () => {};

  constructor(open: OpenWire) {
    const end = () => {
      this.#isEnded = true;
      this.#wake();
    };
    this.#wire = open((chunk) => {
      try {
        this.#read(chunk);
        this.#wake();
      } catch (error) {
        this.#fault ??= error;
        end();
      }
    }, end);
  }

  count(name: Name): number {
    return this.seen.filter((one) => one === name).length;
  }

  /** Sends frames that the node must answer. */
  async ask(frames: readonly Frame[]): Promise<void> {
    for (const frame of frames)
      if (!(await this.offer(frame, answerMillisecondsMax)))
        throw (
          this.#fault ?? new Error(`no ${frame.answer} for ${frame.describe()}; the last frame was ${show(this.#last)}`)
        );
  }

  /** Sends a frame that may rightly get no answer. Returns whether its usual answer has come. */
  async offer({ bytes, answer }: Pick<Frame, 'bytes' | 'answer'>, patienceMilliseconds: number): Promise<boolean> {
    const from = this.seen.length;
    const isAnswered = () => answer === null || this.seen.includes(answer, from);
    if (!this.#isEnded) this.#wire.write(bytes);
    let cancel = () => {};
    await new Promise<void>((resolve) => {
      cancel = this.#wire.after(patienceMilliseconds, resolve);
      this.#wake = () => (this.#isEnded || isAnswered()) && resolve();
      this.#wake();
    });
    cancel();
    return isAnswered();
  }

  /** After whole frames the node must answer a close, or end the connection. */
  async close(): Promise<void> {
    await this.offer({ bytes: frameOf(codes.close, []), answer: 'close' }, answerMillisecondsMax);
    this.drop();
    if (!this.#isEnded) throw new Error(`no answer to close after ${this.seen.slice(-10)}`);
  }

  /** Throws if no client could have read the answers. */
  drop(): void {
    this.#wire.close();
    if (this.#fault !== null) throw this.#fault;
  }

  #read(chunk: Buffer): void {
    this.#rest = Buffer.concat([this.#rest, chunk]);
    while (this.#rest.length >= headerBytes) {
      const bytes = this.#rest;
      const size = bytes.readUInt32BE() === protocolMark ? headerBytes : bytes.readUInt32BE();
      if (size > bytes.length) return;
      this.#rest = bytes.subarray(size);
      if (size !== headerBytes) this.#take(new Decoder(bytes, 4 * bytes[4]!, size).value());
    }
  }

  #take(frame: Value): void {
    const name = nameOf(frame);
    if (name === undefined) throw new Error(`the node sent an unknown frame: ${show(frame)}`);
    const fields = (frame as Typed).value as Value[];
    if (name === 'transfer' && fields[5] === true) return;
    this.#last = frame;
    this.seen.push(name, ...fields.flatMap((field) => nameOf(field) ?? []));
    if (name === 'close') this.#isEnded = true;
  }
}
