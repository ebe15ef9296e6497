// Tells the reader of a topic or stream that records may wait behind one of Kafka's transactions.

import { printable } from '../base/text.ts';
import type { Transactions } from '../http-answers/index.ts';
import { pathOf } from './api.ts';
import type { Call } from './command.ts';

/** Says nothing if the node is of an earlier release, or the user may not list transactions. */
export async function noteOpenTransaction({ api, vhost, words: [topic], printer }: Call): Promise<void> {
  const list = await (await api())
    .read<Transactions>(pathOf('transactions', vhost), { topic, limit: 1 })
    .catch(() => null);
  const id = list?.items[0]?.id;
  if (id !== undefined)
    printer.note(
      printable(
        `producer '${id}' has an open transaction. Records written since the transaction began cannot be read ` +
          'until that transaction ends: see "warren transactions"',
      ),
    );
}
