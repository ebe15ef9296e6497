// What every door asks after a proof of identity: who may come from where, and how long a refused client waits.

import { describe, expect, it } from 'vitest';
import { Entrance } from '../../../node/access/entrance.ts';
import { networkOf, refusalLimits } from '../../../node/access/refusals.ts';
import type { AuditEntry } from '../../../node/broker/api.ts';
import { FakeClock } from '../doors/amqp/harness.ts';

function world() {
  const clock = new FakeClock();
  const lines: object[] = [];
  const noted: AuditEntry[] = [];
  const log = { warn: (details: object) => void lines.push(details) };
  const entrance = new Entrance({ loopbackUsers: ['guest'] }, clock, log as never, {
    note: (entry) => void noted.push(entry),
    whenCaughtUp: (task) => task(),
  });
  /** Returns whether the client has its answer after this time. */
  const isTold = async (user: string, address: string, milliseconds = 0) => {
    let told = false;
    void entrance.failed(user, address, 'wrong signature').then(() => {
      told = true;
    });
    clock.advance(milliseconds);
    await new Promise((resolve) => setImmediate(resolve));
    return told;
  };
  return { entrance, lines, noted, isTold, clock };
}

const principal = (user: string) => ({ user, uid: 1, tags: [] });

describe('the entrance', () => {
  it('lets users of loopback.users in from this machine only', () => {
    const { entrance } = world();
    expect(entrance.welcome(principal('guest'), '127.0.0.1')).toBeNull();
    expect(entrance.welcome(principal('guest'), '[::1]:4000')).toBeNull();
    expect(entrance.welcome(principal('ann'), '10.0.0.1')).toBeNull();
    expect(entrance.welcome(principal('guest'), '10.0.0.1')).toMatchObject({ code: 'login-refused' });
  });

  it('logs each refusal, also in the audit log, and answers further ones of the same client later, but no other client', async () => {
    const { isTold, lines, noted, clock } = world();
    for (let i = 0; i < refusalLimits.free; i++) expect(await isTold('ann', '10.0.0.1')).toBe(true);
    expect(await isTold('ann', '10.0.0.1')).toBe(false);
    expect(await isTold('ann', '10.0.0.1', refusalLimits.firstMilliseconds)).toBe(false);
    for (let i = 0; i < 10; i++) await isTold('ann', '10.0.0.1');
    expect(await isTold('ann', '10.0.0.1', refusalLimits.mostMilliseconds)).toBe(true);
    expect(await isTold('bob', '10.0.0.1')).toBe(true);
    expect(await isTold('ann', '10.0.0.2')).toBe(true);
    expect(lines).toHaveLength(refusalLimits.free + 15);
    expect(lines[0]).toEqual({ user: 'ann', remoteAddress: '10.0.0.1', reason: 'wrong signature' });
    expect(noted).toHaveLength(lines.length);
    expect(noted[0]).toEqual({ event: 'login', user: 'ann', remoteAddress: '10.0.0.1', result: 'wrong signature' });
    clock.advance(refusalLimits.forgetMilliseconds);
    expect(await isTold('ann', '10.0.0.1')).toBe(true);
  });
});

describe('the network of an address', () => {
  it('is an IPv4 address, or the first half of an IPv6 address', () => {
    expect(['10.0.0.1:4000', '10.0.0.1', '::ffff:10.0.0.1', '[::ffff:10.0.0.1]:4000'].map(networkOf)).toEqual(
      Array(4).fill('10.0.0.1'),
    );
    expect(networkOf('[2001:db8:1:2:3:4:5:6]:4000')).toBe('2001:db8:1:2::/64');
    expect(networkOf('2001:db8::6')).toBe('2001:db8:0:0::/64');
    expect(networkOf('::1')).toBe('0:0:0:0::/64');
  });
});
