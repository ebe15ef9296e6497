// The commands on locks. PURE, without state.

import { Refusal, syntaxError, Unsupported } from './errors.ts';
import type { Call, Client, Command } from './service.ts';
import { integerOf, keyOf, optionOf, type Words } from './words.ts';

export function tokenOf(word: Buffer | undefined, { service }: Client): Buffer {
  const { tokenBytesMax } = service.options;
  if (word!.length > tokenBytesMax)
    throw new Unsupported(`ERR a lock token cannot be longer than ${tokenBytesMax} bytes`);
  return word!;
}

function set([key, token, ...options]: Words, client: Client): Call {
  let [isNew, unit, time] = [false, '', options[0]];
  for (let at = 0; at < options.length; at++) {
    const option = optionOf(options[at]);
    if (option === 'NX') isNew = true;
    else if (/^(XX|GET|KEEPTTL|EXAT|PXAT)$/.test(option)) throw notLock();
    else if (!/^[EP]X$/.test(option) || at + 1 === options.length || (unit || option) !== option) throw syntaxError();
    else [unit, time] = [option, options[++at]];
  }
  const milliseconds = unit === '' ? 0 : integerOf(time) * (unit === 'EX' ? 1_000 : 1);
  if (unit !== '' && (milliseconds <= 0 || milliseconds >= 2 ** 48))
    throw new Refusal("ERR invalid expire time in 'set' command");
  if (!isNew) throw notLock();
  return {
    requests: [{ kind: 'lock', keys: [keyOf(key, client)], token: tokenOf(token, client), milliseconds }],
    reply: (writer, answer) => (answer === null ? writer.value(null) : writer.status('OK')),
  };
}

const notLock = (): Refusal =>
  new Unsupported(
    'ERR Warren supports SET only for locks, not for storing strings: use NX, with PX or EX for an expiry; see the Redis page of the Warren manual',
  );

export const lockCommands: Readonly<Record<string, Command>> = {
  SET: { arity: -3, call: set },
  GET: {
    arity: 2,
    call: ([key], client) => ({
      requests: [{ kind: 'token', keys: [keyOf(key, client)] }],
      reply: (writer, count) => void (count || writer.value(null)),
    }),
  },
};
