// Live figures of the web UI: one request per second for all viewers of the same page, and their limits.

import type { ServerResponse } from 'node:http';
import { Writable } from 'node:stream';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { Principal } from '../../../../../node/broker/api.ts';
import { Live } from '../../../../../node/doors/http/ui/live.ts';

/** A response whose client reads only while `reads`. */
class Client extends Writable {
  readonly text: string[] = [];
  status = 0;
  reads = true;
  readonly #unread: (() => void)[] = [];

  constructor() {
    super({ highWaterMark: 64, decodeStrings: false });
  }
  writeHead(status: number): this {
    this.status = status;
    return this;
  }
  override _write(chunk: string, _encoding: string, done: () => void): void {
    this.text.push(`${chunk}`);
    if (this.reads) done();
    else this.#unread.push(done);
  }
  readOn(): void {
    this.reads = true;
    for (const done of this.#unread.splice(0)) done();
  }
  get bodies(): unknown[] {
    const events = this.text.join('').split('\n\n');
    return events.filter((event) => event.startsWith('data: ')).map((event) => JSON.parse(event.slice(6)).body);
  }
}

function scene(answer: (path: string, principal: Principal) => Promise<string>) {
  const asked: string[] = [];
  const read = async (principal: Principal, path: string) => {
    asked.push(path);
    return { status: 200, json: await answer(path, principal) };
  };
  const audienceOf = ({ tags }: Principal) => tags.join();
  const options = { milliseconds: 1000, streamsMax: 3, streamsOfLoginMax: 2 };
  const live = new Live(options, { read, audienceOf, failed: (_, error) => expect.fail(`${error}`) });
  let isSignedIn = true;
  /** The tags that the users of an audience have now. */
  const changed = new Map<string, string>();
  const open = (paths: readonly string[], login = 'a', view = 'all') => {
    const client = new Client();
    const viewer = () => ({
      principal: { user: 'ann', uid: 1, tags: [changed.get(view) ?? view] },
      version: changed.size,
    });
    const watcher = { login, viewer: () => (isSignedIn ? viewer() : null) };
    const isOpen = live.open(client as unknown as ServerResponse, watcher, viewer(), paths);
    return { client, isOpen };
  };
  return { asked, open, changed, signOut: () => (isSignedIn = false) };
}

describe('live figures', () => {
  beforeEach(() => void vi.useFakeTimers());
  afterEach(() => void vi.useRealTimers());

  it('are requested once for all viewers of the same page, and sent when they change', async () => {
    let value = 1;
    const { asked, open } = scene(async () => `${value}`);
    const [first, second] = [open(['/a']).client, open(['/a'], 'b').client];
    const third = open(['/a'], 'c', 'user bob').client;
    await vi.advanceTimersByTimeAsync(2500);
    expect(asked).toHaveLength(6);
    value = 2;
    await vi.advanceTimersByTimeAsync(1000);
    expect([first.bodies, second.bodies, third.bodies]).toEqual([
      [1, 2],
      [1, 2],
      [1, 2],
    ]);
  });

  it('are not requested without a viewer', async () => {
    const { asked, open } = scene(async () => '1');
    const { client } = open(['/a']);
    await vi.advanceTimersByTimeAsync(1500);
    client.destroy();
    await vi.advanceTimersByTimeAsync(10);
    const before = asked.length;
    await vi.advanceTimersByTimeAsync(5000);
    expect([asked.length, vi.getTimerCount()]).toEqual([before, 0]);
  });

  it('continue while another answer is slow, which is requested only once meanwhile', async () => {
    const { asked, open } = scene((path) => (path === '/slow' ? new Promise(() => {}) : Promise.resolve('1')));
    const { client } = open(['/slow', '/fast']);
    await vi.advanceTimersByTimeAsync(3500);
    expect(client.bodies).toEqual([1]);
    expect(asked.filter((path) => path === '/slow')).toHaveLength(1);
  });

  it('do not pile up for a client that does not read: it gets the latest afterwards', async () => {
    let value = 0;
    const { open } = scene(async () => `"${++value} ${'x'.repeat(100)}"`);
    const { client } = open(['/a']);
    client.reads = false;
    await vi.advanceTimersByTimeAsync(60_000);
    expect(client.writableLength).toBeLessThan(1000);
    client.readOn();
    await vi.advanceTimersByTimeAsync(1000);
    expect(client.bodies.at(-1)).toMatch(/^62 /);
    expect(client.bodies.length).toBeLessThan(5);
  });

  it('have limits for each login and for the node', () => {
    const { open } = scene(async () => '1');
    const opened = ['a', 'a', 'a', 'b', 'c'].map((login) => open(['/a'], login));
    expect(opened.map(({ isOpen }) => isOpen)).toEqual([true, true, false, true, false]);
    expect(opened.map(({ client }) => client.status)).toEqual([200, 200, 0, 200, 0]);
    opened[0]!.client.destroy();
  });

  it('are those of another audience once the rights of their user change', async () => {
    const { open, changed } = scene(async (_, { tags }) => `"for ${tags}"`);
    const [first, second] = [open(['/a']).client, open(['/a'], 'b', 'few').client];
    await vi.advanceTimersByTimeAsync(1500);
    changed.set('all', 'few');
    await vi.advanceTimersByTimeAsync(1000);
    expect([first.bodies, second.bodies]).toEqual([['for all', 'for few'], ['for few']]);
  });

  it('end with the login', async () => {
    const { open, signOut } = scene(async () => '1');
    const { client } = open(['/a']);
    signOut();
    await vi.advanceTimersByTimeAsync(1000);
    expect([client.writableEnded, client.text.join('')]).toEqual([true, expect.stringContaining('event: signed-out')]);
  });
});
