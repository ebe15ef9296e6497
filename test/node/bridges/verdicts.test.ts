// What the answer of a function means for the two messages of its event.

import { expect, it } from 'vitest';
import type { Answer, Post } from '../../../node/bridges/ports.ts';
import { judge } from '../../../node/bridges/pushes/verdicts.ts';
import { answer } from '../../support/push-world.ts';

const verdictOf = (given: Answer) => judge(given, { post: { needsBody: true } as Post, ids: ['a', 'b'] }, 0);

it.each<[unknown, number[]]>([
  ['', []],
  ['null', []],
  ['"done"', []],
  [{ statusCode: 200 }, []],
  [{ batchItemFailures: null }, []],
  [{ batchItemFailures: [] }, []],
  [{ batchItemFailures: [{ itemIdentifier: 'b' }] }, [1]],
  [{ BatchItemFailures: [{ ItemIdentifier: 'b' }] }, [1]],
  [{ batchItemFailures: [{ itemIdentifier: 'c' }] }, [0, 1]],
  [{ batchItemFailures: [{ id: 'b' }] }, [0, 1]],
  [{ batchItemFailures: [null] }, [0, 1]],
  [{ batchItemFailures: 'b' }, [0, 1]],
  [JSON.stringify('{"batchItemFailures": [{"itemIdentifier": "b"}]}'), [0, 1]],
  [{ errorMessage: 'Task timed out' }, [0, 1]],
  [{ errorMessage: '', sum: 3 }, []],
  [{ errorType: 'ValueError' }, [0, 1]],
  ['{"batchItemFailures": [', [0, 1]],
])('the body %j fails %j', (body, failed) => {
  expect(verdictOf(answer(200, body))).toMatchObject({ kind: 'judged', failed: new Set(failed) });
});

it.each<Answer>([
  answer(200, '', { 'x-amz-function-error': 'Unhandled' }),
  answer(400),
  { kind: 'answered', status: 200, headers: {}, body: null },
])('fails all: %j', (given) => {
  expect(verdictOf(given)).toMatchObject({ kind: 'judged', failed: new Set([0, 1]) });
});

it.each([
  ['Thu, 01 Jan 1970 00:01:00 GMT', 60_000],
  ['soon', 0],
  ['-1', 0],
])('reads Retry-After: %s', (text, waitMilliseconds) => {
  expect(verdictOf(answer(503, '', { 'retry-after': text }))).toMatchObject({ waitMilliseconds, isDoubtful: false });
});

it.each<[number, string, string]>([
  [409, 'ResourceConflictException', 'outage'],
  [500, 'ServiceException:http://internal.amazon.com/coral/', 'outage'],
  [502, 'ResourceNotReadyException', 'outage'],
  [400, 'InvalidParameterValueException', 'outage'],
  [413, 'RequestTooLargeException', 'judged'],
  [400, 'InvalidRequestContentException', 'judged'],
])("treats Lambda's status %i with the error type %s as %s", (status, type, kind) => {
  const verdict = verdictOf(answer(status, '', { 'x-amzn-errortype': type }));
  expect(verdict).toMatchObject(kind === 'outage' ? { kind, isDoubtful: false } : { kind, failed: new Set([0, 1]) });
});
