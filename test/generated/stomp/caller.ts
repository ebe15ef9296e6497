// Sends any bytes on one connection of STOMP, and checks the node's answers with a reader of its own.
//
// State owned: an unfinished answer, the messages that were not acknowledged, and the receipts that are due.

import { isUtf8 } from 'node:buffer';
import type { OpenWire, Wire } from '../wires.ts';
import { anyMessage, type Frame } from './frames.ts';

/** The node answers this frame in its turn, and it changes nothing. No generated frame has its id. */
const marker = Buffer.from('UNSUBSCRIBE\nid:marker\nreceipt:marker\n\n\0');
const answerMillisecondsMax = 8_000;
/** A SUBSCRIBE with a name that another connection has waits for `publish.deadline.milliseconds`. */
const nameMillisecondsMax = 15_000;
const waitsForName = ({ command, bytes }: Frame) =>
  command === 'SUBSCRIBE' && /subscri(ption|ber)-?name:/i.test(bytes.toString('latin1'));
const messageMillisecondsMax = 20;
const neededHeaders: Readonly<Record<string, readonly string[]>> = {
  CONNECTED: ['version', 'session'],
  MESSAGE: ['destination', 'message-id'],
  RECEIPT: ['receipt-id'],
  ERROR: ['message'],
};

export class Caller {
  /** The commands of the node's frames, and of the frames that it has carried out. */
  readonly seen = new Set<string>();
  /** Hears each MESSAGE. */
  onMessage: (destination: string, body: Buffer) => void = () => {};
  isEnded = false;
  /** The text of the ERROR. */
  refusal: string | null = null;
  /** The first thing that a client could not have read, or must not get. */
  fault: string | null = null;
  readonly #wire: Wire;
  readonly #messageIds: string[] = [];
  readonly #dueReceipts: string[] = [];
  #rest: Buffer = Buffer.alloc(0);
  #version = '1.0';
  #isMarked = false;
  /** The socket may end before an ERROR was read. */
  #mayEnd = false;
  #wake = () => {};

  constructor(open: OpenWire) {
    const ended = () => {
      if (this.refusal === null && !this.#mayEnd) this.fault ??= 'the node has closed the socket without an ERROR';
      this.isEnded = true;
      this.#wake();
    };
    this.#wire = open((bytes) => this.#receive(bytes), ended);
  }

  /** Resolves when the node has worked off the frames, or has ended the connection. */
  async send(frames: readonly Frame[]): Promise<void> {
    const sent = await this.#fill(frames);
    this.#isMarked = false;
    this.#write(sent, marker);
    const patience = answerMillisecondsMax + nameMillisecondsMax * sent.filter(waitsForName).length;
    if (!(await this.#until(() => this.#isMarked, patience))) this.fault ??= `no answer after ${[...this.seen]}`;
    if (!this.#isMarked) return;
    if (this.#dueReceipts.length > 0) this.fault ??= `the receipt ${this.#dueReceipts[0]} is missing`;
    for (const { command } of sent) this.seen.add(command);
  }

  /** For frames that may rightly get no answer. */
  async sendAndLeave(frames: readonly Frame[], patienceMilliseconds: number): Promise<void> {
    this.#write(await this.#fill(frames), Buffer.alloc(0));
    if (patienceMilliseconds > 0) await this.#until(() => false, patienceMilliseconds);
    this.end();
  }

  stopReading(): void {
    this.#mayEnd = true;
    this.#wire.stopReading();
  }

  /** Throws if the node's answers had a fault. */
  end(): void {
    this.#mayEnd = true;
    this.#wire.close();
    if (this.fault !== null) throw new Error(this.fault);
  }

  /** Writes the ids of messages into the frames, and leaves out the frames for which no message has come. */
  async #fill(frames: readonly Frame[]): Promise<Frame[]> {
    const ids = this.#messageIds;
    const needsId = ({ bytes }: Frame) => bytes.includes(anyMessage);
    if (this.seen.has('SUBSCRIBE') && frames.some(needsId))
      await this.#until(() => ids.length > 0, messageMillisecondsMax);
    return frames.flatMap((frame) => {
      if (!needsId(frame)) return frame;
      // Mostly the oldest message; now and then the newest, or one that is acknowledged again later.
      const turn = frame.bytes.length % 8;
      const id = turn === 0 ? ids[0] : turn === 1 ? ids.pop() : ids.shift();
      if (id === undefined) return [];
      return { ...frame, bytes: Buffer.from(frame.bytes.toString('latin1').replace(anyMessage, id), 'latin1') };
    });
  }

  #write(frames: readonly Frame[], last: Buffer): void {
    if (this.isEnded) return;
    // A broken frame may change the receipts from there on.
    const broken = frames.findIndex(({ isWhole }) => !isWhole);
    for (const { receipt } of broken < 0 ? frames : frames.slice(0, broken))
      if (receipt !== null) this.#dueReceipts.push(receipt);
    this.#mayEnd ||= frames.some(({ command }) => command === 'DISCONNECT');
    this.#wire.write(Buffer.concat([...frames.map(({ bytes }) => bytes), last]));
  }

  /** Resolves with false if the time is over before the condition holds or the connection ends. */
  #until(condition: () => boolean, milliseconds: number): Promise<boolean> {
    return new Promise((resolve) => {
      const cancel = this.#wire.after(milliseconds, () => resolve(false));
      this.#wake = () => {
        if (!this.isEnded && !condition()) return;
        cancel();
        resolve(true);
      };
      this.#wake();
    });
  }

  #receive(chunk: Buffer): void {
    const bytes = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk]);
    let at = 0;
    while (this.fault === null) {
      while (bytes[at] === 0x0a) at++;
      const headEnd = bytes.indexOf('\n\n', at);
      if (headEnd < 0) break;
      const head = bytes.subarray(at, headEnd);
      const [command, ...lines] = head.toString().split('\n');
      const headers = new Map(lines.map((line) => line.split(/:(.*)/s, 2) as [string, string]));
      const end = headEnd + 2 + Number(headers.get('content-length') ?? 0);
      if (end >= bytes.length) break;
      const isValid = isUtf8(head) && bytes[end] === 0 && headers.size === lines.length;
      if (
        isValid &&
        lines.every((line) => this.#isHeader(line)) &&
        neededHeaders[command!]?.every((name) => headers.has(name))
      )
        this.#take(command!, headers, bytes.subarray(headEnd + 2, end));
      else this.fault = `an answer is not valid: ${JSON.stringify(head.toString().slice(0, 500))}`;
      at = end + 1;
    }
    this.#rest = bytes.subarray(at);
    this.#wake();
  }

  #isHeader(line: string): boolean {
    if (this.#version === '1.0') return /^[^:\0]+:[^\0]*$/.test(line);
    const plain = line.replace(this.#version === '1.1' ? /\\[nc\\]|\r/g : /\\[nrc\\]/g, '_');
    return /^[^:\\\r\0]+:[^:\\\r\0]*$/.test(plain);
  }

  #take(command: string, headers: ReadonlyMap<string, string>, body: Buffer): void {
    if (this.refusal !== null) this.fault = `${command} follows the ERROR`;
    if (command !== 'ERROR' && this.seen.has('CONNECTED') === (command === 'CONNECTED'))
      this.fault = `${command} comes after ${[...this.seen]}`;
    this.seen.add(command);
    const receipt = command === 'RECEIPT' ? headers.get('receipt-id')! : '';
    if (command === 'CONNECTED') this.#version = headers.get('version')!;
    else if (command === 'ERROR') this.refusal = body.toString();
    else if (command === 'MESSAGE') {
      // Only 1.2 tells whether a message needs an ACK.
      const id = headers.get(this.#version === '1.2' ? 'ack' : 'message-id');
      if (id !== undefined) this.#messageIds.push(id);
      this.onMessage(headers.get('destination')!, body);
    } else if (receipt === 'marker') this.#isMarked = true;
    else if (this.#dueReceipts[0] === receipt) this.#dueReceipts.shift();
    else if (this.#dueReceipts.includes(receipt))
      this.fault = `the receipt ${receipt} overtakes ${this.#dueReceipts[0]}`;
  }
}
