// All documents: generated pages match the code, links work, and named files exist.

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { commands } from '../../node/cli/commands.ts';
import { parseCall } from '../../node/cli/parse.ts';
import { readConfig } from '../../node/config/sources.ts';
import { keys } from '../../node/settings/index.ts';
import { wordProblems } from '../style/words.ts';
import { root } from '../support/root.ts';
import { generated } from './generated.ts';

const read = (path: string): string => readFileSync(join(root, path), 'utf8');
/** Every file of the source folders, below the root. */
const files = ['node', 'cluster', 'chaos', 'test'].flatMap((folder) =>
  readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' }).map((path) => `${folder}/${path}`),
);
const pages = [
  'README.md',
  '.github/CONTRIBUTING.md',
  '.github/SECURITY.md',
  ...files.filter((path) => path.endsWith('.md') && !path.includes('node_modules/')),
];

/** The contributors' pages describe the code by its own names, some of which are retired words. */
const isForContributors = (path: string): boolean =>
  /^(test\/.+\/|cluster\/(README|docs)|(node|chaos)\/README)/.test(path);

const withoutCode = (text: string): string => text.replace(/^ *```.*?^ *```/gms, '');

/** The anchor that GitHub gives a heading. */
const anchorOf = (heading: string): string =>
  heading
    .toLowerCase()
    .replace(/[^\w\s-]/g, '')
    .replaceAll(' ', '-');
const anchorsOf = (path: string): string[] =>
  [...withoutCode(read(path)).matchAll(/^#+ (.+)$/gm)].map((match) => anchorOf(match[1]!));

/** Code blocks of a language, without their fences. */
const blocks = (text: string, language: string): string[] =>
  [...text.matchAll(new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\``, 'gms'))].map((match) => match[1]!);

/** The words after `warren` in a line for a shell, up to a comment, a pipe or the next command. */
function wordsOf(line: string): string[] {
  const words: string[] = [];
  for (const [word] of line.matchAll(/(?:"[^"]*"|'[^']*'|[^\s"'])+/g)) {
    if (/^([#|;&<>])/.test(word)) break;
    words.push(word.replace(/["']/g, ''));
  }
  return words;
}

it.each(Object.entries(generated))('%s matches the code; else run `npm run docs`', (path, page) => {
  expect(read(path)).toBe(page());
});

describe.each(pages)('%s', (path) => {
  const text = read(path);

  it('links to pages that exist', () => {
    const links = [...text.matchAll(/\]\(([^)#]+)[^)]*\)/g)].map((match) => match[1]!);
    const dead = links.filter((link) => !/^https?:/.test(link) && !existsSync(join(root, dirname(path), link)));
    expect(dead).toEqual([]);
  });

  it('links to headings that exist', () => {
    const links = [...text.matchAll(/\]\(([^)#:]*)#([^)]+)\)/g)].map((match) => [match[1]!, match[2]!] as const);
    const dead = links.filter(
      ([page, anchor]) => !anchorsOf(page === '' ? path : join(dirname(path), page)).includes(anchor),
    );
    expect(dead).toEqual([]);
  });

  it('shows commands that the parser takes', () => {
    const lines = blocks(text, 'sh').flatMap((block) => block.replaceAll('\\\n', ' ').split('\n'));
    for (const line of lines) {
      const [, name, rest = ''] = /^(?:\$ )?npx warren ([a-z]+)(.*)$/.exec(line) ?? [];
      if (name === undefined || name === 'node') continue;
      expect(commands, line).toHaveProperty(name);
      expect(() => parseCall(name, commands[name]!, wordsOf(rest)), line).not.toThrow();
    }
    for (const [, name, action] of text.matchAll(/`npx warren ([a-z]+)(?: ([a-z]+))?/g)) {
      expect(commands, name).toHaveProperty(name!);
      const actions = Object.keys(commands[name!]!.actions);
      if (action !== undefined && actions[0] !== '') expect(actions).toContain(action);
    }
  });

  it('shows settings that a node takes', () => {
    for (const block of blocks(text, 'ini')) {
      const files: Readonly<Record<string, string>> = { 'warren.conf': block };
      const result = readConfig({
        flags: ['--config', 'warren.conf', '--node.name', 'n1'],
        environment: {},
        readFile: (name) => files[name] ?? 'a-secret-of-a-file',
      });
      expect(result, block).toMatchObject({ ok: true });
    }
    const flags = [...text.matchAll(/ --([a-z]+(?:\.[a-z]+)+)/g)].map((match) => match[1]!);
    expect(flags.filter((flag) => !(flag in keys))).toEqual([]);
  });

  it('names settings that exist', () => {
    const isAllGenerated = path in generated && !text.includes('<!-- end -->');
    if (path.endsWith('/rabbitmq.md') || isAllGenerated) return;
    const prefixes = new Set(Object.keys(keys).map((key) => key.split('.')[0]));
    const named = [...text.matchAll(/`([a-z]+(?:\.[a-z]+)+)(?: = [^`]*)?`/g)].map((match) => match[1]!);
    const asked = named.filter((name) => prefixes.has(name.split('.')[0]) && !/\.[jt]s$/.test(name));
    expect(asked.filter((name) => !(name in keys))).toEqual([]);
  });

  it('names tests and scripts that exist', () => {
    const scripts = Object.keys(JSON.parse(read('package.json')).scripts);
    const asked = [...text.matchAll(/npm run ([a-z:]+)/g)].map((match) => match[1]!);
    expect(asked.filter((name) => !scripts.includes(name))).toEqual([]);
    const named = [...text.matchAll(/`((?:test|node|chaos|cluster)\/[\w./-]+)`/g)].map((match) => match[1]!);
    expect(named.filter((name) => !existsSync(join(root, name)))).toEqual([]);
    const filters = [...text.matchAll(/npm run test:\w+ -- (test\/[\w./-]+)/g)].map((match) => match[1]!);
    expect(filters.filter((filter) => !files.some((file) => file.startsWith(filter)))).toEqual([]);
    const modules = [...text.matchAll(/`([\w./-]+\.ts)`/g)].map((match) => match[1]!);
    expect(modules.filter((name) => !files.some((file) => `/${file}`.endsWith(`/${name}`)))).toEqual([]);
  });

  it('describes the present, without dates and numbers of issues', () => {
    expect(text).not.toMatch(/\b20\d\d-\d\d(-\d\d)?\b/);
    expect(text).not.toMatch(/(^|[\s(])#\d+\b/m);
  });
});

it.each([...pages, 'node/kubernetes/warren.yaml'])('%s names the present version', (path) => {
  const { version } = JSON.parse(read('package.json'));
  const named = [...read(path).matchAll(/warren(?:-client)?[-:](\d+\.\d+\.\d+)/g)].map((match) => match[1]);
  expect(named.filter((each) => each !== version)).toEqual([]);
});

it.each(pages.filter((path) => !isForContributors(path)))('%s uses no retired word', (path) => {
  expect(wordProblems(read(path).replace(/^ *```.*$/gm, ''))).toEqual([]);
});

it('pages that code, alerts and the chart refer to exist, with their headings', () => {
  const sources = [...files, 'docker-compose.yml'].filter(
    (path) => /\.(ts|js|ya?ml|json|txt|tpl|service|sh)$/.test(path) && !/(node_modules|dist)\//.test(path),
  );
  const references = sources.flatMap((path) =>
    [...read(path).matchAll(/\bnode\/docs\/[\w/-]+\.md(?:#[\w-]+)?/g)].map(([reference]) => reference),
  );
  expect(references).toContain('node/docs/operations/kubernetes.md');
  const dead = references.filter((reference) => {
    const [page = '', anchor] = reference.split('#');
    return !pages.includes(page) || (anchor !== undefined && !anchorsOf(page).includes(anchor));
  });
  expect(dead).toEqual([]);
});

it('the index of the manual lists every other page', () => {
  const index = read('node/docs/README.md');
  const manual = pages.filter((path) => /^node\/docs\/.*\//.test(path)).map((path) => path.slice('node/docs/'.length));
  expect(manual.filter((name) => !index.includes(`](${name})`))).toEqual([]);
});

it('the README links to every part of the manual', () => {
  const parts = new Set(pages.map((path) => /^node\/docs\/[^/]+\//.exec(path)?.[0]).filter(Boolean));
  expect([...parts].filter((part) => !read('README.md').includes(`](${part}`))).toEqual([]);
});

it('the README fits on a screen or two', () => {
  expect(read('README.md').split(/\s+/).length).toBeLessThan(700);
});
