// Nodes tell each other which passwords were right, so that nobody else can use it.

import { describe, expect, it } from 'vitest';
import { createClock } from '../../../cluster/os/clock.ts';
import { KnownPasswords } from '../../../node/access/known-passwords.ts';
import { PasswordExchange } from '../../../node/access/password-exchange.ts';

const stored = { algorithm: 'scrypt', hash: 'h', scram: null };
const clock = createClock();

/** Nodes that ask each other; `wire` has all that would travel. */
function world() {
  const answers = new Map<number, (body: unknown) => unknown>();
  const wire: string[] = [];
  const exchanges: PasswordExchange[] = [];
  const start = (node: number, madeAt: number, secret = 'secret') => {
    const known = new KnownPasswords(madeAt);
    const cluster = {
      node,
      metadata: { nodes: () => [1, 2, 3].map((other) => ({ node: other })) },
      answer: (_: string, answer: (body: unknown) => unknown) => answers.set(node, answer),
      ask: async (_: string, body: unknown, { nodes }: { nodes: readonly number[] }) => {
        const answer = answers.get(nodes[0]!);
        if (answer === undefined) return { answers: [], missing: [] };
        const value = JSON.stringify(await answer(JSON.parse(JSON.stringify(body))));
        wire.push(JSON.stringify(body), value);
        return { answers: [{ node: nodes[0]!, value: JSON.parse(value) }], missing: [] };
      },
    };
    const exchange = new PasswordExchange(cluster as never, clock, known, secret);
    exchanges.push(exchange);
    exchange.start();
    const knows = (user: string, password = 'p') => known.isRight(known.proofOf(user, password, stored));
    const learn = (user: string) => known.addRight([known.proofOf(user, 'p', stored)]);
    return { known, knows, learn };
  };
  const stop = () => {
    for (const exchange of exchanges) exchange.stop();
  };
  return { start, stop, wire };
}

describe('a password that one node has checked', () => {
  it('is known to all at once, and to nodes that start later', async () => {
    const { start, stop, wire } = world();
    const [first, second] = [start(1, 100), start(2, 200)];
    await expect.poll(() => second.known.key.value).toBe(first.known.key.value);
    first.learn('ann');
    second.learn('bob');
    await expect.poll(() => [second.knows('ann'), first.knows('bob')]).toEqual([true, true]);
    const third = start(3, 300);
    await expect.poll(() => [third.knows('ann'), third.knows('bob')]).toEqual([true, true]);
    expect([third.knows('ann', 'q'), third.knows('cid')]).toEqual([false, false]);
    // What travels shows neither the key nor a proof.
    const { key } = first.known;
    expect(wire.join()).not.toContain(key.value);
    expect(wire.join()).not.toContain(first.known.proofOf('ann', 'p', stored));
    stop();
  });

  it('is told to no process without the secret of the cluster', async () => {
    const { start, stop } = world();
    const first = start(1, 100);
    first.learn('ann');
    const stranger = start(2, 200, 'another');
    await new Promise((resolve) => setTimeout(resolve, 100));
    expect(stranger.known.key.value).not.toBe(first.known.key.value);
    expect(stranger.knows('ann')).toBe(false);
    stop();
  });

  it('is forgotten when it changes, and after many others', () => {
    const known = new KnownPasswords(0);
    const proof = known.proofOf('ann', 'p', stored);
    known.addRight([proof]);
    expect(known.isRight(proof)).toBe(true);
    expect(known.proofOf('ann', 'p', { ...stored, hash: 'other' })).not.toBe(proof);
    const others = Array.from({ length: 120_000 }, (_, i) => `${i}`);
    for (let at = 0; at < others.length; at += 5_000) known.addRight(others.slice(at, at + 5_000));
    expect(known.isRight(proof)).toBe(false);
    const { proofs, last } = known.after(0, 10);
    expect(proofs).toHaveLength(10);
    expect(known.after(last, 1).proofs[0]).toBe(`${Number(proofs[9]) + 1}`);
    expect(known.after(120_001, 10)).toEqual({ proofs: [], last: 120_001 });
  });
});
