// Questions between nodes: each node answers, or is reported missing with the reason, whatever happens to nodes and links meanwhile.

import { describe, expect, test } from 'vitest';
import { type Answers, type ClusterLimits, defaultLimits } from '../../../cluster/index.ts';
import type { QuestionOptions } from '../../../cluster/options.ts';
import type { Peers } from '../../../cluster/peers/peers.ts';
import { decodeQuestion, type QuestionFrame } from '../../../cluster/questions/question-wire.ts';
import { Questions } from '../../../cluster/questions/questions.ts';
import { unexpected } from '../../support/bulkhead.ts';
import { createMemoryClock } from '../../support/memory-clock.ts';
import { MemoryCluster } from '../../support/memory-cluster.ts';

const never = new Promise<never>(() => {});

async function started(seed: number, limits: Partial<ClusterLimits> = {}) {
  const cluster = new MemoryCluster(3, seed, limits);
  await cluster.start();
  await cluster.clock.run(500);
  return cluster;
}

/** Asks through a node; `after` runs once the question is in flight. Also returns the time of the answer. */
async function ask(
  cluster: MemoryCluster,
  node: number,
  name: string,
  options: { body?: unknown; milliseconds?: number; nodes?: number[]; after?: () => void } = {},
) {
  const { body = null, milliseconds = 2_000, nodes, after } = options;
  let answers: Answers | undefined;
  const begun = cluster.clock.now();
  void cluster
    .node(node)
    .cluster.ask(name, body, { milliseconds, ...(nodes === undefined ? {} : { nodes }) })
    .then((told) => {
      answers = told;
    });
  after?.();
  expect(await cluster.until(() => answers !== undefined, milliseconds + 200)).toBe(true);
  return { ...answers!, milliseconds: cluster.clock.now() - begun };
}

/** Every node answers `who` with its number and the question's body. */
function answerWho(cluster: MemoryCluster, nodes = [1, 2, 3]): void {
  for (const node of nodes) cluster.node(node).cluster.answer('who', (body) => ({ node, body }));
}
const answersOf = (nodes: readonly number[], body: unknown = null) =>
  nodes.map((node) => ({ node, value: { node, body } }));
const notUnderstood = (cluster: MemoryCluster) =>
  cluster.nodes.flatMap(({ logs }) => logs.filter(({ event }) => event === 'cannot decode a frame from a peer'));

describe('a question to all nodes', () => {
  test('is answered by each, the asking one included, in a few round trips', async () => {
    const cluster = await started(901);
    answerWho(cluster);
    const body = { text: 'käse', list: [1, { deep: null }] };
    const { answers, missing, milliseconds } = await ask(cluster, 2, 'who', { body });
    expect(answers).toEqual(answersOf([1, 2, 3], body));
    expect(missing).toEqual([]);
    expect(milliseconds).toBeLessThan(20);
    expect((await ask(cluster, 2, 'who', { nodes: [3] })).answers).toEqual(answersOf([3]));
  });

  test('reports a node that is down, at once', async () => {
    const cluster = await started(902);
    answerWho(cluster);
    cluster.kill(3);
    await cluster.clock.run(1_000);
    const { answers, missing, milliseconds } = await ask(cluster, 1, 'who');
    expect(answers).toEqual(answersOf([1, 2]));
    expect(missing).toEqual([{ node: 3, reason: 'unreachable' }]);
    expect(milliseconds).toBeLessThan(20);
  });

  test('reports a node that dies before it answers, long before the timeout', async () => {
    const cluster = await started(903);
    answerWho(cluster, [1, 2]);
    cluster.node(3).cluster.answer('who', () => never);
    const { answers, missing, milliseconds } = await ask(cluster, 1, 'who', {
      milliseconds: 20_000,
      after: () => cluster.clock.after(100, () => cluster.kill(3)),
    });
    expect(answers).toEqual(answersOf([1, 2]));
    expect(missing).toEqual([{ node: 3, reason: 'unreachable' }]);
    expect(milliseconds).toBeLessThan(300);
  });

  test('reports slow nodes at the timeout: a paused one, one with a slow answer, the asking one', async () => {
    const cluster = await started(904);
    for (const node of [1, 2, 3]) cluster.node(node).cluster.answer('slow', () => never);
    cluster.pause(3);
    const { answers, missing, milliseconds } = await ask(cluster, 1, 'slow', { milliseconds: 300 });
    expect(answers).toEqual([]);
    expect(missing).toEqual([1, 2, 3].map((node) => ({ node, reason: 'slow' })));
    expect(milliseconds).toBeGreaterThanOrEqual(300);
    expect(milliseconds).toBeLessThan(400);
  });

  test('reports nodes that do not know it, and those that fail; their log says why', async () => {
    const cluster = await started(905);
    const failures: unknown[] = [];
    cluster.onFailed = (...failure) => failures.push(failure);
    cluster.node(2).cluster.answer('new', () => {
      throw new Error('out of order');
    });
    cluster.node(3).cluster.answer('new', async () => 'fine');
    const { answers, missing } = await ask(cluster, 1, 'new');
    expect(answers).toEqual([{ node: 3, value: 'fine' }]);
    expect(missing).toEqual([
      { node: 1, reason: 'older' },
      { node: 2, reason: 'failed' },
    ]);
    expect(failures).toEqual([['questions', new Error('out of order'), { question: 'new' }]]);
  });

  test('never sends a frame to a node of a release without questions', async () => {
    const cluster = await started(906);
    cluster.kill(3);
    cluster.node(3).answersNoQuestions = true;
    await cluster.restart(3);
    answerWho(cluster);
    // Questions are not sent to a node that has only just connected, and has not announced its features.
    await cluster.until(() => cluster.node(1).cluster.status().nodes[2]!.up, 5_000);
    for (let i = 0; i < 5; i++) {
      const { answers, missing } = await ask(cluster, 1, 'who');
      expect(answers).toEqual(answersOf([1, 2]));
      expect(missing).toEqual([{ node: 3, reason: 'older' }]);
      await cluster.clock.run(100);
    }
    expect(notUnderstood(cluster)).toEqual([]);
    cluster.kill(3);
    cluster.node(3).answersNoQuestions = false;
    await cluster.restart(3);
    answerWho(cluster, [3]);
    await cluster.clock.run(1_000);
    expect((await ask(cluster, 1, 'who')).answers).toEqual(answersOf([1, 2, 3]));
  });

  for (const how of ['reset', 'drop'] as const)
    test(`reaches a node by a relay when the link to it fails (${how}), also in the middle of an answer`, async () => {
      const cluster = await started(907);
      const text = 'x'.repeat(1_000_000);
      for (const node of [1, 2, 3]) cluster.node(node).cluster.answer('long', () => text);
      const cut = () => cluster.network.partition('n1', 'n3', how);
      const first = await ask(cluster, 1, 'long', { after: () => cluster.clock.after(2, cut) });
      expect(first.answers.map(({ node, value }) => [node, value === text])).toEqual(
        [1, 2, 3].map((node) => [node, true]),
      );
      await cluster.clock.run(1_000);
      expect((await ask(cluster, 1, 'long')).missing).toEqual([]);
    });

  test('reports a node that is cut off from all others; that one hears only itself', async () => {
    const cluster = await started(908);
    answerWho(cluster);
    cluster.node(3).cluster.isolate(true);
    await cluster.clock.run(1_000);
    expect((await ask(cluster, 1, 'who')).missing).toEqual([{ node: 3, reason: 'unreachable' }]);
    const alone = await ask(cluster, 3, 'who');
    expect(alone.answers).toEqual(answersOf([3]));
    expect(alone.missing.map(({ node }) => node)).toEqual([1, 2]);
  });
});

/** Two nodes without a network: `carry` decides what happens to each frame. */
function pair(carry: (frame: QuestionFrame) => boolean, limits: Partial<QuestionOptions> = {}) {
  const clock = createMemoryClock();
  const create = (node: number, other: () => Questions) =>
    new Questions({
      node,
      incarnation: 7,
      limits: { ...defaultLimits.questions, ...limits },
      clock,
      peers: { get: () => peer, all: () => [peer] } as unknown as Peers,
      report: () => {},
      failed: (_work, error) => unexpected(error),
      isOn: true,
      via: (to) => to,
      post: (_to, _lane, kind, pieces) => {
        const frame = Buffer.concat(pieces);
        if (carry(decodeQuestion(frame)!)) clock.after(1, () => expect(other().frame(node, kind, frame)).toBe(true));
        return true;
      },
    });
  const peer = { incarnation: 0, status: { answersQuestions: true } };
  const asking: Questions = create(1, () => answering);
  const answering: Questions = create(2, () => asking);
  const ask = async (name: string): Promise<Answers> => {
    let answers: Answers | undefined;
    void asking.ask(name, null, { milliseconds: 60_000, nodes: [2] }).then((told) => {
      answers = told;
    });
    for (let i = 0; i < 2_000 && answers === undefined; i++) {
      await clock.run(50);
      asking.tick();
      answering.tick();
    }
    return answers!;
  };
  return { clock, answering, ask };
}

describe('an answer', () => {
  const rows = Array.from({ length: 5_000 }, (_, i) => `row ${i} é`);

  test('that is long comes in pieces, each after the previous one has arrived', async () => {
    const steps: string[] = [];
    const carry = (frame: QuestionFrame) => {
      steps.push(frame.step);
      if (frame.step === 'piece') expect(frame.bytes.length).toBeLessThanOrEqual(4_096);
      return true;
    };
    const { answering, ask } = pair(carry, { pieceBytes: 4_096 });
    answering.answer('rows', () => rows);
    expect(await ask('rows')).toEqual({ answers: [{ node: 2, value: rows }], missing: [] });
    const pieces = Math.ceil(Buffer.byteLength(JSON.stringify(rows)) / 4_096);
    expect(steps).toEqual(['ask', ...Array.from({ length: 2 * pieces }, (_, i) => (i % 2 === 0 ? 'piece' : 'next'))]);
  });

  test('arrives, and is computed once, though every third frame is lost', async () => {
    let sent = 0;
    let asked = 0;
    const { answering, ask } = pair(() => ++sent % 3 !== 1, { pieceBytes: 4_096 });
    answering.answer('rows', () => {
      asked++;
      return rows;
    });
    expect(await ask('rows')).toEqual({ answers: [{ node: 2, value: rows }], missing: [] });
    expect(asked).toBe(1);
  });

  test('waits for its turn when a node asks more questions at a time than another one allows', async () => {
    let atOnce = 0;
    let atOnceMax = 0;
    const { clock, answering, ask } = pair(() => true, { questionsMax: 4 });
    answering.answer('busy', async () => {
      atOnceMax = Math.max(atOnceMax, ++atOnce);
      await new Promise<void>((resolve) => clock.after(5, resolve));
      atOnce--;
      return 'done';
    });
    const all = await Promise.all(Array.from({ length: 20 }, () => ask('busy')));
    expect(all.flatMap(({ answers }) => answers).length).toBe(20);
    expect(atOnceMax).toBe(4);
  });

  test('over the limit fails with that reason', async () => {
    const cluster = await started(912, { questions: { ...defaultLimits.questions, answerBytesMax: 10_000 } });
    for (const node of [1, 2]) cluster.node(node).cluster.answer('long', () => 'x'.repeat(10_000));
    const { answers, missing } = await ask(cluster, 1, 'long', { nodes: [1, 2] });
    expect(answers).toEqual([]);
    expect(missing).toEqual([1, 2].map((node) => ({ node, reason: 'tooLarge' })));
  });
});

test('a question that is too large, or answered already, is an error of its caller', async () => {
  const cluster = await started(931);
  const { cluster: node } = cluster.node(1);
  await expect(node.ask('who', 'x'.repeat(100_000), { milliseconds: 100 })).rejects.toThrow(
    "the internal RPC request 'who' is too large: 100002 bytes, and the limit is 65536",
  );
  node.answer('who', () => 1);
  expect(() => node.answer('who', () => 2)).toThrow('RPC who already has a handler');
});
