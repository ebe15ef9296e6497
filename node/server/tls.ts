// Reads the files behind `amqp.tls.*`: this node's certificate for TLS clients, and the authorities that it trusts. Reads them again when they
// change.

import { X509Certificate } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { createSecureContext } from 'node:tls';
import type { TlsIdentity } from '../../cluster/index.ts';
import { toUtf8 } from '../base/text.ts';
import { doorPorts } from '../doors/index.ts';
import type { ListenerLog } from '../doors/listener/protocol.ts';
import type { Settings } from '../settings/index.ts';
import { chainOf, type Read, readCertificates, readKey, readRevocations, toPem } from './certificates.ts';

/** `identity` is null if no port has TLS. `error`: a line for each problem, with key and file. */
export type TlsResult =
  { readonly ok: true; readonly identity: TlsIdentity | null } | { readonly ok: false; readonly error: string };

/** The settings that name the files of an identity. */
interface FileKeys {
  readonly certificate: 'tls.certificate.file' | 'peer.tls.certificate.file';
  readonly key: 'tls.key.file' | 'peer.tls.key.file';
  readonly password: 'tls.key.password' | 'peer.tls.key.password';
  readonly authorities: 'tls.ca.file' | 'peer.tls.ca.file';
  readonly revoked: 'tls.crl.file' | 'peer.tls.crl.file';
}
export const clientFiles: FileKeys = {
  certificate: 'tls.certificate.file',
  key: 'tls.key.file',
  password: 'tls.key.password',
  authorities: 'tls.ca.file',
  revoked: 'tls.crl.file',
};

interface IdentityFiles {
  /** The node's own certificate is the first. */
  readonly certificates: readonly X509Certificate[];
  readonly key: Buffer;
  readonly authorities: readonly X509Certificate[];
  /** Lists in PEM. */
  readonly revoked: readonly string[];
}

/** Reads the files of an identity; a text has a line for each problem. */
export function readIdentityFiles(settings: Settings, keys: FileKeys): IdentityFiles | string {
  const problems: string[] = [];
  const problem = (key: FileKeys['certificate' | 'key' | 'authorities' | 'revoked'], text: string): null => {
    problems.push(`${key} = ${JSON.stringify(settings[key])}: ${text}`);
    return null;
  };
  const take = <T>(
    key: FileKeys['certificate' | 'key' | 'authorities' | 'revoked'],
    read: (bytes: Buffer) => Read<T>,
  ): T | null => {
    const result = readContent(settings[key], read);
    return result.ok ? result.value : problem(key, result.error);
  };
  const certificates = take(keys.certificate, readCertificates);
  const key = take(keys.key, (bytes) => readKey(bytes, settings[keys.password]));
  const authorities = settings[keys.authorities] === '' ? [] : take(keys.authorities, readCertificates);
  const revoked = settings[keys.revoked] === '' ? [] : take(keys.revoked, readRevocations);
  if (certificates === null || key === null || authorities === null || revoked === null) return problems.join('\n');
  const chain = chainOf(certificates, key);
  if (chain === null) problem(keys.key, 'does not match the certificate');
  const pem = Buffer.from(key.export({ type: 'pkcs8', format: 'pem' }));
  const refusal = problemOf(() => createSecureContext({ cert: toPem(chain ?? certificates), key: pem }));
  if (chain !== null && refusal !== null) problem(keys.certificate, `cannot be used (${refusal})`);
  return problems.length > 0
    ? problems.join('\n')
    : { certificates: chain ?? certificates, key: pem, authorities, revoked };
}

/** OpenSSL enforces this depth of a chain by itself. */
const openSslDepth = 100;

/** Finds all problems of these files before anything is started. */
export function readTls(settings: Settings): TlsResult {
  if (!doorPorts(settings).some(({ port, hasTls }) => hasTls && port !== 0)) return { ok: true, identity: null };
  const read = readIdentityFiles(settings, clientFiles);
  if (typeof read === 'string') return { ok: false, error: read };
  const { certificates, key, authorities, revoked } = read;
  const [roots, depth] = [authorities.filter((one) => one.issuer === one.subject), settings['tls.clients.depth']];
  const identity = {
    revoked,
    certificate: toPem(certificates),
    key,
    authority: authorities.length === 0 ? null : toPem(authorities),
    demandsCertificate: settings['tls.clients'] === 'required',
    ...(roots.length > 0 && depth < openSslDepth && { chainLimit: { roots, depth } }),
    handshakeMilliseconds: settings['amqp.handshake.milliseconds'],
    versionMin: `TLSv${settings['tls.version.min']}`,
  } as const;
  return { ok: true, identity };
}

function readContent<T>(path: string, read: (bytes: Buffer) => Read<T>): Read<T> {
  try {
    const bytes = readFileSync(path);
    const text = toUtf8(bytes);
    // Text between certificates may have any encoding, and is skipped.
    return read(text.ok ? text.value : bytes);
  } catch (error) {
    return { ok: false, error: `cannot be read (${(error as NodeJS.ErrnoException).code ?? String(error)})` };
  }
}

/** Returns the error of OpenSSL, or null. */
function problemOf(make: () => unknown): string | null {
  try {
    make();
    return null;
  } catch (error) {
    return (error as Error).message;
  }
}

const expiryMilliseconds = 60_000;

/**
 * Returns a function for the time at which a certificate expires, in milliseconds since 1970; null: `read` returns none, because no port has TLS, or the
 * file is missing.
 */
export function watchExpiry(read: () => Buffer | null): () => number | null {
  let known: { readonly ends: number | null; readonly at: number } | null = null;
  return () => {
    const now = performance.now();
    if (known === null || now - known.at > expiryMilliseconds) {
      const certificate = read();
      known = { ends: certificate === null ? null : Date.parse(new X509Certificate(certificate).validTo), at: now };
    }
    return known.ends;
  };
}

/** The certificate that clients get. */
export function clientCertificate(settings: Settings): Buffer | null {
  const read = readTls(settings);
  return read.ok ? (read.identity?.certificate ?? null) : null;
}

const lookMilliseconds = 10_000;

export interface FileWatch {
  /** The files are invalid or unreadable at present, and the node keeps their earlier content. */
  readonly isRefused: boolean;
  stop(): void;
}

/** Calls `changed` with the new content whenever a file is replaced and all are valid. */
export function watchTls(
  settings: Settings,
  log: Pick<ListenerLog, 'info' | 'warn'>,
  changed: (tls: TlsIdentity) => void,
): FileWatch {
  return watchFiles(settings, clientFiles, log, () => {
    const read = readTls(settings);
    if (!read.ok) return read.error;
    if (read.identity !== null) changed(read.identity);
    return null;
  });
}

/** Calls `take` whenever a file is replaced. It returns why the new files are invalid, or null. */
export function watchFiles(
  settings: Settings,
  keys: FileKeys,
  log: Pick<ListenerLog, 'info' | 'warn'>,
  take: () => string | null,
): FileWatch {
  const paths = [keys.certificate, keys.key, keys.authorities, keys.revoked].map((key) => settings[key]);
  let known = paths.map(stateOf).join();
  let problem: string | null = null;
  const look = () => {
    const now = paths.map(stateOf).join();
    // A file may become readable without a change of its own.
    if (now === known && problem === null) return;
    const before = now === known ? problem : null;
    known = now;
    try {
      problem = take();
    } catch (error) {
      problem = (error as Error).message;
    }
    if (problem === null) log.info({ files: paths }, 'reloaded the TLS files; new connections will use them');
    else if (problem !== before)
      log.warn({ problem }, 'the changed TLS files are invalid; the node keeps the old ones');
  };
  const timer = setInterval(look, lookMilliseconds).unref();
  return {
    get isRefused() {
      return problem !== null;
    },
    stop: () => clearInterval(timer),
  };
}

/** Returns a text that changes with the file. */
function stateOf(path: string): string {
  if (path === '') return '';
  try {
    const { ino, mtimeMs, size } = statSync(path);
    return `${ino} ${mtimeMs} ${size}`;
  } catch (error) {
    return String((error as NodeJS.ErrnoException).code);
  }
}
