// `.ci/package`, which the release workflow runs for a tag.

import { spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { helmProgram, isHelmMissing } from '../kubernetes/chart.ts';
import { root } from '../support/root.ts';

const { version } = JSON.parse(readFileSync(`${root}package.json`, 'utf8'));

function build(tag: string) {
  const output = mkdtempSync(join(tmpdir(), 'warren-release-'));
  onTestFinished(() => rmSync(output, { recursive: true }));
  const env = { ...process.env, PATH: `${dirname(helmProgram)}${delimiter}${process.env.PATH}` };
  const { status, stderr } = spawnSync(`${root}.ci/package`, [tag, output], { env, encoding: 'utf8' });
  return { status, stderr, output };
}

describe.skipIf(isHelmMissing())('the release script', () => {
  it('builds the three npm packages, the chart and the notes', () => {
    const { status, stderr, output } = build(`v${version}`);
    expect(status, stderr).toBe(0);
    const mainFiles = {
      warren: 'package/dist/node/main.js',
      'warren-client': 'package/dist/index.js',
      'raft-ts': 'package/dist/index.js',
      'warren-chart': 'warren/values.yaml',
    };
    for (const [name, file] of Object.entries(mainFiles)) {
      const { stdout } = spawnSync('tar', ['-tzf', join(output, `${name}-${version}.tgz`)], { encoding: 'utf8' });
      expect(stdout.split('\n'), name).toContain(file);
    }
    const [, section = ''] = readFileSync(`${root}node/CHANGELOG.md`, 'utf8').split(/^## \d.*$/m);
    expect(readFileSync(join(output, 'notes.md'), 'utf8').trim()).toBe(
      section.replace(/\[([^\]]*)\]\([^)]*\)/g, '$1').trim(),
    );
  });

  it('builds nothing for a tag with another version', () => {
    const { status, stderr, output } = build('v99.0.0');
    expect({ status, files: readdirSync(output) }).toEqual({ status: 1, files: [] });
    expect(stderr).toContain(`the tag is v99.0.0, but ./package.json has version ${version}`);
  });
});
