// Findings that name a stream: it fills a disk, or lacks records.

import { expect, it } from 'vitest';
import type { ClusterStatus, QueueRecord, StreamGap } from '../../../../cluster/index.ts';
import { findingOfFullStreams, findingsOfGaps } from '../../../../node/observe/statistics/stream-findings.ts';

const disk = { room: 'ok', free: 1_000, total: 100_000, lowBytes: 800 } as const;
const largest = { uid: 7, bytes: 90_000 };
const record = { uid: 7, vhost: 'team', name: 'events' } as QueueRecord;

it('names the largest stream on a node whose disk takes no more records, and only there', () => {
  const refusing = { node: 2, name: 'n2', disk, streams: { refusedBy: [2], largest, gaps: [] } };
  expect(findingOfFullStreams(refusing, record)).toMatchObject({
    object: { kind: 'queue', vhost: 'team', name: 'events' },
    text: 'Publishing to streams is blocked: stream events is filling the disk of n2',
    cause: 'the stream uses 90000 bytes on that disk, and 1000 bytes are free',
  });
  expect(findingOfFullStreams({ ...refusing, node: 1, name: 'n1' }, record)).toBeNull();
  expect(findingOfFullStreams(refusing, undefined), 'it was just deleted').toBeNull();
});

it('names lost records and the way past them, and the nodes that may have missing ones', () => {
  const gap = (first: number, next: number, mayHave: readonly number[] = []) => ({ uid: 7, first, next, mayHave });
  const nodes = [{ node: 3, name: 'n3' }] as unknown as ClusterStatus['nodes'];
  const find = (...gaps: readonly StreamGap[]) =>
    findingsOfGaps({ name: 'n1', nodes, streams: { refusedBy: [], largest: null, gaps } }, (uid) =>
      uid === record.uid ? record : undefined,
    );
  expect(find()).toEqual([]);
  expect(find(gap(0, 10), gap(20, 21), gap(30, 40, [3]), { ...gap(0, 5), uid: 8 })).toMatchObject([
    {
      severity: 'critical',
      object: { kind: 'queue', vhost: 'team', name: 'events' },
      text: 'Stream events has lost the records at offsets 0 to 9, 20',
      hint: expect.stringContaining('restart them at offset 10 ('),
    },
    {
      severity: 'warning',
      text: 'Node n1 is missing the records at offsets 30 to 39 of stream events',
      hint: expect.stringContaining('start n3'),
    },
  ]);
  const many = Array.from({ length: 8 }, (_, at) => gap(10 * at, 10 * at + 2));
  expect(find(...many)[0]!.text).toMatch(/40 to 41, and 3 more gaps$/);
});
