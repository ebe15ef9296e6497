// Follows each tutorial against a real three-node cluster, in every language, and compares the output of the programs with the page.
//
// The languages take turns on one cluster, which also shows that a tutorial can be repeated after its clean-up step.
// `.ci/toolchains` installs the client libraries from the manifests in node/examples/.

import { type ChildProcess, execFile } from 'node:child_process';
import { cpSync, globSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, type ExpectStatic, test, vi } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import { javaClassOf, tutorialPath, tutorialPrograms } from '../docs/examples.ts';
import { useCluster } from '../e2e/support.ts';
import { runLine } from '../support/command-line.ts';
import { root } from '../support/root.ts';
import { type Command, cacheFolder, isMissing, type Program, startProgram, untouchedNodes } from './programs.ts';
import { parseCommand, stepsOf } from './tutorial-steps.ts';

const execute = promisify(execFile);
const examples = join(root, 'node/examples');
const scratch = mkdtempSync(join(tmpdir(), 'warren-examples-'));
const installed = (language: string, ...path: string[]) => join(cacheFolder, `examples-${language}`, ...path);

interface Language {
  /** A command that succeeds if the toolchain and the libraries are installed. */
  readonly probe: Command;
  prepare?(): unknown;
  command(program: string): Command;
}

const offline = { GOPROXY: 'off', GOFLAGS: '-mod=readonly' };
const jars = installed('java', '*');

const languages: Readonly<Record<string, Language>> = {
  'Node.js': {
    probe: { command: 'ls', args: [installed('nodejs', 'node_modules')] },
    // ES modules find their packages relative to their own path, so the programs run from a copy.
    prepare() {
      for (const file of globSync(join(examples, 'nodejs/*.{js,json}'))) cpSync(file, join(scratch, basename(file)));
      symlinkSync(installed('nodejs', 'node_modules'), join(scratch, 'node_modules'));
    },
    command: (program) => ({ command: process.execPath, args: [join(scratch, `${program}.js`)] }),
  },
  Python: {
    probe: { command: installed('python', 'bin/python'), args: ['-c', 'import pika'] },
    // -u: print each line immediately, as on a terminal. -W: an example must not use a deprecated API.
    command: (program) => ({
      command: installed('python', 'bin/python'),
      args: ['-u', '-W', 'error::DeprecationWarning', join(examples, `python/${program}.py`)],
    }),
  },
  Go: {
    probe: { command: 'go', args: ['-C', join(examples, 'go'), 'list', '-deps', './...'], environment: offline },
    prepare: () =>
      execute('go', ['-C', join(examples, 'go'), 'build', '-o', `${installed('go')}/`, './...'], {
        env: { ...process.env, ...offline },
      }),
    command: (program) => ({ command: installed('go', program), args: [] }),
  },
  Java: {
    probe: { command: 'javap', args: ['-cp', jars, 'com.rabbitmq.client.Connection'] },
    // Compiling once is much faster than compiling at every start.
    prepare: () =>
      execute('javac', [
        '-Xlint:deprecation',
        '-Werror',
        '-cp',
        jars,
        '-d',
        scratch,
        ...globSync(join(examples, 'java/*.java')),
      ]),
    command: (program) => ({ command: 'java', args: ['-cp', `${scratch}:${jars}`, javaClassOf(program)] }),
  },
};

const ports = await freePorts(6);
const [kafkaPorts, mqttPorts] = [ports.slice(0, 3), ports.slice(3)];
const cluster = useCluster({
  settingsOf: (node) => ({ 'kafka.port': String(kafkaPorts[node - 1]), 'mqtt.port': String(mqttPorts[node - 1]) }),
});

const children = new Set<ChildProcess>();
afterAll(() => {
  for (const child of children) child.kill('SIGKILL');
  rmSync(scratch, { recursive: true });
});

/** Replaces the default ports of the three nodes with the ports of the test cluster. */
function withTestPorts(text: string): string {
  const actual = new Map(
    cluster().nodes.flatMap(({ amqpPort, http }, index) => [
      [5672 + index, amqpPort],
      [15672 + index, Number(new URL(http).port)],
      [9092 + index, kafkaPorts[index]!],
      [1883 + index, mqttPorts[index]!],
    ]),
  );
  return text.replace(/(?<=127\.0\.0\.1:)\d+/g, (port) => String(actual.get(Number(port))));
}

const defaultAddresses =
  'AMQP_URL=amqp://guest:guest@127.0.0.1:5672 KAFKA_BROKERS=127.0.0.1:9092 MQTT_URL=mqtt://127.0.0.1:1883';

interface Terminal {
  readonly program: Program;
  readonly child: ChildProcess;
  /** All lines that the page has shown for this program so far. */
  readonly shown: string[];
}

/** Runs a tutorial's Node.js command in the given language. */
function startExample(line: string, language: Language): Terminal {
  const { variables, words } = parseCommand(withTestPorts(`${defaultAddresses} ${line}`));
  const name = /^node node\/examples\/nodejs\/(\w+)\.js$/.exec(words.slice(0, 2).join(' '))?.[1];
  if (name === undefined) throw new Error(`The test cannot run this command: ${line}`);
  const { command, args } = language.command(name);
  const program = startProgram(
    { command, args: [...args, ...words.slice(2)], environment: variables },
    untouchedNodes,
    children,
  );
  return { program, child: [...children].at(-1)!, shown: [] };
}

/** Runs a `warren` command through a running node, and returns its output. */
async function warren(words: readonly string[]): Promise<string> {
  const { http } = cluster().nodes.find(({ isRunning }) => isRunning)!;
  const { code, out, errors } = await runLine(words, { WARREN_CLI_HTTP: http });
  if (code !== 0) throw new Error(`warren ${words.join(' ')} exited with code ${code}: ${errors}`);
  return out;
}

/** Commands that start a cluster of their own. The tests of the launcher, of Docker Compose and of chaos cover them. */
const coveredElsewhere = /^(npm (ci|start|run chaos .*)|docker compose up .*)$/;

/** Runs the commands one after another, and returns the lines that they printed. */
async function runCommands(commands: readonly string[], language: Language): Promise<string[]> {
  const lines: string[] = [];
  for (const line of commands.filter((command) => !coveredElsewhere.test(command))) {
    const killed = /^kill -9 \$\(cat data\/n(\d)\/pid\)$/.exec(line)?.[1];
    if (killed !== undefined) await cluster().nodes[Number(killed) - 1]!.kill();
    else if (line.startsWith('npx warren '))
      lines.push(...(await warren(parseCommand(withTestPorts(line)).words.slice(2))).trimEnd().split('\n'));
    else lines.push(...(await startExample(line, language).program.finished()));
  }
  return lines;
}

async function follow(tutorial: string, language: Language, expect: ExpectStatic): Promise<void> {
  const steps = stepsOf(readFileSync(join(root, tutorialPath(tutorial)), 'utf8'));
  expect(steps.filter((step) => 'output' in step && step.output !== null).length).toBeGreaterThan(1);
  const terminals = new Map<string, Terminal>();
  for (const step of steps) {
    if (step.kind === 'start') {
      terminals.set(step.name, startExample(step.command, language));
    } else if (step.kind === 'run') {
      const run = () => runCommands(step.commands, language);
      // A dead letter reaches its queue a moment after it has left the source queue. `get` changes nothing, so it can be repeated.
      if (step.commands.every((line) => line.startsWith('npx warren get ')))
        await expect.poll(run).toEqual(step.output);
      else if (step.output === null) await run();
      else expect(await run()).toEqual(step.output);
    } else if (step.kind === 'output') {
      const { program, shown } = terminals.get(step.name)!;
      shown.push(...step.output);
      await expect.poll(() => program.lines.length >= shown.length || !program.isRunning).toBe(true);
      expect(program.lines, program.report()).toEqual(shown);
    } else {
      const { program, child, shown } = terminals.get(step.name)!;
      const { queue } = step;
      if (queue !== null)
        await expect.poll(async () => JSON.parse(await warren(['queues', 'show', queue, '--json'])).messages).toBe(0);
      expect(program.isRunning, program.report()).toBe(true);
      child.kill('SIGINT');
      await expect.poll(() => program.isRunning).toBe(false);
      expect(program.lines, program.report()).toEqual(shown);
      terminals.delete(step.name);
    }
  }
  expect([...terminals.keys()], 'programs that the tutorial does not stop').toEqual([]);
}

// The first topic of a cluster waits for a new Raft group, which can time out on a busy machine. The reader would repeat the command.
beforeAll(async () => {
  await vi.waitFor(() => warren(['topics', 'create', 'warm-up']), { timeout: 50_000, interval: 250 });
});

for (const [name, language] of Object.entries(languages))
  describe.skipIf(isMissing(`the ${name} examples`, language.probe))(name, () => {
    beforeAll(async () => {
      await language.prepare?.();
    }, 180_000);

    test.concurrent.for(Object.keys(tutorialPrograms))('%s', (tutorial, { expect }) =>
      follow(tutorial, language, expect),
    );
  });

// This tutorial kills a node, so it runs last. It uses no example programs.
test('three-nodes', ({ expect }) => follow('three-nodes', languages['Node.js']!, expect));
