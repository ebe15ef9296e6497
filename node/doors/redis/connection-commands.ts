// The commands about a connection and its server, which clients send unasked. PURE, without state.

import { ChannelKind } from '../../broker/names.ts';
import { Refusal, syntaxError, wrongArity } from './errors.ts';
import type { Client, Command, Done } from './service.ts';
import { globOf, integerOf, optionOf, type Subcommands, subcommandOf, textOf, type Words } from './words.ts';
import type { Value } from './writer.ts';

/** The release whose behaviour counts. Frameworks compare it. */
const version = '7.2.4';
const nameBytesMax = 255;
/** Clients fail to read CLIENT INFO without these. */
const unknownFigures = 'age=0 idle=0 qbuf=0 qbuf-free=0 argv-mem=0 obl=0 oll=0 omem=0 tot-mem=0';
const patternsMax = 16;
const longWeight = 256;

const sections = {
  Server: { redis_version: version, redis_mode: 'standalone', arch_bits: 64, server_name: 'warren' },
  Memory: { maxmemory: 0, maxmemory_policy: 'noeviction' },
  Persistence: { loading: 0, aof_enabled: 1 },
  Replication: { role: 'master' },
  Cluster: { cluster_enabled: 0 },
};
const parameters = {
  save: '',
  appendonly: 'yes',
  appendfsync: 'always',
  maxmemory: '0',
  'maxmemory-policy': 'noeviction',
  timeout: '0',
};

type Run = (words: Words, client: Client) => void;

/** A command that runs when the turn of its reply has come. */
const local = (arity: number, run: Run, weight = 1): Command => ({
  weight,
  arity,
  call: (words, client) => ({ requests: [], reply: () => run(words, client) }),
});

const withSubcommands = (name: string, subcommands: Subcommands<Run>, arity = -2): Command => ({
  ...local(arity, (words, client) => subcommandOf(name, subcommands, words)(words.slice(1), client), longWeight),
  subcommands,
});

function nameOf(word: Buffer | undefined, what = 'Client names'): string {
  if (word!.length > nameBytesMax) throw new Refusal(`ERR ${what} cannot have more than ${nameBytesMax} bytes.`);
  const name = word!.toString('latin1');
  if (/[^!-~]/.test(name)) throw new Refusal(`ERR ${what} cannot contain spaces, newlines or special characters.`);
  return name;
}

function setName([name]: Words, { about, writer }: Client): void {
  about.name = nameOf(name);
  writer.status('OK');
}

function setInfo([what, value]: Words, { about, writer }: Client): void {
  const option = optionOf(what);
  if (option !== 'LIB-NAME' && option !== 'LIB-VER') throw new Refusal(`ERR Unrecognized option '${textOf(what)}'`);
  about[option === 'LIB-NAME' ? 'product' : 'version'] = nameOf(value, textOf(what));
  writer.status('OK');
}

function describe(_: Words, { id, host, about, login, writer, subscriptions }: Client): void {
  const count = (kind: ChannelKind) => subscriptions?.names[kind].size ?? 0;
  const counts = `sub=${count(ChannelKind.plain)} psub=${count(ChannelKind.pattern)} ssub=${count(ChannelKind.shard)}`;
  const who = `id=${id} addr=${host.remoteAddress} laddr=${host.localAddress} name=${about.name} flags=${subscriptions?.size ? 'P' : 'N'} db=${login.database} ${counts} multi=-1`;
  writer.verbatim(
    `${who} ${unknownFigures} cmd=client|info user=${login.user} resp=${writer.version} lib-name=${about.product} lib-ver=${about.version}\n`,
  );
}

function info(words: Words, { writer }: Client): void {
  const asked = new Set(words.map(optionOf));
  const wantsAll = asked.size === 0 || ['ALL', 'DEFAULT', 'EVERYTHING'].some((name) => asked.has(name));
  const texts = Object.entries(sections)
    .filter(([title]) => wantsAll || asked.has(title.toUpperCase()))
    .map(([title, fields]) =>
      [`# ${title}`, ...Object.entries(fields).map((field) => field.join(':')), ''].join('\r\n'),
    );
  writer.verbatim(texts.join('\r\n'));
}

function getParameters(patterns: Words, { writer }: Client): void {
  const globs = patterns.map((pattern) => globOf(Buffer.from(optionOf(pattern).toLowerCase())));
  writer.value(new Map(Object.entries(parameters).filter(([name]) => globs.some((matches) => matches(name)))));
}

function ping([text, further]: Words, { writer, isSubscriberOnly }: Client): void {
  if (further !== undefined) throw wrongArity('ping');
  if (isSubscriberOnly) writer.value(['pong', text ?? '']);
  else if (text === undefined) writer.status('PONG');
  else writer.value(text);
}

/** Returns a function that replies OK, unless it gets an error. */
const okAfter =
  ({ writer }: Client, done: Done): Done =>
  (error) => {
    if (error === null) writer.status('OK');
    done(error);
  };

function logIn(words: Words, { service, login }: Client, done: Done): void {
  const [password, name = 'default'] = words
    .map((word) => word.toString('utf8', 0, service.options.loginBytesMax))
    .reverse();
  login.byPassword(name, password!, done);
}

function auth(words: Words, client: Client, done: Done): void {
  if (words.length > 2) throw syntaxError();
  logIn(words, client, okAfter(client, done));
}

function hello(words: Words, client: Client, done: Done): void {
  const { writer, about, id } = client;
  const proto =
    words.length === 0 ? writer.version : integerOf(words[0], 'Protocol version is not an integer or out of range');
  if (proto !== 2 && proto !== 3) throw new Refusal('NOPROTO unsupported protocol version');
  let credentials: Words | null = null;
  let { name } = about;
  for (let at = 1; at < words.length; at++) {
    const option = optionOf(words[at]);
    if (option === 'AUTH' && at + 2 < words.length) credentials = [words[++at]!, words[++at]!];
    else if (option === 'SETNAME' && at + 1 < words.length) name = nameOf(words[++at]);
    else throw new Refusal(`ERR Syntax error in HELLO option '${textOf(words[at])}'`);
  }
  const greet: Done = (error) => {
    if (error !== null) return done(error);
    [writer.version, about.name] = [proto, name];
    const fields = { server: 'redis', version, proto, id, mode: 'standalone', role: 'master', modules: [] };
    writer.value(new Map<string, Value>(Object.entries(fields)));
    done(null);
  };
  if (credentials === null) client.login.ensure(greet);
  else logIn(credentials, client, greet);
}

function select([word]: Words, client: Client, done: Done): void {
  const selected = client.login.select(integerOf(word));
  if (typeof selected === 'boolean') return okAfter(client, done)(selected ? null : 'ERR DB index is out of range');
  // ioredis ignores the error, and would send the commands that follow to the previous database.
  client.fail(selected);
  done(null);
}

function time(_: Words, { service, writer }: Client): void {
  const now = Math.floor(service.wall());
  writer.value([`${Math.floor(now / 1000)}`, `${(now % 1000) * 1000}`]);
}

function reset(_: Words, client: Client, done: Done): void {
  client.reset();
  client.writer.status('RESET');
  done(null);
}

function quit(_: Words, client: Client): void {
  client.writer.status('OK');
  client.quit();
}

/** For a command that ends the subscriptions. */
const afterMessages =
  (run: (words: Words, client: Client, done: Done) => void): typeof run =>
  (words, client, done) => {
    const { pubSub } = client.login;
    if (pubSub === null) run(words, client, done);
    else pubSub.whenDelivered(() => run(words, client, done));
  };

export const connectionCommands: Readonly<Record<string, Command>> = {
  HELLO: { arity: -1, needsNoLogin: true, alone: hello },
  AUTH: { arity: -2, needsNoLogin: true, alone: auth },
  RESET: { arity: 1, needsNoLogin: true, alone: afterMessages(reset) },
  QUIT: { arity: -1, needsNoLogin: true, alone: afterMessages(quit) },
  SELECT: { arity: 2, alone: select },
  PING: local(-1, ping),
  ECHO: local(2, ([text], { writer }) => writer.value(text!)),
  TIME: local(1, time),
  INFO: local(-1, info, longWeight),
  CONFIG: withSubcommands('CONFIG', { GET: [1, patternsMax, getParameters] }),
  COMMAND: withSubcommands(
    'COMMAND',
    {
      DOCS: [0, Number.POSITIVE_INFINITY, (_, { writer }) => writer.value(new Map())],
    },
    -1,
  ),
  CLIENT: withSubcommands('CLIENT', {
    ID: [0, 0, (_, { writer, id }) => writer.value(id)],
    GETNAME: [0, 0, (_, { writer, about }) => writer.value(about.name || null)],
    SETNAME: [1, 1, setName],
    SETINFO: [2, 2, setInfo],
    INFO: [0, 0, describe],
    LIST: [0, 0, describe],
  }),
};
