// Random selectors and messages give the same result as on Apache Artemis, whose own filter judges them in one run of Java.

import { execFileSync } from 'node:child_process';
import { beforeAll, describe, expect, test } from 'vitest';
import { ReceivedMessage } from '../../node/message/amqp10/received.ts';
import { StoredSections, storeParts } from '../../node/message/amqp10/stored.ts';
import { jmsSelector, Subject } from '../../node/message/filters/selector.ts';
import { testSeed } from '../support/seed.ts';
import { randomMessage, randomSelector } from './artemis/random-selectors.ts';
import { isMissing } from './programs.ts';
import { jarsOf, java, printed } from './redis-clients.ts';

const hasNoArtemis = isMissing('Artemis', {
  command: 'javap',
  args: [...jarsOf('artemis'), 'org.apache.activemq.artemis.core.filter.impl.FilterImpl'],
});

const limits = { sectionsBytesMax: 4096, valuesMax: 100 };
const receive = (bytes: Buffer) => new StoredSections(storeParts(new ReceivedMessage(bytes, 0, bytes.length, limits)));

/** Returns `refused`, or 1 or 0 for each message. */
function judge(text: string, subjects: readonly Subject[]): string {
  const selector = jmsSelector(text, { bytesMax: 4096, depthMax: 64 });
  return typeof selector === 'string' ? 'refused' : subjects.map((subject) => +selector.selects(subject)).join('');
}

describe.skipIf(hasNoArtemis)(`random selectors (SEED=${testSeed})`, () => {
  const encoded = Array.from({ length: 48 }, randomMessage);
  const texts = Array.from({ length: 6000 }, randomSelector);
  const subjects = encoded.map((bytes) => new Subject(receive(bytes)));
  let lines: string[];

  beforeAll(() => {
    const input = [
      ...encoded.map((bytes) => `message ${bytes.toString('hex')}`),
      ...texts.map((text) => `selector ${Buffer.from(text).toString('hex')}`),
    ].join('\n');
    const { command, args } = java('artemis', 'Selectors.java');
    lines = execFileSync(command, args, { input, encoding: 'utf8', stdio: 'pipe', timeout: 60_000 }).split('\n');
  });

  test('Warren refuses the same selectors as Artemis, and selects the same messages', () => {
    const verdicts = printed(lines, 'verdict');
    const differences = texts
      .map((text, index) => ({ text, artemis: verdicts[index], warren: judge(text, subjects) }))
      .filter(({ artemis, warren }) => artemis !== warren)
      .sort((one, other) => one.text.length - other.text.length);
    expect(differences.slice(0, 10)).toEqual([]);
    expect(verdicts.filter((verdict) => /01|10/.test(verdict)).length).toBeGreaterThan(texts.length / 2);
    expect(verdicts.filter((verdict) => verdict === 'refused').length).toBeGreaterThan(texts.length / 50);
  });

  test.each([
    ['JMSMessageID', 'message-id'],
    ['JMSCorrelationID', 'correlation-id'],
  ])('%s equals the id that Qpid JMS shows', (field, label) => {
    const conditions = printed(lines, label).map((id) => (id === 'null' ? `${field} IS NULL` : `${field} = '${id}'`));
    expect(conditions).toHaveLength(subjects.length);
    expect(conditions.filter((text, index) => judge(text, [subjects[index]!]) !== '1')).toEqual([]);
  });
});
