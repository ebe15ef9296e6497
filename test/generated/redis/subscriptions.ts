// The subscriptions of one connection to Redis's door, as its confirmations tell them. They decide how many replies a command gets.

import { encodeCommand } from '../../support/resp.ts';
import { show } from '../dice.ts';
import type { Command } from './commands.ts';

/** Whether these bytes are a published message, which answers no command. */
export const isMessage = (raw: string): boolean => /^[*>][34]\r\n\$\d\r\n[ps]?message\r\n/.test(raw);

export class Subscriptions {
  /** Bulk strings, by the prefix of their commands. */
  readonly #names = { '': new Set<string>(), P: new Set<string>(), S: new Set<string>() };

  /** Follows a command that has succeeded, and takes its further replies. Rejects if a confirmation has a wrong name or count. */
  async check({ name, words }: Command, first: string, take: () => Promise<string | undefined>): Promise<void> {
    const all = this.#names;
    if (name === 'RESET') for (const names of Object.values(all)) names.clear();
    const [, prefix, leaves] = /^([PS]?)(UN)?SUBSCRIBE$/.exec(name) ?? [];
    if (prefix === undefined) return;
    const names = all[prefix as keyof typeof all];
    const confirmations = words.length || names.size || 1;
    for (let at = 0; at < confirmations; at++) {
      const raw = at === 0 ? first : ((await take()) ?? 'no reply');
      const [, kind, channel = '', count] = /^[*>]3\r\n\$\d+\r\n(\w+)\r\n(.+):(\d+)\r\n$/s.exec(raw) ?? [];
      const isNamed =
        words.length > 0
          ? `*1\r\n${channel}` === encodeCommand([words[at]!]).toString('latin1')
          : names.has(channel) || (names.size === 0 && /^(_|\$-1)\r\n$/.test(channel));
      if (leaves) names.delete(channel);
      else names.add(channel);
      const expected = prefix === 'S' ? names.size : all[''].size + all.P.size;
      if (kind !== name.toLowerCase() || !isNamed || Number(count) !== expected)
        throw new Error(
          `${show([name, ...words])} has got ${show(raw)} as reply ${at + 1}, with ${expected} subscriptions`,
        );
    }
  }
}
