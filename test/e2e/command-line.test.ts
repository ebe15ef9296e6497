// The commands of `warren` that ask a node, each as its user runs it, on real nodes.

import { spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, describe, expect, test, vi } from 'vitest';
import { runLine } from '../support/command-line.ts';
import { useCluster } from './support.ts';

const cluster = useCluster({ settings: { 'audit.bytes.max': '8MiB' } });
const folder = mkdtempSync(join(tmpdir(), 'warren-test-'));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const addressOf = (node: number) => cluster().nodes[node]!.http.slice('http://'.length);
/** Asks another node each time. */
let turn = 0;
const warren = (line: string | readonly string[], input = '') =>
  runLine(line, { WARREN_CLI_HTTP: addressOf(turn++ % 3) }, input);

async function json<T>(line: string): Promise<T> {
  const { code, out, errors } = await warren(`${line} --json`);
  expect({ code, errors }).toEqual({ code: 0, errors: '' });
  return JSON.parse(out) as T;
}

/** A process of its own, with these bytes as standard input. */
function inShell(
  line: string,
  input = '',
): Promise<{ readonly code: number | null; readonly out: string; readonly errors: string }> {
  const program = fileURLToPath(new URL('../../dist/node/main.js', import.meta.url));
  const environment = { ...process.env, WARREN_CLI_HTTP: addressOf(0), WARREN: `${process.execPath} ${program}` };
  const child = spawn('sh', ['-c', line], { env: environment, stdio: 'pipe' });
  let [out, errors] = ['', ''];
  child.stdout.setEncoding('utf8').on('data', (text) => (out += text));
  child.stderr.setEncoding('utf8').on('data', (text) => (errors += text));
  child.stdin.end(input);
  return new Promise((resolve) => child.on('close', (code) => resolve({ code, out, errors })));
}

test('the audit log takes ages, and refuses a day that does not exist', async () => {
  await warren('queues declare audited');
  expect(await json('audit --since 1H --object audited')).toHaveLength(1);
  expect(await json('audit --until 1h')).toEqual([]);
  expect((await warren('audit --since 2026-02-30')).errors).toContain('this date or time does not exist');
  await warren('queues delete audited');
});

test('an administrator limits another user, and finds that in the audit log', async () => {
  const file = join(folder, 'boss.txt');
  writeFileSync(file, 'secret');
  for (const user of ['boss administrator', 'teller']) await warren(`users add ${user} --new-password-file ${file}`);
  expect(await warren('limits set max-connections 3 --user teller')).toMatchObject({ code: 0 });
  const limited = () => warren('limits set max-channels 4 --user teller --login boss --password secret');
  await expect.poll(limited).toMatchObject({ code: 0 });
  const asBoss = { WARREN_CLI_HTTP: addressOf(0), WARREN_CLI_USER: 'boss', WARREN_CLI_PASSWORD: 'secret' };
  expect(await runLine('limits clear max-channels --user teller', asBoss)).toMatchObject({ code: 0 });
  expect((await warren('limits clear max-connections --user teller --login boss --password wrong')).errors).toContain(
    '--login and',
  );
  expect(await warren('limits set max-channels 9 --user boss --password secret')).toMatchObject({ code: 0 });
  await expect
    .poll(() => json('audit --user boss --object teller'))
    .toMatchObject([{ event: 'setUserLimit' }, { event: 'setUserLimit' }]);
  for (const user of ['boss', 'teller']) await warren(`users delete ${user}`);
});

describe('queues and messages', () => {
  test('a queue is declared, found, shown and deleted', async () => {
    expect(await warren('queues declare tasks --argument x-max-length=5')).toMatchObject({ code: 0 });
    expect((await warren('queues declare tasks --argument x-max-length=5')).out).toContain('already exists');
    const [found] = await json<{ name: string; arguments: object }[]>('queues --name task');
    expect(found).toMatchObject({ name: 'tasks', arguments: { 'x-max-length': 5 } });
    expect((await warren('queues show tasks')).out).toContain('{"x-max-length":5}');
    expect((await warren('queues delete tasks --if-empty')).out).toBe("queue 'tasks' deleted\n");
    expect(await warren('queues --name task')).toMatchObject({ code: 0, out: 'no queues\n' });
    expect(await warren('queues delete tasks')).toMatchObject({
      code: 1,
      errors: expect.stringContaining("no queue 'tasks'"),
    });
  });

  test('a message is published, looked at, taken and purged', async () => {
    await warren('queues declare orders');
    const published = [
      'publish',
      'orders',
      'order 1',
      '-H',
      'amount=1.10',
      '-H',
      'tries=2',
      '-P',
      'correlation_id=007',
    ];
    expect(await warren(published)).toEqual({ code: 0, out: '1 message published and confirmed\n', errors: '' });
    const looked = await json<object>('get orders');
    expect(looked).toMatchObject({
      payload: 'order 1',
      redelivered: false,
      properties: { correlation_id: '007', headers: { amount: '1.10', tries: 2 } },
    });
    expect(await json('get orders')).toEqual(looked);
    expect((await warren('get orders --ack')).out).toBe('order 1\n');
    expect(await warren('get orders')).toEqual({ code: 1, out: '', errors: "queue 'orders' is empty\n" });
    await warren('publish orders x');
    expect((await warren('purge orders')).out).toBe("queue 'orders' purged: 1 message deleted\n");
    expect((await warren('redrive start orders')).out).toBe(
      "the redrive of queue 'orders' is done: 0 of 0 messages moved\n",
    );
    expect((await warren('redrive cancel orders')).code).toBe(1);
    expect(await warren('publish nowhere x')).toMatchObject({
      code: 1,
      errors: expect.stringContaining("queue 'nowhere' does not exist"),
    });
  });

  test('lines become messages in order, and come out byte for byte', async () => {
    await warren('queues declare lines');
    const input = 'one\r\n\n{"a": "ü"}\n\x1b[31mred\nlast';
    expect(await warren('publish lines --lines', input)).toMatchObject({ code: 0, errors: '' });
    const { out } = await warren('consume lines --until-empty');
    expect(out).toBe('one\n\n{"a": "ü"}\n\x1b[31mred\nlast\n');
  });

  test('a text as Windows saves it has no mark in its first line, and UTF-16 is refused', async () => {
    await warren('queues declare marked');
    writeFileSync(join(folder, 'marked'), '\ufeffone\r\ntwo\r\n');
    await warren(`publish marked --lines --file ${join(folder, 'marked')}`);
    expect((await warren('get marked --count 5')).out).toBe('one\ntwo\n');
    writeFileSync(join(folder, 'wide'), '\ufeffone\r\ntwo\r\n', 'utf16le');
    const refused = await warren(`publish marked --lines --file ${join(folder, 'wide')}`);
    expect(refused).toMatchObject({ code: 2, errors: expect.stringContaining('Save the input as UTF-8') });
  });

  test('a line without a queue is named, with what is confirmed', async () => {
    expect(await warren('publish nowhere --lines', 'a\nb\n')).toMatchObject({
      code: 1,
      errors: expect.stringMatching(/^warren: line 1 was not published: queue 'nowhere' does not exist/),
    });
  });

  test('nothing is lost if the reader of the output ends', async () => {
    await warren('queues declare broken');
    const body = 'x'.repeat(100_000);
    writeFileSync(join(folder, 'large'), Array.from({ length: 8 }, (_, i) => `${i}${body}\n`).join(''));
    expect((await warren(`publish broken --lines --file ${join(folder, 'large')}`)).out).toMatch(/^8 messages/);
    const { out, errors } = await inShell('$WARREN consume broken | head -c 10');
    expect(out).toBe('0xxxxxxxxx');
    expect(errors).toContain('requeued');
    const { out: rest } = await warren('consume broken --until-empty --json');
    const left = rest
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line).payload[0]);
    // A pipe holds less than one of these messages, so even the first one was not printed as a whole.
    expect(left).toEqual(['0', '1', '2', '3', '4', '5', '6', '7']);
  });
});

describe('the cluster', () => {
  test('is shown with its nodes and what is wrong', async () => {
    // While a leadership moves, there is a finding.
    await vi.waitFor(async () => {
      const { out, code } = await warren('status');
      expect(code).toBe(0);
      expect(out).toMatch(/^cluster chaos: 3 of 3 nodes up/);
      expect(out).toMatch(/^n3 +running/m);
      expect(out).toContain('no problems found');
    }, 30_000);
    await expect
      .poll(() => json('status'))
      .toMatchObject({
        nodes: [{ name: 'n1' }, { name: 'n2' }, { name: 'n3' }],
        findings: [],
      });
  });

  test('is healthy', async () => {
    await expect.poll(() => json('health')).toEqual({ status: 'ok', reasons: [] });
  });

  test('has the busiest queues on top', async () => {
    await warren('queues declare busy');
    expect((await warren('top --sort name')).out).toMatch(/^busy /m);
    expect(await json('top connections')).toEqual([]);
  });

  test('a node is drained, and works again', async () => {
    const leaderships = async () => (await cluster().leaderships())[1];
    expect(await warren('drain n2')).toMatchObject({ code: 0, out: expect.stringMatching(/^n2 can be stopped now/) });
    // The node itself leads nothing any more. Others hear of the new leaders a moment later.
    expect((await cluster().leaderships(cluster().nodes[1]))[1]).toBe(0);
    await expect.poll(leaderships).toBe(0);
    // Viewers share an answer for a moment.
    await expect.poll(async () => (await warren('status')).out, { timeout: 10_000 }).toMatch(/^n2 +drained/m);
    expect(await json('drain n2 --end')).toMatchObject({ node: 'n2', drained: false });
    await expect.poll(leaderships, { timeout: 10_000 }).toBeGreaterThan(0);
    expect(await warren('drain n9')).toMatchObject({ code: 1, errors: "warren: no node 'n9'\n" });
  });

  test('passes the checks of the doctor', async () => {
    const look = async () => {
      const { code, out } = await warren('doctor --json');
      const { checks, verdict: worst } = JSON.parse(out) as {
        checks: { check: string; verdict: string }[];
        verdict: string;
      };
      // Whether the disks are fast enough depends on the machine of this test.
      expect(code).toBe(worst === 'problem' ? 1 : 0);
      return Object.fromEntries(checks.map(({ check, verdict }) => [check, verdict]));
    };
    // A busy machine may just have changed a leader.
    await expect.poll(look, { timeout: 30_000 }).toMatchObject({
      nodes: 'ok',
      majorities: 'ok',
      links: 'ok',
      versions: 'ok',
      clocks: 'ok',
      ports: 'ok',
    });
    expect((await warren('doctor')).out).toMatch(/disk speed +a durable write takes [0-9.]+ ms on n1, /);
  });

  test('clients are listed and closed', async () => {
    const { connect } = await import('amqplib');
    const client = await connect(cluster().urls[0]!);
    client.on('error', () => {});
    const closed = new Promise((resolve) => client.on('close', resolve));
    const [{ name }] = await json<[{ name: string }]>('connections');
    expect(await warren(['connections', 'close', name, '--reason', 'too wild'])).toMatchObject({ code: 0 });
    expect(`${await closed}`).toContain('too wild');
    expect((await warren('connections')).out).toBe('no connections\n');
  });
});

test('a consumer group is moved, shown and deleted', async () => {
  expect((await warren('streams declare visits --partitions 2')).code).toBe(0);
  await warren('publish visits-1 hello');
  expect(await json('groups reset audit --topic visits --to earliest')).toEqual([
    { topic: 'visits', partition: 0, before: null, offset: 0 },
    { topic: 'visits', partition: 1, before: null, offset: 0 },
  ]);
  await expect.poll(async () => (await warren('audit')).out).toMatch(/resetGroup .*audit/);
  const shown = (await warren('streams show visits-0')).out;
  expect([/audit +\d +0 +Empty/.test(shown), shown.includes('no readers')], shown).toEqual([true, false]);
  const { out } = await warren('groups show audit');
  expect(out).toContain("group 'audit': Empty, 1 record behind\n");
  expect(out).toMatch(/^visits +1 +0 +1 +1$/m);
  expect(await json('groups --sort lag --name aud')).toMatchObject([{ name: 'audit', lag: 1, topics: ['visits'] }]);
  expect(await warren('groups reset audit')).toMatchObject({
    code: 1,
    errors: 'warren: --to is missing: specify earliest, latest, an offset, a time or an age\n',
  });
  expect((await warren('groups delete audit')).out).toBe("group 'audit' deleted\n");
  expect(await warren('groups show audit')).toMatchObject({
    code: 1,
    errors: "warren: no consumer group 'audit' in vhost '/'\n",
  });
  expect((await warren('streams delete visits')).code).toBe(0);
});

test('exchanges and bindings are made, shown and deleted', async () => {
  await warren('queues declare bound');
  expect(await warren('exchanges declare events --type topic')).toMatchObject({ code: 0, errors: '' });
  expect(await warren('bindings add events bound order.*')).toMatchObject({ code: 0, errors: '' });
  expect(await warren('publish order.created text --exchange events')).toMatchObject({ code: 0 });
  expect((await warren('bindings --queue bound')).out).toMatch(/^events +queue bound +order\.\*/m);
  expect((await warren('exchanges --name event')).out).toMatch(/^events +topic/m);
  expect(await warren('bindings delete events bound other')).toMatchObject({ code: 1 });
  expect(await warren('bindings delete events bound order.*')).toMatchObject({ code: 0, errors: '' });
  expect(await json('bindings --exchange events')).toEqual([]);
  expect(await warren('exchanges delete events --if-unused')).toMatchObject({ code: 0, errors: '' });
  await warren('queues delete bound');
});

describe('users, virtual hosts, policies', () => {
  // `script` makes the terminal that a password is typed at. That of macOS has other options.
  const hasTerminal = `${spawnSync('script', ['--version']).stdout}`.includes('util-linux');
  test.runIf(hasTerminal)('a new password is asked for twice, and can be pasted with its line ends', async () => {
    const typed = "(printf '%s' 'pass word\r\n' 'pass word\r'; sleep 2)";
    const { out } = await inShell(`${typed} | script --quiet --return --command "$WARREN users add pasted" /dev/null`);
    expect(out).toContain("user 'pasted' created");
    const login = join(folder, 'pasted');
    writeFileSync(login, 'pass word\n');
    await warren('users tags pasted management');
    expect(await warren(`vhosts --user pasted --password-file ${login}`)).toMatchObject({ code: 0 });
    await warren('users delete pasted');
  });

  test('a team gets a virtual host, a user and its rights', async () => {
    const secret = join(folder, 'secret');
    writeFileSync(secret, '0123\n');
    await warren(['vhosts', 'add', 'shop', '--description', 'the web shop']);
    expect((await warren('vhosts')).out).toMatch(/^shop +the web shop$/m);
    expect(await warren(`users add clerk monitoring --new-password-file ${secret}`)).toMatchObject({ code: 0 });
    await warren(['permissions', 'set', 'clerk', '^clerk', '.*', '.*', '--vhost', 'shop']);
    expect((await warren('permissions --vhost shop')).out).toMatch(/^shop +clerk +\^clerk +\.\* +\.\*$/m);
    const asClerk = `--user clerk --password-file ${secret} --vhost shop`;
    expect((await warren(`queues declare clerk.1 ${asClerk}`)).code).toBe(0);
    expect(await warren(`queues declare other ${asClerk}`)).toMatchObject({ code: 1 });
    await warren('users tags clerk management policymaker');
    expect((await warren('users')).out).toMatch(/^clerk +management, policymaker$/m);
    // The password is still the same.
    expect((await warren(`queues ${asClerk}`)).out).toContain('clerk.1');
    await warren(['policies', 'set', 'short', '^clerk', 'max-length=3,overflow=reject-publish', '--vhost', 'shop']);
    expect(await json('policies --vhost shop')).toMatchObject([
      { name: 'short', definition: { 'max-length': 3, overflow: 'reject-publish' }, 'apply-to': 'all' },
    ]);
    expect((await warren('policies delete short --vhost shop')).code).toBe(0);
    expect((await warren('permissions clear clerk --vhost shop')).code).toBe(0);
    expect((await warren('users delete clerk')).code).toBe(0);
    expect((await warren('vhosts delete shop')).code).toBe(0);
    expect(await warren('queues --vhost shop')).toMatchObject({
      code: 1,
      errors: expect.stringContaining("no vhost 'shop'"),
    });
  });

  test('definitions are saved and restored', async () => {
    const file = join(folder, 'definitions.json');
    await warren('queues declare kept');
    expect((await warren(`definitions export ${file}`)).out).toContain('queues');
    await warren('queues delete kept');
    expect((await warren(`definitions import ${file}`)).out).toMatch(/^imported: .*queues/);
    expect((await warren('queues show kept')).code).toBe(0);
    expect(JSON.parse((await warren('definitions export')).out)).toEqual(JSON.parse(readFileSync(file, 'utf8')));
  });
});

describe('errors name the way out', () => {
  test.each<[string, number, RegExp]>([
    ['queues lists', 2, /unknown action "lists": did you mean "list"\?/],
    ['queues --vhots x', 2, /unknown flag --vhots: did you mean --vhost\?/],
    ['queues show', 2, /QUEUE is missing/],
    ['queues --limit many', 2, /--limit "many": must be a whole number/],
    ['get a b', 2, /unexpected argument "b"/],
    ['status --http nothing', 2, /--http "nothing": must be HOST:PORT/],
    ['status --http 127.0.0.1:1', 3, /request to 127\.0\.0\.1:1 failed: .*ECONNREFUSED/],
    ['status --password wrong', 1, /rejected the login of user 'guest'/],
    ['status --user nobody', 2, /user 'nobody' needs a password: use --password-file FILE/],
  ])('%s', async (line, code, text) => {
    const run = await warren(line);
    expect(run).toMatchObject({ code, out: '', errors: expect.stringMatching(text) });
    expect(run.errors.trim().split('\n')).toHaveLength(1);
  });

  test('bash completes commands, actions, flags and values', async () => {
    const script = `eval "$(cat)"
      for line in 'warren qu' 'warren queues sh' 'warren queues --sort m' 'warren get --co'; do
        COMP_WORDS=($line); COMP_CWORD=$((\${#COMP_WORDS[@]} - 1)); _warren; echo "\${COMPREPLY[@]}"
      done`;
    const { out: completion } = await warren('completion bash');
    const { out, errors } = await inShell(`exec bash -c '${script.replaceAll("'", "'\\''")}'`, completion);
    expect({ out, errors }).toEqual({ out: 'queues\nshow\nmessages\n--count\n', errors: '' });
  });

  test('the help of a command has its flags', async () => {
    expect((await inShell('$WARREN help queues')).out).toContain('--if-unused');
  });

  test('a mistyped command names the nearest', async () => {
    expect(await inShell('$WARREN stauts')).toEqual({
      code: 2,
      out: '',
      errors: 'warren: unknown command "stauts": did you mean "status"?\n',
    });
  });
});
