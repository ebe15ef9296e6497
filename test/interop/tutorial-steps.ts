// Reads a tutorial page as a list of steps that a test can follow.
//
// Each `sh` block is a step. A `text` block directly after it is the expected output. HTML comments describe what the reader does in other terminals:
//
//   <!-- start NAME -->                         the command in the next block keeps running
//   <!-- output NAME -->                        the next `text` block is further output of that program
//   <!-- stop NAME -->                          Ctrl-C
//   <!-- stop NAME when queue QUEUE is empty -->  Ctrl-C, after the program's last acknowledgement has arrived

export type Step =
  | { readonly kind: 'run'; readonly commands: readonly string[]; readonly output: readonly string[] | null }
  | { readonly kind: 'start'; readonly name: string; readonly command: string }
  | { readonly kind: 'output'; readonly name: string; readonly output: readonly string[] }
  | { readonly kind: 'stop'; readonly name: string; readonly queue: string | null };

const stepPattern = new RegExp(
  [
    /(?:<!-- start (?<started>\w+) -->\n)?```sh\n(?<commands>[^`]*)\n```(?:\n\n```text\n(?<output>[^`]*)\n```)?/,
    /<!-- output (?<running>\w+) -->\n```text\n(?<later>[^`]*)\n```/,
    /<!-- stop (?<stopped>\w+)(?: when queue (?<queue>\S+) is empty)? -->/,
  ]
    .map(({ source }) => source)
    .join('|'),
  'g',
);

export function stepsOf(page: string): Step[] {
  const unread = /<!-- (start|output|stop) .*/.exec(page.replace(stepPattern, ''));
  if (unread !== null) throw new Error(`This comment is malformed or is not followed by its block: ${unread[0]}`);
  return [...page.matchAll(stepPattern)].flatMap(({ groups }): Step[] => {
    const { started, commands, output, running, later, stopped, queue } = groups!;
    if (stopped !== undefined) return [{ kind: 'stop', name: stopped, queue: queue ?? null }];
    if (running !== undefined) return [{ kind: 'output', name: running, output: later!.split('\n') }];
    if (started === undefined)
      return [{ kind: 'run', commands: commands!.split('\n'), output: output?.split('\n') ?? null }];
    return [
      { kind: 'start', name: started, command: commands! },
      { kind: 'output', name: started, output: output?.split('\n') ?? [] },
    ];
  });
}

/** Splits a shell command into its arguments, and the environment variables that precede them. */
export function parseCommand(line: string): { variables: Record<string, string>; words: string[] } {
  const all = [...line.matchAll(/"([^"]*)"|'([^']*)'|\S+/g)].map(([word, double, single]) => double ?? single ?? word);
  const first = all.findIndex((word) => !/^[A-Z_]+=/.test(word));
  return { variables: Object.fromEntries(all.slice(0, first).map((word) => word.split('='))), words: all.slice(first) };
}
