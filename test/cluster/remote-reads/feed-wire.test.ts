// Frames of feeds, questions and answers: all values survive encoding, and malformed frames are refused.

import { describe, expect, test } from 'vitest';
import { ResultCode } from '../../../cluster/machine/commands.ts';
import type { MessageView } from '../../../cluster/machine/message-view.ts';
import * as wire from '../../../cluster/remote-reads/feed-wire.ts';
import { newLease } from '../../support/new-message.ts';

const big = 2 ** 40 + 5;

/** Calls of a visitor, in order. */
function recorder() {
  const told: unknown[][] = [];
  const tell =
    (name: string) =>
    (...values: unknown[]) => {
      told.push([name, ...values]);
    };
  const visitor: wire.FeedVisitor = {
    batchApplied: tell('applied'),
    result: tell('result'),
    // The reader reuses the lease.
    lease: (lease) => tell('lease')({ ...lease }),
    consumerCancelled: tell('cancelled'),
    reserveRecalled: tell('recalled'),
    fenced: tell('fenced'),
    opened: tell('opened'),
  };
  return { told, visitor };
}

function message(body: string, before: readonly Buffer[] = []): MessageView {
  const payload = Buffer.from(`....keykeyproperties${body}....`);
  const bodyStart = 4 + 6 + 10;
  return { payload, flags: 3, keyStart: 4, propertiesStart: 10, bodyStart, bodyEnd: bodyStart + body.length, before };
}

const textOf = ({ payload, keyStart, propertiesStart, bodyStart, bodyEnd, before }: MessageView) => [
  payload.toString('utf8', keyStart, propertiesStart),
  payload.toString('utf8', propertiesStart, bodyStart),
  Buffer.concat([...before, payload.subarray(bodyStart, bodyEnd)]).toString('utf8'),
];

describe('feeds', () => {
  const open: wire.FeedOpen = {
    feed: big,
    group: 7,
    incarnation: big + 1,
    minApplied: big + 2,
    consumers: [
      { consumer: 1, nextLease: 9 },
      { consumer: 0xffff_fffe, nextLease: big },
    ],
  };

  test('opening and closing', () => {
    const frame = wire.encodeFeedOpen(open);
    expect(wire.decodeFeedOpen(frame)).toEqual(open);
    for (let length = 0; length < frame.length; length++)
      expect(wire.decodeFeedOpen(frame.subarray(0, length))).toBeNull();
    for (const byServer of [false, true]) {
      const close = { feed: big, group: 7, byServer };
      expect(wire.decodeFeedClose(wire.encodeFeedClose(close))).toEqual(close);
    }
    expect(wire.decodeFeedClose(Buffer.alloc(12))).toBeNull();
  });

  test('an opening frame has these bytes', () => {
    const small = { ...open, feed: 1, incarnation: 2, minApplied: 3, consumers: [{ consumer: 4, nextLease: 5 }] };
    const hex = '0100000000000000 07000000 0200000000000000 0300000000000000 01000000 04000000 0500000000000000';
    expect(wire.encodeFeedOpen(small).toString('hex')).toBe(hex.replaceAll(' ', ''));
  });

  test('events keep their order; a writer is empty after each frame', () => {
    const writer = new wire.FeedWriter();
    const returned = {
      consumer: 3,
      leaseOrdinal: big,
      entryIndex: big + 3,
      ordinal: 65_535,
      redelivered: true,
      deliveryCount: 12,
      acquiredCount: 15,
    };
    const tell = (visitor: Omit<wire.FeedVisitor, 'opened'>) => {
      visitor.batchApplied(big);
      visitor.result(big, 65_000, 6 as ResultCode, big + 1, big + 2, undefined);
      for (const text of ['', 'ä€'.repeat(500)]) visitor.result(big, 65_001, ResultCode.answered, 0, 0, text);
      visitor.lease(returned);
      visitor.lease(newLease({ consumer: 4, leaseOrdinal: 1, entryIndex: 2 }));
      visitor.consumerCancelled(3);
      visitor.reserveRecalled(4);
      visitor.fenced();
    };
    const expected = recorder();
    for (let round = 1; round <= 3; round++) {
      const before = expected.told.length;
      for (let i = 0; i < 40; i++) tell(writer);
      writer.opened(big, true, [3, 4, 0xffff_ffff]);
      for (let i = 0; i < 40; i++) tell(expected.visitor);
      expected.visitor.opened(big, true, new Set([3, 4, 0xffff_ffff]));
      const head = { feed: big, group: 7, number: round, applied: big + round };
      const frame = writer.take(head);
      expect(writer.bytes).toBe(0);
      expect(wire.decodeFeedHead(frame)).toEqual(head);
      const heard = recorder();
      expect(wire.readFeedEvents(frame, heard.visitor)).toBe(true);
      expect(heard.told).toEqual(expected.told.slice(before));
    }
  });

  test('a lease without acquired deliveries has the bytes that nodes of machine version 4 know', () => {
    const writer = new wire.FeedWriter();
    const head = { feed: 1, group: 2, number: 3, applied: 4 };
    const place = { consumer: 3, leaseOrdinal: 1, entryIndex: 2, ordinal: 5 };
    const lease = newLease({ ...place, redelivered: true, deliveryCount: 4 });
    const bytesOf = (acquired: number) => {
      writer.lease({ ...lease, acquiredCount: acquired });
      return writer.take(head).toString('hex', 24);
    };
    const numbers = '01 03000000 0100000000000000 0200000000000000 05000000 04000000'.replaceAll(' ', '');
    expect(bytesOf(0)).toBe(`03${numbers}`);
    expect(bytesOf(6)).toBe(`07${numbers}06000000`);
  });

  test('a result has its text behind it, and is not told if that is cut', () => {
    const writer = new wire.FeedWriter();
    writer.result(1, 2, ResultCode.answered, 3, 4, '"ä"');
    const frame = writer.take({ feed: 1, group: 2, number: 3, applied: 4 });
    const hex = '02 14 02000000 0100000000000000 0300000000000000 0400000000000000 04000000 22c3a422';
    expect(frame.toString('hex', 24)).toBe(hex.replaceAll(' ', ''));
    for (let length = 25; length <= frame.length; length++) {
      const { told, visitor } = recorder();
      const expected =
        length < frame.length ? [false, []] : [true, [['result', 1, 2, ResultCode.answered, 3, 4, '"ä"']]];
      expect([wire.readFeedEvents(frame.subarray(0, length), visitor), told], `${length}`).toEqual(expected);
    }
  });

  test('a frame that is cut, or has an unknown event, is refused', () => {
    const writer = new wire.FeedWriter();
    writer.lease(newLease({ consumer: 3, leaseOrdinal: 1, entryIndex: 2, ordinal: 3, redelivered: true }));
    writer.opened(1, false, [1, 2]);
    const frame = writer.take({ feed: 1, group: 2, number: 3, applied: 4 });
    const whole = new Set([24, 54, frame.length]);
    for (let length = 24; length <= frame.length; length++)
      expect(wire.readFeedEvents(frame.subarray(0, length), recorder().visitor), `${length}`).toBe(whole.has(length));
    expect(wire.decodeFeedHead(frame.subarray(0, 23))).toBeNull();
    frame[24] = 99;
    expect(wire.readFeedEvents(frame, recorder().visitor)).toBe(false);
  });
});

describe('questions and answers', () => {
  const queries: wire.Query[] = [
    { what: 'messages', request: big, group: 7, entry: big + 1, ordinals: [0, 65_535, 3] },
    { what: 'status', request: big, group: 7, uid: 0xffff_ffff },
  ];

  test.each(queries)('a question for $what', (query) => {
    const frame = wire.encodeQuery(query);
    expect(wire.decodeQuery(frame)).toEqual(query);
    for (let length = 0; length < frame.length; length++)
      expect(wire.decodeQuery(frame.subarray(0, length))).toBeNull();
  });

  test("a queue's state, and a missing queue", () => {
    const status = { uid: 7, ready: 1, unsettled: 2, returning: 0, consumers: 3, bytes: 4 };
    const answers = [
      { status, term: null },
      { status, term: 12 },
      { status: undefined, term: null },
    ];
    for (const answer of answers) {
      const frame = Buffer.concat(wire.encodeStatus(9, answer.status, answer.term));
      expect(wire.decodeAnswerHead(frame)).toEqual({ request: 9, number: 0, state: 'status' });
      expect(wire.decodeStatus(frame)).toEqual(answer);
    }
  });

  test('messages in as many frames as their size needs, whole or in pieces, and deleted ones', () => {
    const large = message('end', [Buffer.from('a'.repeat(90)), Buffer.from('b'.repeat(90))]);
    const views = [message('first'), null, large, message('last')];
    const frames = wire.encodeAnswer(5, views, 100).map((pieces) => Buffer.concat(pieces));
    expect(frames.length).toBeGreaterThan(2);
    const gathered: wire.GatheredMessages = { views: [], before: [] };
    for (const [number, frame] of frames.entries()) {
      const state = number === frames.length - 1 ? 'last' : 'more';
      expect(wire.decodeAnswerHead(frame)).toEqual({ request: 5, number, state });
      expect(wire.readAnswer(frame, gathered)).toBe(true);
    }
    expect(gathered.views.map((view) => (view === null ? null : textOf(view)))).toEqual(
      views.map((view) => (view === null ? null : textOf(view))),
    );
    expect(gathered.views[0]!.flags).toBe(3);
  });

  test('an answer that is cut is refused', () => {
    const frame = Buffer.concat(wire.encodeAnswer(5, [message('body')], 1_000)[0]!);
    for (let length = 14; length < frame.length; length++)
      expect(wire.readAnswer(frame.subarray(0, length), { views: [], before: [] })).toBe(false);
    expect(wire.decodeAnswerHead(frame.subarray(0, 12))).toBeNull();
    frame[13] = 9;
    expect(wire.readAnswer(frame, { views: [], before: [] })).toBe(false);
  });
});
