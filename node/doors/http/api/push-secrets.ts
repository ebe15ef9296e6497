// Hides the secrets of a push in answers, and puts them back into a definition that returns with them hidden. Pure.

import type { PushDefinition } from '../../../bridges/pushes/definition.ts';
import { type Description, isObject, Unsupported } from '../../http-kit/values.ts';

export const hidden = '(hidden)';
const awsSecret = 'aws-secret-access-key';

const withoutQuery = (url: string): string => url.replace(/\?.*/s, `?${hidden}`);

/** `find`: looks up the same secret in another definition. */
type Replace = (secret: unknown, field: string, find: (other: PushDefinition) => string | undefined) => unknown;

/** Replaces each secret but the address. The value need not be valid. */
function mapSecrets(value: Description, replace: Replace): Description {
  const { headers, keys, [awsSecret]: secret } = value;
  const header = ([name, text]: [string, unknown]) => [
    name,
    replace(text, 'headers', (other) => new Map(Object.entries(other.headers ?? {})).get(name)),
  ];
  return {
    ...value,
    ...(isObject(headers) && { headers: Object.fromEntries(Object.entries(headers).map(header)) }),
    ...(Array.isArray(keys) && {
      keys: keys.map((key, at) => replace(key, `keys[${at}]`, (other) => other.keys?.[at])),
    }),
    ...(secret !== undefined && { [awsSecret]: replace(secret, awsSecret, (other) => other[awsSecret]) }),
  };
}

export const hideSecrets = (definition: PushDefinition): Description =>
  mapSecrets({ ...definition, url: withoutQuery(definition.url) }, () => hidden);

/** Throws if a hidden secret cannot be kept. `stored`: the present definition, or why the author cannot use it. */
export function restoreSecrets(value: Description, stored: PushDefinition | string, what: string): Description {
  const { url } = value;
  const restore: Replace = (secret, field, find) => {
    if (secret !== hidden) return secret;
    const refuse = (why: string): never => {
      throw new Unsupported(`${what}.${field} is the placeholder '${hidden}', but ${why}: enter the actual secret`);
    };
    if (typeof stored === 'string') return refuse(stored);
    // Otherwise the author could have the secrets sent to any server.
    if (url !== stored.url && url !== withoutQuery(stored.url)) return refuse('the URL has changed');
    return find(stored) ?? refuse('no such secret is stored for the existing push');
  };
  const hasHiddenPart = typeof url === 'string' && url.includes(hidden);
  return mapSecrets({ ...value, ...(hasHiddenPart && { url: restore(hidden, 'url', (other) => other.url) }) }, restore);
}
