// Finds a policy of the cluster that would remove restored messages which the backed-up cluster kept. PURE.

import { type ArgumentValue, numberOf, PolicyFinder, parseMaxAge, queueSubject } from '../../cluster/index.ts';
import type { MetadataRow, QueueRow, RowOf } from '../base/saved-metadata.ts';
import type { Choice, Wish } from './choice.ts';
import { blobsOf, countOf, type SavedQueue, type SavedStream } from './contents.ts';
import { storedBytesOf } from './pieces.ts';
import { rowsOf } from './scopes.ts';
import { describeQueue } from './site.ts';

type PolicyRow = RowOf<'policy'>;

const queueLimits = ['max-length', 'max-length-bytes', 'message-ttl', 'expires', 'delivery-limit'];
const streamLimits = ['max-length-bytes', 'max-age'];

/** Returns a function that finds the policy and the operator policy of a queue. */
function matcherOf(policies: readonly PolicyRow[]) {
  const finders = new Map<string, PolicyFinder>();
  const view = {
    versionOf: () => 0,
    policies: (isOperator: boolean, vhost?: string) =>
      policies
        .filter((one) => one.vhost === vhost && one.isOperator === isOperator)
        .map((one) => ({ ...one, version: 0 })),
  };
  return ({ vhost, name, arguments: table }: QueueRow) =>
    Object.values(
      finders.getOrInsertComputed(vhost, () => new PolicyFinder(view, vhost)).find(queueSubject(table), name),
    );
}

/** A negative delivery limit means none. */
function limitOf(value: unknown): number {
  const number = parseMaxAge(value) ?? numberOf(value as ArgumentValue) ?? -1;
  return number < 0 ? Number.POSITIVE_INFINITY : number;
}

/** Returns the lowest limit that keeps all messages. For a time to live there is none. */
function neededBy(saved: SavedQueue & Partial<Pick<SavedStream, 'records'>>, key: string, now: number): number {
  if (key === 'max-length') return countOf(saved.messages);
  if (key === 'max-length-bytes') return storedBytesOf(blobsOf(saved).flat());
  return key === 'max-age' ? now - (saved.records?.[0]?.firstTime ?? now) : Number.POSITIVE_INFINITY;
}

/** `saved`: the metadata of the backup. `here`: that of the cluster. Returns the problem, or null. */
export function findLimitingPolicy(
  saved: readonly MetadataRow[],
  choice: Choice,
  wish: Wish | null,
  here: readonly MetadataRow[],
  now: number,
): string | null {
  // Of two policies with one name the later counts. Only a full restore replaces policies.
  const sources = wish === null ? [here, choice.early] : [choice.early, here];
  const merged = new Map(
    sources
      .flatMap((rows) => rowsOf(rows, 'policy'))
      .map((one) => [JSON.stringify([one.vhost, one.name, one.isOperator]), one]),
  );
  const [matchAfter, matchBefore] = [matcherOf([...merged.values()]), matcherOf(rowsOf(saved, 'policy'))];
  const isCopy = wish?.as !== undefined && wish.as !== (wish.topic ?? wish.queue);
  const filled = new Map([...choice.queues, ...choice.streams].map((one) => [one.uid, one]));
  for (const row of rowsOf(choice.early, 'queue').filter(({ uid }) => filled.has(uid))) {
    const before = isCopy ? [] : matchBefore(row).map(({ definition }) => definition);
    for (const policy of matchAfter(row))
      for (const key of row.topic === undefined ? queueLimits : streamLimits) {
        const earlier = [(row.configured ?? row.arguments)[`x-${key}`], ...before.map((definition) => definition[key])];
        if (
          limitOf(policy.definition[key]) < Math.min(neededBy(filled.get(row.uid)!, key, now), ...earlier.map(limitOf))
        )
          return `policy '${policy.name}' would set ${key} on ${describeQueue(row)}, which could remove the restored messages`;
      }
  }
  return null;
}
