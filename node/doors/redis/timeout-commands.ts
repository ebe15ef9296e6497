// The commands that set and read the timeout of a list or a lock. PURE, without state.

import type { ExpireCondition } from '../../broker/lists/api.ts';
import { Refusal } from './errors.ts';
import type { Call, Command } from './service.ts';
import { integerOf, keyOf, optionOf, textOf, type Words } from './words.ts';

const conditionNames = new Map<string, ExpireCondition>([
  ['NX', 'ifUntimed'],
  ['XX', 'ifTimed'],
  ['GT', 'ifLater'],
  ['LT', 'ifEarlier'],
]);
/** About 8,900 years. Longer times count as this one. */
const millisecondsMax = 2 ** 48;

/** The answer is null for a missing key. */
const asChanged: Call['reply'] = (writer, answer) => writer.value(answer ?? 0);

function conditionsOf(options: Words): ExpireCondition[] {
  const conditions = new Set<ExpireCondition>();
  for (const option of options) {
    const condition = conditionNames.get(optionOf(option));
    if (condition === undefined) throw new Refusal(`ERR Unsupported option ${textOf(option)}`);
    conditions.add(condition);
  }
  if (conditions.has('ifUntimed') && conditions.size > 1)
    throw new Refusal('ERR NX and XX, GT or LT options at the same time are not compatible');
  if (conditions.has('ifLater') && conditions.has('ifEarlier'))
    throw new Refusal('ERR GT and LT options at the same time are not compatible');
  return [...conditions];
}

/** `unit`: the milliseconds in one unit of the command's time. */
const expire = (name: string, unit: number, isAbsolute: boolean): Command => ({
  arity: -3,
  call([key, time, ...options], client) {
    const conditions = conditionsOf(options);
    const milliseconds = Math.max(-millisecondsMax, Math.min(millisecondsMax, integerOf(time) * unit));
    // Redis rejects a time that does not fit into 64 bits.
    const end = BigInt(optionOf(time)) * BigInt(unit) + BigInt(isAbsolute ? 0 : Math.floor(client.service.wall()));
    if (BigInt.asIntN(64, end) !== end) throw new Refusal(`ERR invalid expire time in '${name}' command`);
    return {
      requests: [{ kind: 'expire', keys: [keyOf(key, client)], milliseconds, isAbsolute, conditions }],
      reply: asChanged,
    };
  },
});

const timeout = (unit: number, isAbsolute: boolean): Command => ({
  arity: 2,
  call: ([key], client) => ({
    requests: [{ kind: 'timeout', keys: [keyOf(key, client)], isAbsolute }],
    reply: (writer, time) => writer.value(time === null ? -2 : time === 0 ? -1 : Math.round(time / unit)),
  }),
});

export const timeoutCommands: Readonly<Record<string, Command>> = {
  EXPIRE: expire('expire', 1_000, false),
  PEXPIRE: expire('pexpire', 1, false),
  EXPIREAT: expire('expireat', 1_000, true),
  PEXPIREAT: expire('pexpireat', 1, true),
  TTL: timeout(1_000, false),
  PTTL: timeout(1, false),
  EXPIRETIME: timeout(1_000, true),
  PEXPIRETIME: timeout(1, true),
  PERSIST: {
    arity: 2,
    call: ([key], client) => ({ requests: [{ kind: 'persist', keys: [keyOf(key, client)] }], reply: asChanged }),
  },
};
