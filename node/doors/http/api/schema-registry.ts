// Fetches schemas from a registry with Confluent's API. It never parses a schema, and never passes on the text of the registry's errors, which may
// repeat the password.
//
// State owned: the number of fetches in flight.

import * as v from 'valibot';
import {
  RequestFailure,
  type RequestOptions,
  requestJson,
  timeoutMilliseconds,
} from '../../../access/tokens/requests.ts';
import { BrokerError } from '../../../base/errors.ts';
import { RecordSchema } from '../../../http-answers/index.ts';
import type { Settings } from '../../../settings/index.ts';

const fetchesMax = 16;
/** Limits of a schema together with all that it refers to. */
const schemasMax = 100;
const lengthMax = 1024 * 1024;

/** A subject of dots would lead to another path of the registry. */
const subject = v.pipe(v.string(), v.maxLength(1024), v.regex(/[^.]/), v.regex(/^\P{Surrogate}+$/u));
const Registered = v.object({
  schema: v.string(),
  schemaType: v.nullish(RecordSchema.entries.format, 'AVRO'),
  references: v.nullish(v.array(v.object({ subject, version: v.pipe(v.number(), v.safeInteger()) })), []),
});

const unavailable = (reason: string) => new BrokerError('unavailable', `the schema registry ${reason}`);

export class SchemaRegistry {
  readonly #url: string;
  readonly #vhosts: readonly string[];
  readonly #options: RequestOptions;
  #fetches = 0;

  constructor(settings: Settings) {
    this.#url = settings['schema.registry.url'].replace(/\/$/, '');
    this.#vhosts = settings['schema.registry.vhosts'];
    const login = `${settings['schema.registry.user']}:${settings['schema.registry.password']}`;
    this.#options = {
      authorityFile: settings['schema.registry.ca.file'],
      headers: login === ':' ? {} : { authorization: `Basic ${Buffer.from(login).toString('base64')}` },
    };
  }

  /** True if the operator has named the virtual hosts that share the registry. */
  get hasVhosts(): boolean {
    return this.#vhosts.length > 0;
  }

  serves(vhost: string): boolean {
    return this.#url !== '' && (this.#vhosts.length === 0 || this.#vhosts.includes(vhost));
  }

  /** Rejects with a `BrokerError`. */
  async fetchSchema(id: number): Promise<RecordSchema> {
    if (this.#fetches >= fetchesMax)
      throw new BrokerError('too-many-requests', `${fetchesMax} requests are already waiting for the schema registry`);
    this.#fetches++;
    return this.#fetchWithReferences(id).finally(() => this.#fetches--);
  }

  async #fetchWithReferences(id: number): Promise<RecordSchema> {
    const signal = AbortSignal.timeout(timeoutMilliseconds);
    /** Names for errors, by path. The loop also visits the paths that it adds, each once. */
    const wanted = new Map([[`schemas/ids/${id}`, `schema ${id}`]]);
    const found: v.InferOutput<typeof Registered>[] = [];
    let length = 0;
    for (const [path, name] of wanted) {
      const one = await this.#ask(path, name, signal);
      found.push(one);
      length += one.schema.length;
      for (const { subject, version } of one.references)
        wanted.set(
          `subjects/${encodeURIComponent(subject)}/versions/${version}`,
          `version ${version} of '${subject}', which schema ${id} refers to`,
        );
      if (wanted.size > schemasMax || length > lengthMax)
        throw new BrokerError(
          'content-too-large',
          `schema ${id} and the schemas that it refers to are too large: the limit is ${schemasMax} schemas and ${lengthMax} characters in total`,
        );
    }
    return { format: found[0]!.schemaType, texts: found.map(({ schema }) => schema) };
  }

  async #ask(path: string, name: string, signal: AbortSignal) {
    const answer = await requestJson(`${this.#url}/${path}`, { ...this.#options, signal }).catch((error) => {
      if (!(error instanceof RequestFailure))
        throw unavailable(`cannot be queried (${error.code}): check schema.registry.url and schema.registry.ca.file`);
      throw error.status === 404
        ? new BrokerError('not-found', `the schema registry has no ${name}`)
        : unavailable(error.reason);
    });
    const parsed = v.safeParse(Registered, answer, { abortEarly: true });
    if (!parsed.success) throw unavailable('returned something other than an Avro, Protobuf or JSON schema');
    return parsed.output;
  }
}
