// The rules that every object store keeps.

import { createCipheriv } from 'node:crypto';
import { devNull } from 'node:os';
import { expect, it, onTestFinished } from 'vitest';
import { openStore } from '../../../../node/backup/stores/open.ts';
import {
  type ObjectStore,
  objectBytesMax,
  StoreError,
  type StoreOptions,
} from '../../../../node/backup/stores/store.ts';
import { sha256Of } from '../../../../node/base/amazon-signature.ts';

/** Opens a store that is closed after the test. */
export function open(location: string, options: Partial<StoreOptions> = {}): ObjectStore {
  const usual = { signal: new AbortController().signal, timeoutMilliseconds: 30_000, retriesMax: 0 };
  // The developer's AWS profile must not change a test.
  const environment = { AWS_CONFIG_FILE: devNull, AWS_SHARED_CREDENTIALS_FILE: devNull, ...options.environment };
  const store = openStore(location, { ...usual, ...options, environment });
  onTestFinished(() => store.close());
  return store;
}

/** Returns bytes without a repeating pattern, the same in each run. */
export const noise = (bytes: number): Buffer =>
  createCipheriv('aes-128-ctr', Buffer.alloc(16), Buffer.alloc(16)).update(Buffer.alloc(bytes));

/** Returns the message of the `StoreError` with which a call fails. */
export async function failureOf(call: Promise<unknown>): Promise<string> {
  const error = await call.catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(StoreError);
  return (error as StoreError).message;
}

export const namesIn = async (store: ObjectStore, folder: string): Promise<string[]> =>
  (await store.list(folder)).map(({ name }) => name).sort();

/** `openEmpty` returns a new store without objects. */
export function testContract(openEmpty: (options?: Partial<StoreOptions>) => ObjectStore): void {
  const text = (value: string) => [Buffer.from(value)];

  it('a new store has no objects', async () => {
    const store = openEmpty();
    expect(await store.get('objects/a')).toBeNull();
    expect(await store.get('objects/a', { start: 3, length: 0 })).toBeNull();
    expect(await store.list('objects')).toEqual([]);
    await store.delete('objects/a');
  });

  it('an object is its pieces together, and the caller can reuse their memory', async () => {
    const store = openEmpty();
    const bytes = noise(30_000);
    // More pieces than one system call takes.
    const pieces = Array.from(
      { length: 3000 },
      (_, at) => new Uint8Array(bytes.buffer, bytes.byteOffset + at * 10, 10),
    );
    await store.put('objects/a', [new Uint8Array(), ...pieces, new Uint8Array()]);
    bytes.fill(0);
    expect(await store.get('objects/a')).toEqual(noise(30_000));
  });

  it('an object has from 0 bytes to 64 MiB', async () => {
    const store = openEmpty();
    const largest = noise(objectBytesMax);
    await store.put('empty', []);
    await store.put('largest', [largest], sha256Of([largest]));
    expect(await store.get('empty')).toEqual(Buffer.alloc(0));
    expect(await store.get('empty', { start: 0, length: 5 })).toEqual(Buffer.alloc(0));
    expect((await store.get('largest'))!.equals(largest)).toBe(true);
    expect(await failureOf(store.put('larger', [largest, Buffer.alloc(1)]))).toContain(
      'maximum size of 67108864 bytes',
    );
  });

  it('a range ends with its object', async () => {
    const store = openEmpty();
    await store.put('a', text('0123456789'));
    const ranges = [
      [0, 10],
      [0, 1],
      [3, 4],
      [9, 1],
      [7, 100],
      [10, 1],
      [50, 5],
      [4, 0],
    ] as const;
    for (const [start, length] of ranges)
      expect(`${await store.get('a', { start, length })}`).toBe('0123456789'.slice(start, start + length));
  });

  it('a put replaces an object whole, and a delete removes only that object', async () => {
    const store = openEmpty();
    const versions = ['a', 'b', 'c'].map((letter) => letter.repeat(100_000));
    await Promise.all(versions.map((version) => store.put('objects/a', text(version))));
    expect(versions).toContain(`${await store.get('objects/a')}`);
    await store.put('objects/a', text('short'));
    await store.put('objects/ab', text('other'));
    expect(`${await store.get('objects/a')}`).toBe('short');
    await store.delete('objects/a');
    expect(await store.get('objects/a')).toBeNull();
    expect(await namesIn(store, 'objects')).toEqual(['objects/ab']);
  });

  it('a list has the objects directly below its folder, with size and time', async () => {
    const store = openEmpty();
    for (const name of ['objects/a', 'objects/deeper/b', 'objects-old/c', 'top']) await store.put(name, text('12345'));
    const objects = await store.list('objects');
    expect(objects).toEqual([{ name: 'objects/a', bytes: 5, modified: expect.any(Number) }]);
    expect(Math.abs(objects[0]!.modified - Date.now())).toBeLessThan(60_000);
    expect(await namesIn(store, 'objects/deeper')).toEqual(['objects/deeper/b']);
  });

  it('a name may have characters that URLs and XML escape', async () => {
    const store = openEmpty();
    const names = ['a b', 'a+b', 'a%20b', '<a>&amp;"\'', 'a?b=c#d', '(a)*!~:'].map((name) => `objects/${name}`);
    for (const name of names) await store.put(name, text(name));
    expect(await namesIn(store, 'objects')).toEqual(names.toSorted());
    for (const name of names) expect(`${await store.get(name)}`).toBe(name);
  });

  it('a name cannot lead out of the store', async () => {
    const store = openEmpty();
    for (const name of ['../a', 'objects/../../a', '/a', 'a//b', '.', ''])
      for (const call of [
        () => store.put(name, []),
        () => store.get(name),
        () => store.list(name),
        () => store.delete(name),
      ])
        expect(await failureOf(call())).toContain('is not a valid object name');
  });

  it('an abort ends running and later calls with its reason', async () => {
    const stopping = new AbortController();
    const store = openEmpty({ signal: stopping.signal });
    const running = store.put('a', text('a'));
    stopping.abort('stopped');
    await expect(running).rejects.toBe('stopped');
    await expect(store.get('a')).rejects.toBe('stopped');
  });
}
