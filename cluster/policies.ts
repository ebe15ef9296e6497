// Which policies apply to a queue or an exchange: patterns are matched here, on the nodes, and the replicated state holds the result.
//
//   declaration → the policies that match are named in the command → the machine refuses them if they are not the latest → matched again

import { ResultCode } from './machine/commands.ts';
import { Refusal } from './machine/metadata/refusals.ts';
import type {
  Arguments,
  MetadataCommand,
  MetadataView,
  PoliciesView,
  PolicyMatch,
  PolicyRecord,
  PolicyTarget,
} from './machine/metadata-types.ts';
import { isInForce } from './machine/versions.ts';
import type { CommandReply } from './origin/pipe-types.ts';
import { createPattern, type Pattern } from './patterns.ts';

/** How often a declaration matches the policies again if they change meanwhile. */
const attemptsMax = 32;

/** The kinds of objects that a policy can apply to: `exchanges`, or a type of queues. */
export type PolicySubject = Exclude<PolicyTarget, 'all' | 'queues'>;

export function queueSubject(declared: Arguments): PolicySubject {
  const type = Object.hasOwn(declared, 'x-queue-type') ? declared['x-queue-type'] : 'classic';
  if (type === 'quorum') return 'quorum_queues';
  return type === 'stream' ? 'streams' : 'classic_queues';
}

interface Candidate {
  readonly record: PolicyRecord;
  readonly pattern: Pattern;
}

/** The policies of a virtual host at one version, the first that can apply first. */
export class PolicyFinder {
  readonly version: number;
  readonly #ofUsers: readonly Candidate[];
  readonly #ofOperators: readonly Candidate[];

  constructor(policies: PoliciesView, vhost: string) {
    this.version = policies.versionOf(vhost);
    this.#ofUsers = candidatesOf(policies.policies(false, vhost));
    this.#ofOperators = candidatesOf(policies.policies(true, vhost));
  }

  get count(): number {
    return this.#ofUsers.length + this.#ofOperators.length;
  }

  find(
    subject: PolicySubject,
    name: string,
  ): { readonly policy?: PolicyRecord; readonly operatorPolicy?: PolicyRecord } {
    // No policy applies to the default exchange.
    if (name === '') return {};
    const applies = ({ record: { applyTo }, pattern }: Candidate): boolean => {
      const isMeant = applyTo === 'all' || applyTo === subject || (applyTo === 'queues' && subject !== 'exchanges');
      return isMeant && pattern.matches(name);
    };
    const [policy, operatorPolicy] = [this.#ofUsers.find(applies)?.record, this.#ofOperators.find(applies)?.record];
    return { ...(policy && { policy }), ...(operatorPolicy && { operatorPolicy }) };
  }
}

function candidatesOf(records: Iterable<PolicyRecord>): Candidate[] {
  const candidates: Candidate[] = [];
  for (const record of records) {
    const pattern = createPattern(record.pattern);
    if (typeof pattern !== 'string') candidates.push({ record, pattern });
  }
  const order = (name: string, other: string) => (name < other ? -1 : 1);
  return candidates.sort(
    ({ record: left }, { record: right }) => right.priority - left.priority || order(left.name, right.name),
  );
}

/**
 * Adds the uid of the virtual host and the matching policies to a declaration, and matches again if the policies have changed meanwhile. Passes other
 * commands on unchanged.
 */
export function changeWithPolicies(
  metadata: Pick<MetadataView, 'policies' | 'vhost' | 'machineVersion'>,
  command: MetadataCommand,
  change: (command: MetadataCommand, reply: CommandReply) => void,
  reply: CommandReply,
): void {
  if (!isInForce('tenants', metadata.machineVersion) || !isInVhost(command)) return change(command, reply);
  const vhostUid = metadata.vhost(command.vhost)?.uid;
  const placed: InVhost = vhostUid === undefined ? command : { ...command, vhostUid };
  if (placed.kind !== 'declareQueue' && placed.kind !== 'declareExchange') return change(placed, reply);
  const attempt = (left: number) => {
    const policies = matchOf(metadata.policies, placed);
    change(policies === null ? placed : { ...placed, policies }, (result) => {
      const isStale = result?.code === ResultCode.refused && result.value === Refusal.stalePolicies;
      if (isStale && left > 1) attempt(left - 1);
      else reply(result);
    });
  };
  attempt(attemptsMax);
}

type InVhost = Extract<MetadataCommand, { readonly vhostUid?: number }>;
const inVhost: ReadonlySet<MetadataCommand['kind']> = new Set([
  'declareQueue',
  'declareExchange',
  'deleteExchange',
  'bind',
  'unbind',
] satisfies InVhost['kind'][]);
const isInVhost = (command: MetadataCommand): command is InVhost => inVhost.has(command.kind);

type Declaration = Extract<MetadataCommand, { readonly kind: 'declareQueue' | 'declareExchange' }>;

/** Returns the policies that apply to a name; null: the virtual host never had any. */
function matchOf(policies: PoliciesView, command: Declaration): PolicyMatch | null {
  const version = policies.versionOf(command.vhost);
  if (version === 0) return null;
  const subject = command.kind === 'declareQueue' ? queueSubject(command.arguments) : 'exchanges';
  const { policy, operatorPolicy } = finderOf(policies, command.vhost, version).find(subject, command.name);
  return { version, policy: policy?.name ?? null, operatorPolicy: operatorPolicy?.name ?? null };
}

/** The latest finder. It is kept because declarations come in bursts, and sorting the policies for each would take longer than matching. */
let latest: { readonly policies: PoliciesView; readonly vhost: string; readonly finder: PolicyFinder } | null = null;

function finderOf(policies: PoliciesView, vhost: string, version: number): PolicyFinder {
  const isCurrent = latest?.policies === policies && latest.vhost === vhost && latest.finder.version === version;
  if (!isCurrent) latest = { policies, vhost, finder: new PolicyFinder(policies, vhost) };
  return latest!.finder;
}
