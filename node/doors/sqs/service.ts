// Amazon SQS: AWS's SDKs and tools work with a node as their endpoint. Requests to Amazon SNS have the same senders, and go on to `sns/`.
//
//   request ──► sender ──► protocol ──► right on the queue ──► operation ──► the broker, as the user of the access key
//
// `senders.ts` finds the user, before the body is read; `rights.ts` says what that user needs for each operation.
//
// State owned: memory for request bodies.

import { randomUUID } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { BrokerError } from '../../base/errors.ts';
import type { Turns } from '../../base/turns.ts';
import type { Principal } from '../../broker/api.ts';
import { notesComponent, type QueueName } from '../../broker/topology/redrive-policy.ts';
import type { ManagedNode } from '../door.ts';
import { BodyMemory, receive } from '../http-kit/body.ts';
import { clientAddress } from '../http-kit/client-address.ts';
import { writePieces } from '../http-kit/writing.ts';
import { checkPolicy } from './access-policy.ts';
import { applyRetention } from './apply-retention.ts';
import { Attempts } from './attempts.ts';
import type { Caller, SqsContext } from './context.ts';
import { SqsError, toSqsError } from './errors.ts';
import { FirstReceives } from './first-receives.ts';
import { messageOperations } from './message-operations.ts';
import { moveOperations } from './move-operations.ts';
import { isSecure, originOf } from './origin.ts';
import {
  type Answer,
  type Call,
  type CallLimits,
  type Input,
  type Output,
  type RawRequest,
  readCall,
  writeAnyError,
} from './protocol.ts';
import { queueOperations } from './queue-operations.ts';
import { Queues } from './queues.ts';
import { needs, QueueRights } from './rights.ts';
import { Senders } from './senders.ts';
import type { SnsOptions } from './sns/context.ts';
import { isConfirmation, isSnsRequest, writeSnsError } from './sns/protocol.ts';
import { SnsService } from './sns/service.ts';
import { isCertificateRequest } from './sns/signatures.ts';

/** JSON may triple a body of a megabyte. */
const bodyBytesMax = 4 * 1024 * 1024;
const usualVhost = '/';

export interface SqsOptions extends CallLimits {
  /** Bytes of request bodies in memory, of all requests together. */
  readonly bodiesBytesMax: number;
  readonly sns: SnsOptions;
}

export const operations = { ...queueOperations, ...messageOperations, ...moveOperations };

export class SqsService {
  readonly #senders: Senders;
  readonly #memory: BodyMemory;
  readonly #limits: CallLimits;
  readonly #work: SqsContext;
  readonly #sns: SnsService;

  constructor(options: SqsOptions, node: ManagedNode) {
    const { admin, clients, turns, wall } = node;
    this.#senders = new Senders(node);
    this.#memory = new BodyMemory(options.bodiesBytesMax);
    this.#limits = options;
    // Building the cluster's status is expensive, and encryption changes only with a restart.
    let isEncrypted: boolean | undefined;
    this.#work = {
      admin,
      clients,
      queues: new Queues(admin),
      rights: new QueueRights(admin),
      attempts: new Attempts(admin, wall),
      firstReceives: new FirstReceives(admin, wall),
      turns,
      wall,
      isDiskEncrypted: () => (isEncrypted ??= admin.status().encryption.isOn),
      note: (caller, { vhost, name }, value) =>
        admin.change(caller, { kind: 'setParameter', vhost, component: notesComponent, name, value: value as never }),
    };
    this.#sns = new SnsService(this.#work, node, options.sns, options.valueBytesMax);
  }

  /** Rejects only with errors of Warren itself. */
  async answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const requestId = randomUUID();
    const header = (name: string) => {
      const value = request.headers[name];
      return Array.isArray(value) ? value.join(',') : value;
    };
    const head: RawRequest = {
      method: request.method ?? 'GET',
      url: request.url ?? '/',
      header,
      body: Buffer.alloc(0),
    };
    const answer = await this.#answer(head, request, response, requestId);
    if (response.destroyed) return;
    if (!request.complete) response.setHeader('connection', 'close');
    const { status, headers, body } = answer;
    if (typeof body === 'string') {
      response.writeHead(status, { ...headers, 'content-length': Buffer.byteLength(body) });
      response.end(body);
    } else {
      response.writeHead(status, headers);
      await writePieces(response, inTurns(body, this.#work.turns));
    }
  }

  async #answer(
    head: RawRequest,
    request: IncomingMessage,
    response: ServerResponse,
    requestId: string,
  ): Promise<Answer> {
    const isSns = isSnsRequest(head) || isCertificateRequest(head);
    const hangUp = new AbortController();
    const closed = () => hangUp.abort();
    response.once('close', closed);
    let bytes = 0;
    try {
      if (isCertificateRequest(head)) return await this.#sns.certificate(head);
      if (isSns && isConfirmation(head)) return await this.#sns.confirm(head, clientAddress(request), requestId);
      const claim = await this.#senders.claim(head, request).catch((error) => dropBody(request, error));
      const raw = { ...head, body: await receive(request, bodyBytesMax, this.#memory) };
      bytes = raw.body.length;
      await this.#senders.prove(claim, raw);
      const { principal, region, remoteAddress } = claim;
      const call = isSns ? null : readCall(raw, this.#limits);
      const caller: Caller = {
        principal,
        region,
        remoteAddress,
        origin: originOf(request),
        vhost: this.#vhostOf(principal),
        signal: hangUp.signal,
        isSecure: isSecure(request),
        reauthenticate: () => this.#senders.confirm(claim),
        isXml: call?.isXml ?? true,
      };
      if (call === null) return await this.#sns.answer(raw, caller, requestId);
      return call.write(await this.#run(call, caller), requestId);
    } catch (error) {
      if (!(error instanceof SqsError || error instanceof BrokerError)) throw error;
      return isSns ? writeSnsError(error, requestId) : writeAnyError(head, toSqsError(error), requestId);
    } finally {
      this.#memory.free(bytes);
      response.off('close', closed);
    }
  }

  async #run({ operation, input }: Call, caller: Caller): Promise<Output> {
    const act = Object.hasOwn(operations, operation) ? operations[operation] : undefined;
    if (act === undefined)
      throw new SqsError('UnknownOperationException', `The operation ${operation} is unknown or not supported.`);
    let queue: QueueName | null = null;
    try {
      queue = this.#queueOf(operation, caller, input);
      const need = needs[operation]?.[1];
      if (need !== undefined) this.#work.rights.check(caller.principal, need, queue);
      const attributes = this.#work.queues.lookUp(queue)?.notes.attributes;
      if (attributes !== undefined) checkPolicy(caller, 'sqs', operation, queue.name, attributes);
      // A failure must not stop consumers, and the next request tries again.
      await applyRetention(this.#work, queue).catch(ignoreBrokerError);
      return await act(this.#work, caller, input, queue);
    } catch (error) {
      const target = { vhost: queue?.vhost, object: queue?.name || undefined };
      this.#work.admin.changes.refused(caller, operation, error, target);
      throw error;
    }
  }

  /** The queue that the request names. */
  #queueOf(operation: string, { vhost }: Caller, input: Input): QueueName {
    const need = needs[operation];
    if (need === undefined) throw new Error(`internal error: node/doors/sqs/rights.ts has no row for ${operation}`);
    return need === null ? { vhost, name: '' } : this.#work.queues.named(need[0], input, vhost);
  }

  /** The virtual host for requests that name no queue: '/', or the only one that the user has permissions in. */
  #vhostOf({ user }: Principal): string {
    const { access } = this.#work.admin.metadata;
    if (access.permission(user, usualVhost) !== undefined) return usualVhost;
    const [only, another] = access.permissions({ user });
    return only !== undefined && another === undefined ? only.vhost : usualVhost;
  }
}

function ignoreBrokerError(error: unknown): void {
  if (!(error instanceof BrokerError)) throw error;
}

async function* inTurns(pieces: Iterable<string>, turns: Turns): AsyncGenerator<string> {
  for (const piece of pieces) {
    if (turns.isOver) await turns.next();
    yield piece;
  }
}

/** Reads the rest of a refused request without storing it, because most clients read no answer before they have sent everything. */
async function dropBody(request: IncomingMessage, error: unknown): Promise<never> {
  await receive(request, 0).catch(() => {});
  throw error;
}
