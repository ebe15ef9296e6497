// The end of CI's output: what failed, and how many tests passed. The record of a run keeps only its last lines.
//
//   node .ci/summary.js FOLDER REPORT... -- [FAILED_STEP...]
//
// Reads the files that `test/summary.ts` wrote. Exit code 0 only if tests ran and none failed.

import { readFileSync } from 'node:fs';

const failuresMax = 20;

const [folder, ...rest] = process.argv.slice(2);
const dashes = rest.indexOf('--');
/** @type {import('../test/summary.ts').Failure[]} */
const failures = [];
let passed = 0;
for (const report of rest.slice(0, dashes)) {
  try {
    /** @type {import('../test/summary.ts').TestSummary} */
    const summary = JSON.parse(readFileSync(`${folder}/${report}.json`, 'utf8'));
    passed += summary.passed;
    failures.push(...summary.failures);
  } catch {
    // A run that ended before its report is a failure, whatever else passed.
    failures.push({ title: `no report of the ${report} tests was written`, errorLines: [] });
  }
}
// Failed steps are not tests, so they are not counted.
for (const step of rest.slice(dashes + 1)) console.log(`FAILED ${step}`);
for (const { title, errorLines } of failures.slice(0, failuresMax))
  console.log([`FAILED ${title}`, ...errorLines].join('\n    '));
if (failures.length > failuresMax) console.log(`and ${failures.length - failuresMax} more`);
console.log(`${passed} passed, ${failures.length} failed`);
process.exit(failures.length > 0 || passed === 0 ? 1 : 0);
