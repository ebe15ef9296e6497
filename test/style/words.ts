// The words that user-facing text must not use, each with what to write instead. Only words that are wrong in every sentence can be listed here.

const protocols = 'Kafka|MQTT|Redis|STOMP|AMQP|SQS|SNS|JMS|RabbitMQ';

const retiredWords: readonly (readonly [pattern: string, instead: string])[] = [
  ['doors?', 'protocol or listener'],
  ['mend(s|ed|ing)?', 'fix'],
  ['lasting', 'persistent or durable'],
  ['pulses?', 'heartbeat'],
  ['tall(y|ies)', 'counter'],
  ['refusals?|obstacles?|hindrances?|misfits?', 'error or rejection'],
  ['wishes', 'options'],
  ['anew', 'again'],
  ['so many', '"this many" or "the number of"'],
  ['askers?|answerers?', 'RPC client or RPC server'],
  ['processor time', 'CPU time'],
  ['(messages?|records?|requests?|jobs?|bytes|[kKMG]i?B) a second', '"per second"'],
  ['h(o|e)lds? up', 'block or delay'],
  ['st(ands?|ood) still', 'stall'],
  ['go(es)? on', 'continue'],
  ['for good', 'permanently'],
  ['under way', 'in progress'],
  [
    `(clients?|readers?|users|sessions?|subscribers?|topics?|keys) of (${protocols})`,
    'a compound, as in "Kafka clients"',
  ],
  [`(${protocols})'s (clients|producers|consumers|subscribers)`, 'a compound, as in "Kafka clients"'],
  ['museum', 'mutation tests'],
  ['planted bugs?', 'mutant'],
];

const rules = retiredWords.map(([pattern, instead]) => ({
  pattern: new RegExp(`\\b(?:${pattern.replaceAll(' ', '\\s+')})\\b`, 'i'),
  instead,
}));

/** Returns one problem for each retired word in a text. Public names keep their spelling, so code spans, flags, paths and link targets are exempt. */
export function wordProblems(text: string): string[] {
  const prose = text.replace(/`[^`]*`|\]\([^)]*\)|--[\w.-]+|\b(node|test)\/[\w./-]+/g, '*');
  return rules.flatMap(({ pattern, instead }) => {
    const [word] = pattern.exec(prose) ?? [];
    return word === undefined ? [] : [`uses the retired wording "${word}". Write ${instead}`];
  });
}
