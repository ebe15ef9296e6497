// Which queues and exchanges get messages from which upstreams, by their policies. PURE.

import {
  isStream,
  type JsonObject,
  type MetadataView,
  matches,
  type ParameterRecord,
  type QueueRecord,
} from '../../../cluster/index.ts';
import { isHidden } from '../../broker/hidden-queues.ts';
import { isBridgeQueue } from '../../broker/names.ts';
import { fieldsOf } from '../sealed.ts';
import { federationSettings, type SetMember, upstreamComponent, upstreamSetComponent } from './definition.ts';

export interface Link {
  readonly vhost: string;
  /** The name of its bridge. */
  readonly name: string;
  readonly type: 'queue' | 'exchange';
  /** The names of the queue or exchange here, and at the upstream. */
  readonly local: string;
  readonly remote: string;
  readonly upstream: ParameterRecord;
}

type Member = Omit<SetMember, 'upstream'> & { readonly upstream: ParameterRecord };

/** Returns the links that the cluster runs: those of exchanges first, and then of the oldest queues. `hasMore`: the policies ask for further ones. */
export function linksIn(
  metadata: MetadataView,
  linksMax: number,
): { readonly links: readonly Link[]; readonly hasMore: boolean } {
  const links = new Map<string, Link>();
  for (const link of allLinks(metadata)) {
    const key = JSON.stringify([link.vhost, link.name]);
    if (links.size === linksMax && !links.has(key)) return { links: [...links.values()], hasMore: true };
    links.set(key, link);
  }
  return { links: [...links.values()], hasMore: false };
}

export const isFederating = (definition: object): boolean => federationSettings.some((name) => name in definition);

function* allLinks(metadata: MetadataView): Generator<Link> {
  const { policies, parameters } = metadata;
  const vhosts = new Set(
    Array.from(parameters.parameters())
      .filter(isUpstream)
      .map(({ vhost }) => vhost),
  );
  if (vhosts.size === 0) return;
  const known = new Map<string, readonly Member[]>();
  const linksOf = (vhost: string, type: Link['type'], local: string, definition: JsonObject): Link[] => {
    if (!isFederating(definition)) return [];
    const key = JSON.stringify([vhost, ...federationSettings.map((name) => definition[name])]);
    if (!known.has(key)) known.set(key, membersOf(metadata, vhost, definition));
    return known.get(key)!.map(({ upstream, [type]: other }) => {
      const remote = `${other || fieldsOf(upstream)![type] || local}`;
      const name = `${type} ${JSON.stringify(local)} from ${JSON.stringify(upstream.name)}${other ? ` as ${JSON.stringify(other)}` : ''}`;
      return { vhost, name, type, local, remote, upstream };
    });
  };
  for (const { vhost, name, internal } of metadata.exchanges())
    if (vhosts.has(vhost) && name !== '' && !internal)
      yield* linksOf(vhost, 'exchange', name, policies.appliedToExchange(vhost, name).definition);
  for (const queue of metadata.queues()) {
    const definition = vhosts.has(queue.vhost) ? policies.appliedToQueue(queue.uid).definition : null;
    if (definition !== null && isFederating(definition) && mayFederate(metadata, queue))
      yield* linksOf(queue.vhost, 'queue', queue.name, definition);
  }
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
      .filter((parameter) => isUpstream(parameter) && (set === 'all' || matches(`${pattern}`, parameter.name)))
      .map((upstream) => ({ upstream }));
  const listed =
    typeof set === 'string' ? parameters.parameter(vhost, upstreamSetComponent, set)?.value : [{ upstream: one }];
  // An earlier release may have stored any value.
  return (Array.isArray(listed) ? listed : []).flatMap((given) => {
    const member: SetMember = Object(given);
    const isValid = Object.values(member).every((value) => typeof value === 'string') && 'upstream' in member;
    const upstream = isValid ? parameters.parameter(vhost, upstreamComponent, member.upstream) : undefined;
    return isUpstream(upstream) ? [{ ...member, upstream }] : [];
  });
}
