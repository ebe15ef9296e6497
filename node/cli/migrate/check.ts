// `warren migrate --check`: reports what will move, what will behave differently and what cannot move. It changes neither broker.
//
// A node checks the definitions with the code that imports them, and the configuration is read with the code that starts a node. So the report cannot
// differ from what a migration does.

import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { CommandExit } from '../../base/exit-codes.ts';
import { decodeText } from '../../base/text.ts';
import { readConfig } from '../../config/sources.ts';
import type { ImportCheck } from '../../http-answers/index.ts';
import { openSource } from '../../migration/amqp-source.ts';
import { type Definitions, migrationNotesOf, missingDefinitions, type Note } from '../../migration/definitions.ts';
import { differencesOf, named, pluginDifferencesOf, rowsOf } from '../../migration/differences.ts';
import { countSessions, isMqttSession, labelOf, type QueueRow } from '../../migration/queue-rules.ts';
import { listCommand } from '../../migration/retained-topics.ts';
import type { Key, Settings } from '../../settings/index.ts';
import { type Api, pathOf } from '../api.ts';
import type { Call } from '../command.ts';
import { usageError } from '../errors.ts';
import { counted, countOf } from '../format.ts';
import { readFile } from '../secret.ts';
import { openOther } from './other-broker.ts';
import { listQueues } from './queue-survey.ts';
import { withoutSettings, withScratchNode } from './scratch-node.ts';

const checkMilliseconds = 600_000;
/** The settings that open Warren's listeners, by RabbitMQ's names of the protocols. */
const listenerSettings: Readonly<Record<string, Key>> = {
  'amqp/ssl': 'amqp.tls.port',
  https: 'http.tls.port',
  mqtt: 'mqtt.port',
  'mqtt/ssl': 'mqtt.tls.port',
  stomp: 'stomp.port',
  'stomp/ssl': 'stomp.tls.port',
  'http/web-mqtt': 'websocket.port',
  'https/web-mqtt': 'websocket.tls.port',
  'http/web-stomp': 'websocket.stomp.port',
  'https/web-stomp': 'websocket.stomp.tls.port',
  'http/prometheus': 'prometheus.port',
  'https/prometheus': 'prometheus.tls.port',
};
/** The listeners that RabbitMQ's plugins open without any configuration. */
const pluginListeners = new Map([
  ['rabbitmq_mqtt', ['mqtt']],
  ['rabbitmq_web_mqtt', ['mqtt', 'http/web-mqtt']],
  ['rabbitmq_stomp', ['stomp']],
  ['rabbitmq_web_stomp', ['stomp', 'http/web-stomp']],
  ['rabbitmq_prometheus', ['http/prometheus']],
]);

export async function checkMigration(call: Call): Promise<number> {
  const { words, given, environment, printer } = call;
  const check = new Check(call);
  const readAll = async (here: Api) => {
    for (const word of words) await check.read(word, here);
  };
  const isNamed = (given.text('http') ?? environment.WARREN_CLI_HTTP) !== undefined;
  if (!isNamed)
    printer.note(
      'checking against a temporary node with default settings; use --http to check against your own cluster',
    );
  await (isNamed ? readAll(await call.api()) : withScratchNode(readAll));
  check.print();
  return check.blocked.length === 0 ? CommandExit.done : CommandExit.no;
}

class Check {
  readonly moves: string[] = [];
  readonly differences: Note[] = [];
  readonly blocked: Note[] = [];
  readonly #call: Call;
  #hasDefinitions = false;
  #hasSessions = false;
  /** Null: no configuration was read. */
  #settings: Settings | null = null;
  /** The protocols that a running RabbitMQ listens for. Null: only files were read. */
  #listeners: readonly string[] | null = null;
  readonly #plugins = new Set<string>();

  constructor(call: Call) {
    this.#call = call;
  }

  /** `word`: a file, or the address of a management API. */
  async read(word: string, here: Api): Promise<void> {
    if (!existsSync(word) && word.includes(':')) return this.#readBroker(word, here);
    if (statSync(word, { throwIfNoEntry: false })?.isDirectory())
      throw usageError(
        `${word} is a directory, but a Warren node reads only one configuration file. Concatenate the files and ` +
          `check the result: cat rabbitmq.conf ${join(word, '*.conf')} > warren.conf`,
      );
    const text = decodeText(readFile('', word));
    if (!text.ok) throw usageError(`${word}: ${text.error}`);
    const erlang = text.value.replace(/%.*/g, '').trim();
    if (word.endsWith('.json') || erlang.startsWith('{')) await this.#readFile(word, text.value, here);
    else if (!erlang.startsWith('[')) this.#readConfig(word);
    // enabled_plugins is a list of names, and advanced.config is a list of tuples.
    else if (!erlang.includes('{')) for (const [plugin] of erlang.matchAll(/\w+/g)) this.#plugins.add(plugin);
    else
      this.blocked.push({
        what: `${word} is in Erlang's configuration format, which Warren does not read`,
        step: 'Write the settings that you need into rabbitmq.conf as "key = value" lines, and check that file.',
      });
  }

  async #readFile(file: string, text: string, here: Api): Promise<void> {
    let definitions: Definitions;
    try {
      definitions = Object(JSON.parse(text));
    } catch (error) {
      throw usageError(`${file} is not valid JSON: ${(error as Error).message}`);
    }
    const vhost = this.#call.given.text('vhost');
    // The export of a single virtual host does not name it in its items.
    const isOfOne = vhost !== undefined && definitions.vhosts === undefined;
    if (isOfOne) await this.#readDefinitions(definitions, here, pathOf('import-checks', vhost));
    else
      await this.#readDefinitions(vhost === undefined ? definitions : missingDefinitions(definitions, {}, vhost), here);
  }

  async #readDefinitions(definitions: Definitions, here: Api, path = '/api/import-checks'): Promise<void> {
    const { value } = await here.ask(path, { method: 'POST', body: definitions, milliseconds: checkMilliseconds });
    const { imported, invalid, unsupported, skipped, warnings, is_complete: isComplete } = value as ImportCheck;
    const notesOf = (lines: readonly string[], step: string) =>
      lines.map((line) => ({ what: withName(line, definitions), step }));
    this.#hasDefinitions = true;
    const sessions = countSessions(rowsOf(definitions, 'queues'));
    this.#hasSessions ||= sessions > 0;
    // The import counts one queue for each session.
    const counts = { ...imported, queues: (imported.queues ?? 0) - sessions, 'persistent MQTT sessions': sessions };
    for (const [section, count] of Object.entries(counts))
      if (count > 0) this.moves.push(`${section.replaceAll('_', ' ')}: ${counted(count)}`);
    this.blocked.push(
      ...notesOf(invalid, 'Correct or delete this definition. Otherwise the whole import fails.'),
      ...notesOf(unsupported, 'Replace this definition before the migration, or skip it with --skip-unsupported.'),
    );
    if (!isComplete)
      this.blocked.push({
        what: 'The check stopped early, so there may be more problems',
        step: 'Fix the problems and run the check again.',
      });
    this.differences.push(...notesOf(skipped, 'The import skips this definition. Check that no client depends on it.'));
    this.differences.push(...notesOf(warnings, 'Review this warning before you migrate the affected clients.'));
    // The remaining rules expect well-formed items.
    if (invalid.length > 0) return;
    this.differences.push(...migrationNotesOf(definitions, {}, undefined), ...differencesOf(definitions));
  }

  #readConfig(file: string): void {
    const result = readConfig({ flags: ['--config', file], environment: withoutSettings(this.#call.environment) });
    if (!result.ok) {
      for (const what of result.error.split('\n'))
        this.blocked.push({
          what,
          step: 'A Warren node cannot start with this configuration file. Correct or remove the line.',
        });
      return;
    }
    this.moves.push(`the settings in ${file}, if you start each Warren node with --config ${file}`);
    this.#settings = result.config.settings;
    for (const { text, details } of result.notes)
      for (const line of (details.keys as readonly string[] | undefined)?.map((keys) => `Warren ignores ${keys}`) ?? [
        text,
      ])
        this.differences.push({
          what: line,
          step:
            details.keys === undefined
              ? 'Change the configuration if you did not intend this. A Warren node can start either way.'
              : 'You can remove these lines.',
        });
  }

  async #readBroker(at: string, here: Api): Promise<void> {
    const { given } = this.#call;
    const { api: there, nodes, address } = await openOther(at, given, here);
    try {
      const vhost = given.text('vhost');
      const definitions = missingDefinitions(await there.read<Definitions>('/api/definitions'), {}, vhost);
      const vhosts = rowsOf<{ name: string }>(definitions, 'vhosts').map(({ name }) => name);
      if (vhost !== undefined && vhosts.length === 0)
        throw usageError(`${there.name} has no virtual host '${vhost}': check --vhost`);
      await this.#readDefinitions(definitions, here);
      this.#countMessages(await listQueues(there, vhost));
      await this.#readNodes(there);
      for (const name of vhosts)
        await openSource(
          address,
          name,
          'warren migrate --check',
          AbortSignal.timeout(address.timeoutMilliseconds),
        ).then(
          (source) => source.close(),
          (error: NodeJS.ErrnoException) =>
            this.blocked.push({
              what: `The messages of vhost '${name}' cannot be read over AMQP: ${error.message || error.code}`,
              step: `Grant user '${address.user}' permissions for that virtual host, or specify another address with --from-amqp.`,
            }),
        );
    } finally {
      for (const api of [there, ...nodes]) api.close();
    }
  }

  /** Uses only the management API's list, because an AMQP count would renew the queues that have `expires`. */
  #countMessages(queues: readonly QueueRow[]): void {
    const movable = queues.filter(({ type, exclusive }) => type !== 'stream' && exclusive !== true);
    const waiting = movable.filter(({ messages = 0 }) => messages > 0);
    const messages = waiting.reduce((sum, queue) => sum + queue.messages!, 0);
    const [plain, sessions] = [waiting.filter((queue) => !isMqttSession(queue)).length, countSessions(waiting)];
    const inSessions = sessions === 0 ? '' : ` and ${countOf(sessions, 'MQTT session')}`;
    this.moves.push(`${countOf(messages, 'waiting message')} in ${countOf(plain, 'queue')}${inSessions}`);
    const exclusive = queues.filter((queue) => queue.exclusive === true && !isMqttSession(queue)).map(labelOf);
    if (exclusive.length > 0)
      this.differences.push({
        what: `Exclusive queues are not migrated, because each belongs to the client connection that declared it: ${named(exclusive)}`,
        step: 'Keep clients with exclusive queues connected to both brokers until all publishers have switched to Warren.',
      });
  }

  async #readNodes(there: Api): Promise<void> {
    const nodes = await there.read<readonly { readonly enabled_plugins?: readonly string[] }[]>('/api/nodes', {
      columns: 'enabled_plugins',
    });
    for (const { enabled_plugins: plugins = [] } of nodes) for (const plugin of plugins) this.#plugins.add(plugin);
    const { listeners = [] } = await there.read<{ readonly listeners?: readonly { readonly protocol: string }[] }>(
      '/api/overview',
    );
    this.#listeners = listeners.map(({ protocol }) => protocol).filter((one) => Object.hasOwn(listenerSettings, one));
  }

  /** Depends on the definitions, the plugins and the configuration together, so it runs after everything is read. */
  #protocolNotes(): Note[] {
    const protocols = [
      ...new Set(this.#listeners ?? [...this.#plugins].flatMap((one) => pluginListeners.get(one) ?? [])),
    ];
    const isOpen = (key: Key) => Boolean(this.#settings?.[key]);
    // A configuration with only a plugin's TLS port has closed the default port on purpose.
    const hasOnlyTls = (key: Key) => this.#listeners === null && isOpen(key.replace(/port$/, 'tls.port') as Key);
    const closed = protocols.filter((one) => !isOpen(listenerSettings[one]!) && !hasOnlyTls(listenerSettings[one]!));
    const notes: Note[] = [];
    if (closed.length > 0)
      notes.push({
        what: `RabbitMQ listens for ${closed.join(', ')}, but a Warren node does not open these ports by default`,
        step: `Set ${closed.map((one) => listenerSettings[one]).join(', ')} on each node.`,
      });
    if (this.#hasSessions || protocols.some((one) => one.includes('mqtt')))
      notes.push(
        {
          what:
            'MQTT clients with a clean session have no session to migrate. During the migration, they miss ' +
            'messages that are published to the broker that they are not connected to',
          step: 'Move these clients together with their publishers, or give them persistent sessions before the migration.',
        },
        {
          what: 'Retained MQTT messages are not part of the definitions, and no RabbitMQ API lists their topics',
          step: `Create topics.txt with the query that follows, then run "warren migrate" with --retained-topics topics.txt. The query only reads the topic names. Run it on a RabbitMQ node: ${listCommand} > topics.txt`,
        },
      );
    return notes;
  }

  print(): void {
    const { printer, isJson } = this.#call;
    const { moves, differences, blocked } = this;
    differences.push(...pluginDifferencesOf([...this.#plugins]), ...this.#protocolNotes());
    if (this.#settings === null ? this.#hasDefinitions : this.#settings['consumer.timeout.milliseconds'] === 0)
      differences.push({
        what:
          'RabbitMQ closes the channel of a consumer that leaves a message unacknowledged for 30 minutes, but ' +
          'Warren has no such timeout by default',
        step: 'If you rely on this timeout, set consumer.timeout.milliseconds.',
      });
    if (isJson) return printer.json({ moves, differences, blocked });
    const linesOf = ({ what, step }: Note) => `${what}\n    → ${step}`;
    const sections = {
      'Will move': moves,
      'Will behave differently': differences.map(linesOf),
      'Cannot move': blocked.map(linesOf),
    };
    for (const [title, lines] of Object.entries(sections))
      printer.line(`${title}:\n${(lines.length > 0 ? lines : ['nothing']).map((line) => `  - ${line}\n`).join('')}`);
    printer.line('Nothing was changed.');
  }
}

/** An import names an item by its position, which means nothing for a running broker. */
const withName = (line: string, definitions: Definitions): string =>
  line.replace(/^(\w+)\[([0-9]+)\]/, (position, section, index) => {
    const item = rowsOf<Record<string, unknown>>(definitions, section)[Number(index)];
    const name =
      item?.name ?? item?.user ?? (item?.source === undefined ? undefined : `${item.source} → ${item.destination}`);
    const vhost = ['users', 'vhosts', 'global_parameters'].includes(section) ? '' : ` in vhost '${item?.vhost}'`;
    return name === undefined ? position : `${position} ('${name}'${vhost})`;
  });
