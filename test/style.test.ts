// The style test: allowed imports, no circles of imports, globals that pure code must not use, tests that draw without a seed, and
// a few rules of form that a linter does not know.
//
// `style/layers.ts` has the order of the folders of node/, `style/zones.ts` the stricter rules for parts of the code, and `style/words.ts` the words that
// the product's messages must not use. Files are parsed, not searched: an import or a global that is named in a comment or a string breaks no rule.
//
// A failure names file and line and tells what to do. When the architecture changes, change these tables in the same commit.

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { posix } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { parseAst } from 'vitest/node';
import { layerProblem, placeProblem } from './style/layers.ts';
import { wordProblems } from './style/words.ts';
import { type Zone, zoneOf } from './style/zones.ts';

const folders = ['node', 'cluster', 'test', 'chaos'];
const fileLinesMax = 900;
/** Tests shorter than this need no header. */
const plainTestLines = 30;

/** Modules without side effects; of `node:crypto` only deterministic functions. */
const computingModules = new Map<string, readonly string[]>([
  ['node:zlib', ['crc32', 'gunzipSync', 'gzipSync', 'inflateRawSync']],
  ['node:buffer', ['isUtf8']],
  ['re2js', ['RE2JS']],
  ['node:crypto', ['createCipheriv', 'createDecipheriv', 'createHash', 'createHmac', 'hkdfSync', 'timingSafeEqual']],
]);

const worldGlobals = [
  'Date',
  'performance',
  'process',
  'setTimeout',
  'setInterval',
  'setImmediate',
  'queueMicrotask',
  'crypto',
  'fetch',
  'console',
  'globalThis',
];
const bannedGlobals = {
  all: new Set<string>(),
  ports: new Set(worldGlobals),
  pure: new Set([...worldGlobals, 'Promise']),
};

interface AstNode {
  readonly type: string;
  readonly start: number;
  readonly [field: string]: unknown;
}

/**
 * Returns all violations in a file, as `file:line: problem, and what to do`. `path`: relative to the repository. `imported` collects the files that
 * it imports, including those for types.
 */
function checkSource(path: string, source: string, imported: string[] = []): string[] {
  const lineStarts = [0];
  for (let at = source.indexOf('\n'); at >= 0; at = source.indexOf('\n', at + 1)) lineStarts.push(at + 1);
  const found: { line: number; text: string }[] = [];
  const report = (at: number, text: string): void => {
    found.push({ line: lineStarts.findLastIndex((start) => start <= at) + 1, text });
  };

  const zone = zoneOf(path);
  const program = parseAst(source, { lang: 'ts' }) as unknown as AstNode;
  if (zone === undefined) report(0, 'belongs to no zone of test/style/zones.ts. Add it to one, or add a zone');
  else
    visit(program, null, '', (node, parent, field) => {
      checkImport(path, zone, node, imported, report);
      checkGlobals(zone, node, parent, field, report);
      checkForm(path, node, report);
      if (!path.startsWith('test/')) checkWords(node, report);
      if (zone.name === 'test' && !unseeded.test(path)) checkSeeded(node, report);
    });
  const homeless = placeProblem(path);
  if (homeless !== null) report(0, homeless);
  checkWhole(path, source, program, report);
  found.sort((left, right) => left.line - right.line);
  return found.map(({ line, text }) => `${path}:${line}: ${text}.`);
}

type Report = (at: number, text: string) => void;

/** Calls `see` for every node, with its parent and the name of the parent's field. */
function visit(
  node: AstNode,
  parent: AstNode | null,
  field: string,
  see: (node: AstNode, parent: AstNode | null, field: string) => void,
): void {
  see(node, parent, field);
  const visitChild = (child: unknown, name: string) => {
    if (typeof child === 'object' && child !== null && typeof (child as AstNode).type === 'string')
      visit(child as AstNode, node, name, see);
  };
  // Uses `for ... in` because there are a million nodes: `Object.entries` takes seven times as long.
  for (const name in node) {
    const value = node[name];
    if (Array.isArray(value)) for (const child of value) visitChild(child, name);
    else visitChild(value, name);
  }
}

/** Returns the specifier that a node imports, and whether it imports only types. */
function importOf(node: AstNode): { specifier: string; typesOnly: boolean; names: string[] } | null {
  const source = (node.source ?? node.argument) as AstNode | null | undefined;
  const specifier = source?.value;
  if (typeof specifier !== 'string') return null;
  const parts = (node.specifiers ?? []) as AstNode[];
  const names = parts.map((part) => String((part.imported as AstNode | undefined)?.name ?? '*'));
  switch (node.type) {
    case 'ImportDeclaration':
    case 'ExportNamedDeclaration':
    case 'ExportAllDeclaration': {
      const kind = node.importKind ?? node.exportKind;
      const allTypes = parts.length > 0 && parts.every((part) => (part.importKind ?? part.exportKind) === 'type');
      return { specifier, typesOnly: kind === 'type' || allTypes, names };
    }
    case 'ImportExpression':
      return { specifier, typesOnly: false, names: ['*'] };
    case 'TSImportType':
      return { specifier, typesOnly: true, names };
    default:
      return null;
  }
}

/** The exports by which a door could get hold of the cluster. */
const handles = new Map([
  ['cluster/index.ts', ['Cluster', 'openCluster', '*']],
  ['node/broker/broker.ts', ['Broker', '*']],
  ['node/broker/context.ts', ['BrokerContext', 'SessionContext', '*']],
]);

function checkImport(path: string, zone: Zone, node: AstNode, files: string[], report: Report): void {
  const imported = importOf(node);
  if (imported === null) return;
  const { specifier, typesOnly, names } = imported;
  const isRaft = specifier === 'raft-ts' || specifier === '#raft-ts';
  // An installed package contains raft-ts, without a package of that name beside it.
  if (specifier === 'raft-ts' && /^(cluster|node)\//.test(path))
    report(node.start, "imports 'raft-ts', which an installed Warren lacks. Write '#raft-ts'");
  if (!isRaft && !specifier.startsWith('.')) {
    const computing = computingModules.get(specifier);
    const known = computing !== undefined && names.every((name) => computing.includes(name));
    if (zone.modules === 'all' || (zone.modules === 'computing' && known)) return;
    const what = zone.modules === 'computing' && computing !== undefined ? names.join(', ') : 'it';
    report(
      node.start,
      `imports '${specifier}', but ${zone.name} may not use ${what}. Let its caller do that, or reach the system through cluster/ports.ts`,
    );
    return;
  }
  const target = isRaft ? 'cluster/raft-ts/src/index.ts' : posix.normalize(posix.join(posix.dirname(path), specifier));
  files.push(target);
  const upward = layerProblem(path, target);
  if (upward !== null) {
    report(node.start, upward);
    return;
  }
  const handle = names.find((name) => handles.get(target)?.includes(name));
  if (handle !== undefined && path.startsWith('node/doors/')) {
    const toDo = 'Use node/broker/api.ts, or add what the door needs to node/broker/admin/administration.ts';
    report(node.start, `imports ${handle} of ${target}, but doors reach the cluster through the broker alone. ${toDo}`);
    return;
  }
  const to = zoneOf(target)?.name;
  if (to === undefined) {
    // A package description or a page, which imports nothing.
    if (/\.[cm]?[jt]s$/.test(target)) report(node.start, `imports ${target}, which belongs to no zone`);
    return;
  }
  if (zone.imports.includes(to)) return;
  if (zone.types?.includes(to)) {
    if (!typesOnly)
      report(
        node.start,
        `imports ${target}, but ${zone.name} may only know the types of ${to}. Write \`import type\`, or pass the thing in`,
      );
    return;
  }
  report(
    node.start,
    `imports ${target}, but ${zone.name} may not know ${to}. Pass it in, or move what both need to where both may look`,
  );
}

/** Fields with names of properties, not references. */
const nameFields = new Set(['key', 'property', 'imported', 'exported', 'label', 'meta']);

function checkGlobals(zone: Zone, node: AstNode, parent: AstNode | null, field: string, report: Report): void {
  if (zone.globals === 'all') return;
  const toDo =
    zone.globals === 'pure'
      ? 'This folder is pure: take it as an argument, or hand the effect to the caller'
      : 'Use the ports: Clock, Random and the options';
  if (node.type === 'Identifier') {
    const name = String(node.name);
    const isName = nameFields.has(field) && parent?.computed !== true && parent?.shorthand !== true;
    if (!isName && (bannedGlobals[zone.globals].has(name) || (zone.name === 'raft-ts' && name === 'Buffer')))
      report(node.start, `uses ${name}. ${toDo}`);
  }
  if (memberOf(node) === 'Math.random') report(node.start, `uses Math.random. ${toDo}`);
  if (zone.globals === 'pure' && (node.async === true || node.type === 'AwaitExpression'))
    report(node.start, `is asynchronous here. ${toDo}`);
}

/** Code below test/ that may draw without a seed: it chooses fresh seeds, free ports and secrets, or is no test. */
const unseeded =
  /^test\/(bench\/|interop\/tutorials\/|(sim\/main|soak\/main|compose\/pods|support\/(ports|fast-check))\.ts$)/;

/** Refuses input that differs from run to run, since the result of a test could differ with it. */
function checkSeeded(node: AstNode, report: Report): void {
  const toDo = 'Draw from `testSeed` of test/support/seed.ts, so that every run is the same';
  const imported = importOf(node);
  if (imported?.specifier === 'fast-check' && !imported.typesOnly)
    report(node.start, 'imports fast-check without a seed. Import `fc` from test/support/fast-check.ts');
  if (node.type === 'Identifier' && /^(random(Int|Bytes|Fill|FillSync|UUID)|getRandomValues)$/.test(String(node.name)))
    report(node.start, `uses ${node.name}. ${toDo}`);
  if (memberOf(node) === 'Math.random') report(node.start, `uses Math.random. ${toDo}`);
  if (node.type !== 'BinaryExpression' || !['%', '&', '^', '|', '>>>'].includes(String(node.operator))) return;
  const clock = memberOf((node.left as AstNode).callee as AstNode | undefined);
  if (clock === 'Date.now' || clock === 'performance.now') report(node.start, `draws from ${clock}. ${toDo}`);
}

/** Returns `object.property` for a member of a named object, else null. */
function memberOf(node: AstNode | undefined): string | null {
  if (node?.type !== 'MemberExpression') return null;
  const property = node.property as AstNode;
  return `${(node.object as AstNode).name}.${property.name ?? property.value}`;
}

function checkForm(path: string, node: AstNode, report: Report): void {
  switch (node.type) {
    case 'ExpressionStatement':
      if (memberOf((node.expression as AstNode).callee as AstNode | undefined) === 'fc.assert')
        report(node.start, 'does not await fc.assert, so the test ends before the property is checked. Add `await`');
      return;
    case 'TSEnumDeclaration':
      report(node.start, 'declares an enum. Use a const object and a union type of the same name');
      return;
    case 'TSModuleDeclaration':
      report(node.start, 'declares a namespace. A file is the namespace: export from it');
      return;
    case 'ExportDefaultDeclaration':
      if (!/\.config\.ts$/.test(path)) report(node.start, 'has a default export. Export it by its name');
      return;
    case 'ClassDeclaration':
    case 'ClassExpression': {
      const members = (node.body as AstNode).body as AstNode[];
      const isStatic = (member: AstNode) =>
        member.static === true || member.type === 'StaticBlock' || member.kind === 'constructor';
      if (node.superClass == null && members.some((member) => member.static === true) && members.every(isStatic))
        report(node.start, 'is a class with static members only. Write functions and constants');
      return;
    }
  }
}

/** Rejects retired words in strings. A string without a space is a name, a key or a path, not text for users. */
function checkWords(node: AstNode, report: Report): void {
  const text =
    node.type === 'TemplateLiteral'
      ? (node.quasis as AstNode[]).map((part) => (part.value as { cooked: string }).cooked).join('*')
      : node.type === 'Literal' && node.value;
  if (typeof text !== 'string' || !text.includes(' ')) return;
  for (const problem of wordProblems(text)) report(node.start, problem);
}

const comment = /^\s*(?:\/\/|\/\*(?!.*\*\/)|\*(?!\/))/;
const beginningWith = (words: string): RegExp => new RegExp(`(?:^|\\s)(?://|/\\*\\*?|\\*) (${words})\\b`);
const unnamed = 'Who|Whoever|Nobody|Those|One that';
/** The last alternative allows "The same flags", which names the thing. */
const pronouns = 'It|Its|They|Their|The same(?=[,.:;]| (?:as|before|by|for|in|of|on|to|with)\\b)';
/** Beginnings of comments that make the reader search for their subject. */
const subjectless = beginningWith(`${unnamed}|${pronouns}`);
/** Comments of the simulator may still begin with a pronoun. */
const subjectlessInSimulator = beginningWith(unnamed);

/** Refuses paragraphs of comments that do not name the thing that they are about. */
function checkComments(path: string, source: string, report: Report): void {
  const refused = path.startsWith('test/sim/') ? subjectlessInSimulator : subjectless;
  let at = 0;
  let isContinued = false;
  for (const line of source.split('\n')) {
    const [, word] = (isContinued && comment.test(line) ? null : refused.exec(line)) ?? [];
    if (word !== undefined)
      report(
        at,
        `begins a comment with "${word}". Name the thing and what it does: "The leader resends …", "Returns …"`,
      );
    isContinued = comment.test(line) && /\w/.test(line);
    at += line.length + 1;
  }
}

function checkWhole(path: string, source: string, program: AstNode, report: Report): void {
  checkComments(path, source, report);
  const lines = source.split('\n').length - (source.endsWith('\n') ? 1 : 0);
  if (lines > fileLinesMax)
    report(source.length - 1, `has ${lines} lines, more than ${fileLinesMax}. Split it where it has two purposes`);
  const isBarrel = (program.body as AstNode[]).every(
    (node) => node.type === 'ExportAllDeclaration' || (node.type === 'ExportNamedDeclaration' && node.source !== null),
  );
  const isPlain = /\.config\.ts$/.test(path) || (path.startsWith('test/') && lines < plainTestLines);
  if (isBarrel || isPlain) return;
  const start = source.startsWith('#!') ? source.indexOf('\n') + 1 : 0;
  if (!/^\s*\/[/*]/.test(source.slice(start)))
    report(start, 'has no header. Begin with a comment: its purpose, the state it owns, its invariants');
}

/** Returns the circles of imports, each sorted: Tarjan's strongly connected components of more than one file. */
function circlesOf(imports: ReadonlyMap<string, readonly string[]>): string[][] {
  const circles: string[][] = [];
  const order = new Map<string, number>();
  /** Files that are visited and not in a component yet. */
  const open: string[] = [];
  /** Returns the lowest place in `order` of an open file that can be reached. */
  const visitFile = (file: string): number => {
    const place = order.size;
    order.set(file, place);
    open.push(file);
    let lowest = place;
    for (const target of imports.get(file) ?? []) {
      if (!order.has(target)) lowest = Math.min(lowest, visitFile(target));
      else if (open.includes(target)) lowest = Math.min(lowest, order.get(target)!);
    }
    if (lowest === place) {
      const component = open.splice(open.indexOf(file));
      if (component.length > 1) circles.push(component.sort());
    }
    return lowest;
  };
  for (const file of imports.keys()) if (!order.has(file)) visitFile(file);
  return circles;
}

describe('the repository', () => {
  const root = fileURLToPath(new URL('..', import.meta.url));
  const paths = folders.flatMap((folder) =>
    readdirSync(posix.join(root, folder), { recursive: true, encoding: 'utf8' })
      .map((name) => posix.join(folder, name.replaceAll('\\', '/')))
      .filter((path) => path.endsWith('.ts') && !path.endsWith('.d.ts') && !/(^|\/)(node_modules|dist)\//.test(path)),
  );

  it('keeps its own rules', () => {
    expect(paths).toContain('test/style.test.ts');
    expect(paths).toContain('cluster/raft-ts/src/index.ts');
    const imports = new Map<string, string[]>(paths.sort().map((path) => [path, []]));
    const broken = [...imports].flatMap(([path, imported]) =>
      checkSource(path, readFileSync(posix.join(root, path), 'utf8'), imported),
    );
    expect(broken.join('\n')).toBe('');
    expect(
      circlesOf(imports),
      'these files import each other in a circle: move what both need to a file of its own',
    ).toEqual([]);
  }, 60_000);

  it('has the tests of a folder at the same path below test/', () => {
    const tests = paths.filter((path) => /^test\/(cluster|node)\/.+\.test\.ts$/.test(path));
    expect(tests).toContain('test/cluster/log/store.test.ts');
    const tested = new Set(tests.map((path) => posix.relative('test', posix.dirname(path))));
    expect([...tested].filter((folder) => !existsSync(posix.join(root, folder)))).toEqual([]);
  });

  it('runs nodes with the same flags wherever it starts them', () => {
    const flagsIn = (path: string) => {
      const line = /.*--single-threaded-gc.*/.exec(readFileSync(posix.join(root, path), 'utf8'));
      return line?.[0].match(/--[\w=-]+/g);
    };
    const flags = flagsIn('node/warren.js');
    expect(flags).toContain('--single-threaded-gc');
    // The load of chaos too: its garbage collector and compiler take processor time from the nodes.
    const others = ['node/dev-cluster/launch.ts', 'chaos/local-cluster.ts', 'package.json'];
    expect(others.map(flagsIn)).toEqual(others.map(() => flags));
  });
});

describe('the checker', () => {
  const check = (path: string, source: string): string[] => checkSource(path, `// Header.\n${source}\n`);

  it.each([
    ['cluster/raft-ts/src/core.ts', "import { x } from '../../ports.ts';"],
    ['cluster/raft-ts/src/core.ts', "import { x } from 'some-package';"],
    ['cluster/machine/metadata.ts', "import { createRaft } from '#raft-ts';"],
    ['cluster/machine/metadata.ts', "import type { Disk } from '../ports.ts';"],
    ['cluster/machine/queue/a.ts', "import { crc32 } from 'node:zlib';"],
    ['cluster/ports.ts', "import { x } from './host/host.ts';"],
    ['cluster/log/index.ts', "import { x } from '../machine/commands.ts';"],
    ['cluster/log/index.ts', "import { open } from 'node:fs/promises';"],
    ['cluster/transport/transport.ts', "import { x } from '../host/host.ts';"],
    ['cluster/transport/a.ts', "import { createRaft } from '#raft-ts';"],
    ['cluster/transport/a.ts', "import { randomBytes } from 'node:crypto';"],
    ['cluster/transport/a.ts', "import * as all from 'node:crypto';"],
    ['cluster/host/host.ts', "import { createPorts } from '../os/index.ts';"],
    ['cluster/host/host.ts', "import { x } from '../../node/errors.ts';"],
    ['cluster/host/host.ts', "import { createRaft } from 'raft-ts';"],
    ['cluster/os/index.ts', "import { x } from '../log/index.ts';"],
    ['node/broker/broker.ts', "import type { Host } from '../../cluster/host/host.ts';"],
    ['node/main.ts', "const { x } = await import('../cluster/host/host.ts');"],
    ['node/main.ts', "export * from '../cluster/ports.ts';"],
    ['node/main.ts', "type Host = import('../cluster/host/host.ts').Host;"],
    ['node/amqp-wire/frames.ts', "import { x } from '../doors/amqp/channel.ts';"],
    ['node/doors/amqp/codec-table.ts', "import { x } from '../../../cluster/index.ts';"],
    ['node/doors/amqp/channel.ts', "import { x } from './server.ts';"],
    ['node/doors/amqp/channel.ts', "import type { Broker } from '../../broker/broker.ts';"],
    ['node/doors/listener/listener.ts', "import { AmqpConnection } from '../amqp/connection.ts';"],
    ['node/doors/http/server.ts', "import { x } from '../amqp/server.ts';"],
    ['node/doors/http/server.ts', "import type { X } from '../sqs/errors.ts';"],
    ['node/doors/sqs/queues.ts', "import { x } from '../http/api/objects.ts';"],
    ['node/doors/http/api/queue-routes.ts', "import { x } from '../definitions/import.ts';"],
    ['node/doors/http/api/nodes.ts', "import type { Cluster } from '../../../../cluster/index.ts';"],
    ['node/doors/mqtt/session.ts', "import type { Broker } from '../../broker/broker.ts';"],
    ['node/base/logger.ts', "import type { Settings } from '../settings/index.ts';"],
    ['node/settings/index.ts', "import { x } from '../message/table.ts';"],
    ['node/broker/topology/topology.ts', "import { x } from '../publish/confirms.ts';"],
    ['node/server/run.ts', "import { x } from '../main.ts';"],
    ['node/cli/run.ts', "import { Broker } from '../broker/broker.ts';"],
    ['chaos/run.ts', "import { Broker } from '../node/broker/broker.ts';"],
    ['chaos/run.ts', "import { MemoryCluster } from '../test/support/memory-cluster.ts';"],
    ['test/history.ts', "import type { Entry } from 'raft-ts';"],
    ['chaos/run.ts', "import type { Machine } from '../cluster/machine/machine.ts';"],
  ])('%s may not: %s', (path, source) => {
    const [first, ...rest] = check(path, source);
    expect(rest).toEqual([]);
    expect(first).toMatch(new RegExp(`^${path.replaceAll('.', '\\.')}:2: imports .*\\. .*\\.$`));
  });

  it.each([
    ['cluster/machine/metadata.ts', "import type { Entry } from '#raft-ts';"],
    ['cluster/machine/metadata.ts', "import { type Entry } from '#raft-ts';"],
    ['cluster/machine/metadata/a.ts', "import { x } from '../commands.ts';"],
    ['cluster/log/index.ts', "import { crc32 } from 'node:zlib';\nimport type { Disk } from '../ports.ts';"],
    ['cluster/transport/a.ts', "import { createHmac, timingSafeEqual } from 'node:crypto';"],
    ['cluster/host/host.ts', "import { createRaft } from '#raft-ts';\nimport { x } from '../log/index.ts';"],
    ['cluster/index.ts', "export { createPorts } from './os/index.ts';\nexport { openCluster } from './cluster.ts';"],
    ['node/broker/broker.ts', "import { openCluster } from '../../cluster/index.ts';"],
    ['node/message/table.ts', "import type { Arguments } from '../../cluster/index.ts';"],
    [
      'node/doors/amqp/channel.ts',
      "import { BrokerError } from '../../base/errors.ts';\nimport { x } from './table.ts';",
    ],
    ['node/doors/listener/client-socket.ts', "import { BrokerError } from '../../base/errors.ts';"],
    ['node/doors/sqs/queues.ts', "import { x } from '../http-kit/values.ts';"],
    [
      'node/broker/publish/confirms.ts',
      "import { x } from '../context.ts';\nimport { y } from '../topology/arguments.ts';",
    ],
    ['chaos/run.ts', "import { checkHistory } from '../test/history.ts';"],
    ['chaos/run.ts', "import amqplib from 'amqplib';\nimport { x } from './faults.ts';"],
    ['test/cluster/machine/a.test.ts', "import { x } from '../../../cluster/machine/commands.ts';"],
    [
      'node/main.ts',
      "const text = \"import { x } from '../cluster/host/host.ts'\"; // import '../cluster/host/host.ts'",
    ],
  ])('%s may: %s', (path, source) => {
    expect(check(path, source)).toEqual([]);
  });

  it.each([
    'const now = Date.now();',
    'const now = new Date();',
    'const random = Math.random();',
    "const random = Math['random']();",
    'setTimeout(() => {}, 1);',
    'const wait = setImmediate;',
    'const now = performance.now();',
    'const name = process.env.NAME;',
    'const all = { process };',
    'const later = Promise.resolve();',
    'const later = (): Promise<void> => never();',
    'async function later(): Later {}',
    'const later = async () => {};',
    'class Later { async run() {} }',
    'const value = await later;',
  ])('pure code may not: %s', (source) => {
    for (const path of [
      'cluster/machine/a.ts',
      'cluster/raft-ts/src/a.ts',
      'node/doors/amqp/channel.ts',
      'node/message/table.ts',
    ]) {
      const broken = check(path, source);
      expect(broken.length, path).toBeGreaterThan(0);
      expect(broken[0]).toMatch(/:2: .*This folder is pure/);
    }
    expect(check('node/main.ts', source)).toEqual([]);
  });

  it('keeps the cluster to its ports', () => {
    for (const path of ['cluster/host/host.ts', 'cluster/log/a.ts', 'cluster/transport/a.ts']) {
      expect(check(path, 'const now = Date.now();')).toHaveLength(1);
      expect(check(path, 'const now = Math.random();')).toHaveLength(1);
      expect(check(path, 'async function later(): Promise<void> {}')).toEqual([]);
    }
    expect(check('cluster/os/index.ts', 'const now = Date.now();')).toEqual([]);
  });

  it.each([
    'const seed = Date.now() & 0xffff;',
    'const seed = performance.now() % 1000;',
    'const seed = Math.floor(Math.random() * 1000);',
    'const body = crypto.randomBytes(10);',
    "import fc from 'fast-check';",
  ])('a test may not draw without a seed: %s', (source) => {
    expect(check('test/node/a.test.ts', source)).toEqual([expect.stringMatching(/:2: .*test\/support\//)]);
    expect(check('test/bench/a.ts', source)).toEqual([]);
  });

  it('requires a test to await its property', () => {
    expect(check('test/node/a.test.ts', 'fc.assert(property);')).toEqual([expect.stringContaining('Add `await`')]);
    expect(check('test/node/a.test.ts', 'await fc.assert(property);')).toEqual([]);
  });

  it('ignores names, texts and comments', () => {
    const source = [
      '// Date.now() and await are words here.',
      "const text = 'Math.random() setTimeout process';",
      'const clock = { Date: 1, process: 2, random: 3 };',
      'const sum = clock.Date + clock.process + clock.random;',
      'interface Job { process(): void; readonly performance: number }',
      'class Runner { process(): void {} }',
    ].join('\n');
    expect(check('cluster/machine/a.ts', source)).toEqual([]);
  });

  it('keeps raft-ts free of Buffer', () => {
    expect(check('cluster/raft-ts/src/a.ts', 'const bytes = Buffer.alloc(1);')).toHaveLength(1);
    expect(check('cluster/machine/a.ts', 'const bytes = Buffer.alloc(1);')).toEqual([]);
  });

  it.each([
    ['enum', 'enum Colour { red }'],
    ['namespace', 'namespace Colours { export const red = 1; }'],
    ['default export', 'export default function colours() {}'],
    ['default export', 'const red = 1;\nexport default red;'],
    ['static members only', 'class Colours { static readonly red = 1; static mix() {} }'],
    ['static members only', 'class Colours { static readonly red = 1; private constructor() {} }'],
  ])('%s: %s', (what, source) => {
    const broken = check('node/broker/a.ts', source);
    expect(broken).toHaveLength(1);
    expect(broken[0]).toContain(what);
  });

  it('accepts ordinary code', () => {
    expect(check('test/vitest.config.ts', 'export default {};')).toEqual([]);
    expect(check('node/broker/a.ts', 'class A { static readonly red = 1; mix() {} }\nclass B {}')).toEqual([]);
    expect(check('node/broker/a.ts', 'class C extends Error { static readonly code = 1; }')).toEqual([]);
  });

  it('finds files that import each other in a circle', () => {
    const imports = { a: ['b', 'd'], b: ['c'], c: ['a'], d: ['e', 'c'], e: ['f'], f: ['f', 'g'], g: [] };
    expect(circlesOf(new Map(Object.entries(imports)))).toEqual([['a', 'b', 'c', 'd']]);
    const imported: string[] = [];
    checkSource('cluster/log/a.ts', "import type { B } from './b.ts';\nexport { c } from '../ports.ts';\n", imported);
    expect(imported).toEqual(['cluster/log/b.ts', 'cluster/ports.ts']);
  });

  it('counts lines', () => {
    expect(check('node/broker/a.ts', 'const a = 1;\n'.repeat(899).trimEnd())).toEqual([]);
    expect(check('node/broker/a.ts', 'const a = 1;\n'.repeat(900).trimEnd())).toEqual([
      'node/broker/a.ts:901: has 901 lines, more than 900. Split it where it has two purposes.',
    ]);
  });

  const refusedWords = ['Who', 'Whoever', 'Nobody', 'Those', 'One that', 'It', 'Its', 'They', 'Their'];
  it.each(refusedWords)('refuses comments that begin with %s', (word) => {
    const broken = [
      `// ${word} waits.`,
      `const a = 1; // ${word} waits.`,
      `/** ${word} waits. */`,
      `/**\n * ${word} waits.\n */`,
      `// A line.\n//\n// ${word} waits.`,
    ];
    for (const source of broken)
      expect(check('node/broker/a.ts', `const b = 1;\n${source}`), source).toEqual([
        expect.stringContaining(`begins a comment with "${word}". Name the thing`),
      ]);
    for (const source of [`// The leader asks\n// ${word} waits.`, `/** The leader.\n * ${word} waits. */`])
      expect(check('node/broker/a.ts', `const b = 1;\n${source}`), source).toEqual([]);
  });

  it('refuses comments that begin with "The same" without a noun', () => {
    const check = (text: string) => checkSource('node/broker/a.ts', `// Header.\n\n// ${text}\nconst a = 1;\n`);
    for (const text of ['The same, but up to date.', 'The same of all queues.', 'The same: none.'])
      expect(check(text), text).toEqual([expect.stringContaining('begins a comment with "The same". Name the thing')]);
    expect(check('The same flags as on the command line.')).toEqual([]);
  });

  it('rejects retired words in messages, but not in names, flags or tests', () => {
    for (const source of ["fail('the door is closed');", `fail(\`\${rate} messages a second\`);`])
      expect(check('node/broker/a.ts', source), source).toEqual([
        expect.stringMatching(/:2: uses the retired wording/),
      ]);
    for (const source of ["const kind = 'lasting';", "fail('try --museum, or set `door`');", "fail('an indoor tool');"])
      expect(check('node/broker/a.ts', source), source).toEqual([]);
    expect(check('test/node/a.test.ts', "fail('the door is closed');")).toEqual([]);
  });

  it('asks for a header', () => {
    const code = 'const a = 1;\n';
    expect(checkSource('node/broker/a.ts', code)).toEqual([
      expect.stringMatching(/^node\/broker\/a\.ts:1: has no header/),
    ]);
    expect(checkSource('node/broker/a.ts', `/** What it is. */\n${code}`)).toEqual([]);
    expect(checkSource('node/main.ts', `#!/usr/bin/env node\n// What it is.\n${code}`)).toEqual([]);
    expect(checkSource('node/main.ts', `#!/usr/bin/env node\n${code}`)).toHaveLength(1);
    expect(checkSource('node/broker/index.ts', "export * from './a.ts';\nexport { b } from './b.ts';\n")).toEqual([]);
    expect(checkSource('test/node/a.test.ts', code)).toEqual([]);
    expect(checkSource('test/node/a.test.ts', code.repeat(30))).toHaveLength(1);
  });

  it('knows every file', () => {
    expect(checkSource('elsewhere/a.ts', '// Header.\n')).toEqual([expect.stringContaining('belongs to no zone')]);
    for (const folder of ['node/mqtt', 'node/broker/retained', 'node/doors/amqp/codec'])
      expect(check(`${folder}/a.ts`, '')).toEqual([expect.stringContaining(`${folder}/, which has no layer`)]);
    expect(check('node/doors/mqtt/a.ts', '')).toEqual([]);
  });
});
