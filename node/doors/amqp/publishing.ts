// The publishes of one channel: passes them on, tells their client what became of them, and holds those of a transaction.
//
// PURE. State owned: the publishes that wait for a confirm.

import { methodId } from '../../amqp-wire/methods.ts';
import { BrokerError } from '../../base/errors.ts';
import type { BrokerChannel, StoredMessage } from '../../broker/api.ts';
import type { ChannelCore, ChannelHost } from './channel-host.ts';
import { Confirms } from './confirms.ts';
import type { Content } from './content.ts';
import type { Settlements } from './settlements.ts';
import { Transaction } from './transaction.ts';

export class Publishing {
  readonly #channel: ChannelCore;
  readonly #host: ChannelHost;
  readonly #backend: BrokerChannel;
  readonly #content: Content;
  readonly #settlements: Settlements;
  /** Null without confirm.select. */
  #confirms: Confirms | null = null;
  #confirmsAnnounced = false;

  constructor(
    channel: ChannelCore,
    host: ChannelHost,
    backend: BrokerChannel,
    content: Content,
    settlements: Settlements,
  ) {
    this.#channel = channel;
    this.#host = host;
    this.#backend = backend;
    this.#content = content;
    this.#settlements = settlements;
  }

  get hasConfirms(): boolean {
    return this.#confirms !== null;
  }
  get unconfirmed(): number {
    return this.#confirms?.unconfirmed ?? 0;
  }

  publish(): void {
    const content = this.#content;
    if (this.#settlements.transaction !== null) return this.#hold(this.#settlements.transaction);
    const tag = this.#confirms === null ? 0 : this.#confirms.next();
    const result = this.#backend.publish(content, tag);
    if (result !== 'routed') this.#notRouted(result, tag);
    content.reset();
  }

  #notRouted(result: 'unroutable' | BrokerError, tag: number): void {
    if (result !== 'unroutable') {
      this.failed(result);
      return;
    }
    const { publication, properties, body, bodyBytes } = this.#content;
    if (publication.mandatory) {
      this.#host.writer.returned(this.#channel.number, publication.key, properties, body, bodyBytes);
    }
    if (tag > 0) this.confirmed(tag, tag, true);
  }

  confirmSelect(nowait: boolean): void {
    if (this.#settlements.transaction !== null)
      return this.#channel.fail(new BrokerError('precondition-failed', 'cannot switch from tx to confirm mode'));
    this.#confirms ??= new Confirms();
    if (!nowait) this.#channel.send({ kind: 'confirm.select-ok' });
  }

  txSelect(): void {
    if (this.#confirms !== null)
      return this.#channel.fail(new BrokerError('precondition-failed', 'cannot switch from confirm to tx mode'));
    this.#settlements.transaction ??= new Transaction(this.#backend);
    this.#channel.send({ kind: 'tx.select-ok' });
  }

  #hold(transaction: Transaction): void {
    const error = transaction.publish(this.#content);
    if (error !== null) this.failed(error);
    this.#content.reset();
  }

  commit(): void {
    if (this.#settlements.transaction === null) return this.#notTransactional();
    const { publishes, routes, settled } = this.#settlements.transaction.take();
    const done = this.#channel.ask<void>(() => this.#channel.send({ kind: 'tx.commit-ok' }));
    this.#backend.commit(publishes, this.#settlements.take(settled), done, routes);
  }

  rollback(): void {
    if (this.#settlements.transaction === null) return this.#notTransactional();
    this.#settlements.transaction.take();
    this.#channel.send({ kind: 'tx.rollback-ok' });
  }

  #notTransactional(): void {
    this.#channel.fail(new BrokerError('precondition-failed', 'channel is not transactional'));
  }

  returned(message: StoredMessage): void {
    if (!this.#channel.isOpen) return;
    const { payload, keyStart, propertiesStart, bodyStart, bodyEnd, before } = message;
    const body = [...before, payload.subarray(bodyStart, bodyEnd)];
    this.#host.writer.returned(
      this.#channel.number,
      payload.subarray(keyStart, propertiesStart),
      payload.subarray(propertiesStart, bodyStart),
      body,
      body.reduce((sum, piece) => sum + piece.length, 0),
    );
  }

  failed(error: BrokerError): void {
    this.#channel.failAs(methodId.basicPublish, error);
  }

  confirmed(first: number, last: number, ok: boolean): void {
    if (!this.#channel.isOpen) return;
    if (this.#confirms === null)
      throw new Error('internal error: a publish was confirmed on a channel that is not in confirm mode');
    this.#confirms.settle(first, last, ok);
    if (this.#confirmsAnnounced) return;
    this.#confirmsAnnounced = true;
    this.#host.confirmsPending(this);
  }

  flush(): void {
    this.#confirmsAnnounced = false;
    if (this.#channel.isOpen) this.#confirms?.flush(this.#channel.number, this.#host.writer);
  }
}
