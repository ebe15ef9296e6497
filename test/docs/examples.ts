// Copies the programs in node/examples/ into the tutorials, together with the commands that install and run them.

import { readFileSync } from 'node:fs';
import { root } from '../support/root.ts';
import { pageWith, tableOf } from './marked-tables.ts';

interface Language {
  readonly name: string;
  readonly requires: string;
  /** The language tag of a Markdown code block. */
  readonly syntax: string;
  /** The command that installs the client libraries. */
  readonly install: string;
  file(program: string): string;
  /** The command that runs a program, without its arguments. */
  run(program: string): string;
}

export const javaClassOf = (program: string): string => program[0]!.toUpperCase() + program.slice(1);

const nodejs: Language = {
  name: 'Node.js',
  requires: 'Node.js 26',
  syntax: 'js',
  install: 'npm ci --prefix node/examples/nodejs',
  file: (program) => `node/examples/nodejs/${program}.js`,
  run: (program) => `node ${nodejs.file(program)}`,
};
const python: Language = {
  name: 'Python',
  requires: 'Python 3.15',
  syntax: 'python',
  install: 'python3 -m venv .venv && .venv/bin/pip install -r node/examples/python/requirements.txt',
  file: (program) => `node/examples/python/${program}.py`,
  run: (program) => `.venv/bin/python ${python.file(program)}`,
};
const go: Language = {
  name: 'Go',
  requires: 'Go 1.27',
  syntax: 'go',
  install: 'go -C node/examples/go mod download',
  file: (program) => `node/examples/go/${program}/main.go`,
  run: (program) => `go -C node/examples/go run ./${program}`,
};
const java: Language = {
  name: 'Java',
  requires: 'Java 25, Maven 3.10',
  syntax: 'java',
  install: 'mvn -q -f node/examples/java',
  file: (program) => `node/examples/java/${javaClassOf(program)}.java`,
  run: (program) => `java -cp 'node/examples/java/lib/*' ${java.file(program)}`,
};
const languages = [nodejs, python, go, java];

/** The programs that each tutorial shows, by the name of its page. */
export const tutorialPrograms: Readonly<Record<string, readonly string[]>> = {
  'work-queue': ['enqueue', 'worker'],
  'publish-subscribe': ['subscribe', 'publish'],
  'request-reply': ['respond', 'request'],
  'event-stream': ['produce', 'consume'],
  'mqtt-devices': ['sensor', 'dashboard'],
};

export const tutorialPath = (name: string): string => `node/docs/tutorials/${name}.md`;

const setup = `[Start a cluster](three-nodes.md#start-the-cluster), and install the client libraries for your language. Run every command in the root directory of the repository.

${tableOf(
  ['Language', 'Install the libraries'],
  languages.map(({ requires, install }) => [requires, `\`${install}\``]),
)}

The steps show the commands for Node.js. For another language, expand its section below each program, and use the command shown there with the same arguments.
`;

function codeBlock({ syntax, file }: Language, program: string): string {
  return `\`\`\`${syntax}\n${readFileSync(`${root}${file(program)}`, 'utf8')}\`\`\``;
}

/** Shows the Node.js program, followed by a collapsed section for each other language. */
function listing(program: string): string {
  const others = [python, go, java].map((language) =>
    [
      `<details><summary>${language.name}</summary>`,
      `Run with \`${language.run(program)}\``,
      codeBlock(language, program),
      '</details>',
    ].join('\n\n'),
  );
  return `${[codeBlock(nodejs, program), ...others].join('\n\n')}\n`;
}

function tutorialPage(name: string, programs: readonly string[]): string {
  const listings = Object.fromEntries(programs.map((program) => [program, listing(program)]));
  return pageWith(tutorialPath(name), { setup, ...listings });
}

function readmePage(): string {
  const rows = languages.map(({ requires, install, run }) => [requires, `\`${install}\``, `\`${run('worker')}\``]);
  const table = tableOf(['Language', 'Install the libraries', 'Run `worker`'], rows);
  return pageWith('node/examples/README.md', { languages: table });
}

/** The pages that contain examples, by their path below the root. */
export const examplePages: Readonly<Record<string, () => string>> = {
  'node/examples/README.md': readmePage,
  ...Object.fromEntries(
    Object.entries(tutorialPrograms).map(([name, programs]) => [
      tutorialPath(name),
      () => tutorialPage(name, programs),
    ]),
  ),
};
