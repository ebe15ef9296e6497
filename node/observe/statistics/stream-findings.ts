// Findings about streams: a disk without room for more records, too many producers, and records that are missing. Pure.

import type { ClusterStatus, QueueRecord, StreamGap } from '../../../cluster/index.ts';
import type { Condition } from './conditions.ts';
import { count } from './findings.ts';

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
    text: `Publishing to streams is blocked: stream ${name} is filling the disk of ${self}`,
    cause: `the stream uses ${streams.largest?.bytes ?? 0} bytes on that disk, and ${disk.free ?? 'few'} bytes are free`,
    hint: 'limit the stream with a policy that sets max-length-bytes or max-age, or free up disk space. Queues still accept messages',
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
    text: `New idempotent Kafka producers are blocked: stream ${name} cannot track any more producers`,
    cause:
      'too many producers have written to this stream in the last 15 minutes. The stream has used up both its own producer slots and the spare slots that it shares with other streams',
    hint: 'reuse producers instead of creating a producer for each record, or set enable.idempotence=false in the clients',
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
        text: `Stream ${name} has lost the records at offsets ${listOf(lost)}`,
        cause: 'no node has an intact copy of these records',
        hint: `consumers stop when they reach the gap. To skip the gap, restart them at offset ${lost[0]!.next} (x-stream-offset)`,
      });
    if (missing.length > 0) {
      const numbers = new Set(missing.flatMap(({ mayHave }) => mayHave));
      const others = [...numbers].map((number) => nodes.find(({ node }) => node === number)?.name ?? `node ${number}`);
      found.push({
        severity: 'warning',
        kind: 'stream-records-missing',
        object,
        text: `Node ${self} is missing the records at offsets ${listOf(missing)} of stream ${name}`,
        cause: `the records may exist on ${others.join(', ')}, but this node cannot fetch them at the moment`,
        hint: `start ${others.join(', ')}. If the disk of a node is permanently lost, replace that node. After the replacement, consumers are notified of any lost records`,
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
  return `${listed.join(', ')}${further > 0 ? `, and ${count(further, 'more gap')}` : ''}`;
}
