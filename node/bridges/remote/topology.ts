// Declares and removes things at another broker. Stateless.

import { createHash } from 'node:crypto';
import type { Arguments } from '../../../cluster/index.ts';
import { cutText } from '../../message/table.ts';
import { type Connection, ReplyCode } from './connection.ts';

const usual = { ticket: 0, durable: true, exclusive: false, autoDelete: false, nowait: false };

const declaration = (queue: string, table: Arguments | null) =>
  ({ kind: 'queue.declare', ...usual, queue, passive: table === null, arguments: table ?? {} }) as const;

/** Declares a queue if it is missing. One that exists keeps its arguments, and needs no right to configure. `table` null: nothing is declared. */
export function ensureQueue(connection: Connection, queue: string, table: Arguments | null, done: () => void): void {
  if (table === null) return done();
  connection.ask(declaration(queue, null), done, (code) =>
    code === ReplyCode.notFound ? connection.ask(declaration(queue, table), done) : done(),
  );
}

/** Ends the connection if the queue is known to be missing. */
export function expectQueue(connection: Connection, queue: string, done: () => void): void {
  connection.ask(declaration(queue, null), done, (code) =>
    code === ReplyCode.notFound
      ? connection.fail(`has no queue '${queue}'`, 'declare the queue on the remote broker')
      : done(),
  );
}

/** Returns the arguments of a bridge's own queue. Only RabbitMQ 4 takes -1 for no limit of deliveries. */
export const ownArguments = (given: Arguments | null): Arguments => ({
  'x-queue-type': 'classic',
  ...(given?.['x-queue-type'] === 'quorum' && { 'x-delivery-limit': 1_000_000 }),
  ...given,
});

/** Declares an exclusive queue, which another connection is refused until `deleteQueue`, or the end of this one. */
export function lock(connection: Connection, queue: string, done: () => void): void {
  connection.ask({ ...declaration(queue, ownArguments(null)), durable: false, exclusive: true }, done);
}

export function deleteQueue(connection: Connection, queue: string, done: () => void): void {
  connection.ask({ kind: 'queue.delete', ticket: 0, queue, ifUnused: false, ifEmpty: false, nowait: false }, done);
}

/** No count has the messages that consumers hold, such as that of a dead connection which the broker has not noticed yet. */
export function countReady(
  connection: Connection,
  queue: string,
  done: (messages: number, consumers: number) => void,
  refused?: () => void,
): void {
  connection.ask(
    declaration(queue, null),
    ({ messageCount, consumerCount }) => done(messageCount, consumerCount),
    refused,
  );
}

export const exchangeDeclaration = (exchange: string, type: string, internal: boolean, table: Arguments = {}) =>
  ({ kind: 'exchange.declare', ...usual, exchange, type, passive: false, internal, arguments: table }) as const;

/** An exchange that the user may not see counts as present. */
export function findExchange(connection: Connection, name: string, done: (exists: boolean) => void): void {
  const question = { ...exchangeDeclaration(name, 'direct', false), passive: true };
  connection.ask(
    question,
    () => done(true),
    (code) => done(code !== ReplyCode.notFound),
  );
}

export const queueBinding = (queue: string, exchange: string, routingKey: string) => ({
  ticket: 0,
  queue,
  exchange,
  routingKey,
  nowait: false,
  arguments: {},
});

/** Returns the name of a bridge's own queue. `owner`: all that tells it from the queues of other bridges and clusters. */
export const ownName = (label: string, owner: readonly unknown[]): string =>
  `${cutText(label, 220)} -> warren:${createHash('sha256').update(JSON.stringify(owner)).digest('hex').slice(0, 16)}`;

/** As `expectQueue`. */
export function expectExchange(connection: Connection, name: string, done: () => void): void {
  findExchange(connection, name, (exists) =>
    exists ? done() : connection.fail(`has no exchange '${name}'`, 'declare the exchange on the remote broker'),
  );
}
