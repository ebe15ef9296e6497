// Addresses of views: `#/queues/%2F/orders?name=…`, as in RabbitMQ's UI, so that links in runbooks work. Pure.

export interface Route {
  /** The first part of the address, such as `queues`; '' for the overview. */
  readonly page: string;
  /** The further parts, decoded: a virtual host and a name. */
  readonly names: readonly string[];
  readonly query: URLSearchParams;
}

export function readRoute(hash: string): Route {
  const [path, query] = splitAt(hash.replace(/^#?\/?/, ''), '?');
  const [page, rest] = splitAt(path, '/');
  return { page: decode(page), names: namesIn(rest), query: new URLSearchParams(query) };
}

/** Some proxies and chat programs decode `%2F`: then the virtual host / leaves two slashes. */
function namesIn(path: string): string[] {
  if (path === '') return [];
  if (path.startsWith('//')) return ['/', decode(path.slice(2))];
  const [vhost, name] = splitAt(path, '/');
  return name === '' ? [decode(vhost)] : [decode(vhost), decode(name)];
}

export function splitAt(text: string, mark: string): [string, string] {
  const at = text.indexOf(mark);
  return at < 0 ? [text, ''] : [text.slice(0, at), text.slice(at + 1)];
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

export const linkTo = (page: string, ...names: readonly string[]): string =>
  `#/${[page, ...names.map(encodeURIComponent)].join('/')}`;
