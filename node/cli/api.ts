// Asks a node over its management API, for all commands: address, login, errors.
//
// State owned: connections that are kept for the next request. Invariant: a change is sent once. If its answer does not come, the command says that it may
// have been made.

import {
  Agent,
  type ClientRequest,
  type IncomingHttpHeaders,
  type IncomingMessage,
  type RequestOptions,
  request,
} from 'node:http';
import { request as requestSecurely, Agent as SecureAgent } from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';
import { CommandExit } from '../base/exit-codes.ts';
import { ApiRefusal, CommandError, usageError } from './errors.ts';

export interface Address {
  readonly isSecure: boolean;
  readonly host: string;
  readonly port: number;
  /** Path below which a proxy serves the node; '' without one. */
  readonly prefix: string;
}

export interface Login {
  readonly user: string;
  readonly password: string;
  /** The flags that name another login. Default: `--user` and `--password-file`. */
  readonly flags?: string;
}

export interface Question {
  readonly method?: 'GET' | 'PUT' | 'POST' | 'DELETE';
  readonly query?: Readonly<Record<string, string | number | undefined>>;
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
  /** Timeout of the request. Default: 15 s for reads, a minute for changes. */
  readonly milliseconds?: number;
}

export interface Answer {
  readonly status: number;
  /** The answer's JSON, parsed; null: the answer had no body, or it is not JSON. */
  readonly value: unknown;
  readonly bytes: Buffer;
  readonly headers: IncomingHttpHeaders;
}

const readMilliseconds = 15_000;
const changeMilliseconds = 60_000;
/** How long a command waits for a node that starts. */
const startMilliseconds = 5_000;
const answerBytesMax = 512 * 1024 * 1024;

/** Encodes the names in a path: `pathOf('queues', '/', 'orders')`. Throws for an empty one, which would make it the path of another thing. */
export function pathOf(...names: readonly string[]): string {
  if (names.includes('')) throw usageError('a name is empty. Check for an unset shell variable');
  return `/api/${names.map(encodeURIComponent).join('/')}`;
}

/** Reads HOST:PORT or a URL. `what`: names it in the error. */
export function readAddress(text: string, what = '--http'): Address {
  const shown = text.replace(/[^/]*@/, '…@');
  const hint = shown === text ? '' : ' without credentials';
  const wrong = usageError(
    `${what} "${shown}": must be HOST:PORT or a URL${hint}, such as https://warren.example:15671`,
  );
  if (!URL.canParse(text.includes('://') ? text : `http://${text}`)) throw wrong;
  const url = new URL(text.includes('://') ? text : `http://${text}`);
  const isSecure = url.protocol === 'https:';
  const hasPort = text.includes('://') || url.port !== '' || text.endsWith(':80');
  const isPlain = url.username === '' && url.search === '' && url.hash === '';
  if ((!isSecure && url.protocol !== 'http:') || !hasPort || !isPlain) throw wrong;
  return {
    isSecure,
    host: url.hostname.replace(/^\[|\]$/g, ''),
    port: Number(url.port || (isSecure ? 443 : 80)),
    prefix: url.pathname.replace(/\/+$/, ''),
  };
}

export class Api {
  readonly address: Address;
  readonly #login: Login;
  readonly #authorities: Buffer | undefined;
  readonly #agent: Agent;

  /** `authorities`: certificates to trust, for https; undefined: the usual ones. */
  constructor(address: Address, login: Login, authorities: Buffer | undefined) {
    this.address = address;
    this.#login = login;
    this.#authorities = authorities;
    this.#agent = address.isSecure
      ? new SecureAgent({ keepAlive: true, ...(authorities === undefined ? {} : { ca: authorities }) })
      : new Agent({ keepAlive: true });
  }

  /** Asks another node, with the same login. */
  at(address: Address): Api {
    return new Api(address, this.#login, this.#authorities);
  }

  /** The node's address, for messages. */
  get name(): string {
    const { host, port } = this.address;
    return `${host.includes(':') ? `[${host}]` : host}:${port}`;
  }

  /** Closes all connections, also those with a request: the node then gives up what it does for it. */
  close(): void {
    this.#agent.destroy();
  }

  /** Returns the body of an answer to GET. */
  async read<T>(path: string, query: Question['query'] = {}): Promise<T> {
    return (await this.ask(path, { query })).value as T;
  }

  /** Returns a successful answer; throws if the node refuses. */
  async ask(path: string, question: Question = {}): Promise<Answer> {
    const answer = await this.answer(path, question);
    if (answer.status < 300) return answer;
    throw new ApiRefusal(this.refusalOf(answer), answer.status);
  }

  /** Returns any answer, also a refusal. A node that starts has done nothing, and serves clients soon: it is asked again. */
  async answer(path: string, question: Question = {}): Promise<Answer> {
    const { method = 'GET' } = question;
    try {
      for (const end = performance.now() + startMilliseconds; ; await sleep(startMilliseconds / 20)) {
        const answer = await this.#send(path, question);
        if (!isStarting(answer) || performance.now() > end) return answer;
      }
    } catch (error) {
      const { code, message, rawPacket } = error as NodeJS.ErrnoException & { readonly rawPacket?: Buffer };
      if (error instanceof CommandError) throw error;
      if (rawPacket?.toString('latin1', 0, 4) === 'AMQP')
        throw usageError(`${this.name} is an AMQP port. Use the node's HTTP port (15672 by default)`);
      const isUnsent = code === 'ECONNREFUSED' || code === 'ENOTFOUND' || code === 'EHOSTUNREACH';
      const fate = method === 'GET' || isUnsent ? '' : '. The change may or may not have been applied';
      const hint = isUntrusted(code) ? '. Use --ca-file to specify the CA certificate' : '';
      throw new CommandError(`request to ${this.name} failed: ${message || code}${hint}${fate}`, CommandExit.noAnswer);
    }
  }

  /** Returns the reason of a refusal, as a text for users. */
  refusalOf({ status, value }: Answer): string {
    const { detail, reason, reasons, error } = Object(value) as Record<string, string> & { reasons?: string[] };
    const { user, flags = '--user and --password-file' } = this.#login;
    if (status === 401 && (reason === 'Login failed' || reason === undefined))
      return `${this.name} rejected the login of user '${user}'. Check the credentials (${flags})`;
    if (status === 404 && reason?.startsWith('the management API has no '))
      return `${reason}: ${this.name} may be running an older release than this command`;
    return detail ?? reason ?? reasons?.join('; ') ?? error ?? `${this.name} responded with HTTP status ${status}`;
  }

  #send(path: string, question: Question): Promise<Answer> {
    const { method = 'GET', query = {}, body, headers = {} } = question;
    const { isSecure, host, port, prefix } = this.address;
    const search = new URLSearchParams();
    for (const [name, value] of Object.entries(query)) if (value !== undefined) search.set(name, `${value}`);
    const { user, password } = this.#login;
    const bytes = body === undefined ? null : Buffer.isBuffer(body) ? body : Buffer.from(JSON.stringify(body));
    const options: RequestOptions = {
      method,
      host,
      port,
      path: `${prefix}${path}${search.size === 0 ? '' : `?${search}`}`,
      agent: this.#agent,
      headers: {
        authorization: `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}`,
        ...(bytes === null ? {} : { 'content-type': 'application/json', 'content-length': bytes.length }),
        ...headers,
      },
    };
    const milliseconds = question.milliseconds ?? (method === 'GET' ? readMilliseconds : changeMilliseconds);
    return new Promise((resolve, reject) => {
      const asking = (isSecure ? requestSecurely : request)(options, (response) => {
        readBody(response).then(resolve, reject);
      });
      const timer = setTimeout(
        () => asking.destroy(new Error(`the request timed out after ${milliseconds / 1000} s`)),
        milliseconds,
      );
      asking.on('close', () => clearTimeout(timer));
      asking.on('error', (error) => {
        // The node had closed a kept connection: it has not seen this request. A change could have been seen, so only reads are repeated.
        if (method === 'GET' && isStale(asking, error)) resolve(this.#send(path, question));
        else reject(error);
      });
      asking.end(bytes ?? undefined);
    });
  }
}

/** The certificate of the node was signed by an authority that is not known here. */
const isUntrusted = (code: string | undefined): boolean => /SIGNATURE|SELF_SIGNED|ISSUER/.test(code ?? '');

const isStarting = ({ status, value }: Answer): boolean => status === 503 && Object(value).error === 'starting';

const isStale = (asking: ClientRequest, error: NodeJS.ErrnoException): boolean =>
  asking.reusedSocket && error.code === 'ECONNRESET';

async function readBody(response: IncomingMessage): Promise<Answer> {
  const pieces: Buffer[] = [];
  let length = 0;
  for await (const piece of response as AsyncIterable<Buffer>) {
    length += piece.length;
    if (length > answerBytesMax)
      throw new Error(`the response exceeds this command's limit of ${answerBytesMax / 1024 / 1024} MiB`);
    pieces.push(piece);
  }
  const { statusCode = 0, headers } = response;
  const bytes = Buffer.concat(pieces);
  const isBinary = headers['content-type'] === 'application/octet-stream';
  return { status: statusCode, value: isBinary ? null : parsed(bytes.toString('utf8')), bytes, headers };
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}
