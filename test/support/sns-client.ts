// Calls Amazon SNS by its Query protocol.

import { type AccessKeyPair, signRequest } from './sign-request.ts';

export interface SnsAnswer {
  readonly status: number;
  /** The error's code, or null. */
  readonly code: string | null;
  /** Returns the texts of all elements with this name. */
  all(name: string): string[];
  one(name: string): string;
  readonly attributes: Record<string, string>;
}

/** Returns the fields of an input as SDKs write it. */
export function snsFields(value: unknown, path = ''): [string, string][] {
  if (value === undefined) return [];
  if (typeof value !== 'object' || value === null) return [[path, `${value}`]];
  if (Array.isArray(value)) return value.flatMap((item, i) => snsFields(item, `${path}.member.${i + 1}`));
  return Object.entries(value).flatMap(([key, item], i) => {
    if (!path.endsWith('Attributes')) return snsFields(item, path === '' ? key : `${path}.${key}`);
    return snsFields(
      path === 'Attributes' ? { key, value: item } : { Name: key, Value: item },
      `${path}.entry.${i + 1}`,
    );
  });
}

/** Without `key` as `guest`. */
export async function callSns(
  url: string,
  Action: string,
  input: object,
  key: AccessKeyPair = { id: 'any', secret: 'any' },
  now = Date.now(),
  headers: object = {},
): Promise<SnsAnswer> {
  const body = new URLSearchParams(snsFields({ Action, ...input }));
  const response = await fetch(url, {
    method: 'POST',
    headers: { ...headers, ...signRequest(key, new URL(url).host, `${body}`, now, 'sns') },
    body,
  });
  const xml = await response.text();
  const all = (name: string) =>
    Array.from(xml.matchAll(new RegExp(`<${name}>([^<]*)<`, 'g')), ([, text]) =>
      text!.replace(/&#x(\w+);/g, (_, code) => String.fromCharCode(Number.parseInt(code, 16))),
    );
  const one = (name: string) => {
    if (!xml.includes(`<${name}>`)) throw new Error(`no ${name} in ${xml}`);
    return all(name)[0]!;
  };
  const attributes = Object.fromEntries(all('key').map((name, i) => [name, all('value')[i]!]));
  return { status: response.status, code: response.ok ? null : one('Code'), all, one, attributes };
}
