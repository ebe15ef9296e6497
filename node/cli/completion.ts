// Completion for shells, generated from the table of commands. Pure. The settings of `warren node` are asked for when they are needed: its help lists
// them.

import type { Action, Command, Flag } from './command.ts';
import { flagsOf } from './parse.ts';

export const shells = ['bash', 'zsh', 'fish'] as const;
export type Shell = (typeof shells)[number];
type Commands = Readonly<Record<string, Command>>;

export function completionScript(shell: Shell, commands: Commands): string {
  const all = Object.entries(commands).map(([name, command]) => describe(name, command));
  switch (shell) {
    case 'bash':
      return bash(all);
    case 'zsh':
      return zsh(all);
    case 'fish':
      return fish(all);
    default:
      return shell satisfies never;
  }
}

interface Described {
  readonly name: string;
  readonly about: string;
  /** The command's actions, without the nameless one. */
  readonly actions: readonly (readonly [name: string, action: Action])[];
  readonly flags: readonly (readonly [name: string, flag: Flag])[];
}

function describe(name: string, command: Command): Described {
  const flags = Object.assign({}, ...Object.values(command.actions).map((action) => flagsOf(command, action)));
  const actions = Object.entries(command.actions).filter(([action]) => action !== '');
  return { name, about: command.about, actions, flags: Object.entries(flags) };
}

const takesFile = ({ value }: Flag): boolean => value === 'FILE' || value === 'DIR';
const quoted = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`;
/** Prints the settings as flags. */
const settings = String.raw`warren node --help all | sed -nE 's/^  ([a-z]+(\.[a-z]+)+)( = .*)?$/--\1/p'`;

function bash(all: readonly Described[]): string {
  const choices = all.flatMap(({ name, flags }) =>
    flags.flatMap(([flag, { choices: allowed }]) =>
      allowed === undefined ? [] : [`    ${quoted(`${name} --${flag}`)}) words=${quoted(allowed.join(' '))} ;;`],
    ),
  );
  const free = unique(all, (flag) => flag.value !== undefined && flag.choices === undefined);
  const words = all.map(({ name, actions, flags }) => {
    const own = [...actions.map(([action]) => action), ...flags.map(([flag]) => `--${flag}`)].join(' ');
    return `      ${name}) words=${name === 'node' ? `"${own} $(${settings})"` : quoted(own)} ;;`;
  });
  return `# Completion of warren for bash: source <(warren completion bash)
_warren() {
  local current=\${COMP_WORDS[COMP_CWORD]} before=\${COMP_WORDS[COMP_CWORD-1]} words=
  if ((COMP_CWORD == 1)); then
    COMPREPLY=($(compgen -W ${quoted(all.map(({ name }) => name).join(' '))} -- "$current"))
    return
  fi
  case "\${COMP_WORDS[1]} $before" in
${choices.join('\n')}
    ${free.map((flag) => `*' --${flag}'`).join(' | ')}) return ;;
    *)
      case "\${COMP_WORDS[1]}" in
${words.map((line) => `  ${line}`).join('\n')}
      esac
      ;;
  esac
  COMPREPLY=($(compgen -W "$words" -- "$current"))
}
complete -o default -F _warren warren
`;
}

function unique(all: readonly Described[], isWanted: (flag: Flag) => boolean): string[] {
  return [...new Set(all.flatMap(({ flags }) => flags.flatMap(([name, flag]) => (isWanted(flag) ? [name] : []))))];
}

function zsh(all: readonly Described[]): string {
  const entry = (name: string, about: string) => quoted(`${name.replaceAll(':', '\\:')}:${about}`);
  const cases = all.map(({ name, actions, flags }) => {
    const values = flags.flatMap(([flag, spec]) => {
      if (spec.value === undefined) return [];
      const offer =
        spec.choices === undefined ? (takesFile(spec) ? '_files' : ':') : `compadd ${spec.choices.join(' ')}`;
      return [`        --${flag}) ${offer}; return ;;`];
    });
    const takesFiles = actions.some(([, { words }]) => words.includes('FILE'));
    return `    ${name})
      case $words[CURRENT-1] in
${values.join('\n')}
      esac
      ${
        actions.length === 0
          ? ''
          : `offered=(${actions.map(([action, { about }]) => entry(action, about)).join(' ')})
      (( CURRENT == 3 )) && _describe action offered
      `
      }offered=(${flags.map(([flag, { about }]) => entry(`--${flag}`, about)).join(' ')})
      _describe -o flag offered
      ${name === 'node' ? `compadd -- \${(f)"$(${settings})"}` : takesFiles ? '_files' : ''}
      ;;`;
  });
  return `#compdef warren
# Completion of warren for zsh: source <(warren completion zsh)
_warren() {
  local -a offered
  if (( CURRENT == 2 )); then
    offered=(${all.map(({ name, about }) => entry(name, about)).join(' ')})
    _describe command offered
    return
  fi
  case $words[2] in
${cases.join('\n')}
  esac
}
compdef _warren warren
`;
}

function fish(all: readonly Described[]): string {
  const quote = (text: string) => `'${text.replaceAll('\\', '\\\\').replaceAll("'", "\\'")}'`;
  const lines = all.flatMap(({ name, about, actions, flags }) => {
    const isHere = quote(`__fish_seen_subcommand_from ${name}`);
    return [
      `complete -c warren -n __fish_use_subcommand -f -a ${name} -d ${quote(about)}`,
      ...actions.map(([action, spec]) => `complete -c warren -n ${isHere} -f -a ${action} -d ${quote(spec.about)}`),
      ...flags.map(([flag, { short, about: what, value, choices }]) =>
        [
          `complete -c warren -n ${isHere} -l ${flag}`,
          short === undefined ? [] : `-s ${short}`,
          value === undefined ? [] : '-r',
          choices === undefined ? [] : `-f -a ${quote(choices.join(' '))}`,
          `-d ${quote(what)}`,
        ]
          .flat()
          .join(' '),
      ),
      ...(name === 'node' ? [`complete -c warren -n ${isHere} -f -a ${quote(`(${settings})`)}`] : []),
    ];
  });
  return `# Completion of warren for fish: warren completion fish | source\n${lines.join('\n')}\n`;
}
