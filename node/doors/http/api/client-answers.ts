// Answers other nodes' questions about this node's clients, and closes connections for them. `client-routes.ts` asks.
//
//   question `clients`          a list of connections, channels or consumers, page by page: a `PageRequest` → a `Page`
//   question `close clients`    ends connections: { reason } and a `Selection` → how many there were
//
// Listeners know their clients; `byte-rates.ts` remembers the last look at them. Invariant: a page is short, however many clients there are, and
// however much data they sent about themselves.

import { crc32 } from 'node:zlib';
import type { QueueRecord, QueueStatus } from '../../../../cluster/index.ts';
import { BrokerError } from '../../../base/errors.ts';
import type { Turns } from '../../../base/turns.ts';
import type { Administration } from '../../../broker/admin/administration.ts';
import { type Description, isObject } from '../../http-kit/values.ts';
import type { ClientFacts, ClientSocket } from '../../listener/client-socket.ts';
import { ByteRates } from './byte-rates.ts';
import { type ClientList, clientLists, connectionName, type RowContext, rowsOf } from './client-rows.ts';

export const listQuestion = 'clients';
export const closeQuestion = 'close clients';

/** Where a page ended: the listener, the number of the connection there, and how many of its rows were sent. */
export type Place = readonly [listener: number, client: number, rows: number];

/** Selects the connections that match all given fields. */
export interface Selection {
  readonly vhost?: string;
  readonly user?: string;
  /** The connection's name. */
  readonly connection?: string;
}

export interface PageRequest extends Selection {
  readonly list: ClientList;
  /** The list has only the consumers of this queue. */
  readonly queue?: string;
  /** The list has only the consumers of this topic in `vhost`. */
  readonly topic?: string;
  /** The list has only MQTT clients whose ids have one of these checksums: a question has no room for a page of ids. */
  readonly clientIdSums?: readonly number[];
  /** The wanted fields; omitted: all. */
  readonly fields?: readonly string[];
  readonly after?: Place;
}

export interface Page {
  readonly rows: readonly Description[];
  /** Where the next page begins; omitted: this was the last page. */
  readonly next?: Place;
}

/** A page ends with the row that reaches one of these limits. */
const rowsMax = 500;
const lengthMax = 256 * 1024;

interface WithClients {
  readonly clients: ReadonlySet<ClientSocket>;
}

/** Answers the questions of other nodes about the clients of these listeners. */
export function answerForClients(
  admin: Administration,
  node: string,
  listeners: readonly WithClients[],
  turns: Turns,
): void {
  const rates = new ByteRates();
  admin.answer(listQuestion, (body) => {
    const request = readRequest(body);
    const actives = new ActiveConsumers(admin);
    const context = { node, hasAlarm: admin.alarm !== null, isActive: actives.has };
    const look = (facts: ClientFacts) => (request.list === 'consumers' ? actives.look(facts) : undefined);
    return pageOf(listeners, request, queuesOf(admin, request), context, rates, turns, look);
  });
  admin.answer(closeQuestion, (body) => {
    const { reason, ...selection } = Object(body) as { readonly reason?: unknown } & Selection;
    if (selection.connection === undefined && selection.user === undefined)
      throw new Error('the request does not specify which connections to close');
    let count = 0;
    for (const { clients } of listeners)
      for (const client of [...clients]) {
        if (selected(client, selection) === null) continue;
        client.close(new BrokerError('connection-forced', String(reason)));
        count++;
      }
    return count;
  });
}

/** The other node may run a later version: unknown requests fail, and the log says so. */
function readRequest(body: unknown): PageRequest {
  if (!isObject(body) || !clientLists.includes(body.list as ClientList))
    throw new Error(`unknown client list: ${JSON.stringify(body)}`);
  return body as unknown as PageRequest;
}

/** The names of the queues whose consumers a request wants; null: all. */
function queuesOf(
  { metadata }: Administration,
  { vhost = '', queue, topic }: PageRequest,
): ReadonlySet<unknown> | null {
  if (topic === undefined) return queue === undefined ? null : new Set([queue]);
  return new Set(metadata.topics.find(vhost, topic)?.partitions.map(({ stream }) => stream.name));
}

/** Which consumers get the messages of queues with a single active consumer: the shards of the queues know. */
class ActiveConsumers {
  readonly #admin: Administration;
  readonly #found = new Map<number, QueueStatus['active']>();

  constructor(admin: Administration) {
    this.#admin = admin;
  }

  /** Asks about the queues of a client's consumers. Returns nothing if there is nothing to ask. */
  look(client: ClientFacts): Promise<unknown> | undefined {
    const { metadata } = this.#admin;
    const unknown = new Set<QueueRecord>();
    for (const { consumers } of client.channels())
      for (const { queue } of consumers) {
        const record = metadata.queue(client.vhost, queue);
        if (record === undefined || this.#found.has(record.uid)) continue;
        const terms = metadata.effectiveArguments(record.uid) ?? record.arguments;
        if (terms['x-single-active-consumer'] === true) unknown.add(record);
      }
    if (unknown.size === 0) return undefined;
    const asked = [...unknown].map(async (queue) => {
      this.#found.set(queue.uid, (await this.#admin.queueStatus(queue))?.active);
    });
    return Promise.all(asked);
  }

  readonly has = (vhost: string, queue: string, consumer: number): boolean => {
    const uid = this.#found.size === 0 ? undefined : this.#admin.metadata.queue(vhost, queue)?.uid;
    const active = uid === undefined ? undefined : this.#found.get(uid);
    return active === undefined || (active.consumer === consumer && active.node === this.#admin.status().node);
  };
}

async function pageOf(
  listeners: readonly WithClients[],
  request: PageRequest,
  queues: ReadonlySet<unknown> | null,
  context: RowContext,
  rates: ByteRates,
  turns: Turns,
  look: (facts: ClientFacts) => Promise<unknown> | undefined,
): Promise<Page> {
  const { list, fields, after: [firstListener, firstClient, rowsTold] = [0, 0, 0] } = request;
  const rows: Description[] = [];
  const sums = request.clientIdSums && new Set<number | null>(request.clientIdSums);
  let length = 0;
  for (let listener = firstListener; listener < listeners.length; listener++)
    for (const client of listeners[listener]!.clients) {
      const { number } = client.arrival;
      const isBegun = listener === firstListener && number === firstClient;
      if (listener === firstListener && number < firstClient) continue;
      if (sums !== undefined && !clientIdSums.has(client) && turns.isOver) await turns.next();
      if (sums?.has(clientIdSumOf(client)) === false) continue;
      const facts = selected(client, request);
      if (facts === null) continue;
      const extra = list === 'connections' ? rates.of(client, facts, Date.now()) : {};
      const looking = look(facts);
      if (looking !== undefined) await looking;
      let told = 0;
      for (const row of rowsOf(list, facts, context)) {
        if (turns.isOver) await turns.next();
        if (++told <= rowsTold && isBegun) continue;
        if (queues !== null && !queues.has((row.queue as Description).name)) continue;
        const whole = { ...row, ...extra };
        const shown = fields === undefined ? whole : chosen(whole, fields);
        rows.push(shown);
        length += JSON.stringify(shown).length;
        if (rows.length >= rowsMax || length >= lengthMax) return { rows, next: [listener, number, told] };
      }
    }
  return { rows };
}

/** The facts of a client take microseconds, which is too long for each look at a fleet. Null: no client of MQTT. */
const clientIdSums = new WeakMap<ClientSocket, number | null>();

function clientIdSumOf(client: ClientSocket): number | null {
  const known = clientIdSums.get(client);
  if (known !== undefined) return known;
  const facts = client.facts();
  if (facts === null) return null;
  const sum = isMqtt(facts) ? crc32(facts.clientName ?? '') : null;
  clientIdSums.set(client, sum);
  return sum;
}

export const isMqtt = ({ protocol }: { readonly protocol: string }): boolean => /^(Web )?MQTT/.test(protocol);

/** Returns null if the connection does not match, or is not running. */
function selected(client: ClientSocket, { connection, vhost, user }: Selection): ClientFacts | null {
  if (connection !== undefined && connectionName(client) !== connection) return null;
  const facts = client.facts();
  const fits = (vhost === undefined || facts?.vhost === vhost) && (user === undefined || facts?.user === user);
  return fits ? facts : null;
}

const chosen = (row: Description, fields: readonly string[]): Description =>
  Object.fromEntries(fields.filter((name) => Object.hasOwn(row, name)).map((name) => [name, row[name]]));
