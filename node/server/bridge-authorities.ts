// Reads `bridges.ca.file`. Stateless.

import { readFileSync } from 'node:fs';
import type { Settings } from '../settings/index.ts';
import { type Read, readCertificates } from './certificates.ts';

/** Returns the certificates in PEM; none without the setting. An error names the setting. */
export function readBridgeAuthorities({ 'bridges.ca.file': path }: Pick<Settings, 'bridges.ca.file'>): Read<string[]> {
  if (path === '') return { ok: true, value: [] };
  const fail = (why: string) => ({ ok: false, error: `bridges.ca.file = ${JSON.stringify(path)}: ${why}` }) as const;
  try {
    const read = readCertificates(readFileSync(path));
    return read.ok ? { ok: true, value: read.value.map(String) } : fail(read.error);
  } catch (error) {
    return fail((error as Error).message);
  }
}
