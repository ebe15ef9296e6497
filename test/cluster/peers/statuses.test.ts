// What a node tells its peers about itself, and how often: whole statuses after a change, small ones otherwise.

import { describe, expect, test } from 'vitest';
import { Peers } from '../../../cluster/peers/peers.ts';
import { decodePulse, encodePulse, type Pulse } from '../../../cluster/peers/pulse-wire.ts';
import { Statuses } from '../../../cluster/peers/statuses.ts';
import { decodeStatus, FrameKind, type NodeStatus } from '../../../cluster/peers/wire.ts';

const tickMilliseconds = 50;

const status = (sequence: number, more: Partial<NodeStatus> = {}): NodeStatus => ({
  sequence,
  clock: 1_000 + sequence,
  metadataApplied: sequence,
  metadataHalted: false,
  starting: false,
  heard: [2],
  connected: [2],
  led: new Map([[1, 1]]),
  followed: new Map(),
  damaged: [],
  disk: 'ok',
  members: [1, 2],
  processes: new Map([[1, 7]]),
  refusals: new Map(),
  listens: new Map([[2, 40 + sequence]]),
  takesPulses: true,
  ...more,
});

/** Node 1, whose other nodes have each told their status once. */
function setting(others: readonly number[], theirs: Partial<NodeStatus> = {}) {
  const peers = new Peers(others, tickMilliseconds);
  for (const node of others) {
    peers.heard(node, 5, true);
    peers.received(node, status(1, theirs));
  }
  const sent: { to: number; kind: number; frame: Buffer }[] = [];
  const lost = new Set<number>();
  const statuses = new Statuses({
    peers,
    send: (to, kind, frame) => !lost.has(to) && sent.push({ to, kind, frame }) > 0,
  });
  /** Returns the kinds that the peer was sent. */
  const tell = (next: NodeStatus, to = 2) => {
    sent.length = 0;
    statuses.tell(next);
    return sent.filter((one) => one.to === to).map(({ kind }) => kind);
  };
  return { peers, statuses, sent, lost, tell };
}

describe('a status', () => {
  test('is sent whole at first, after a change, after a new connection, and once a second', () => {
    const { tell, statuses } = setting([2]);
    expect(tell(status(1))).toEqual([FrameKind.status]);
    expect(tell(status(2))).toEqual([FrameKind.pulse]);
    expect(tell(status(3, { led: new Map([[1, 2]]) }))).toEqual([FrameKind.status]);
    expect(tell(status(4, { led: new Map([[1, 2]]) }))).toEqual([FrameKind.pulse]);
    statuses.forget(2);
    const kinds = Array.from({ length: 21 }, (_, i) => tell(status(5 + i))[0]);
    expect(kinds.flatMap((kind, i) => (kind === FrameKind.status ? [i] : []))).toEqual([0, 10, 20]);
  });

  test('is repeated whole if the last whole one was dropped', () => {
    const { tell, lost } = setting([2]);
    lost.add(2);
    expect(tell(status(1))).toEqual([]);
    lost.clear();
    expect(tell(status(2))).toEqual([FrameKind.status]);
  });

  test('is always whole for an older release, and without the maps that it does not know', () => {
    const { takesPulses: _, refusals: __, ...older } = status(1);
    const { peers, tell, sent } = setting([2]);
    peers.heard(2, 6, true);
    peers.received(2, older);
    for (let sequence = 1; sequence < 5; sequence++) expect(tell(status(sequence))).toEqual([FrameKind.status]);
    expect(decodeStatus(sent[0]!.frame)!.listens?.size).toBe(0);
  });
});

describe('a pulse', () => {
  const pulse: Pulse = {
    sequence: 2 ** 33,
    whole: 2 ** 33 - 4,
    clock: 1.5,
    metadataApplied: 2 ** 34,
    listened: 9,
  };

  test('is read as it was written; other bytes are refused', () => {
    const frame = encodePulse(pulse);
    expect(decodePulse(frame)).toEqual(pulse);
    expect(decodePulse(frame.subarray(1))).toBeNull();
    expect(decodePulse(encodePulse({ ...pulse, clock: Number.NaN }))).toBeNull();
  });

  test('brings the status up to date that it refers to, and no other', () => {
    const { peers } = setting([2]);
    const next = { ...pulse, sequence: 2, whole: 1, metadataApplied: 8 };
    expect(peers.pulsed(2, { ...next, whole: 3 })).toBeNull();
    expect(peers.pulsed(2, next)).toEqual({ ...status(1), sequence: 2, clock: 1.5, metadataApplied: 8 });
    expect(peers.pulsed(2, next), 'again').toBeNull();
    peers.received(2, status(3));
    expect(peers.pulsed(2, { ...next, sequence: 4 }), 'refers to an older one').toBeNull();
  });

  test('tells the receiver which of its own statuses arrived last', () => {
    const { tell, sent } = setting([2]);
    tell(status(1));
    tell(status(2));
    expect(decodePulse(sent[0]!.frame)).toMatchObject({ sequence: 2, whole: 1, listened: 42 });
  });
});
