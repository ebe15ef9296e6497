// Which queues and exchanges get messages from which upstreams, by their policies. PURE.

import {
  isStream,
  type JsonObject,
  Memo,
  type MetadataView,
  matches,
  type ParameterRecord,
  type QueueRecord,
} from '../../../cluster/index.ts';
import { upstreamComponent } from '../../base/bridge-components.ts';
import { isHidden } from '../../broker/hidden-queues.ts';
import { isBridgeQueue } from '../../broker/names.ts';
import { fieldsOf } from '../sealed.ts';
import { federationSettings, type SetMember, upstreamSetComponent } from './definition.ts';

export interface Link {
  readonly vhost: string;
  /** The name of its bridge. */
  readonly name: string;
  readonly type: 'queue' | 'exchange';
  /** The names of the queue or exchange here, and at the upstream. */
  readonly local: string;
  readonly remote: string;
  readonly upstream: ParameterRecord;
  /** The fields that a set gives in place of the upstream's. */
  readonly overrides: Omit<SetMember, 'upstream'>;
}

type Member = Omit<SetMember, 'upstream'> & { readonly upstream: ParameterRecord };

/** Different sets and patterns for the queues, or the exchanges, of one virtual host. Each review goes through them all. */
export const searchesMax = 32;
const matched = new WeakMap<ParameterRecord, Memo<string, boolean>>();

const memberTypes = new Map(
  Object.entries({
    ...{ upstream: 'string', queue: 'string', exchange: 'string', 'consumer-tag': 'string', 'ha-policy': 'string' },
    ...{
      'ack-mode': 'string',
      'queue-type': 'string',
      'resource-cleanup-mode': 'string',
      'channel-use-mode': 'string',
    },
    ...{ 'prefetch-count': 'number', 'reconnect-delay': 'number', 'max-hops': 'number', expires: 'number' },
    ...{ 'message-ttl': 'number', 'trust-user-id': 'boolean', 'bind-nowait': 'boolean' },
  } satisfies Record<keyof SetMember, string>),
);

/** A queue or exchange whose policy names upstreams. */
type Federated = Pick<Link, 'vhost' | 'type' | 'local'> & { readonly definition: JsonObject };

/**
 * Returns the links that the cluster runs. `hasMore`: the policies ask for further ones. Then the queues and the exchanges of each virtual host get equal
 * shares, the oldest first, so that no tenant takes the place of the others.
 */
export function linksIn(
  metadata: MetadataView,
  linksMax: number,
): { readonly links: readonly Link[]; readonly hasMore: boolean } {
  const groups = new Map<string, Federated[]>();
  for (const one of federatedIn(metadata)) {
    const key = `${one.type} ${one.vhost}`;
    if (!groups.has(key)) groups.set(key, []);
    groups.get(key)!.push(one);
  }
  const links: Link[] = [];
  const turns = Array.from(groups.values(), (group) => linksOf(metadata, group));
  let hasMore = false;
  for (const turn of turns) {
    const next = turn.next();
    if (next.done) hasMore ||= next.value;
    if (next.done) continue;
    if (links.length === linksMax) return { links, hasMore: true };
    links.push(next.value);
    turns.push(turn);
  }
  return { links, hasMore };
}

export const isFederating = (definition: object): boolean => federationSettings.some((name) => name in definition);

function* federatedIn(metadata: MetadataView): Generator<Federated> {
  const { policies, parameters } = metadata;
  const vhosts = new Set(
    Array.from(parameters.parameters())
      .filter(isUpstream)
      .map(({ vhost }) => vhost),
  );
  if (vhosts.size === 0) return;
  for (const { vhost, name, internal } of metadata.exchanges()) {
    if (!vhosts.has(vhost) || name === '' || internal) continue;
    const { definition } = policies.appliedToExchange(vhost, name);
    if (isFederating(definition)) yield { vhost, type: 'exchange', local: name, definition };
  }
  for (const queue of metadata.queues()) {
    if (!vhosts.has(queue.vhost)) continue;
    const { definition } = policies.appliedToQueue(queue.uid);
    if (isFederating(definition) && mayFederate(metadata, queue))
      yield { vhost: queue.vhost, type: 'queue', local: queue.name, definition };
  }
}

/** `group`: of one virtual host and type. Returns whether a policy was left out. */
function* linksOf(metadata: MetadataView, group: readonly Federated[]): Generator<Link, boolean> {
  const known = new Map<string, readonly Member[]>();
  let searches = 0;
  for (const { vhost, type, local, definition } of group) {
    const key = JSON.stringify(federationSettings.map((name) => definition[name]));
    if (!known.has(key)) {
      const isLeftOut = !(upstreamComponent in definition) && ++searches > searchesMax;
      const members = isLeftOut ? [] : membersOf(metadata, vhost, definition);
      known.set(key, [
        ...new Map(members.map((one) => [JSON.stringify([one.upstream.name, one[type]]), one])).values(),
      ]);
    }
    const names = new Set<string>();
    for (const { upstream, ...overrides } of known.get(key)!) {
      const usual = `${fieldsOf(upstream)![type] || local}`;
      const remote = overrides[type] || usual;
      const name = `${type} ${JSON.stringify(local)} from ${JSON.stringify(upstream.name)}${remote === usual ? '' : ` as ${JSON.stringify(remote)}`}`;
      if (!names.has(name)) yield { vhost, name, type, local, remote, upstream, overrides };
      names.add(name);
    }
  }
  return searches > searchesMax;
}

/** The queues that other brokers' bridges keep here belong to those alone. */
const mayFederate = (metadata: MetadataView, queue: QueueRecord): boolean =>
  queue.exclusive === null &&
  !isStream(metadata, queue.shard) &&
  !isHidden(queue) &&
  !isBridgeQueue(queue.name) &&
  !isOfDownstream(queue.name);

/** Whether a bridge of another broker has made this queue or exchange here. RabbitMQ's federation has the same prefix. */
export const isOfDownstream = (name: string): boolean => /^(federation|shovel): .* -> /s.test(name);

const isUpstream = (parameter: ParameterRecord | undefined): parameter is ParameterRecord =>
  parameter?.component === upstreamComponent && parameter.isChecked === true;

/** Returns the upstreams that a policy names, as far as they exist. */
export function membersOf({ parameters }: MetadataView, vhost: string, definition: JsonObject): Member[] {
  const [one, set, pattern] = federationSettings.map((name) => definition[name]);
  if (set === 'all' || typeof pattern === 'string')
    return [...parameters.parameters(vhost)]
      .filter((parameter) => isUpstream(parameter) && (set === 'all' || fits(parameter, `${pattern}`)))
      .map((upstream) => ({ upstream }));
  const listed =
    typeof set === 'string' ? parameters.parameter(vhost, upstreamSetComponent, set)?.value : [{ upstream: one }];
  // An earlier release may have stored any value.
  return (Array.isArray(listed) ? listed : []).flatMap((given) => {
    const member: SetMember = Object(given);
    const isValid =
      'upstream' in member && Object.entries(member).every(([field, value]) => typeof value === memberTypes.get(field));
    const upstream = isValid ? parameters.parameter(vhost, upstreamComponent, member.upstream) : undefined;
    return isUpstream(upstream) ? [{ ...member, upstream }] : [];
  });
}

function fits(upstream: ParameterRecord, pattern: string): boolean {
  if (!matched.has(upstream)) matched.set(upstream, new Memo(4 * searchesMax));
  return matched.get(upstream)!.get(pattern, () => matches(pattern, upstream.name));
}
