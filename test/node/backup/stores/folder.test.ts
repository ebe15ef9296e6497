// The store in a folder: the contract, rights, the order of syncs, and failures of the disk.

import { spawnSync } from 'node:child_process';
import {
  chmodSync,
  existsSync,
  fstatSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { type FileHandle, open as openFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { objectBytesMax } from '../../../../node/backup/stores/store.ts';
import { root } from '../../../support/root.ts';
import { failureOf, namesIn, noise, open, testContract } from './contract.ts';

const handle = await openFile(tmpdir());
const files: FileHandle = Object.getPrototypeOf(handle);
await handle.close();

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'warren-store-'));
});
afterEach(() => {
  vi.restoreAllMocks();
  rmSync(folder, { recursive: true });
});

/** Puts 1 MB as `objects/a` in another process, after a shell's command and a statement. Returns the message of the error. */
function putElsewhere(command: string, statement: string): string {
  const program = `import { openStore } from '${pathToFileURL(join(root, 'dist/node/backup/stores/open.js'))}';
    import { open } from 'node:fs/promises';
    ${statement};
    const store = openStore(process.argv[1], { signal: new AbortController().signal });
    await store.put('objects/a', [Buffer.alloc(1e6)]).catch((error) => console.log(error.message));`;
  const node = [process.execPath, '--input-type=module', '-e', program, folder];
  return spawnSync('sh', ['-c', `${command}; exec "$@"`, 'sh', ...node], { encoding: 'utf8' }).stdout;
}

testContract((options) => open(join(folder, 'new', 'store'), options));

it('the first put creates the folder, for its owner alone', async () => {
  const store = open(join(folder, 'store'));
  await store.list('objects');
  expect(readdirSync(folder)).toEqual([]);
  await store.put('objects/a', []);
  const modes = ['store', 'store/objects', 'store/objects/a'].map((path) => statSync(join(folder, path)).mode & 0o777);
  expect(modes).toEqual([0o700, 0o700, 0o600]);
});

it('a put syncs the parents of new folders, the file before it has its name, and then its folder', async () => {
  const path = join(folder, 'store/objects/a');
  const synced: [number, boolean][] = [];
  vi.spyOn(files, 'sync').mockImplementation(async function (this: FileHandle) {
    synced.push([fstatSync(this.fd).ino, existsSync(path)]);
  });
  const store = open(join(folder, 'store'));
  await store.put('objects/a', [noise(10)]);
  const [top, inner, objects, file] = ['', 'store', 'store/objects', 'store/objects/a'].map(
    (name) => statSync(join(folder, name)).ino,
  );
  expect(synced.splice(0)).toEqual([
    [inner, false],
    [top, false],
    [file, false],
    [objects, true],
  ]);
  await store.delete('objects/a');
  expect(synced).toEqual([[objects, false]]);
});

it('a put continues after short writes', async () => {
  vi.spyOn(files, 'writev').mockImplementation(function (this: FileHandle, pieces) {
    return this.write((pieces[0] as Buffer).subarray(0, 7)) as never;
  });
  const bytes = noise(100);
  await open(folder).put('a', [bytes.subarray(0, 30), bytes.subarray(30)]);
  expect(await open(folder).get('a')).toEqual(bytes);
});

it('a put that fails halfway keeps the old object and leaves no temporary file', async () => {
  const store = open(folder);
  await store.put('objects/a', [Buffer.from('old')]);
  expect(putElsewhere('ulimit -f 100', '')).toContain(`cannot write ${folder}/objects/a: EFBIG`);
  vi.spyOn(files, 'sync').mockRejectedValueOnce(Object.assign(new Error('full'), { code: 'ENOSPC' }));
  expect(await failureOf(store.put('objects/a', [noise(10)]))).toContain('is full. Free some space');
  expect(await namesIn(store, 'objects')).toEqual(['objects/a']);
  expect(`${await store.get('objects/a')}`).toBe('old');
});

it('the temporary file of a killed process can be listed and deleted', async () => {
  const store = open(folder);
  await store.put('objects/b', []);
  const killAtSync = "Object.getPrototypeOf(handle).sync = () => process.kill(process.pid, 'SIGKILL')";
  putElsewhere(':', `await using handle = await open('.'); ${killAtSync}`);
  const names = await namesIn(store, 'objects');
  expect(names).toEqual([expect.stringMatching(/^objects\/a\..+\.partial$/), 'objects/b']);
  await store.delete(names[0]!);
  expect(await namesIn(store, 'objects')).toEqual(['objects/b']);
});

it('an error names a missing permission', () => {
  chmodSync(folder, 0o500);
  expect(putElsewhere(':', 'if (process.getuid() === 0) process.setuid(65534)')).toContain(
    'permission denied. Run the command as the owner',
  );
});

it('a file in the place of the folder is an error, not an empty store', async () => {
  writeFileSync(join(folder, 'file'), '');
  const store = open(join(folder, 'file'));
  for (const call of [
    () => store.put('a', []),
    () => store.put('b/a', []),
    () => store.get('a'),
    () => store.list('b'),
  ])
    expect(await failureOf(call())).toContain('a file exists where a directory is expected');
});

it('a get refuses a file that is larger than any object', async () => {
  writeFileSync(join(folder, 'a'), '');
  truncateSync(join(folder, 'a'), objectBytesMax + 1);
  expect(await failureOf(open(folder).get('a'))).toContain('maximum object size of 67108864 bytes');
});

it.each(['gs://bucket', 'https://user:password@host/a', 's3:/bucket', 'file:///a', ''])(
  '%j is no folder',
  (location) => {
    expect(() => open(location)).toThrow(
      /^(locations with \w+:\/+ are not supported|no backup location was given)\. Specify a directory/,
    );
  },
);
