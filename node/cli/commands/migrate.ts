// `warren migrate`: moves everything from a running RabbitMQ to this cluster. It imports the definitions first. Then it moves the ready messages of
// all queues, again and again until the last client has disconnected from RabbitMQ.
//
// Stateless: messages that have arrived are deleted from RabbitMQ, so the command can be stopped and started again at any time.

import { setTimeout as sleep } from 'node:timers/promises';
import { CommandExit } from '../../exit-codes.ts';
import type { SourceAddress } from '../../migration/amqp-source.ts';
import { type Definitions, missingDefinitions } from '../../migration/definitions.ts';
import { type Api, pathOf } from '../api.ts';
import type { Call, Programs } from '../command.ts';
import { usageError } from '../errors.ts';
import { counted, countOf } from '../format.ts';
import { openOther } from '../other-broker.ts';
import { QueueMoves, type WaitingQueue } from '../queue-moves.ts';
import { importDefinitions, printImported } from './definitions.ts';

const roundMilliseconds = 2_000;
/** Without clients and messages for this time, RabbitMQ is no longer used: it lists new connections after some seconds. */
const quietMilliseconds = 10_000;
/** An unchanged line of progress is repeated after this time. */
const silenceMilliseconds = 60_000;

interface QueueRow {
  readonly name: string;
  readonly vhost: string;
  readonly type?: string;
  readonly exclusive?: boolean;
  readonly messages?: number;
}
interface ConnectionRow {
  readonly name: string;
  readonly client_properties?: { readonly connection_name?: string };
}

export const migrate: Programs = {
  '': async (call) => {
    const { given, printer, words } = call;
    const here = await call.api();
    const { api: there, address } = await openOther(words[0]!, given);
    const stopping = new AbortController();
    const stop = () => stopping.abort();
    for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, stop);
    try {
      await refuseSameCluster(here, there);
      await new Migration(call, here, there, address, stopping.signal).run();
      return CommandExit.done;
    } catch (error) {
      if (!stopping.signal.aborted) throw error;
      printer.note('stopped: start the same command again to continue');
      return CommandExit.no;
    } finally {
      for (const signal of ['SIGINT', 'SIGTERM'] as const) process.off(signal, stop);
      there.close();
    }
  },
};

/** Throws if both addresses belong to one cluster, which would move its messages in circles. */
async function refuseSameCluster(here: Api, there: Api): Promise<void> {
  const [own, other] = await Promise.all([here, there].map((api) => api.answer('/cluster')));
  const { clusterId } = Object(own!.value) as { clusterId?: string };
  if (clusterId !== undefined && clusterId === (Object(other!.value) as { clusterId?: string }).clusterId)
    throw usageError(`${there.name} and ${here.name} are nodes of one cluster: --http names the one to fill`);
}

class Migration {
  readonly #call: Call;
  readonly #here: Api;
  readonly #there: Api;
  readonly #moves: QueueMoves;
  readonly #signal: AbortSignal;
  #told = '';
  #hasToldOfStreams = false;
  #toldAt = 0;

  constructor(call: Call, here: Api, there: Api, address: SourceAddress, signal: AbortSignal) {
    this.#call = call;
    this.#here = here;
    this.#there = there;
    this.#signal = signal;
    this.#moves = new QueueMoves(here, address, signal, (text) => call.printer.note(text));
  }

  async run(): Promise<void> {
    await this.#bringDefinitions();
    for (let usedAt = performance.now(); ; ) {
      const waiting = await this.#waiting();
      const clients = await this.#clients();
      // A count that was stopped found fewer messages than there are.
      this.#signal.throwIfAborted();
      this.#tell(waiting, clients);
      const isEmpty = waiting.length === 0;
      if (!isEmpty || clients.length > 0) usedAt = performance.now();
      const isOver = performance.now() - usedAt >= quietMilliseconds;
      if (isEmpty && (isOver || this.#call.given.has('once'))) return this.#finish(isOver);
      if (isEmpty) await sleep(roundMilliseconds, undefined, { signal: this.#signal });
      else await this.#move(waiting);
    }
  }

  async #move(waiting: readonly WaitingQueue[]): Promise<void> {
    const timer = setInterval(() => this.#tell(waiting, null), roundMilliseconds);
    try {
      const before = this.#moves.moved.messages;
      const { missing } = await this.#moves.move(waiting);
      this.#signal.throwIfAborted();
      // A client has declared a queue in RabbitMQ since the import.
      if (missing.length > 0) await this.#bringDefinitions();
      if (this.#moves.moved.messages === before) await sleep(roundMilliseconds, undefined, { signal: this.#signal });
    } finally {
      clearInterval(timer);
    }
  }

  async #bringDefinitions(): Promise<void> {
    const { given, printer, isJson } = this.#call;
    const vhost = given.text('vhost');
    const [there, here] = await Promise.all(
      [this.#there, this.#here].map((api) => api.read<Definitions>('/api/definitions')),
    );
    const missing = missingDefinitions(there!, here!, vhost);
    const taken = await importDefinitions(this.#here, '/api/definitions', missing, given.has('skip-unsupported'));
    if (isJson) printer.json(taken);
    else printImported(taken, printer);
  }

  /** Returns RabbitMQ's queues with ready messages. Asks each queue, because lists of the management API are some seconds old. */
  async #waiting(): Promise<readonly WaitingQueue[]> {
    const vhost = this.#call.given.text('vhost');
    const path = vhost === undefined ? '/api/queues' : pathOf('queues', vhost);
    const rows = await this.#there.read<readonly QueueRow[]>(path, { columns: 'name,vhost,type,exclusive,messages' });
    this.#tellOfStreams(rows);
    // An exclusive queue goes with its client.
    const queues = rows.filter(({ exclusive, type }) => exclusive !== true && type !== 'stream');
    const listed = await this.#moves.waiting(queues.filter(({ messages = 0 }) => messages > 0));
    return listed.length > 0 ? listed : this.#moves.waiting(queues);
  }

  #tellOfStreams(rows: readonly QueueRow[]): void {
    const full = rows.filter(({ type, messages = 0 }) => type === 'stream' && messages > 0);
    if (full.length === 0 || this.#hasToldOfStreams) return;
    this.#hasToldOfStreams = true;
    this.#call.printer.note(
      `records of streams stay in RabbitMQ: ${some(full.map(({ name }) => name))}. Readers that need them must read them there`,
    );
  }

  /** Returns RabbitMQ's clients, without this command. */
  async #clients(): Promise<readonly string[]> {
    const columns = 'name,client_properties.connection_name';
    const rows = await this.#there.read<readonly ConnectionRow[]>('/api/connections', { columns });
    return rows
      .filter(({ client_properties: properties }) => properties?.connection_name !== this.#moves.name)
      .map(({ name, client_properties: properties }) => properties?.connection_name ?? name);
  }

  /** Prints the progress. `clients` null: unknown. */
  #tell(waiting: readonly WaitingQueue[], clients: readonly string[] | null): void {
    const { printer, isJson } = this.#call;
    const { messages } = this.#moves.moved;
    const left = waiting.reduce((sum, queue) => sum + queue.messages, 0);
    const parts = [`${countOf(messages, 'message')} moved`];
    if (clients !== null) {
      if (left > 0) parts.push(`${counted(left)} wait in ${countOf(waiting.length, 'queue')}`);
      if (clients.length > 0)
        parts.push(`${countOf(clients.length, 'client')} still connected there: ${some(clients)}`);
    }
    const text = parts.join(', ');
    const now = performance.now();
    if (text === this.#told && now - this.#toldAt < silenceMilliseconds) return;
    this.#told = text;
    this.#toldAt = now;
    if (isJson)
      printer.json({ moved: messages, ...(clients === null ? {} : { waiting: left, clients: clients.length }) });
    else printer.line(text);
  }

  /** `isOver`: the last client has gone, too. */
  #finish(isOver: boolean): void {
    const { printer, isJson } = this.#call;
    if (isJson) return;
    printer.line(
      isOver
        ? 'done: no message waits there, and no client is connected'
        : 'no message waits there. Run this again after the last client has moved',
    );
  }
}

const shownMax = 5;

const some = (names: readonly string[]): string =>
  `${names.slice(0, shownMax).join(', ')}${names.length > shownMax ? ` and ${names.length - shownMax} more` : ''}`;
