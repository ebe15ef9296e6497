// A reporter for CI: writes how many tests passed, and what failed with a few lines of its error, as JSON to the file in `TEST_SUMMARY`.
// `.ci/summary.js` prints these files. vitest's own JSON report leaves out the errors of hooks and those outside any test.

import { writeFileSync } from 'node:fs';
import { stripVTControlCharacters } from 'node:util';
import type { Reporter, SerializedError, TestModule } from 'vitest/node';

export interface TestSummary {
  readonly passed: number;
  readonly failures: readonly Failure[];
}

export interface Failure {
  /** File, suites and name. */
  readonly title: string;
  readonly errorLines: readonly string[];
}

/** So many lines are kept at each end of a long message. */
const endLines = 4;
const lineCharactersMax = 200;
/** A line of a stack in a package or in Node.js itself. */
const foreignFrame = /^at .*(node_modules\/|node:)/;

export class SummaryReporter implements Reporter {
  onTestRunEnd(modules: readonly TestModule[], unhandled: readonly SerializedError[]): void {
    const path = process.env.TEST_SUMMARY;
    if (path !== undefined) writeFileSync(path, JSON.stringify(summarize(modules, unhandled)));
  }
}

function summarize(modules: readonly TestModule[], unhandled: readonly SerializedError[]): TestSummary {
  const failures: Failure[] = [];
  const fail = (title: string, errors: readonly SerializedError[]) =>
    failures.push({ title: shorten(title), errorLines: errors.slice(0, 1).flatMap(errorLinesOf) });
  let passed = 0;
  for (const module of modules) {
    const path = module.relativeModuleId;
    const before = failures.length;
    if (module.errors().length > 0) fail(path, module.errors());
    for (const suite of module.children.allSuites())
      if (suite.errors().length > 0) fail(`${path} > ${suite.fullName}`, suite.errors());
    for (const test of module.children.allTests()) {
      const { state, errors } = test.result();
      if (state === 'passed') passed += 1;
      if (state === 'failed') fail(`${path} > ${test.fullName}`, errors);
    }
    if (!module.ok() && failures.length === before) fail(path, []);
  }
  for (const error of unhandled) fail('outside all tests', [error]);
  return { passed, failures };
}

/** The beginning and the end of the message, where a program's output names its error; then the place in our code. */
export function errorLinesOf({ name = 'Error', message, stack = '' }: SerializedError): string[] {
  const lines = ourLines(`${name}: ${message}`);
  const hidden = lines.length - 2 * endLines;
  if (hidden > 1) lines.splice(endLines, hidden, `… ${hidden} lines`);
  const place = ourLines(stack.replace(message, '')).find((line) => line.startsWith('at '));
  return [...lines, ...(place === undefined ? [] : [place])].map(shorten);
}

function ourLines(text: string): string[] {
  const lines = stripVTControlCharacters(text).split('\n');
  return lines.map((line) => line.trim()).filter((line) => line !== '' && !foreignFrame.test(line));
}

const shorten = (text: string): string =>
  text.length > lineCharactersMax ? `${text.slice(0, lineCharactersMax)}…` : text;

// vitest loads a reporter by its file's default export.
export { SummaryReporter as default };
