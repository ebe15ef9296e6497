// A reporter for CI: writes how many tests passed, and what failed with the first lines of its error, as JSON to the file in `TEST_SUMMARY`.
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

const errorLinesMax = 4;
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
    failures.push({ title: shorten(title), errorLines: errors.slice(0, 1).flatMap(firstLines) });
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

function firstLines(error: SerializedError): string[] {
  const lines = stripVTControlCharacters(error.stack ?? error.message).split('\n');
  const ours = lines.map((line) => line.trim()).filter((line) => line !== '' && !foreignFrame.test(line));
  return ours.slice(0, errorLinesMax).map(shorten);
}

const shorten = (text: string): string =>
  text.length > lineCharactersMax ? `${text.slice(0, lineCharactersMax)}…` : text;

// vitest loads a reporter by its file's default export.
export { SummaryReporter as default };
