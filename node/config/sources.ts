// Reads a node's settings from flags, environment, config file and defaults, in this order. Each value keeps its source, so that an error can name
// it. Finds all problems at once. Reads the config file and the files of secrets, writes nothing.

import { existsSync, readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { dirname, resolve } from 'node:path';
import { bareKey } from '../base/keys.ts';
import { nearest } from '../base/nearest.ts';
import { decodeText, withoutLineEnd } from '../base/text.ts';
import {
  allowedText,
  defaultSettings,
  essentialKeys,
  findKey,
  formerNames,
  type Key,
  type KeySpec,
  keys,
  owners,
  parseValue,
  type Settings,
  valueText,
} from '../settings/index.ts';
import { inHome } from '../settings/spec.ts';
import { type NodeConfig, resolveConfig, withDerivedDefaults } from './config.ts';
import { counterparts, isKafkaKey, listKafkaVariables } from './kafka-names.ts';
import { isEntry, type Line, readLines } from './lines.ts';
import { countProcessors } from './processors.ts';
import { isRabbitKey, type RabbitEntry, rabbitKeys, readRabbit } from './rabbitmq/index.ts';
import { secretFilesWarning } from './secret-files.ts';
import { environmentName, keyOfVariable, rabbitVariables } from './variables.ts';
import { isTemplate, readWritten } from './written.ts';

export { environmentName } from './variables.ts';

export interface ConfigSources {
  /** The flags after `warren node`: `--key value` or `--key=value`, and `--config FILE`. */
  readonly flags: readonly string[];
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Replaces the reading of files in tests. */
  readonly readFile?: (path: string) => string | Buffer;
  /** Replaces the name of this machine in tests. */
  readonly hostname?: string;
}

/** A problem that the log reports once. The node can run all the same. */
export interface Note {
  readonly text: string;
  readonly details: Readonly<Record<string, unknown>>;
}

/** `error`: a line for each problem, with the key, the value, what is allowed, and the source. */
export type ConfigResult =
  | { readonly ok: true; readonly config: NodeConfig; readonly notes: readonly Note[] }
  | { readonly ok: false; readonly error: string };

/** One value, and its source. */
interface Given {
  readonly value: string;
  readonly source: string;
  /** The value as written in the source. */
  readonly written: string;
  /** The line of the config file; 0: from elsewhere. */
  readonly line: number;
}
type Values = Map<Key, Given>;

const shownBytesMax = 120;
const problemsMax = 30;

export function readConfig(sources: ConfigSources): ConfigResult {
  const reader = new Reader(sources);
  const given = reader.read();
  const settings: Record<string, Settings[Key]> = { ...defaultSettings() };
  for (const [key, { value, source }] of given) {
    const parsed = parseValue(key, value);
    // Node.js replaces invalid UTF-8 in flags and variables by this character, which would change a password.
    if (value.includes('\ufffd'))
      reader.problems.push(`${key} (${source}): contains a character that is not valid UTF-8`);
    else if (parsed.ok) settings[key] = parsed.value;
    else reader.problems.push(`${key} = ${shown(key, value)} (${source}): must be ${parsed.allowed}`);
  }
  if (reader.problems.length > 0) return fail(reader.problems);
  const whole = withDerivedDefaults(settings as unknown as Settings, (key) => given.has(key));
  const config = resolveConfig(whole, (key) => given.has(key));
  if ('settings' in config) {
    const notes = [
      ...reader.notes,
      ...notesOfSecretFiles(reader.secretFiles, whole),
      ...notesOfProcesses(config),
      ...notesOfKafkaVariables(sources.environment),
    ];
    return { ok: true, ...inFormerFolder({ ...config, isPasswordOfImage: reader.isPasswordOfImage }, given, notes) };
  }
  return fail(
    config.map(({ key, allowed }) => {
      const { value, source } = given.get(key) ?? { value: valueText(key, whole[key]), source: 'default' };
      return `${key} = ${shown(key, value)} (${source}): must be ${allowed}`;
    }),
  );
}

/** `files`: those that secrets were read from. The keys of certificates are read later. */
function notesOfSecretFiles(files: ReadonlySet<string>, settings: Settings): Note[] {
  const text = secretFilesWarning([...files, settings['tls.key.file'], settings['peer.tls.key.file']]);
  return text === null ? [] : [{ text, details: {} }];
}

function notesOfProcesses({ processes }: NodeConfig): Note[] {
  const processors = countProcessors();
  if (processes === 1 || processes <= processors) return [];
  const text = `node.processes = ${processes}, but this node can use only ${processors === 1 ? '1 CPU core' : `${processors} CPU cores`}. Running more processes than cores slows the node down`;
  return [{ text, details: {} }];
}

/** The values may be secrets, so the note has only the names. */
function notesOfKafkaVariables(environment: ConfigSources['environment']): Note[] {
  const variables = listKafkaVariables(environment).map(([name, key]) =>
    key === undefined ? name : `${name} (use ${environmentName(key)})`,
  );
  if (variables.length === 0) return [];
  return [{ text: `Warren ignores these Kafka environment variables: ${variables.join(', ')}`, details: {} }];
}

function fail(problems: readonly string[]): ConfigResult {
  const more = problems.length - problemsMax;
  const lines = more > 1 ? [...problems.slice(0, problemsMax), `${more} more problems`] : problems;
  return { ok: false, error: lines.join('\n') };
}

/** Gathers what each source says, by key. */
class Reader {
  readonly problems: string[] = [];
  isPasswordOfImage = false;
  readonly notes: Note[] = [];
  /** Files that secrets were read from. */
  readonly secretFiles = new Set<string>();
  readonly #sources: ConfigSources;
  readonly #readFile: (path: string) => string | Buffer;

  constructor(sources: ConfigSources) {
    this.#sources = sources;
    this.#readFile = sources.readFile ?? readFileSync;
  }

  read(): Values {
    const { values: flags, configFile } = this.#readFlags();
    const variables = this.#readVariables();
    const ofImage = this.#readRabbitVariables();
    const outside: Values = new Map([...ofImage, ...variables, ...flags]);
    const path = configFile ?? this.#sources.environment.WARREN_CONFIG;
    const file = path === undefined ? new Map() : this.#readConfigFile(inHome(withoutLineEnd(path)), outside);
    const all: Values = new Map([...file, ...outside]);
    // RabbitMQ's image lets its first user in from everywhere. Here that takes a password of one's own, or see `loopbackUsersOf`.
    const password = ofImage.get('default.password');
    if (password === undefined || all.get('default.password') !== password || all.has('loopback.users')) return all;
    this.isPasswordOfImage = true;
    if (password.value !== defaultSettings()['default.password'])
      all.set('loopback.users', { ...password, value: '', written: '' });
    return all;
  }

  #readFlags(): { readonly values: Values; readonly configFile: string | undefined } {
    const { flags } = this.#sources;
    const values: Values = new Map();
    const secrets: string[] = [];
    let configFile: string | undefined;
    for (let at = 0; at < flags.length; at++) {
      const flag = flags[at] ?? '';
      if (!flag.startsWith('--') || flag === '--') {
        this.problems.push(`unexpected argument "${flag}": specify settings as --key value`);
        continue;
      }
      const equals = flag.indexOf('=');
      const name = flag.slice(2, equals < 0 ? undefined : equals);
      const value = equals < 0 ? flags[++at] : flag.slice(equals + 1);
      const key = findKey(name);
      if (name !== 'config' && key === null) this.problems.push(unknownKey(name, `flag --${name}`));
      else if (value === undefined) this.problems.push(`flag --${name}: requires a value`);
      else if (key === null) configFile = value;
      else {
        this.#give(values, key, value, `flag --${name}`);
        if (isSecret(key) && value !== '') secrets.push(key);
      }
    }
    if (secrets.length > 0) {
      const ways = secrets.map((key) => `${key}.file or ${environmentName(key)}`).join(', ');
      this.notes.push({
        text: `secrets passed as flags are visible to all users of this machine. Use ${ways} instead`,
        details: {},
      });
    }
    this.#readSecretFiles(values);
    return { values, configFile };
  }

  #readVariables(): Values {
    const values: Values = new Map();
    for (const [name, value = ''] of Object.entries(this.#sources.environment)) {
      const key = keyOfVariable(name, value);
      const source = `environment variable ${name}`;
      if (key === null || this.#sources.environment[name] === undefined) continue;
      const before = key === undefined ? undefined : values.get(key);
      // The former name of a setting beside the present one.
      if (before !== undefined && before.written !== value)
        this.problems.push(`${key} (${source}): already set by ${before.source}`);
      else if (key !== undefined) this.#give(values, key, value, source);
      else this.problems.push(unknownKey(name.slice('WARREN_'.length).toLowerCase().replaceAll('_', '.'), source));
    }
    this.#readSecretFiles(values);
    return values;
  }

  /** The variables of RabbitMQ's image. An empty one counts as none there. */
  #readRabbitVariables(): Values {
    const { environment } = this.#sources;
    const values: Values = new Map();
    for (const [name, key] of Object.entries(rabbitVariables)) {
      const [text, file] = [environment[name] ?? '', environment[`${name}_FILE`] ?? ''];
      if (text !== '') this.#give(values, key, text, `environment variable ${name}`);
      else if (file !== '') this.#giveFile(values, key, file, `environment variable ${name}_FILE`);
    }
    return values;
  }

  /** `outside`: the values of flags and variables, which count more. */
  #readConfigFile(path: string, outside: Values): Values {
    const values: Values = new Map();
    const content = this.#readText(path);
    if (!content.ok) {
      this.problems.push(`config file ${path}: ${content.error}`);
      return values;
    }
    const read = readLines(content.value);
    if (!read.ok) {
      this.problems.push(`config file ${path}: ${read.error}`);
      return values;
    }
    const entries: RabbitEntry[] = [];
    const isOfKafka = read.value.some((line) => isEntry(line) && isOnlyOfKafka(line.key));
    for (const line of read.value) this.#readLine(line, path, values, entries, isOfKafka);
    this.#readSecretFiles(values);
    if (entries.length > 0) this.#readRabbitEntries(entries, path, values, outside);
    const hasSecret = [...values].some(([key, { line, value }]) => line > 0 && value !== '' && isSecret(key));
    if (hasSecret) this.secretFiles.add(path);
    return values;
  }

  /** `isOfKafka`: the file is a server.properties, so keys such as `log.dir`, which RabbitMQ has too, are Kafka's. */
  #readLine(line: Line, path: string, values: Values, entries: RabbitEntry[], isOfKafka: boolean): void {
    const source = `${path} line ${line.number}`;
    if (!isEntry(line)) return void this.problems.push(`${source}: ${line.problem}`);
    const { key: name, text } = line;
    const key = findKey(name);
    const variable = keyOfVariable(name, text);
    if (key !== null) this.#give(values, key, text, source, line.number);
    else if (isRabbitKey(name) && !(isOfKafka && isKafkaKey(name)))
      entries.push({ key: name, text, line: line.number });
    else if (variable)
      this.problems.push(`${name} (${source}): is an environment variable name. In a config file, use ${variable}`);
    else this.problems.push(unknownKey(name, source));
  }

  #readRabbitEntries(entries: readonly RabbitEntry[], path: string, values: Values, outside: Values): void {
    const { RABBITMQ_NODENAME: node = 'rabbit' } = this.#sources.environment;
    const { problems, settings, unused } = readRabbit(entries, {
      nodeName: node.includes('@') ? node : `${node}@${this.#sources.hostname ?? hostname()}`,
      given: (key) => (outside.get(key) ?? values.get(key))?.value,
      variable: (name) => this.#sources.environment[name],
      readFile: (name) => this.#readOnlyLine(resolve(dirname(path), name)),
    });
    for (const { entries, text } of problems) {
      const names = entries.map(({ key }) => key).join(', ');
      this.problems.push(`${names} (${path} line ${entries[0]!.line}): ${text}`);
    }
    for (const { key, value, entry } of settings) {
      const given = { value, written: value, line: entry.line, source: `${path} line ${entry.line}, ${entry.key}` };
      const before = values.get(key);
      if (before === undefined) values.set(key, given);
      else if (before.value !== value) {
        const [first, second] = before.line < given.line ? [before, given] : [given, before];
        this.problems.push(`${key} (${path} line ${second.line}): already set by ${first.source}`);
      }
    }
    if (unused.length > 0)
      this.notes.push({
        text: `${path} contains RabbitMQ settings that have no effect in Warren`,
        details: { keys: unused },
      });
  }

  /** `line`: of the config file; 0: from elsewhere. */
  #give(values: Values, key: Key, text: string, source: string, line = 0): void {
    const before = values.get(key);
    if (before !== undefined && line > 0) {
      this.problems.push(`${key} (${source}): already set by ${before.source}`);
      return;
    }
    const { value, surprise } = readWritten(key, text, line > 0);
    if (key === 'default.password' && isTemplate(value)) {
      this.problems.push(
        `${key} (${source}): the value is an unexpanded variable reference, such as $(NAME). Set it to the actual password`,
      );
      return;
    }
    if (surprise !== null) this.notes.push({ text: `${key} (${source}): ${surprise}`, details: {} });
    values.set(key, { value, source, written: text, line });
  }

  /** Takes the secrets of one source from the files that it names: `cluster.secret` from `cluster.secret.file`. */
  #readSecretFiles(values: Values): void {
    for (const [name, { value: path, source }] of [...values]) {
      const key = name.endsWith('.file') ? findKey(name.slice(0, -'.file'.length)) : null;
      if (key === null || !isSecret(key) || path === '') continue;
      const before = values.get(key);
      if (before === undefined) this.#giveFile(values, key, path, source);
      else this.problems.push(`${name} (${source}): ${key} is already set by ${before.source}`);
    }
  }

  #giveFile(values: Values, key: Key, path: string, source: string): void {
    const file = inHome(withoutLineEnd(path));
    this.secretFiles.add(file);
    const content =
      key === 'encryption.key' || key === 'encryption.old.key' ? this.#readKey(file) : this.#readOnlyLine(file);
    if (!content.ok) this.problems.push(`${key}: the file ${path} (${source}) ${content.error}`);
    else
      values.set(key, { value: content.value, written: content.value, source: `the file ${path}, ${source}`, line: 0 });
  }

  /** An empty file must not turn encryption off. */
  #readKey(path: string): ReturnType<typeof decodeText> {
    const line = this.#readOnlyLine(path);
    if (line.ok)
      return line.value.trim() === '' ? { ok: false, error: 'is empty' } : { ok: true, value: line.value.trim() };
    try {
      const bare = bareKey(Buffer.from(this.#readFile(path)));
      return bare === null ? line : { ok: true, value: bare };
    } catch {
      return line;
    }
  }

  #readOnlyLine(path: string): ReturnType<typeof decodeText> {
    const content = this.#readText(path);
    if (!content.ok) return content;
    const value = withoutLineEnd(content.value);
    return /[\r\n]/.test(value) ? { ok: false, error: 'has more than one line' } : { ok: true, value };
  }

  #readText(path: string): ReturnType<typeof decodeText> {
    try {
      return decodeText(Buffer.from(this.#readFile(path)));
    } catch (error) {
      return { ok: false, error: `cannot be read (${(error as NodeJS.ErrnoException).code ?? String(error)})` };
    }
  }
}

/**
 * Returns the configuration with the folder that the first release used, if the data is there. That release took quotes, a comment, a line end or `~` in
 * `data.folder` as parts of the folder's name.
 */
function inFormerFolder(config: NodeConfig, given: Values, notes: readonly Note[]) {
  const { value, written } = given.get('data.folder') ?? { value: '', written: '' };
  const former = resolve(written, config.name);
  if ((written === value && inHome(value) === value) || existsSync(config.dataFolder) || !existsSync(former))
    return { config, notes };
  const text = `the node is using the data directory ${JSON.stringify(former)}, because an earlier version of Warren treated quotes, comments, newlines and ~ in data.folder as part of the path. To use the intended path, stop the node and rename the directory to ${JSON.stringify(config.dataFolder)}`;
  return {
    config: { ...config, dataFolder: former },
    notes: [...notes, { text, details: { folder: former, to: config.dataFolder } }],
  };
}

function isSecret(key: Key): boolean {
  const spec: KeySpec = keys[key];
  return spec.kind === 'text' && spec.secret;
}

const isOnlyOfKafka = (name: string): boolean => findKey(name) === null && !isRabbitKey(name) && isKafkaKey(name);

function unknownKey(name: string, source: string): string {
  const counterpart = counterparts.get(name);
  if (counterpart !== undefined) return `${name} (${source}): is a Kafka setting. Use ${counterpart} instead`;
  const near = nearest(name, [...Object.keys(keys), ...formerNames.keys(), ...rabbitKeys]);
  if (near !== null) return `unknown key "${name}" (${source}): did you mean ${findKey(near) ?? near}?`;
  if (isKafkaKey(name)) return `${name} (${source}): is a Kafka setting that Warren does not support. Remove it`;
  const family = Object.keys(keys).filter((key) => key.split('.')[0] === name.split('.')[0]);
  const hint = family.length > 0 ? `similar keys are ${family.join(', ')}` : '"warren node --help all" lists all keys';
  return `unknown key "${name}" (${source}): ${hint}`;
}

function shown(key: Key, value: string): string {
  if (isSecret(key) && value !== keys[key].default) return '(hidden)';
  // An address may have a password in it.
  if (key.endsWith('.url') && /[@?]/.test(value)) return '(hidden)';
  return JSON.stringify(value.length > shownBytesMax ? `${value.slice(0, shownBytesMax)}…` : value);
}

/** Returns the text of `warren node --help`: the settings that most nodes need, or all of them, by topic. */
export function nodeHelp(shows: 'essential' | 'all' = 'essential'): string {
  const head = [
    'usage: warren node [--config FILE] [--KEY VALUE]...',
    '',
    'Runs one node until SIGTERM or SIGINT. Settings are read from these sources, in order of precedence:',
    '  1. a flag: --amqp.port 5672',
    '  2. an environment variable: WARREN_AMQP_PORT=5672',
    '  3. the config file (--config or WARREN_CONFIG), with lines such as "amqp.port = 5672" and # comments',
    '  4. the default value, shown below',
    '',
  ];
  if (shows === 'all') {
    const sections = owners.flatMap(({ title, table }) => [title, '', ...Object.keys(table).map(keyHelp), '']);
    return [...head, ...sections].join('\n').trimEnd();
  }
  const rest = Object.keys(keys).length - essentialKeys.length;
  return [
    ...head,
    ...essentialKeys.map(keyHelp),
    '',
    `"warren node --help all" shows the other ${rest} settings, by topic: other ports, TLS, limits, disk, timeouts.`,
    'To add a node to a running cluster, see "warren cluster --help".',
  ].join('\n');
}

function keyHelp(name: string): string {
  const key = name as Key;
  const value = valueText(key, defaultSettings()[key]);
  return `  ${key}${value === '' ? '' : ` = ${value}`}\n      ${keys[key].doc}\n      Allowed values: ${allowedText(keys[key])}`;
}
