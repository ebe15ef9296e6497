// Which policies apply to a queue or an exchange: patterns are matched here, on the nodes, and the replicated state holds the result.
//
//   declaration → the policies that match are named in the command → the machine refuses them if they are not the latest → matched again
//   change of a stream's limits → a step of the sweep for it, if that is still due → the change names the version → refused and repeated likewise

import { ResultCode } from '../machine/commands.ts';
import { Refusal } from '../machine/metadata/refusals.ts';
import { orderArgument } from '../machine/metadata/topic-parts.ts';
import { partitionName } from '../machine/metadata/topics.ts';
import type {
  AppliedPolicies,
  Arguments,
  MetadataCommand,
  MetadataView,
  PoliciesView,
  PolicyMatch,
  PolicyRecord,
  QueueRecord,
} from '../machine/metadata-types.ts';
import { isOwnQueue } from '../machine/own-queues.ts';
import { isInForce } from '../machine/versions.ts';
import type { CommandReply } from '../origin/pipe-types.ts';
import { type PolicySubject, subjectsOf } from './applicability.ts';
import { createPattern, type Pattern } from './patterns.ts';

/** How often a declaration matches the policies again if they change meanwhile. */
const attemptsMax = 32;
/** Queues, and exchanges, that one step changes: about a millisecond of work for each replica. At most half of `sweptMax`. */
export const stepMax = 128;

export function queueSubject(declared: Arguments): PolicySubject {
  const type = Object.hasOwn(declared, 'x-queue-type') ? declared['x-queue-type'] : 'classic';
  if (type === 'quorum') return 'quorum_queues';
  return type === 'stream' ? 'streams' : 'classic_queues';
}

interface Candidate {
  readonly record: PolicyRecord;
  readonly pattern: Pattern;
  readonly subjects: readonly PolicySubject[];
}

/** The policies of a virtual host at one version, the first that can apply first. */
export class PolicyFinder {
  readonly version: number;
  readonly #ofUsers: readonly Candidate[];
  readonly #ofOperators: readonly Candidate[];

  constructor(policies: Pick<PoliciesView, 'versionOf' | 'policies'>, vhost: string) {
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
    // No policy applies to the default exchange, or to the broker's own queues.
    if (name === '' || isOwnQueue(name)) return {};
    const applies = ({ subjects, pattern }: Candidate): boolean => subjects.includes(subject) && pattern.matches(name);
    const [policy, operatorPolicy] = [this.#ofUsers.find(applies)?.record, this.#ofOperators.find(applies)?.record];
    return { ...(policy && { policy }), ...(operatorPolicy && { operatorPolicy }) };
  }
}

/** True if other policies than the applied ones were found, or those have changed. */
export function isOther(found: ReturnType<PolicyFinder['find']>, applied: AppliedPolicies): boolean {
  const differs = (record: PolicyRecord | undefined, name: string | null) =>
    (record?.name ?? null) !== name || (record !== undefined && record.version > applied.version);
  return differs(found.policy, applied.policy) || differs(found.operatorPolicy, applied.operatorPolicy);
}

function candidatesOf(records: Iterable<PolicyRecord>): Candidate[] {
  const candidates: Candidate[] = [];
  for (const record of records) {
    const pattern = createPattern(record.pattern);
    if (typeof pattern !== 'string') candidates.push({ record, pattern, subjects: subjectsOf(record) });
  }
  const order = (name: string, other: string) => (name < other ? -1 : 1);
  return candidates.sort(
    ({ record: left }, { record: right }) => right.priority - left.priority || order(left.name, right.name),
  );
}

type View = Pick<MetadataView, 'policies' | 'topics' | 'vhost' | 'machineVersion' | 'queue' | 'queueByUid'>;
type Change = (command: MetadataCommand, reply: CommandReply) => void;

/**
 * Adds the uid of the virtual host and the matching policies to a declaration, and matches again if the policies have changed meanwhile. Repeats a command
 * about a topic that an entry had no room for. Matches streams before their limits change. Passes other commands on unchanged.
 */
export function changeWithPolicies(
  metadata: View,
  command: MetadataCommand,
  change: Change,
  reply: CommandReply,
): void {
  if (!isInForce('tenants', metadata.machineVersion)) return change(command, reply);
  const vhostUid = isInVhost(command) ? metadata.vhost(command.vhost)?.uid : undefined;
  const placed = vhostUid === undefined ? command : { ...command, vhostUid };
  const attempt = (left: number) =>
    changeMatched(metadata, withPolicies(metadata, placed), change, (result) => {
      const refusal = result?.code === ResultCode.refused ? result.value : 0;
      // Each entry takes its first command about a topic, so the commands that wait get fewer.
      if (refusal === Refusal.busy) attempt(left);
      else if (refusal === Refusal.stalePolicies && placed.kind !== 'applyPolicies' && left > 1) attempt(left - 1);
      else reply(result);
    });
  attempt(attemptsMax);
}

/** Sends a command after the streams whose limits it changes have got the present policies. A step that fails gives `reply` its result. */
function changeMatched(metadata: View, command: MetadataCommand, change: Change, reply: CommandReply): void {
  const { policies } = metadata;
  const streams = limitedBy(metadata, command);
  const home = streams[0] && metadata.vhost(streams[0].vhost);
  if (home === undefined) return change(command, reply);
  const { uid, name: vhost } = home;
  const version = policies.versionOf(vhost);
  const isChecked = command.kind !== 'configureQueue' && isInForce('matchedStreams', metadata.machineVersion);
  const checked = isChecked ? { ...command, policiesVersion: version } : command;
  if (policies.isSwept(vhost)) return change(checked, reply);
  const finder = finderOf(policies, vhost, version);
  const step = (from: number): void => {
    if (from >= streams.length) return change(checked, reply);
    const queues = streams.slice(from, from + stepMax).flatMap((stream) => {
      const found = finder.find('streams', stream.name);
      const match = [stream.uid, found.policy?.name ?? null, found.operatorPolicy?.name ?? null] as const;
      return isOther(found, policies.appliedToQueue(stream.uid)) ? [match] : [];
    });
    if (queues.length === 0) return step(from + stepMax);
    change({ kind: 'applyPolicies', vhost: uid, version, isLast: false, queues, exchanges: [] }, (result) =>
      result?.code === ResultCode.ok ? step(from + stepMax) : reply(result),
    );
  };
  step(0);
}

/** The streams whose limits a command can change. */
function limitedBy(metadata: View, command: MetadataCommand): readonly QueueRecord[] {
  if (command.kind === 'configureTopic')
    return metadata.topics.withId(command.id)?.partitions.map(({ stream }) => stream) ?? [];
  let queue: QueueRecord | undefined;
  if (command.kind === 'configureQueue') queue = metadata.queueByUid(command.uid);
  else if (command.kind === 'bind' && Object.hasOwn(command.arguments, orderArgument))
    queue = metadata.queue(command.vhost, command.destination.name);
  return queue !== undefined && queueSubject(queue.arguments) === 'streams' ? [queue] : [];
}

type InVhost = Extract<MetadataCommand, { readonly vhostUid?: number }>;
const inVhost: ReadonlySet<MetadataCommand['kind']> = new Set([
  'declareQueue',
  'declareExchange',
  'deleteExchange',
  'bind',
  'unbind',
  'createTopic',
] satisfies InVhost['kind'][]);
const isInVhost = (command: MetadataCommand): command is InVhost => inVhost.has(command.kind);

/** Names the policies of what a command declares, unless its virtual host never had any. */
function withPolicies(
  { policies, topics }: Pick<MetadataView, 'policies' | 'topics'>,
  command: MetadataCommand,
): MetadataCommand {
  switch (command.kind) {
    case 'declareQueue':
    case 'restoreQueue':
    case 'declareExchange': {
      const subject = command.kind === 'declareExchange' ? 'exchanges' : queueSubject(command.arguments);
      const match = matcherOf(policies, command.vhost);
      return match === null ? command : { ...command, policies: match(subject, command.name) };
    }
    case 'createTopic':
    case 'growTopic': {
      const topic = command.kind === 'createTopic' ? command : topics.withId(command.id);
      const match = topic === undefined ? null : matcherOf(policies, topic.vhost);
      if (topic === undefined || match === null) return command;
      const ofStreams = command.partitions.map(([, key]) => match('streams', partitionName(topic.name, key)));
      return { ...command, policies: [...ofStreams, match('exchanges', topic.name)] };
    }
    default:
      return command;
  }
}

/** Returns a function that finds the policies of a name; null: the virtual host never had any. */
function matcherOf(
  policies: PoliciesView,
  vhost: string,
): ((subject: PolicySubject, name: string) => PolicyMatch) | null {
  const version = policies.versionOf(vhost);
  if (version === 0) return null;
  return (subject, name) => {
    const { policy, operatorPolicy } = finderOf(policies, vhost, version).find(subject, name);
    return { version, policy: policy?.name ?? null, operatorPolicy: operatorPolicy?.name ?? null };
  };
}

/** The latest finder. It is kept because declarations come in bursts, and sorting the policies for each would take longer than matching. */
let latest: { readonly policies: PoliciesView; readonly vhost: string; readonly finder: PolicyFinder } | null = null;

function finderOf(policies: PoliciesView, vhost: string, version: number): PolicyFinder {
  const isCurrent = latest?.policies === policies && latest.vhost === vhost && latest.finder.version === version;
  if (!isCurrent) latest = { policies, vhost, finder: new PolicyFinder(policies, vhost) };
  return latest!.finder;
}
