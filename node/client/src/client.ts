// The client: declares queues, publishes to them and receives from them, through all nodes of a cluster.
//
// State owned: the connections, and the running consumers.

import { randomUUID } from 'node:crypto';
import { type ConsumeOptions, Consumer, type Leases } from './consumer.ts';
import { errorOf, WarrenError } from './errors.ts';
import { Nodes, type Request } from './nodes.ts';
import { bodyOf, headersOf, itemOf } from './outgoing.ts';
import type { Description, ReceivedMessage } from './received.ts';
import type { Body, Published, PublishOptions, QueueOptions } from './types.ts';

export interface ClientOptions {
  /** The nodes' HTTP URLs, such as `http://10.0.0.1:15672`. List several nodes so that the client can fail over. */
  readonly urls: readonly string[];
  /** The user's name. Default: the one in `urls`, else `guest`. */
  readonly user?: string | undefined;
  /** The user's password. Default: the one in `urls`, else `guest`. */
  readonly password?: string | undefined;
  /** Default: `/`. */
  readonly vhost?: string | undefined;
  /** The timeout for a request, including all its retries. Default: 30 000. */
  readonly timeoutMilliseconds?: number | undefined;
  /** The maximum number of connections per node, not counting consumers' connections. Default: 16. */
  readonly connections?: number | undefined;
  /** For `https:`: the CA certificate that verifies the nodes, if the system does not already trust it. */
  readonly ca?: string | Buffer | undefined;
}

/** A consumer asks again after this time without a message, perhaps another node. */
const waitSeconds = 10;

interface Outcome {
  readonly status: number;
  readonly id?: string | null;
  readonly repeat?: boolean;
  readonly reason?: string;
}

export class WarrenClient {
  readonly #nodes: Nodes;
  readonly #queues: string;
  readonly #authorization: string;
  readonly #consumers = new Set<Consumer>();
  #isClosed = false;

  constructor({ urls, vhost = '/', ...more }: ClientOptions) {
    const { timeoutMilliseconds = 30_000, connections = 16, ca } = more;
    if (vhost === '') throw new TypeError("vhost is empty: the default virtual host is called '/'");
    const login = loginIn(urls);
    const { user = login.user, password = more.user === undefined ? login.password : 'guest' } = more;
    this.#nodes = new Nodes({ urls, timeoutMilliseconds, connections, ca });
    this.#queues = `/api/queues/${encodeURIComponent(vhost)}`;
    this.#authorization = `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}`;
  }

  /** Creates the queue unless it exists. Rejects with `bad-request` if it exists with other options. */
  async declareQueue(queue: string, options: QueueOptions & { readonly signal?: AbortSignal } = {}): Promise<void> {
    const { durable = true, autoDelete = false, arguments: table = {}, signal, ...others } = options;
    const [unknown] = Object.keys(others);
    if (unknown !== undefined)
      throw new WarrenError(
        'bad-request',
        `unknown option ${unknown}: the valid options are durable, autoDelete and arguments`,
      );
    const declaration = { durable, auto_delete: autoDelete, arguments: table };
    await this.#askJson(queue, '', declaration, { method: 'PUT', signal });
  }

  /** Resolves when the message is on the disks of a majority. Retries by the client do not create duplicates. */
  async publish(
    queue: string,
    body: Body,
    { signal, ...options }: PublishOptions & { readonly signal?: AbortSignal } = {},
  ): Promise<Published> {
    const idempotencyKey = options.idempotencyKey ?? randomUUID();
    const { bytes, contentType } = bodyOf(body);
    const headers = headersOf({ ...options, contentType: options.contentType ?? contentType, idempotencyKey });
    try {
      return publishedOf((await this.#ask(queue, 'messages', bytes, { headers, signal })) as Outcome);
    } catch (error) {
      if (error instanceof WarrenError) error.idempotencyKey = idempotencyKey;
      throw error;
    }
  }

  /** Publishes many messages in one request. If one fails, rejects with an error whose `outcomes` list the result for each message. */
  async publishAll(
    queue: string,
    messages: readonly ({ readonly body: Body } & PublishOptions)[],
    { signal }: { readonly signal?: AbortSignal } = {},
  ): Promise<Published[]> {
    if (messages.length === 0) return [];
    const items = messages.map(({ body, ...options }) =>
      itemOf(body, { ...options, idempotencyKey: options.idempotencyKey ?? randomUUID() }),
    );
    try {
      const answer = await this.#askJson(queue, 'messages?batch=true', { messages: items }, { signal });
      return (answer as { readonly messages: readonly Outcome[] }).messages.map(publishedOf);
    } catch (error) {
      if (error instanceof WarrenError) error.outcomes = outcomesIn(error);
      throw error;
    }
  }

  /** Yields the messages of a queue. Call `ack` or `nack` on each; unacknowledged messages are requeued when the loop ends. */
  async *consume(queue: string, options: ConsumeOptions = {}): AsyncGenerator<ReceivedMessage, void, void> {
    if (this.#isClosed) throw closed();
    const consumer = new Consumer(this.#leasesOf(queue), options);
    this.#consumers.add(consumer);
    try {
      yield* consumer.messages();
    } finally {
      await consumer.end();
      this.#consumers.delete(consumer);
    }
  }

  /** Stops all consumers, requeues their messages, and waits for pending requests. */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    await Promise.all([...this.#consumers].map((consumer) => consumer.end()));
    this.#isClosed = true;
    await this.#nodes.close();
  }

  #leasesOf(queue: string): Leases {
    const settle = (how: string, handles: readonly string[], more: object = {}) =>
      handles.length === 0 ? null : this.#askJson(queue, how, { handles, ...more });
    /** Returns the outcome of each handle, or nothing if all went well. */
    const outcomesOf = async (how: string, handles: readonly string[], more?: object): Promise<readonly Outcome[]> => {
      try {
        await settle(how, handles, more);
        return [];
      } catch (error) {
        const { leases } = Object((error as WarrenError).answer) as { readonly leases?: readonly Outcome[] };
        if (leases === undefined) throw error;
        return leases;
      }
    };
    return {
      receive: async (count, leaseMilliseconds, signal) => {
        const wanted = { count, wait_seconds: waitSeconds, lease_seconds: leaseMilliseconds / 1000 };
        const answer = await this.#askJson(queue, 'receive', wanted, { signal, waitMilliseconds: waitSeconds * 1000 });
        return (answer as { readonly messages: readonly Description[] }).messages;
      },
      extend: async (handles, leaseMilliseconds) => {
        const outcomes = await outcomesOf('extend', handles, { lease_seconds: leaseMilliseconds / 1000 });
        return handles.filter((_, i) => outcomes[i]?.status === 409);
      },
      ack: async (handles) => {
        const outcomes = await outcomesOf('ack', handles);
        return outcomes.map((outcome) => (outcome.status === 200 ? null : errorOf(outcome.status, outcome)));
      },
      nack: async (handles, { delayMilliseconds, requeue = true }, isUnseen) => {
        const delay = delayMilliseconds === undefined ? {} : { delay_seconds: delayMilliseconds / 1000 };
        await settle('nack', handles, { ...delay, requeue, failed: !isUnseen });
      },
    };
  }

  #askJson(queue: string, path: string, body: object, more: Partial<Request> = {}): Promise<unknown> {
    return this.#ask(queue, path, JSON.stringify(body), { ...more, headers: { 'content-type': 'application/json' } });
  }

  /** `path`: below the queue; '': the queue itself. */
  #ask(
    queue: string,
    path: string,
    body: string | Uint8Array,
    { headers, ...more }: Partial<Request>,
  ): Promise<unknown> {
    if (this.#isClosed) return Promise.reject(closed());
    // Without the queue's name, the path would mean something else.
    if (queue === '') return Promise.reject(new WarrenError('bad-request', 'the queue name is empty'));
    const all = { ...headers, authorization: this.#authorization };
    return this.#nodes.ask({
      path: `${this.#queues}/${encodeURIComponent(queue)}${path === '' ? '' : `/${path}`}`,
      body,
      headers: all,
      ...more,
    });
  }
}

/** Returns the login of `http://user:password@host`, percent-decoded. */
function loginIn(urls: readonly string[]): { readonly user: string; readonly password: string } {
  const logins = urls.map((url) => new URL(url)).filter(({ username }) => username !== '');
  const [first] = logins;
  if (first === undefined) return { user: 'guest', password: 'guest' };
  const { username, password } = first;
  if (logins.some((login) => login.username !== username || login.password !== password))
    throw new TypeError('urls contain different credentials: a client can log in as only one user');
  return { user: decodeURIComponent(username), password: decodeURIComponent(password) };
}

const closed = () => new WarrenError('closed', 'the client is closed');

const publishedOf = ({ id = null, repeat = false }: Outcome): Published => ({ id, isRepeat: repeat });

function outcomesIn({ answer }: WarrenError): (Published | WarrenError)[] {
  const { messages = [] } = Object(answer) as { readonly messages?: readonly Outcome[] };
  return messages.map((outcome) => (outcome.status === 200 ? publishedOf(outcome) : errorOf(outcome.status, outcome)));
}
