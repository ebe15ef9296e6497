// `tls.clients.depth`, with a client certificate that an intermediate authority has signed.

import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { createNet } from '../../../cluster/os/index.ts';
import { defaultSettings } from '../../../node/config/config.ts';
import { readTls } from '../../../node/server/tls.ts';

let folder: string;
const read = (name: string) => readFileSync(join(folder, name), 'utf8');

function create(name: string, subject: string, issuer?: string, isAuthority = true) {
  const signer = issuer === undefined ? '' : ` -CA ${issuer}.pem -CAkey ${issuer}.key`;
  const key = `-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ${name}.key`;
  const words = `req -x509 ${key} -subj /CN=${subject} -addext basicConstraints=CA:${isAuthority} -out ${name}.pem${signer}`;
  execFileSync('openssl', words.split(' '), { cwd: folder, stdio: 'pipe' });
}

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'warren-depth-'));
  create('root', 'root');
  execFileSync('openssl', 'req -x509 -key root.key -subj /CN=root -out old.pem'.split(' '), { cwd: folder });
  create('sub', 'sub', 'root');
  create('direct', 'direct', 'root', false);
  create('deep', 'deep', 'sub', false);
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

it.each([
  [0, ['direct'], 'direct'],
  [0, ['direct', 'old'], 'direct'],
  [0, ['deep', 'sub'], ''],
  [0, ['deep', 'sub', 'root'], ''],
  [1, ['deep', 'sub'], 'deep'],
  [100, ['deep', 'sub'], 'deep'],
])('depth %i and the chain %j log in %j, also with an earlier session', async (depth, chain, name) => {
  const tls = readTls({
    ...defaultSettings(),
    'amqp.tls.port': 5671,
    'tls.certificate.file': join(folder, 'direct.pem'),
    'tls.key.file': join(folder, 'direct.key'),
    'tls.ca.file': join(folder, 'root.pem'),
    'tls.clients.depth': depth,
  });
  if (!tls.ok) throw new Error(tls.error);
  const server = await createNet({ tls: tls.identity }).listen({ host: '127.0.0.1', port: 0 }, (connection) => {
    connection.write([Buffer.from(connection.certificate!.commonName)]);
    connection.close();
  });
  onTestFinished(() => server.close());
  const identity = { cert: chain.map((one) => read(`${one}.pem`)).join(''), key: read(`${chain[0]}.key`) };
  let session = {};
  for (let round = 0; round < 2; round++) {
    const socket = connect({
      host: '127.0.0.1',
      port: server.port,
      rejectUnauthorized: false,
      ...identity,
      ...session,
    });
    socket.on('session', (bytes) => (session = { session: bytes }));
    expect((await socket.toArray().catch(() => [])).join('')).toBe(name);
  }
});
