// Generated requests for the HTTP door, SQS and SNS: valid ones for every route and operation, then spoilt ones. None may cause an internal error,
// hold a node or take much memory, and what they store stays readable.

import { beforeAll, describe, expect, test } from 'vitest';
import { useSubscriber } from '../interop/sqs/subscriber.ts';
import { createMemoryRandom } from '../support/memory-random.ts';
import { testSeed } from '../support/seed.ts';
import { afterwards } from './afterwards.ts';
import { useBench } from './bench.ts';
import type { Sample } from './http-samples.ts';
import { type Generated, HttpSender } from './http-sender.ts';
import type { WireAnswer } from './http-wire.ts';
import { pick } from './json-trees.ts';

const subscriber = await useSubscriber();
const bench = useBench({ 'audit.bytes.max': '8MiB', 'bridges.allow': subscriber.host });
let sender: HttpSender;
beforeAll(async () => {
  sender = new HttpSender(bench(), subscriber);
  await sender.prepare();
});

const atOnce = 10;
const isSuccess = ({ status }: WireAnswer) => status >= 200 && status < 300;
const shareOf = (answers: readonly WireAnswer[], fits: (answer: WireAnswer) => boolean) =>
  answers.filter(fits).length / answers.length;

/** Sends `count` requests, `together` at a time. */
async function sendMany(count: number, together: number, make: (number: number) => Promise<Generated>) {
  const answers: WireAnswer[] = [];
  while (answers.length < count) {
    const requests: Generated[] = [];
    while (requests.length < together && answers.length + requests.length < count)
      requests.push(await make(answers.length + requests.length));
    answers.push(...(await sender.send(requests)));
    await sender.restoreDeleted();
  }
  return answers;
}

describe.each([
  { door: 'HTTP', odd: 300, scaled: 24, damaged: 60 },
  { door: 'SQS', odd: 160, scaled: 16, damaged: 30 },
  { door: 'SNS', odd: 160, scaled: 16, damaged: 30 },
] as const)('$door', ({ door, ...rounds }) => {
  /** Each test draws its own numbers. Half of its draws are among the samples that are no GET, which have most of the checks. */
  function draws(salt: number) {
    const random = createMemoryRandom(testSeed * 8 + salt);
    const all = sender.samples[door];
    const pools = [all, all.filter(({ name }) => !name.startsWith('GET'))];
    return { random, sample: (): Sample => pick(random, pick(random, pools)) };
  }

  test('nine of ten samples succeed as they are', async () => {
    const failures: string[] = [];
    for (const sample of sender.samples[door]) {
      let answer: WireAnswer | undefined;
      const attempt = async () => {
        [answer] = await sendMany(1, 1, () => sender.valid(sample));
        // An election may be in progress. A failed health check has no such header.
        return /^retry-after:/im.test(answer!.head) || answer!.body.includes('ServiceUnavailable');
      };
      await expect.poll(attempt, { message: sample.name }).toBe(false);
      if (!isSuccess(answer!)) failures.push(`${sample.name}: ${answer!.status} ${answer!.body}`);
    }
    // Some of HTTP and SQS name a connection, a task or a provider that does not exist.
    expect(failures.length, failures.join('\n')).toBeLessThanOrEqual(
      door === 'SNS' ? 0 : sender.samples[door].length / 10,
    );
  });

  test('odd values and names harm no node', async () => {
    const { random, sample } = draws(1);
    const answers = await sendMany(rounds.odd, atOnce, () => sender.odd(random, sample()));
    expect(shareOf(answers, isSuccess)).toBeGreaterThan(0.1);
    expect(shareOf(answers, ({ status }) => status === 400)).toBeGreaterThan(0.1);
  });

  test('huge lists, objects, texts and patterns harm no node', async () => {
    const { random, sample } = draws(2);
    const answers = await sendMany(rounds.scaled, 1, () => sender.scaled(random, sample(), door));
    expect(shareOf(answers, ({ status }) => [200, 201, 204, 400, 404, 413].includes(status))).toBeGreaterThan(0.5);
  });

  test('wrong lengths and cut requests harm no node', async () => {
    const { random, sample } = draws(3);
    const answers = await sendMany(rounds.damaged, atOnce, () => sender.damaged(random, sample()));
    expect(shareOf(answers, ({ status }) => status === 400)).toBeGreaterThan(0);
  });

  test.each(['rightless', 'stranger'] as const)('requests of the %s change nothing', async (who) => {
    const { random } = draws(4);
    const samples = sender.samples[door];
    const answers = await sendMany(samples.length, 5 * atOnce, (at) =>
      random.integer(2) === 0 ? sender.valid(samples[at]!, who) : sender.odd(random, samples[at]!, who),
    );
    const allowed = samples.filter((_, at) => isSuccess(answers[at]!)).map(({ name }) => name);
    expect(
      allowed.filter((name) => !/^(GET|ListQueues|ListTopics|ListSubscriptions$|POST \/ui\/session)/.test(name)),
    ).toEqual([]);
  });
});

test('requests without a majority harm no node, and store no message', async () => {
  const requests: Generated[] = [];
  // The bench lets requests wait for two seconds.
  for (const sample of Object.values(sender.samples).flat())
    requests.push({ ...(await sender.valid(sample)), hangUpMilliseconds: 2_500 });
  await bench().withoutMajority(async () => {
    const answers = await sender.send(requests);
    const stored = requests.filter(
      ({ sample }, at) => /^(POST .*\/messages|SendMessage by|Publish$)/.test(sample.name) && isSuccess(answers[at]!),
    );
    expect(stored.map(({ sample }) => sample.name)).toEqual([]);
  });
});

test('all doors read what was stored, also from snapshots after a restart', () => afterwards(bench()));
