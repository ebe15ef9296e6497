// All that one connection of STOMP sends, and how: frame by frame or in pieces, and to its end or not.

import { versions } from '../../../node/doors/stomp/frames.ts';
import type { Dice } from '../dice.ts';
import type { OpenWire } from '../wires.ts';
import { Caller } from './caller.ts';
import { commands, describeFrame, type Frame, Generator, type Terms } from './frames.ts';

export interface Talk {
  /** From 0 on. */
  readonly node: number;
  /** The client waits for the node after each of these. */
  readonly pieces: readonly (readonly Frame[])[];
  /** The client sends these last, and closes its socket without waiting for an answer. */
  readonly last: readonly Frame[];
  readonly patienceMilliseconds: number;
  /** False: the client reads nothing after its `pieces`. */
  readonly readsOn: boolean;
}

/** What `Caller.seen` must have after some talks, or they have not come far. */
export const depths = ['CONNECTED', 'MESSAGE', 'RECEIPT', 'ERROR', ...commands.filter((one) => one !== 'DISCONNECT')];

const framesMax = 30;

export const framesOf = ({ pieces, last }: Talk): Frame[] => [...pieces.flat(), ...last];

export const describeTalk = ({ node, pieces, last }: Talk): string =>
  `at ${node + 1}: ${[...pieces, last].map((frames) => frames.slice(0, framesMax).map(describeFrame).join(' ')).join(' ~ ')}`;

export function createTalk(dice: Dice, more: Pick<Terms, 'queuesMax'> & Partial<Terms>): Talk {
  const generator = new Generator({
    dice,
    version: dice.pick(versions),
    oddness: dice.pick([0, 0.01, 0.03, 0.1]),
    ...more,
  });
  const first = dice.chance(0.97) ? dice.pick(['CONNECT', 'STOMP'] as const) : dice.pick(commands);
  const frames = [generator.next(first), ...dice.some(framesMax, () => generator.next())];
  if (dice.chance(0.25)) {
    const at = dice.below(frames.length);
    const bytes = dice.damage(frames[at]!.bytes, 0);
    frames[at] = { ...frames[at]!, bytes, isWhole: false };
    // The socket closes within a frame that is cut.
    if (dice.chance(0.5)) frames.length = at + 1;
  }
  const broken = frames.findIndex(({ isWhole }) => !isWhole);
  const awaited = dice.chance(0.6) ? frames.length : dice.below(frames.length);
  const last = frames.splice(broken < 0 ? awaited : Math.min(broken, awaited));
  const joinedShare = dice.pick([0, 0, 0.5, 0.9]);
  const pieces: Frame[][] = [];
  for (const frame of frames)
    if (pieces.length > 0 && dice.chance(joinedShare)) pieces.at(-1)!.push(frame);
    else pieces.push([frame]);
  const node = dice.pick([0, 0, 0, 1, 2]);
  return { node, pieces, last, patienceMilliseconds: dice.pick([0, 0, 1, 5, 30]), readsOn: dice.chance(0.7) };
}

/** Returns `Caller.seen`. Rejects if an answer has a fault. */
export async function talk({ pieces, last, patienceMilliseconds, readsOn }: Talk, open: OpenWire): Promise<string[]> {
  const caller = new Caller(open);
  for (const frames of pieces) if (!caller.isEnded && caller.fault === null) await caller.send(frames);
  if (!readsOn) caller.stopReading();
  await caller.sendAndLeave(last, patienceMilliseconds);
  return [...caller.seen];
}
