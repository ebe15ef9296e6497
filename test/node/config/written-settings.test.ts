// Settings as people save and type them: comments, quotes, line ends, capitals, units, `~`; secrets in files. What the first release read otherwise keeps
// its meaning where data or a cluster depends on it.

import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { isLoopbackHost } from '../../../node/base/hosts.ts';
import { readConfig } from '../../../node/config/sources.ts';

interface Sources {
  flags?: string[];
  environment?: Record<string, string>;
  file?: string;
  files?: Record<string, string>;
}

const read = ({ flags = [], environment = {}, file, files = {} }: Sources) =>
  readConfig({
    flags: file === undefined ? flags : [...flags, '--config', 'node.conf'],
    environment,
    readFile: (path) => {
      const content = path === 'node.conf' ? file : files[path];
      if (content === undefined) throw Object.assign(new Error(path), { code: 'ENOENT' });
      return content;
    },
  });

function good(sources: Sources) {
  const result = read(sources);
  if (!result.ok) throw new Error(result.error);
  return { ...result, settings: result.config.settings, told: result.notes.map(({ text }) => text).join('\n') };
}

function errorOf(sources: Sources): string {
  const result = read(sources);
  return result.ok ? 'was accepted' : result.error;
}

describe('a value in a config file', () => {
  it('may have a comment behind it, and quotes around it', () => {
    const { settings, told } = good({
      file: `
amqp.port = 5673 # for the shop
data.folder = /srv/warren	# the big disk
definitions.file = "/srv/disk #2/definitions.json" # in quotes
amqp.host = "127.0.0.1", '::1'
log.level = 'debug'
default.user = "shop"
default.password = "a # b" # of the first user
loopback.users = "" # nobody
`,
    });
    expect(settings).toMatchObject({
      'amqp.port': 5673,
      'data.folder': '/srv/warren',
      'definitions.file': '/srv/disk #2/definitions.json',
      'amqp.host': ['127.0.0.1', '::1'],
      'log.level': 'debug',
      'default.user': 'shop',
      'default.password': 'a # b',
      'loopback.users': [],
    });
    expect(told).toBe('');
  });

  it('that is a secret stays whole where a # may belong to it, and the log says so', () => {
    const { settings, told } = good({ file: 'default.password = a # b' });
    expect(settings['default.password']).toBe('a # b');
    expect(told).toBe(
      'default.password (node.conf line 1): Warren treats the # and the text after it as part of the value. Put comments on a separate line',
    );
    expect(good({ file: 'default.password = #1#b' })).toMatchObject({
      settings: { 'default.password': '#1#b' },
      told: '',
    });
  });

  it('that is the secret of a cluster keeps its quotes: the other nodes have them too', () => {
    const quoted = `"${'x'.repeat(16)}"`;
    const { settings, told } = good({ file: `cluster.secret = ${quoted}` });
    expect(settings['cluster.secret']).toBe(quoted);
    expect(told).toMatch(/^cluster.secret .*Warren treats the quotes as part of the value$/);
    expect(good({ file: `cluster.secret = ${'x'.repeat(16)} # ours` }).settings['cluster.secret']).toBe('x'.repeat(16));
  });
});

describe('a variable', () => {
  it('may end with the line end of the file that it came from', () => {
    const { settings, told } = good({
      environment: {
        WARREN_DEFAULT_PASSWORD: 's3cret\n',
        WARREN_CLUSTER_SECRET: `${'x'.repeat(16)}\r\n`,
        WARREN_DATA_FOLDER: '/srv/warren\r',
        WARREN_AMQP_PORT: '5673\r',
        WARREN_DEFAULT_USER: 'shop\r',
      },
    });
    expect(settings).toMatchObject({
      'default.password': 's3cret',
      'cluster.secret': 'x'.repeat(16),
      'data.folder': '/srv/warren',
      'amqp.port': 5673,
      'default.user': 'shop',
    });
    expect(told).toContain('WARREN_DEFAULT_PASSWORD): the trailing newline was removed from the secret');
  });

  it('that nothing has replaced is no password', () => {
    for (const text of ['$(ADMIN_PASSWORD)', `\${ADMIN_PASSWORD}`])
      expect(errorOf({ environment: { WARREN_DEFAULT_PASSWORD: text } })).toMatch(
        /^default.password .*: the value is an unexpanded variable reference/,
      );
  });

  it('is no setting if Kubernetes has set it for a service', () => {
    const environment = {
      WARREN_UI_SERVICE_HOST: '10.0.0.1',
      WARREN_UI_SERVICE_PORT: '80',
      WARREN_UI_SERVICE_PORT_HTTP: '80',
      WARREN_UI_PORT: 'tcp://10.0.0.1:80',
      WARREN_UI_PORT_80_TCP: 'tcp://10.0.0.1:80',
      WARREN_UI_PORT_80_TCP_PROTO: 'tcp',
      WARREN_AMQP_PORT: 'tcp://10.0.0.2:5672',
    };
    expect(good({ environment }).settings['amqp.port']).toBe(5672);
    expect(errorOf({ environment: { WARREN_UI_PORTS: '80' } })).toMatch(/unknown key/);
  });
});

describe('capitals and units', () => {
  it('count as people mean them', () => {
    const { settings } = good({
      flags: ['--log.level=DEBUG', '--log.cache.bytes=500mb', '--log.file.bytes=0.5GIB', '--log.pressure.bytes', '8g'],
    });
    expect(settings).toMatchObject({
      'log.level': 'debug',
      'log.cache.bytes': 5e8,
      'log.file.bytes': 2 ** 29,
      'log.pressure.bytes': 8e9,
    });
    expect(errorOf({ flags: ['--log.cache.bytes=1.500'] })).toMatch(/must be a size/);
    expect(['LOCALHOST', 'Localhost', '127.0.0.1', '::1'].every(isLoopbackHost)).toBe(true);
    expect(['localhost.example.org', '0.0.0.0', '10.0.0.1'].some(isLoopbackHost)).toBe(false);
  });
});

describe('a secret in a file', () => {
  const files = { '/run/secrets/password': 's3cret\r\n', '/run/secrets/two': 'a\nb\n' };

  it('is read without its line end, from wherever the file is named', () => {
    const password = (sources: Sources) => good({ ...sources, files }).settings['default.password'];
    expect(password({ flags: ['--default.password.file', '/run/secrets/password'] })).toBe('s3cret');
    expect(password({ environment: { WARREN_DEFAULT_PASSWORD_FILE: '/run/secrets/password' } })).toBe('s3cret');
    expect(password({ file: 'default.password.file = /run/secrets/password' })).toBe('s3cret');
    const both = {
      file: 'default.password.file = /run/secrets/password',
      environment: { WARREN_DEFAULT_PASSWORD: 'own' },
    };
    expect(password(both)).toBe('own');
    expect(good({ file: 'default.password.file = /run/secrets/password', files }).config.isPasswordGiven).toBe(true);
  });

  it.each([
    ['default.password.file = /nowhere', /^default.password: the file \/nowhere .*cannot be read \(ENOENT\)$/],
    ['default.password.file = /run/secrets/two', /has more than one line$/],
    [
      'default.password.file = /run/secrets/password\ndefault.password = x',
      /default.password is already set by node.conf line 2$/,
    ],
    ['cluster.secret.file = /run/secrets/password', /^cluster.secret = \(hidden\) .*must be 16 to 256 characters/],
    ['schema.registry.url = http://ann:s3cret@localhost', /^schema.registry.url = \(hidden\) .*without a user name/],
  ])('%s: is refused by name', (file, expected) => {
    expect(errorOf({ file, files })).toMatch(expected);
    expect(errorOf({ file, files })).not.toContain('s3cret');
  });

  it('stands in no flag: every user of the machine could read it', () => {
    const { told } = good({ flags: ['--default.password', 's3cret', `--cluster.secret=${'x'.repeat(16)}`] });
    expect(told).toMatch(
      /^secrets passed as flags are visible to all users .*default.password.file or WARREN_DEFAULT_PASSWORD, cluster.secret.file/,
    );
    expect(told).not.toContain('s3cret');
    expect(good({ environment: { WARREN_DEFAULT_PASSWORD: 's3cret' } }).told).toBe('');
  });
});

describe('files with secrets', () => {
  let folder: string;
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'warren-secrets-'));
    chmodSync(folder, 0o755);
  });
  afterEach(() => rmSync(folder, { recursive: true }));

  it('that every user of the machine can read are named in one warning, with the way out', () => {
    const write = (name: string, text: string, mode = 0o644) => {
      writeFileSync(join(folder, name), text);
      chmodSync(join(folder, name), mode);
      return join(folder, name);
    };
    const secret = write('cluster secret', 's3cret-of-the-cluster');
    const key = write('node.key', 'read later');
    const password = write('password', 's3cret', 0o640);
    const config = write('node.conf', 'encryption.key = "" # none\ndefault.user = shop');
    const environment = { WARREN_CLUSTER_SECRET_FILE: secret, WARREN_DEFAULT_PASSWORD_FILE: password };
    const told = () => {
      const result = readConfig({ flags: ['--config', config, '--peer.tls.key.file', key], environment });
      return result.ok ? result.notes.map(({ text }) => text) : [result.error];
    };
    const warning =
      'files that contain secrets are readable by all users of this machine. To fix this, run: chmod o-rwx';
    expect(told()).toEqual([`${warning} '${secret}' ${key}`]);
    write('node.conf', `encryption.key = ${'ab'.repeat(32)}`);
    expect(told()).toEqual([`${warning} '${secret}' ${config} ${key}`]);
    chmodSync(folder, 0o750);
    expect(told()).toEqual([]);
  });
});

describe('the data folder', () => {
  let folder: string;
  const before = process.cwd();
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'warren-written-'));
    process.chdir(folder);
  });
  afterEach(() => {
    process.chdir(before);
    rmSync(folder, { recursive: true });
  });

  it('may be below the home folder', () => {
    for (const flag of ['~/warren', '$HOME/warren'])
      expect(good({ flags: ['--data.folder', flag] }).config.dataFolder).toBe(join(homedir(), 'warren/n1'));
    expect(good({ flags: ['--data.folder', '~warren'] }).config.dataFolder).toBe(resolve('~warren/n1'));
  });

  it.each<[string, Sources]>([
    [`data # big disk`, { file: 'data.folder = data # big disk' }],
    [`"data"`, { file: 'data.folder = "data"' }],
    ['data\r', { environment: { WARREN_DATA_FOLDER: 'data\r' } }],
    ['~/no such folder of tests', { flags: ['--data.folder', '~/no such folder of tests'] }],
  ])('is found again where the first release has put it: %j', (name, sources) => {
    expect(good(sources).config.dataFolder).not.toBe(resolve(name, 'n1'));
    mkdirSync(resolve(name, 'n1'), { recursive: true });
    const { config, notes } = good(sources);
    expect(config.dataFolder).toBe(resolve(name, 'n1'));
    expect(notes).toMatchObject([
      { text: expect.stringContaining('rename the directory'), details: { folder: resolve(name, 'n1') } },
    ]);
    mkdirSync(resolve('data/n1'), { recursive: true });
    if (!name.startsWith('~')) expect(good(sources).config.dataFolder).toBe(resolve('data/n1'));
  });
});
