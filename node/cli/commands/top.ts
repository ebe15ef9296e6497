// `warren top`: the busiest queues or connections, again and again, until q. Without a terminal it prints them once.
//
// State owned: while it runs, the terminal's second screen and its keys. Both are given back however it ends.

import { printable } from '../../base/text.ts';
import type { Connection, Overview, Queue } from '../../http-answers/index.ts';
import { type Api, pathOf } from '../api.ts';
import type { Call, Programs } from '../command.ts';
import { CommandError, usageError } from '../errors.ts';
import { countOf, rateText } from '../format.ts';
import { type Column, tableLines } from '../table.ts';
import { connectionColumns, connectionSorting } from './connections.ts';
import { queueColumns, queueSorting } from './queues.ts';
import { readRows } from './rows.ts';
import { rateOf } from './status.ts';

interface View<T> {
  readonly path: string;
  /** The columns that the list can be sorted by, as named in `--sort` and as the HTTP API calls them. */
  readonly sorting: Readonly<Record<string, string>>;
  /** The column that the list is sorted by unless the user names another. */
  readonly usual: string;
  columns(rows: readonly T[]): readonly Column<T>[];
  readonly empty: string;
}

export const top: Programs = {
  queues: (call) => {
    const vhost = call.given.text('vhost');
    return watch<Queue>(call, {
      path: vhost === undefined ? '/api/queues' : pathOf('queues', vhost),
      sorting: queueSorting,
      usual: 'in',
      columns: queueColumns,
      empty: 'no queues',
    });
  },
  connections: (call) =>
    watch<Connection>(call, {
      path: '/api/connections',
      sorting: connectionSorting,
      usual: 'received',
      columns: () => connectionColumns,
      empty: 'no connections',
    }),
};

const rowsOnce = 20;
/** Lines above the rows: three, and the titles. */
const headLines = 4;
const secondScreen = { enter: '\x1b[?1049h\x1b[?25l', leave: '\x1b[?25h\x1b[?1049l' };
const clear = '\x1b[H\x1b[J';

async function watch<T>(call: Call, view: View<T>): Promise<number> {
  const { api, given, isJson, printer } = call;
  const seconds = given.whole('interval', 2, 1, 3600, 'seconds');
  let sort = given.text('sort') ?? view.usual;
  if (!Object.hasOwn(view.sorting, sort))
    throw usageError(`--sort "${sort}": must be one of ${Object.keys(view.sorting).join(', ')}`);
  const node = await api();
  const read = (limit: number) => readRows<T>(node, view.path, view.sorting, { sort, limit });
  const linesOf = (rows: readonly T[]) =>
    rows.length === 0 ? [view.empty] : tableLines(view.columns(rows), rows, printer.width);
  if (isJson || !printer.isTerminal) {
    const { rows } = await read(rowsOnce);
    if (isJson) printer.json(rows);
    else for (const line of linesOf(rows)) printer.line(line);
    return 0;
  }
  const keys = new Keys();
  await printer.write(secondScreen.enter);
  try {
    while (!keys.isOver) {
      const lines = await Promise.all([headOf(node), read(Math.max(1, printer.height - headLines - 1))])
        .then(([head, { rows }]) => [...head, '', ...linesOf(rows)])
        .catch((error) => {
          // The node may be back a moment later.
          if (error instanceof CommandError) return [error.message];
          throw error;
        });
      const help = `sorted by '${sort}', refreshed every ${seconds} s  [s] change sort column  [q] quit`;
      if (!(await printer.write(`${clear}${[help, ...lines].map(printable).join('\n')}`))) break;
      if ((await keys.next(seconds * 1000)) !== 's') continue;
      const names = Object.keys(view.sorting);
      sort = names[(names.indexOf(sort) + 1) % names.length]!;
    }
  } finally {
    keys.end();
    await printer.write(secondScreen.leave);
  }
  return 0;
}

async function headOf(node: Api): Promise<string[]> {
  const overview = await node.read<Overview>('/api/overview');
  const { cluster_name: name, queue_totals: totals, object_totals: objects } = overview;
  const rates = `${rateText(rateOf(overview, 'publish'))} in, ${rateText(rateOf(overview, 'deliver_get'))} out`;
  return [
    `cluster ${name}: ${countOf(totals.messages_ready, 'message')} ready, ${rates}, ${countOf(objects.connections, 'connection')}`,
  ];
}

/** The keys of the terminal. Ctrl-C, q and signals end the watch. */
class Keys {
  isOver = false;
  #pressed: (key: string) => void = () => {};
  readonly #stop = () => this.#take('q');
  readonly #take = (typed: string) => {
    for (const key of typed) {
      if (key === 'q' || key === '\u0003') this.isOver = true;
      this.#pressed(key);
    }
  };

  constructor() {
    const { stdin } = process;
    if (stdin.isTTY) stdin.setRawMode(true).setEncoding('utf8').on('data', this.#take);
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, this.#stop);
  }

  /** Resolves with the next key, or with '' after this time. */
  next(milliseconds: number): Promise<string> {
    return new Promise((resolve) => {
      const timer = setTimeout(() => this.#pressed(''), milliseconds);
      this.#pressed = (key) => {
        clearTimeout(timer);
        this.#pressed = () => {};
        resolve(key);
      };
    });
  }

  end(): void {
    const { stdin } = process;
    if (stdin.isTTY) stdin.setRawMode(false).off('data', this.#take).pause();
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.off(signal, this.#stop);
  }
}
