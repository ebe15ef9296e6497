// Two ports of a node may have the same number only if their addresses differ.

import { createServer } from 'node:net';
import { describe, expect, it } from 'vitest';
import { readConfig } from '../../../node/config/sources.ts';
import { findBusyAddress } from '../../../node/server/listen-check.ts';
import { freeHttpPort } from '../../support/ports.ts';

function read(settings: Readonly<Record<string, string>>) {
  const flags = Object.entries(settings).map(([key, value]) => `--${key}=${value}`);
  return readConfig({ flags, environment: {} });
}

describe('one port number for AMQP and HTTP', () => {
  const withHosts = (amqp: string, http: string) =>
    read({ 'amqp.port': '7000', 'http.port': '7000', 'amqp.host': amqp, 'http.host': http });

  it.each([
    ['127.0.0.1', '127.0.0.2'],
    ['127.0.0.1,::1', '127.0.0.2,::2'],
    ['0.0.0.0', '::1'],
  ])('is accepted on %s and %s', (amqp, http) => {
    expect(withHosts(amqp, http)).toMatchObject({ ok: true });
  });

  it.each([
    ['127.0.0.1', '127.0.0.1'],
    ['127.0.0.1,::1', '127.0.0.2,::1'],
    ['broker.example', 'Broker.example'],
    ['0.0.0.0', '127.0.0.1'],
    ['127.0.0.1', '::'],
    ['::1', '0.0.0.0,::'],
  ])('is refused on %s and %s', (amqp, http) => {
    const error = 'http.port = "7000" (flag --http.port): must be different from amqp.port';
    expect(withHosts(amqp, http)).toEqual({ ok: false, error });
  });
});

describe('before a node starts', () => {
  it('two names of one address are found', async () => {
    const port = await freeHttpPort();
    const config = read({ 'amqp.port': `${port}`, 'http.port': `${port}`, 'http.host': 'localhost' });
    if (!config.ok) throw new Error(config.error);
    expect(await findBusyAddress(config.config)).toEqual({
      ...{ key: 'http.port', host: 'localhost', port },
      ...{ code: 'EADDRINUSE', rival: 'amqp.port' },
    });
  });

  it.each(['sqs.port', 'prometheus.port', 'http.port', 'amqp.port'])('a busy %s is found', async (key) => {
    const port = await freeHttpPort();
    const config = read({ [key]: `${port}` });
    if (!config.ok) throw new Error(config.error);
    const other = createServer();
    await new Promise<void>((resolve) => other.listen(port, '127.0.0.1', resolve));
    try {
      const ports = config.config.ports.filter((one) => one.key === key);
      expect(await findBusyAddress({ ports })).toMatchObject({ key, code: 'EADDRINUSE', rival: null });
    } finally {
      other.close();
    }
    expect(await findBusyAddress({ ports: config.config.ports.filter((one) => one.key === key) })).toBeNull();
  });
});
