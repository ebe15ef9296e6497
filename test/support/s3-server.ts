// A real server of S3 on loopback: SeaweedFS, as `.ci/toolchains` installs it, with authentication.
//
// State owned: its process and its temporary folder; both are gone after `stop`.

import { spawn } from 'node:child_process';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePorts } from '../../chaos/free-ports.ts';
import { sha256Of, signatureHeaders, usualRegion } from '../../node/base/amazon-signature.ts';
import { cacheFolder, isMissing } from '../interop/programs.ts';

export interface S3Server {
  readonly endpoint: string;
  /** The endpoint, and credentials that may read, write and list all buckets, but create none. */
  readonly environment: Readonly<Record<string, string>>;
  createBucket(name: string): Promise<void>;
  stop(): Promise<void>;
}

const weed = join(cacheFolder, 'seaweedfs', 'bin', 'weed');
const startMillisecondsMax = 50_000;
const administrator = { accessKey: 'administrator', secretKey: 'secret-of-the-administrator' };
const user = { accessKey: 'backups', secretKey: 'secret/of+the-backups' };
const identities = [
  { name: 'administrator', credentials: [administrator], actions: ['Admin'] },
  { name: 'backups', credentials: [user], actions: ['Read', 'Write', 'List'] },
];

/** For `describe.skipIf`. */
export const isS3Missing = (): boolean => isMissing('SeaweedFS', { command: weed, args: ['version'] });

export async function startS3(): Promise<S3Server> {
  const listeners = ['s3', 'master', 'volume', 'filer'].flatMap((part) => [`${part}.port`, `${part}.port.grpc`]);
  const ports = await freePorts(listeners.length);
  const folder = mkdtempSync(join(tmpdir(), 'warren-s3-'));
  writeFileSync(join(folder, 's3.json'), JSON.stringify({ identities }));
  const flags = [
    ...listeners.map((name, at) => `-${name}=${ports[at]}`),
    ...'-ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false -master.peers=none -s3 -s3.port.iceberg=0'.split(' '),
    // Each bucket takes a volume.
    ...['-volume.max=100', '-volume.minFreeSpace=0'],
    ...[`-dir=${folder}`, '-s3.config=s3.json', '-s3.localSocket=s3.sock', '-filer.localSocket=filer.sock'],
  ];
  const output = openSync(join(folder, 'output'), 'a');
  // Without the caller's environment, whose AWS_* variables would add a user.
  const child = spawn(weed, ['server', ...flags], {
    cwd: folder,
    env: { HOME: folder, WEED_MASTER_VOLUME_GROWTH_COPY_1: '1' },
    stdio: ['ignore', output, output],
  });
  closeSync(output);
  let end: string | null = null;
  const ended = new Promise((resolve) => child.once('exit', resolve).once('error', resolve)).then((reason) => {
    end = `${reason}`;
  });
  const endpoint = `http://127.0.0.1:${ports[0]}`;
  const server: S3Server = {
    endpoint,
    environment: {
      AWS_ENDPOINT_URL: endpoint,
      AWS_ACCESS_KEY_ID: user.accessKey,
      AWS_SECRET_ACCESS_KEY: user.secretKey,
    },
    createBucket: (name) => createBucket(endpoint, name),
    async stop() {
      child.kill('SIGKILL');
      await ended;
      rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
    },
  };
  let problem: unknown;
  for (const began = performance.now(); end === null && performance.now() - began < startMillisecondsMax;) {
    try {
      await server.createBucket('started');
      return server;
    } catch (error) {
      problem = error;
      await sleep(100);
    }
  }
  const log = readFileSync(join(folder, 'output'), 'utf8').slice(-4000);
  const failure = new Error(`SeaweedFS did not start (${end ?? problem}); .ci/toolchains installs it\n${log}`);
  await server.stop();
  throw failure;
}

async function createBucket(endpoint: string, name: string): Promise<void> {
  const path = `/${name}`;
  const request = { method: 'PUT', url: path, bodySha256: sha256Of([]) };
  const signer = { id: administrator.accessKey, secret: administrator.secretKey, region: usualRegion, service: 's3' };
  const hash = { 'x-amz-content-sha256': request.bodySha256 };
  const headers = {
    ...hash,
    ...signatureHeaders(request, { ...hash, host: new URL(endpoint).host }, signer, Date.now()),
  };
  const answer = await fetch(endpoint + path, { method: 'PUT', headers, signal: AbortSignal.timeout(10_000) });
  const text = await answer.text();
  if (!answer.ok) throw new Error(`PUT ${path}: ${answer.status} ${text}`);
}
