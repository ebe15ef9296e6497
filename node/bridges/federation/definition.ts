// The definitions of federation, with RabbitMQ's names. PURE.

import type { Uris } from '../remote/uris.ts';

export const upstreamSetComponent = 'federation-upstream-set';
/** No parameter has this component: links follow from upstreams and policies. */
export const linkComponent = 'federation-link';

/** The settings by which a policy names upstreams. */
export const federationSettings = [
  'federation-upstream',
  'federation-upstream-set',
  'federation-upstream-pattern',
] as const;

/** A checked definition, with only the fields that were given. */
export interface UpstreamDefinition {
  readonly uri: Uris;
  readonly 'prefetch-count'?: number;
  readonly 'reconnect-delay'?: number;
  readonly 'trust-user-id'?: boolean;
  readonly queue?: string;
  // These are for exchanges.
  readonly exchange?: string;
  readonly 'max-hops'?: number;
  readonly expires?: number;
  readonly 'message-ttl'?: number;
  readonly 'queue-type'?: 'classic' | 'quorum';
  readonly 'resource-cleanup-mode'?: 'default' | 'never';
  // These have no effect.
  readonly 'ack-mode'?: 'on-confirm' | 'on-publish' | 'no-ack';
  readonly 'consumer-tag'?: string;
  readonly 'ha-policy'?: string;
  readonly 'bind-nowait'?: boolean;
  readonly 'channel-use-mode'?: 'single' | 'multiple';
  // RabbitMQ does not have these.
  readonly user: string;
  readonly paused?: boolean;
}

export const sealedUpstreamFields: readonly (keyof UpstreamDefinition)[] = ['uri'];

/** The value of a set is a list of these, and is not sealed. The fields replace those of the upstream. */
export interface SetMember extends Omit<UpstreamDefinition, 'uri' | 'user' | 'paused'> {
  readonly upstream: string;
}

/** The fields that become arguments of a link's queue at the upstream, which cannot change. */
export const queueFields = ['queue-type', 'expires', 'message-ttl'] as const;
