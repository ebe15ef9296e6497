// Checks, stores and shows the definitions of pushes. Runners trust a sealed definition, so requests and imports store one only through this class.
//
// State owned: the definitions that were unsealed, as long as their parameters exist.

import { isDeepStrictEqual } from 'node:util';
import { isInForce, isStream, notYetInForce, type ParameterRecord } from '../../../../cluster/index.ts';
import type { KeySealer } from '../../../access/access-keys.ts';
import type { Author } from '../../../access/changes.ts';
import { hasTag } from '../../../access/roles.ts';
import { BrokerError } from '../../../base/errors.ts';
import { type PushDefinition, pushComponent, secretPushFields } from '../../../bridges/pushes/definition.ts';
import { partsOf, seal, type Unsealed, unseal } from '../../../bridges/sealed.ts';
import type { Administration } from '../../../broker/admin/administration.ts';
import type { Principal } from '../../../broker/api.ts';
import { Rights } from '../../../broker/rights.ts';
import * as f from '../../http-kit/fields.ts';
import { badRequest, Unsupported } from '../../http-kit/values.ts';
import { pushBounds, readPushFields } from './push-fields.ts';
import { hidden, hideSecrets, restoreSecrets } from './push-secrets.ts';

export interface PushRules {
  readonly sealer: KeySealer;
  readonly pushesMax: number;
  /** Why the node may not connect to an address, or null. */
  refusal(url: URL): string | null;
}

export interface PushName {
  readonly vhost: string;
  readonly name: string;
}

type Opened = Unsealed<PushDefinition>;

/** False also for a parameter `push` that an earlier release has stored. */
export const isPush = (parameter: ParameterRecord): boolean =>
  parameter.component === pushComponent && partsOf(parameter) !== null;

export class PushStore {
  readonly #admin: Administration;
  readonly #rules: PushRules;
  readonly #opened = new WeakMap<ParameterRecord, Opened | null>();

  constructor(admin: Administration, rules: PushRules) {
    this.#admin = admin;
    this.#rules = rules;
  }

  all(vhost?: string): ParameterRecord[] {
    return [...this.#admin.metadata.parameters.parameters(vhost)].filter(isPush);
  }

  find({ vhost, name }: PushName): ParameterRecord | undefined {
    const found = this.#admin.metadata.parameters.parameter(vhost, pushComponent, name);
    return found !== undefined && isPush(found) ? found : undefined;
  }

  /** Null: there is no push, or no secret of this node opens it. */
  open(parameter: ParameterRecord | undefined): Opened | null {
    if (parameter === undefined) return null;
    if (!this.#opened.has(parameter)) this.#opened.set(parameter, unseal(this.#rules.sealer, parameter));
    return this.#opened.get(parameter) ?? null;
  }

  /** Returns the value of any parameter as answers have it. */
  shown(parameter: ParameterRecord, hasSecrets = false): unknown {
    if (!isPush(parameter)) return parameter.value;
    const definition = this.open(parameter)?.definition;
    if (definition === undefined) return { ...partsOf(parameter)!.fields, url: hidden };
    return hasSecrets ? definition : hideSecrets(definition);
  }

  /** Returns any parameter as exports have it. An import must not start a push that was never checked, or whose user is gone and may have a namesake. */
  exported(parameter: ParameterRecord, hasSecrets: boolean): { readonly value: unknown; readonly inactive?: true } {
    const value = this.shown(parameter, hasSecrets);
    if (parameter.component !== pushComponent) return { value };
    const opened = this.open(parameter);
    const isActive =
      opened !== null && this.#admin.metadata.access.user(opened.definition.user)?.uid === opened.userUid;
    return isActive ? { value } : { value, inactive: true };
  }

  /** Checks a definition and its author, and returns it with its user and its secrets. `what`: names the value in errors. */
  read(author: Principal, push: PushName, value: unknown, what: string): PushDefinition {
    const { metadata } = this.#admin;
    if (!isInForce('pushes', metadata.machineVersion))
      throw new Unsupported(notYetInForce('pushes', 'a push', metadata));
    if (push.name === '' || Buffer.byteLength(push.name) > pushBounds.nameBytes)
      throw badRequest(`the name of a push must have 1 to ${pushBounds.nameBytes} bytes`);
    const given = f.check(f.anyObject, value, what);
    const isAdministrator = hasTag(author, 'administrator');
    const self = metadata.access.user(author.user)?.uid === author.uid ? author.user : undefined;
    const { user = self } = given;
    if (user === undefined)
      throw badRequest(
        `${what}.user is missing, and '${author.user}' is no user of the cluster: an administrator must name one`,
      );
    if (user !== self && !isAdministrator)
      throw new BrokerError('not-authorised', `${what}.user: only an administrator names another user; leave it out`);
    const stored = this.open(this.find(push));
    const isForeign = stored !== null && !isAdministrator && stored.userUid !== author.uid;
    const none = 'the cluster does not have it (an export has secrets only with --secrets or ?secrets=true)';
    const kept = isForeign ? "the push is another user's" : (stored?.definition ?? none);
    return readPushFields(restoreSecrets({ ...given, user }, kept, what), what);
  }

  /** Throws if the cluster may not have so many pushes. */
  checkCount(count: number): void {
    const { pushesMax } = this.#rules;
    if (count > pushesMax)
      throw new Unsupported(`the cluster may have ${pushesMax} pushes: delete one, or raise bridges.max`);
  }

  /** Returns why a valid definition does not fit the cluster as it is now, beginning with the field's name; or null. */
  misfit(vhost: string, definition: PushDefinition): string | null {
    const { metadata } = this.#admin;
    const { queue, user: name, 'dead-letter-queue': deadLetters } = definition;
    const user = metadata.access.user(name);
    if (user === undefined) return `user: there is no user '${name}'; add it first`;
    const rights = new Rights(() => metadata.access, { user: name, uid: user.uid, tags: user.tags }, vhost);
    if (!rights.has('read', 'queue', queue)) return `user: '${name}' needs the permission to read '${queue}'`;
    const problem = this.#sourceMisfit(vhost, definition);
    if (problem !== null) return problem;
    if (deadLetters !== undefined && !rights.has('write', 'exchange', ''))
      return `user: '${name}' needs the permission to write to 'amq.default', for the dead-letter-queue`;
    const target = metadata.queue(vhost, deadLetters ?? '');
    if (target !== undefined && isStream(metadata, target.shard))
      return `dead-letter-queue: '${deadLetters}' is a stream; name a queue`;
    if (deadLetters !== undefined && target === undefined)
      return `dead-letter-queue: there is no queue '${deadLetters}' in vhost '${vhost}'; declare it first`;
    const refusal = this.#rules.refusal(new URL(definition.url));
    return refusal === null ? null : `url: ${refusal}`;
  }

  #sourceMisfit(vhost: string, definition: PushDefinition): string | null {
    const { metadata } = this.#admin;
    const { queue: name, concurrency = 1 } = definition;
    const queue = metadata.queue(vhost, name);
    if (queue === undefined) {
      const streams = metadata.topics.find(vhost, name)?.partitions.map(({ stream }) => stream.name);
      if (streams === undefined)
        return `queue: there is no queue or stream '${name}' in vhost '${vhost}'; declare it first`;
      const named = streams.length > 3 ? `${streams[0]} to ${streams.at(-1)}` : streams.join(', ');
      return `queue: '${name}' is a topic in partitions; add one push for each of its streams, ${named}`;
    }
    if (isStream(metadata, queue.shard))
      return concurrency > 1 ? 'concurrency: a stream is pushed in order, one request at a time; leave it out' : null;
    if (queue.exclusive !== null) return `queue: '${name}' is exclusive to a connection; name another one`;
    if ((metadata.effectiveArguments(queue.uid) ?? queue.arguments)['x-single-active-consumer'] === true)
      return `queue: '${name}' has a single active consumer; use a queue without that, and concurrency 1`;
    const field = (['offset', 'tries', 'dead-letter-queue'] as const).find((one) => definition[one] !== undefined);
    if (field === undefined) return null;
    const instead = field === 'offset' ? 'leave it out' : 'give it a delivery-limit and a dead-letter-exchange';
    return `${field} is only for streams, and '${name}' is a queue: ${instead}`;
  }

  /** Defines a push as a request asks for it. */
  async put(by: Author, push: PushName, value: unknown): Promise<void> {
    const definition = this.read(by.principal, push, value, 'value');
    if (this.find(push) === undefined) this.checkCount(this.all().length + 1);
    const misfit = this.misfit(push.vhost, definition);
    if (misfit !== null) throw badRequest(`value.${misfit}`);
    await this.store(by, push, definition);
  }

  /** Stores what `read` has returned. */
  async store(by: Author, push: PushName, definition: PushDefinition): Promise<void> {
    const user = this.#admin.metadata.access.user(definition.user);
    if (user === undefined) throw badRequest(`there is no user '${definition.user}'`);
    await this.#write(by, push, { definition, userUid: user.uid }, 'definePush');
  }

  /** Keeps the user and the secrets, and undoes no change or deletion of the same moment. */
  async setPaused(by: Author, push: PushName, isPaused: boolean): Promise<void> {
    const present = this.find(push);
    const stored = this.open(present);
    if (stored === null)
      throw badRequest(
        `push '${push.name}' is sealed with another cluster secret: define it again, or name that secret with cluster.secret.previous`,
      );
    const { paused = false, ...rest } = stored.definition;
    const definition = isPaused ? { ...rest, paused: true } : rest;
    if (paused === isPaused) return;
    try {
      await this.#write(by, push, { ...stored, definition }, isPaused ? 'pausePush' : 'resumePush');
    } catch (error) {
      const isChanged = (this.find(push) ?? present) !== present;
      if (!(error instanceof BrokerError && error.code === 'not-found' && isChanged)) throw error;
      await this.setPaused(by, push, isPaused);
    }
  }

  async #write(
    by: Author,
    { vhost, name }: PushName,
    wanted: Opened,
    event: 'definePush' | 'pausePush' | 'resumePush',
  ): Promise<void> {
    const present = this.find({ vhost, name });
    // Each write restarts the push.
    if (isDeepStrictEqual(this.open(present), wanted)) return;
    const key = { vhost, component: pushComponent, name };
    const command = seal(this.#rules.sealer, key, wanted, secretPushFields);
    await this.#admin.change(by, event === 'definePush' ? command : { ...command, expects: present!.value });
    const { queue, user, url } = wanted.definition;
    const details = { queue, user, origin: new URL(url).origin };
    this.#admin.changes.note(by, { event, vhost, object: name, result: 'ok', details });
  }
}
