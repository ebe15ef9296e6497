// The structures of ordered groups, compared with plain arrays, at the sizes at which they grow and shrink.

import { describe, expect, it } from 'vitest';
import { ByteReader, ByteWriter, type Steps } from '../../../../cluster/machine/bytes.ts';
import { Sections } from '../../../../cluster/machine/images.ts';
import { LiveCounts } from '../../../../cluster/machine/messages/live.ts';
import { Expirations } from '../../../../cluster/machine/queue/expirations.ts';
import { type Holder, MessageGroups } from '../../../../cluster/machine/queue/message-groups.ts';
import { randomFrom } from '../shard/random.ts';

interface Message {
  readonly index: number;
  readonly ordinal: number;
  readonly group: number;
  holder: Holder | null;
  history: number;
}

const noQueue = { expirations: null };

function taken(groups: MessageGroups<Holder>): Sections {
  const sections = new Sections(new ByteWriter(16));
  groups.capture(sections);
  sections.close();
  return sections;
}

/** Writes an image in small pieces; `between` is called between them. */
function finish(image: Sections, between: () => void = () => {}): Buffer {
  const writer = new ByteWriter(16);
  const pieces: Buffer[] = [];
  for (let more = true; more; pieces.push(...writer.pieces())) {
    more = !image.write(writer, 5_000);
    between();
  }
  return Buffer.concat(pieces);
}

/** Runs all steps without a pause. */
function atOnce(steps: Steps): void {
  while (steps.next().done !== true);
}

function restored(bytes: Buffer, messages: readonly Message[]): MessageGroups<Holder> {
  const groups = new MessageGroups<Holder>(noQueue);
  atOnce(groups.restore(new ByteReader(bytes), new LiveCounts()));
  for (const { holder, index, ordinal } of messages) if (holder !== null) groups.rejoin(holder, index, ordinal);
  return groups;
}

/** The present message of `groups`, as a text. */
const present = ({ index, ordinal, bytes, history }: MessageGroups<Holder>) =>
  `${index}.${ordinal} ${bytes} ${history}`;

/** The rules of message groups, written with plain arrays. */
class PlainGroups {
  messages: Message[] = [];

  mayHave(holder: Holder | null, message: Message): boolean {
    const others = this.messages.filter(({ group }) => group === message.group);
    const out = others.filter((other) => other.holder !== null);
    if (others.find((other) => other.holder === null) !== message) return false;
    return out.every(
      (other) => other.holder === holder && this.messages.indexOf(other) < this.messages.indexOf(message),
    );
  }

  firstFor(holder: Holder | null): Message | undefined {
    return this.messages.find((message) => message.holder === null && this.mayHave(holder, message));
  }
}

function compare(seed: number, steps: number, groupCount: number, burst: number): void {
  const random = randomFrom(seed);
  const plain = new PlainGroups();
  let groups = new MessageGroups<Holder>(noQueue);
  const holders = Array.from({ length: 4 }, () => ({ waiting: false }));
  let index = 2 ** 33;
  for (let step = 0; step < steps; step++) {
    const dice = random(12);
    const holder = holders[random(holders.length)]!;
    if (dice < 3) {
      for (let count = random(burst); count > 0; count--) {
        const group = 1 + random(groupCount) * 2 ** 31;
        const message = { index: (index += random(3)), ordinal: ++index & 0xffff, group, holder: null, history: 0 };
        plain.messages.push(message);
        groups.push(message.index, message.ordinal, group % 1000, group, 0);
      }
    } else if (dice < 7) {
      for (let count = random(burst); count > 0; count--) {
        const expected = plain.firstFor(holder);
        const isThere = groups.seekFor(holder);
        if (isThere !== (expected !== undefined)) expect(isThere, `seed ${seed}, step ${step}`).toBe(!isThere);
        if (expected === undefined) break;
        const { index: at, ordinal, group, history } = expected;
        const text = `${at}.${ordinal} ${group % 1000} ${history}`;
        if (present(groups) !== text) expect(present(groups), `seed ${seed}, step ${step}`).toBe(text);
        groups.lend(holder);
        expected.holder = holder;
      }
    } else if (dice < 10) {
      const out = plain.messages.filter((message) => message.holder !== null);
      for (let count = random(burst); count > 0 && out.length > 0; count--) {
        const [message] = out.splice(random(3) === 0 ? random(out.length) : 0, 1) as [Message];
        if (random(3) > 0) {
          groups.settle(message.index, message.ordinal);
          plain.messages.splice(plain.messages.indexOf(message), 1);
        } else {
          message.history++;
          message.holder = null;
          expect(groups.giveBack(message.index, message.ordinal, message.history, 0)).toBe(true);
        }
      }
    } else if (dice === 10) {
      holder.waiting = !holder.waiting;
      groups.noteWaiting(holder);
    } else if (groups.length > 0) {
      groups.seekFirst();
      groups.shift();
      plain.messages.splice(
        plain.messages.findIndex((message) => message.holder === null),
        1,
      );
    }
    groups.validate();
    const ready = plain.messages.filter((message) => message.holder === null);
    expect([groups.size, groups.length]).toEqual([plain.messages.length, ready.length]);
    const awaited = ready.find((message) =>
      holders.some((each) => {
        const isHeld = plain.messages.some((other) => other.group === message.group && other.holder === each);
        return each.waiting && isHeld && plain.mayHave(each, message);
      }),
    );
    const awaiting = plain.messages.find((other) => other.group === awaited?.group && other.holder !== null)?.holder;
    expect(groups.awaiting).toBe(awaiting ?? null);
    if (random(20) > 0) continue;

    const bytes = finish(taken(groups));
    groups = restored(bytes, plain.messages);
    groups.validate();
    expect(finish(taken(groups)).equals(bytes)).toBe(true);
    const places = [...groups.places()].map((place) => `${place.index}.${place.ordinal}`);
    expect(places).toEqual(ready.map((message) => `${message.index}.${message.ordinal}`));
  }
}

describe('groups', () => {
  it.each([
    [1, 300, 3, 12],
    [2, 200, 40, 40],
    [3, 40, 500, 700],
  ])('hand out the same messages as plain arrays: seed %i', (seed, steps, groupCount, burst) => {
    compare(seed, steps, groupCount, burst);
  });

  it('stay unchanged in an image, whatever happens before it is written', () => {
    const random = randomFrom(5);
    const groups = new MessageGroups<Holder>(noQueue);
    const holder = { waiting: false };
    let next = 1;
    const change = () => {
      for (let count = 0; count < 400; count++) groups.push(next, 0, 1, 1 + (next++ % 300), 0);
      const out: number[] = [];
      for (let count = 0; count < 380 && groups.seekFor(holder); count++) {
        out.push(groups.index);
        groups.lend(holder);
      }
      for (const index of out)
        if (random(3) === 0) groups.giveBack(index, 0, 1, 2);
        else groups.settle(index, 0);
    };
    for (let i = 0; i < 30; i++) change();
    for (let i = 0; i < 10; i++) {
      const expected = finish(taken(groups));
      expect(finish(taken(groups), change).equals(expected)).toBe(true);
    }
  });

  it('take little memory when few messages of many are left', () => {
    const groups = new MessageGroups<Holder>(noQueue);
    const holder = { waiting: false };
    const count = 100_000;
    for (let index = 1; index <= count; index++) groups.push(index, 0, 1, 1 + (index % 10), 0);
    for (let index = 1; index <= count; index++) {
      groups.seekFor(holder);
      groups.lend(holder);
    }
    for (let index = 1; index <= count; index++) if (index % 500 > 0) groups.settle(index, 0);
    expect(groups.size).toBe(count / 500);
    groups.validate();
    const bytes = finish(taken(groups)).length;
    expect(bytes).toBe(4 + (count / 500) * 28);
    expect(groups.capacity).toBeLessThanOrEqual(4 * groups.size + 4096);
  });

  it('expire in any order, and only while they are ready', () => {
    const expirations = new Expirations();
    const groups = new MessageGroups<Holder>({ expirations });
    const holder = { waiting: false };
    for (const [index, due] of [500, 300, 400, 100].entries()) {
      expirations.add(1 + index, 0, due);
      groups.push(1 + index, 0, 1, 1 + (index % 2), 0);
    }
    groups.seekFor(holder);
    groups.lend(holder);
    const expired: number[] = [];
    for (; groups.length > 0; groups.shift()) {
      groups.seekExpiring();
      expired.push(groups.expires);
      groups.validate();
    }
    expect([expired, groups.expires]).toEqual([[100, 300, 400], Number.POSITIVE_INFINITY]);
    groups.giveBack(1, 0, 1, 0);
    expect(groups.expires).toBe(500);
  });

  it('belong to nobody after a receive, until its messages have left', () => {
    const groups = new MessageGroups<Holder>(noQueue);
    for (let index = 1; index <= 4; index++) groups.push(index, 0, 1, 7, 0);
    const [first, second] = [{ waiting: false }, { waiting: false }];
    for (let count = 0; count < 2; count++) {
      expect(groups.seekFor(first)).toBe(true);
      groups.lend(first);
    }
    groups.close(first);
    expect([first, second].map((holder) => groups.seekFor(holder))).toEqual([false, false]);
    groups.settle(1, 0);
    expect(groups.seekFor(second)).toBe(false);
    groups.giveBack(2, 0, 1, 0);
    expect([groups.seekFor(second), groups.index]).toEqual([true, 2]);
    groups.validate();
  });
});
