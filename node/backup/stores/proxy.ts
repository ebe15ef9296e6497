// Chooses the HTTP proxy for an origin, by the variables that the AWS CLI and curl use.

import { StoreError } from './store.ts';

export interface HttpProxy {
  /** The name of the variable, for messages. The URL can contain a password. */
  readonly variable: string;
  readonly url: string;
  /** The hosts that bypass the proxy, as in NO_PROXY. */
  readonly exceptions: string;
}

/** Returns null if no proxy is set for the origin's scheme. */
export function readProxy({ protocol }: URL, environment: NodeJS.ProcessEnv): HttpProxy | null {
  const findVariable = (name: string) => [name, name.toUpperCase()].find((one) => environment[one]?.trim());
  const variable = findVariable(protocol === 'https:' ? 'https_proxy' : 'http_proxy');
  if (variable === undefined) return null;
  const value = environment[variable]!.trim();
  const url = value.includes('://') ? value : `http://${value}`;
  if (!/^https?:\/\/[^/?#]+\/?$/i.test(url) || !URL.canParse(url))
    throw new StoreError(`${variable} is invalid. Use the form http://HOST:PORT or http://USER:PASSWORD@HOST:PORT`);
  return { variable, url, exceptions: environment.no_proxy || environment.NO_PROXY || '' };
}

/** Whether the proxy has rejected a connection or its login. Undici reports the proxy's status only in the message. */
export const isProxyRejection = ({ message }: Error): boolean => /^Proxy .*\(40[37]\)/.test(message);
