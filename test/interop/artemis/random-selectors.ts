// Random JMS selectors, and random messages of AMQP 1.0 with the properties that they name. State owned: the generator of random numbers.
//
// A comment marks each case that is left out because Artemis contradicts Jakarta Messaging 3.1. The unit tests of selectors have those cases.

import { encodeValues } from '../../../node/message/amqp10/encoder.ts';
import { Section } from '../../../node/message/amqp10/stored.ts';
import {
  described,
  type Entry,
  map,
  symbol,
  timestamp,
  ubyte,
  uint,
  ulong,
  type Value,
} from '../../../node/message/amqp10/values.ts';
import { createMemoryRandom } from '../../support/memory-random.ts';
import { testSeed } from '../../support/seed.ts';

const random = createMemoryRandom(testSeed);
const pick = <T>(...items: readonly T[]): T => items[random.integer(items.length)]!;
const choose = <T>(...makers: (() => T)[]): T => pick(...makers)();
const word = (words: string) => pick(...words.split(' '));
const some = (countMax: number, make: () => string) => Array.from({ length: random.integer(countMax + 1) }, make);

const randomText = () =>
  pick(true, false) ? word(' a a ab A 1 true') : some(4, () => pick(..."aaab%_!\n'é😀.\\")).join('');
const typed =
  (type: string, ...values: (number | bigint)[]) =>
  () =>
    ({ type, value: pick(...values) }) as Value;
const small = [0, 1, 2, 3, 7];
const signed = [...small, -1, -7];
const wideNumbers = {
  i: typed('int', ...signed, 2 ** 24 + 1, 2 ** 31 - 1, -(2 ** 31)),
  l: typed('long', ...signed, 2 ** 31, 2n ** 53n + 1n, 2n ** 63n - 1n, -(2n ** 63n)),
  f: typed('float', ...signed, 0.1, 3.5, 2 ** 24, 2 ** 24, 2 ** 53, 2 ** 53, -0, Number.NaN),
  d: typed('double', ...signed, 0.1, 3.5, 2 ** 53, 1e308, -0, Number.NaN, Number.POSITIVE_INFINITY),
  u: () =>
    choose(
      typed('ubyte', ...small, 255),
      typed('ushort', ...small),
      typed('uint', 1, 2 ** 32 - 1),
      typed('ulong', 1, 2n ** 64n - 1n),
    ),
};
const narrowNumbers = { b: typed('byte', ...signed, 127, -128), h: typed('short', ...signed, 32767, -32768) };
const uuid: Value = { type: 'uuid', value: Buffer.from('00112233445566778899aabbccddeeff', 'hex') };
const foreignValue = () => pick<Value>(null, symbol('a'), timestamp(1), uuid, { type: 'char', value: 97 });
const randomTruth = () => pick(true, false);
const jmsValue = () => choose<Value>(...Object.values(wideNumbers), randomText, randomText, randomTruth);
/** A message lacks some of these properties. It has each of them once more, always, with a 2 after the name. */
const properties: Record<string, () => Value> = {
  ...wideNumbers,
  ...narrowNumbers,
  s: randomText,
  $t_: randomText,
  'a-b': randomText,
  yes: randomTruth,
  any: jmsValue,
};

/** Returns an encoded message with all sections. */
export function randomMessage(): Buffer {
  const optional = (value: Value) => pick(value, value, value, null);
  const id = () =>
    optional(pick<Value>('a', 'ID:a', 'ID:AMQP_ULONG:7', 'ID:AMQP_OTHER:7', ulong(7), uuid, Buffer.of(0xab, 1)));
  const time = () => optional(timestamp(pick(1, 7, 2 ** 42)));
  const user = optional(Buffer.from(word('a é')));
  const entries = Object.entries(properties).flatMap(([name, make]): Entry[] => [
    [`${name}2`, make()],
    [pick(name, name, name, name, `no ${name}`), make()],
  ]);
  return encodeValues([
    described(Section.header, [optional(randomTruth()), optional(ubyte(pick(0, 1, 4, 7, 9, 200)))]),
    described(Section.properties, [
      id(),
      user,
      null,
      optional(randomText()),
      null,
      id(),
      null,
      null,
      time(),
      time(),
      optional(randomText()),
      optional(uint(pick(...small))),
    ]),
    described(Section.applicationProperties, map([...entries, ['odd', foreignValue()], ['raw', Buffer.from('a')]])),
    described(Section.data, Buffer.from('body')),
  ]);
}

/** No selector ends with a comment, because Artemis trims the line feed that ends it. */
export function randomSelector(): string {
  const kind = random.integer(20);
  if (kind === 0) return `hyphenated_props:a-b = ${textLiteral()}`;
  return (kind === 1 ? mistake() : condition(random.integer(4))).replace(/-- a\n$/, '');
}

const gaps = [...Array(12).fill(' '), '\n', '\t', '\r\f', ' /* a */ ', ' -- a\n'];
const spaced = (...parts: string[]) => parts.reduce((text, part) => text + pick(...gaps) + part);
const keyword = (text: string) => pick(text, text, text.toLowerCase(), text[0] + text.slice(1).toLowerCase());
const quote = (text: string) => `'${text.replaceAll("'", "''")}'`;
const not = () => pick('', keyword('NOT'));
const equals = () => word('= <>');
const orders = () => word('< <= > >=');

const textLiteral = () => quote(randomText());
const truthLiteral = () => keyword(word('TRUE FALSE'));
// Artemis lacks the suffixes F and D, and L after 0 or a hexadecimal number.
const numberLiteral = () =>
  word(
    pick(
      '0 1 2 3 7',
      '0 1 2 3 7',
      '00 07 010 0x7 0XfF 0x7FFFFFFF 0xFFFFFFFF 127 16777217 2147483647 2147483648 4294967295L 9007199254740993l 9223372036854775807 -9223372036854775808',
      '0.0 1. .1 0.1 3.5 35e-1 7E0 1.E+1 1e308 16777216.0 9007199254740992.0',
    ),
  );
const pattern = () => quote(some(4, () => pick(..."aab%%%%___!\n'é😀.\\")).join(''));

const numberName = () =>
  word(pick('i l f d u', 'i l f d u', 'i l f d u', 'missing JMSPriority JMSTimestamp JMSExpiration JMSXGroupSeq'));
const textName = () => word(pick('s $t_ "a-b" "s"', 's $t_', 'S JMSType JMSXGroupID JMSXUserID'));
const anyName = () => choose(numberName, textName, () => word('any any odd yes b h'));
// With NULL on its right side, Artemis takes = for false or true, not for unknown.
const presentNumberName = () => word('i2 l2 f2 d2 u2');

// Artemis cannot negate a byte or a short, nor compare a wider number with one on its right side. It takes 1L for an int.
// Its + joins texts, and its other arithmetic on a text makes the whole selector false.
function number(depth: number, name: () => string): string {
  if (depth === 0) return choose(name, numberLiteral);
  const inner = () => number(random.integer(depth), name);
  const operator = () => word('+ - * + - * / %');
  return choose(
    () => spaced(inner(), operator(), inner()),
    () => `(${spaced(inner(), operator(), pick(inner(), inner(), word('b2 h2')))})`,
    () => spaced(word('- - +'), inner()),
  );
}

function predicate(): string {
  const left = () => pick(number(random.integer(3), numberName), choose(numberName, anyName));
  const right = (name = numberName) => (random.integer(12) === 0 ? word('1L 7l') : number(pick(0, 0, 1, 2), name));
  const subject = () => choose(textName, textName, anyName);
  return choose(
    () => spaced(left(), orders(), right()),
    // Promotion rounds these integers.
    () => spaced(word('i l f d'), choose(equals, orders), word('i2 l2 f2 d2 16777217 9007199254740993')),
    () => spaced(left(), equals(), right(presentNumberName)),
    () => spaced(left(), not(), keyword('BETWEEN'), right(), keyword('AND'), right()),
    () =>
      spaced(
        anyName(),
        equals(),
        choose(textLiteral, numberLiteral, truthLiteral, () => word('any2 s2 yes2')),
      ),
    // Artemis orders two texts and two booleans, so only one side of < may be such a property.
    () => spaced(number(1, numberName), orders(), word('any s yes odd')),
    () => spaced(textName(), equals(), pick(textLiteral(), 's2')),
    // Artemis does not show every id as Qpid JMS does. With a binary beside <, its whole selector is false.
    () => spaced(word('JMSCorrelationID raw'), pick('IS NULL', `${equals()} ${word("'a' 'ID:a' 'ID:AMQP_ULONG:7'")}`)),
    () => spaced('JMSDeliveryMode', equals(), word("'PERSISTENT' 'NON_PERSISTENT'")),
    () => spaced(anyName(), keyword('IS'), not(), keyword('NULL')),
    () => spaced(subject(), not(), keyword('IN'), `(${[textLiteral(), ...some(5, textLiteral)]})`),
    () => spaced(subject(), not(), keyword('LIKE'), pattern()),
    () => spaced(subject(), not(), keyword('LIKE'), pattern(), keyword('ESCAPE'), quote(pick(...'!!\\%_aé'))),
    () => choose(anyName, () => 'yes', truthLiteral),
  );
}

// Artemis reads `NOT a = b` as `(NOT a) = b`, so NOT gets parentheses.
function condition(depth: number): string {
  if (depth === 0) return predicate();
  const inner = () => condition(random.integer(depth));
  return choose(
    () => spaced(inner(), keyword('AND'), inner()),
    () => spaced(inner(), keyword('OR'), inner()),
    () => spaced(keyword('NOT'), `(${inner()})`),
    () => spaced(`(${inner()})`, pick('', `${equals()} ${pick(truthLiteral(), 'yes2', 'any2')}`)),
  );
}

// Artemis accepts more than the grammar of JMS: NULL as a condition, `a = b = c`, `a + 1 IS NULL`, and arithmetic on a literal text.
function mistake(): string {
  return choose(
    () => spaced(predicate(), word("AND OR ) ( , ' = ! ; # NOT BETWEEN LIKE IN IS 1 a")),
    () => spaced(word('AND OR ) ( , = * LIKE ESCAPE'), predicate()),
    () => spaced(pick(numberLiteral(), textLiteral(), 'i+1', '-i'), pick('', 'AND yes', 'OR yes')),
    () => spaced(anyName(), word('!= == =< => >< && ||'), numberLiteral()),
    () => spaced(anyName(), choose(equals, orders), word('NULL 08 0x 1e 1..2')),
    () => spaced(anyName(), orders(), pick(textLiteral(), 'TRUE', '(i=1)')),
    () =>
      spaced(
        anyName(),
        pick(
          'IN ()',
          'IN (1)',
          'IN (s)',
          "IN ('a',)",
          "IN 'a'",
          'LIKE s',
          'LIKE 1',
          "LIKE 'a' ESCAPE ''",
          "LIKE 'a' ESCAPE '!!'",
          'IS 1',
          'NOT NULL',
          'BETWEEN 1',
          'BETWEEN 1 OR 2',
        ),
      ),
  );
}
