// Which logins a web page may use. Stateless.
//
// A browser lets any page open a WebSocket to any address. The page then has its visitor's loopback address and certificate, which prove nothing
// about the page. A password does, so other logins work from every page.

import type { IncomingHttpHeaders } from 'node:http';
import { BrokerError } from '../../base/errors.ts';
import type { LoginGuard } from '../../broker/api.ts';
import { isLocalName, senderOf } from '../http-kit/origin.ts';

export interface PageRules {
  /** `websocket.origins`. */
  readonly origins: readonly string[];
  isLocalUser(user: string): boolean;
}

/** An origin has at most this many characters in the log. */
const shownLengthMax = 200;

/** Returns the guard for the logins of a request's client. Null: the client is a program, or a page of `websocket.origins`. */
export function guardOf(headers: IncomingHttpHeaders, rules: PageRules): LoginGuard | null {
  const { origin = '' } = headers;
  const sender = senderOf(headers);
  if (sender === 'program' || rules.origins.some((one) => one === '*' || normalize(one) === normalize(origin)))
    return null;
  const isOwn = sender === 'own page';
  const isLocal = isOwn && isLocalName(headers) && URL.canParse(origin) && isLocalName({ host: new URL(origin).host });
  const page = origin.slice(0, shownLengthMax);
  const refuse = (how: string) =>
    new BrokerError(
      'login-refused',
      `the web page '${page}' is not allowed to log in ${how}: add it to websocket.origins`,
    );
  return {
    refusal({ user }, hasPassword) {
      if (!isLocal && rules.isLocalUser(user)) return refuse('as this user');
      return isOwn || hasPassword ? null : refuse("with the browser's client certificate");
    },
  };
}

/** Browsers write an origin in lower case, without a slash at its end, and without the usual port of its scheme. */
const normalize = (origin: string): string =>
  origin
    .toLowerCase()
    .replace(/\/$/, '')
    .replace(/^(http:.*):80$|^(https:.*):443$/, '$1$2');
