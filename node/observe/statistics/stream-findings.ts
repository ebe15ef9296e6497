// Findings about streams: a disk without room for more records, too many producers, and records that are missing. Pure.

import type { ClusterStatus, QueueRecord, StreamGap } from '../../../cluster/index.ts';
import type { Condition } from './conditions.ts';

/** Returns the finding of a node whose disk takes no more records of streams. `largest`: the stream with the most bytes there. */
export function findingOfFullStreams(
  { node, name: self, disk, streams }: Pick<ClusterStatus, 'node' | 'name' | 'disk' | 'streams'>,
  largest: QueueRecord | undefined,
): Condition | null {
  if (!streams.refusedBy.includes(node) || largest === undefined) return null;
  const { vhost, name } = largest;
  return {
    severity: 'critical',
    kind: 'streams-refused',
    object: { kind: 'queue', name, vhost },
    text: `Publishers to streams wait: stream ${name} fills the disk of ${self}`,
    cause: `the stream holds ${streams.largest?.bytes ?? 0} bytes there, and ${disk.free ?? 'few'} are free`,
    hint: `limit it with a policy that has max-length-bytes or max-age, or make room on the disk; queues still take messages`,
  };
}

/** Returns the finding of a stream that has just refused a new idempotent producer. */
export function findingOfProducers(stream: QueueRecord | undefined): Condition | null {
  if (stream === undefined) return null;
  const { vhost, name } = stream;
  return {
    severity: 'critical',
    kind: 'producers-refused',
    object: { kind: 'queue', name, vhost },
    text: `New idempotent producers of Kafka wait: stream ${name} cannot remember more of them`,
    cause: 'too many producers have written to it, and to the streams of its group, in the last 15 minutes',
    hint: 'let programs keep their producer instead of making one for each record, or set enable.idempotence=false in them',
  };
}

/** Gaps that a text lists. */
const listedMax = 5;

/** Returns a finding for each stream with records that no node has, or that this node lacks and silent nodes may have. */
export function findingsOfGaps(
  { name: self, nodes, streams }: Pick<ClusterStatus, 'name' | 'nodes' | 'streams'>,
  queueOf: (uid: number) => QueueRecord | undefined,
): Condition[] {
  const found: Condition[] = [];
  for (const uid of new Set(streams.gaps.map((gap) => gap.uid))) {
    const queue = queueOf(uid);
    if (queue === undefined) continue;
    const { name, vhost } = queue;
    const object = { kind: 'queue', name, vhost } as const;
    const gaps = streams.gaps.filter((gap) => gap.uid === uid);
    const lost = gaps.filter(({ mayHave }) => mayHave.length === 0);
    const missing = gaps.filter(({ mayHave }) => mayHave.length > 0);
    if (lost.length > 0)
      found.push({
        severity: 'critical',
        kind: 'stream-records-lost',
        object,
        text: `Stream ${name} has lost records ${listOf(lost)}`,
        cause: 'no node has a sound copy of them',
        hint: `its readers stop there. To skip the gap, let them read from offset ${lost[0]!.next} on (x-stream-offset)`,
      });
    if (missing.length > 0) {
      const numbers = new Set(missing.flatMap(({ mayHave }) => mayHave));
      const others = [...numbers].map((number) => nodes.find(({ node }) => node === number)?.name ?? `node ${number}`);
      found.push({
        severity: 'warning',
        kind: 'stream-records-missing',
        object,
        text: `${self} lacks records ${listOf(missing)} of stream ${name}`,
        cause: `of the nodes that may have them, ${others.join(', ')} cannot give them now`,
        hint: `start ${others.join(', ')}. If a disk is lost for good, let a new node replace it: then readers hear what is lost`,
      });
    }
  }
  return found;
}

function listOf(gaps: readonly StreamGap[]): string {
  const listed = gaps
    .slice(0, listedMax)
    .map(({ first, next }) => (next - first === 1 ? `${first}` : `${first} to ${next - 1}`));
  const further = gaps.length - listed.length;
  return `${listed.join(', ')}${further > 0 ? `, and ${further} more gaps` : ''}`;
}
