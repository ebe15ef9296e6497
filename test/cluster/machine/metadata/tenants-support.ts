// Shared by the tests of virtual hosts, users and policies: a test bench at the version that has them, and short functions for their commands.

import type {
  AccessCommand,
  MetadataCommand,
  PolicyCommand,
  VhostCommand,
} from '../../../../cluster/machine/metadata-types.ts';
import { since } from '../../../../cluster/machine/versions.ts';
import { Bench, openNode } from './support.ts';

type CommandOf<K extends MetadataCommand['kind']> = Extract<MetadataCommand, { readonly kind: K }>;

/** Node 1 is open. */
export function tenantsBench(...options: ConstructorParameters<typeof Bench>): Bench {
  const bench = new Bench(...options);
  bench.version = since.tenants;
  bench.run(openNode(1));
  return bench;
}

export const setVhost = (name: string, rest: Partial<CommandOf<'setVhost'>> = {}): VhostCommand => ({
  kind: 'setVhost',
  name,
  ...rest,
});
export const deleteVhost = (bench: Bench, name: string): VhostCommand => ({
  kind: 'deleteVhost',
  uid: bench.machine.vhost(name)?.uid ?? 0,
});
export const setUser = (name: string, rest: Partial<CommandOf<'setUser'>> = {}): AccessCommand => ({
  kind: 'setUser',
  name,
  ...rest,
});
export const setPermission = (user: string, vhost: string, pattern = '.*'): AccessCommand => ({
  kind: 'setPermission',
  user,
  vhost,
  configure: pattern,
  write: pattern,
  read: pattern,
});
export const setPolicy = (name: string, rest: Partial<CommandOf<'setPolicy'>> = {}): CommandOf<'setPolicy'> => ({
  kind: 'setPolicy',
  vhost: '/',
  name,
  isOperator: false,
  pattern: '.*',
  applyTo: 'all',
  priority: 0,
  definition: { 'max-length': 10 },
  ...rest,
});
/** A step of the sweep over '/' with the current version. */
export const applyPolicies = (bench: Bench, rest: Partial<CommandOf<'applyPolicies'>> = {}): PolicyCommand => ({
  kind: 'applyPolicies',
  vhost: 1,
  version: bench.machine.policies.versionOf('/'),
  isLast: false,
  queues: [],
  exchanges: [],
  ...rest,
});
