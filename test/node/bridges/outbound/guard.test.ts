// The guard and its setting, with made-up names. Nothing here can connect.

import { describe, expect, it } from 'vitest';
import { placeOf } from '../../../../node/base/hosts.ts';
import type { DialFailure } from '../../../../node/bridges/outbound/failure.ts';
import type { Guard } from '../../../../node/bridges/outbound/guard.ts';
import { destinationOf } from '../../../../node/bridges/outbound/requests.ts';
import { readConfig } from '../../../../node/config/sources.ts';
import { placesOfCluster } from '../../../../node/server/bridges.ts';
import { guardOf, ownAddress } from './world.ts';

const everything = 'public,private,loopback,0.0.0.0/0,::/0,*.test';
const at = (host: string) => destinationOf(new URL(`http://${host}`));
const verdict = (guard: Guard, host: string) =>
  guard.admit(at(host)).then(
    () => 'passes',
    ({ kind, message }: DialFailure) => `${kind}: ${message}`,
  );
async function expectVerdicts(guard: Guard, hosts: string, expected: RegExp) {
  for (const host of hosts.split(' ')) expect(await verdict(guard, host), host).toMatch(expected);
}
const unlisted = /^forbidden: .* not allowed by bridges.allow$/;

describe('bridges.allow', () => {
  const scopes = {
    public: '11.0.0.1 172.32.0.1 [2a00::1] [::ffff:11.0.0.1] [64:ff9b::11.0.0.1]',
    private:
      '10.1.2.3 172.31.0.1 192.168.0.1 100.64.0.1 198.18.0.1 240.0.0.1 [fd12::1] [fec0::1] [::ffff:10.0.0.0] [64:ff9b::a00:2]',
    loopback: '127.0.0.1 127.9.9.9 127.1 2130706433 0x7f.1 [::1] [::ffff:127.0.0.1] [64:ff9b::7f00:1] LOCALHOST.',
  };
  it.each(Object.keys(scopes))('= %s passes only such addresses, in all spellings', async (allowed) => {
    for (const [scope, hosts] of Object.entries(scopes))
      await expectVerdicts(guardOf(allowed), hosts, scope === allowed ? /^passes/ : unlisted);
  });

  it.each([
    ['Worker:8080', 'worker:8080 worker.:8080', 'worker 10.0.0.5:8080 a.jobs.test:8080'],
    ['*.jobs.test', 'a.jobs.test a.b.jobs.test:1', 'jobs.test badjobs.test'],
    ['10.0.0.0/24:80', 'worker 10.0.0.9 [::ffff:10.0.0.9]', '10.0.1.1 worker:81'],
    ['private:81,11.0.0.1', 'worker:81 11.0.0.1:5', 'worker 11.0.0.2:81'],
    ['[fd12::/16]:80,FD13:0::1', '[fd12::5] [fd13::1]:9', '[fd12::5]:81 [fd13::2]'],
    ['::/0', '[fd12::5]', '10.0.0.5 [::ffff:10.0.0.5]'],
  ])('= %s passes %s, and not %s', async (allowed, passing, refused) => {
    const names = 'worker worker. jobs.test badjobs.test a.jobs.test a.b.jobs.test'.split(' ');
    const guard = guardOf(allowed, Object.fromEntries(names.map((name) => [name, ['10.0.0.5']])));
    await expectVerdicts(guard, passing, /^passes/);
    await expectVerdicts(guard, refused, unlisted);
  });

  it('passes nothing if it is empty', () => expectVerdicts(guardOf(''), '11.0.0.1 a.test localhost', unlisted));

  it.each(
    '* a.*.b http://a a/b a:0 a:65536 a: 10.0.0.256 10.0.0 10.0.0.0/33 10.0.0.0/ ::/129 [a]:1 fe80::1%eth0 a,,b'.split(
      ' ',
    ),
  )('refuses the entry %s at the start', (entry) => {
    expect(readConfig({ flags: [`--bridges.allow=${entry}`], environment: {} })).toEqual({
      ok: false,
      error: expect.stringMatching(/^bridges.allow = .* must be public, private, loopback, host names/),
    });
  });
});

describe('the guard', () => {
  it('never passes a barred address: as it is, within IPv6, or behind an allowed name', async () => {
    const four = '0.0.0.0 0.0.0.1 169.254.169.254 224.0.0.1 255.255.255.255 100.100.100.200 168.63.129.16 192.0.0.192';
    const six =
      ':: fe80::1 ff02::1 fd00:ec2::254 fd20:ce::254 ::a00:1 ::ffff:0:a00:1 64:ff9b:1::a00:1 2002:a00:1:: 2001::1';
    const forms = four.split(' ').flatMap((one) => [one, `::ffff:${one}`, `64:ff9b::${one}`]);
    for (const address of [...forms, ...six.split(' ')]) {
      const guard = guardOf(`${everything},${address}`, { 'a.test': [address], 'zone.test': ['fe80::1%eth0'] });
      await expectVerdicts(
        guard,
        `a.test zone.test ${address.includes(':') ? `[${address}]` : address}`,
        /never allowed$/,
      );
    }
  });

  it('judges each address of a name, again for each connection', async () => {
    const names = { 'a.test': ['10.0.0.5', '11.0.0.1', '::1'] };
    const guard = guardOf('public', names);
    expect(await guard.admit(at('a.test'))).toEqual(['11.0.0.1']);
    names['a.test'] = ['127.0.0.1'];
    await expectVerdicts(guard, 'a.test', unlisted);
    expect(await verdict(guard, 'b.test')).toBe('unreached: the host name b.test was not found');
  });

  it("never passes a port of the cluster, under any of a node's addresses", async () => {
    const node = (peer: string, doors = {}) => ({ peer, amqp: '', http: '', doors });
    const nodes = [
      node('n1:7001'),
      node('n2:7002', { kafka: 'front.test:9092' }),
      node('fd12::3:7003'),
      node('down:7004'),
      node(''),
    ];
    const names = { n1: [ownAddress], n2: ['10.0.0.2'], 'alias.test': ['10.0.0.2'], 'front.test': ['11.0.0.1'] };
    const guard = guardOf(everything, names, placesOfCluster(nodes, [8000, 0]));
    const own = `localhost:8000 127.3.3.3:8000 [::1]:7001 ${ownAddress}:8000 [64:ff9b::${ownAddress}]:7001`;
    const others = 'n2:7002 alias.test:8000 [::ffff:10.0.0.2]:9092 11.0.0.1:9092 [fd12:0::3]:7003 down:7004';
    await expectVerdicts(guard, `${own} ${others}`, /is a port of this cluster/);
    await expectVerdicts(guard, 'localhost:8001 localhost:7002 n2:80 10.0.0.9:8000 front.test:8000', /^passes/);
    names.n2 = [];
    await expectVerdicts(guard, '10.0.0.2:7002', /is a port of this cluster/);
  });

  it('tells the way out where it needs no lookup', () => {
    const refusals = ['localhost:8080', '0', 'a.test'].map((host) => guardOf('public').refusal(at(host)));
    expect(refusals).toEqual([
      'localhost:8080 is a loopback address that is not allowed by bridges.allow: add localhost:8080 to bridges.allow on every node',
      '0.0.0.0:80 is an unspecified address, so connections to it are never allowed: use a different address',
      null,
    ]);
    expect(guardOf('localhost:8080').refusal(at('localhost:8080'))).toBeNull();
    expect(guardOf('public:443,b.test').refusal(at('a.test'))).toContain('add a.test:80');
  });
});

it("recognises this cluster's AMQP ports, and no other broker on its machine", async () => {
  const brokers = [
    { host: '0.0.0.0', port: 5672 },
    { host: ownAddress, port: 5673 },
    { host: 'n2.test', port: 5672 },
  ];
  const names = { 'n2.test': ['10.0.0.2'], 'alias.test': ['10.0.0.2'], 'other.test': ['10.0.0.3'] };
  const guard = guardOf('public', names, brokers, brokers);
  const isOwn = (address: string, of = guard) => of.leadsToOwnBroker(placeOf(address));
  for (const address of ['localhost:5672', `${ownAddress}:5672`, 'N2.test:5672', 'alias.test:5672', '10.0.0.2:5672'])
    expect([address, await isOwn(address)]).toEqual([address, true]);
  for (const address of ['localhost:5673', 'localhost:15672', 'other.test:5672', '10.0.0.2:5673'])
    expect([address, await isOwn(address)]).toEqual([address, false]);
  // A node that may connect nowhere looks up no name either.
  expect(await isOwn('alias.test:5672', guardOf('', names, brokers, brokers))).toBe(false);
  await expect(guard.admit(placeOf('localhost:5672'))).rejects.toThrow('never allowed');
});
