// The other nodes of the cluster, for links to them when this one does not answer.

import { useEffect } from 'preact/hooks';
import type { ClusterView } from '../../../../http-answers/index.ts';
import { ask } from './requests.ts';
import { Store, useStore } from './store.ts';

interface KnownNode {
  readonly name: string;
  /** URL of the node's web UI. */
  readonly address: string;
}

const others = new Store<readonly KnownNode[]>([]);
const lookMilliseconds = 60_000;

export function useOtherNodes(): readonly KnownNode[] {
  useEffect(() => {
    const look = () =>
      ask('cluster', { isLive: true }).then(
        (view) => others.set(othersIn(view)),
        () => {},
      );
    look();
    const timer = setInterval(look, lookMilliseconds);
    return () => clearInterval(timer);
  }, []);
  return useStore(others);
}

const anyAddress = /^(0\.0\.0\.0|\[?::\]?|\[?::1\]?|127\.0\.0\.1)$/;

function othersIn({ node: own, nodes }: ClusterView): KnownNode[] {
  return nodes
    .filter(({ node, http }) => node !== own && http !== '')
    .map(({ name, http, peer }) => {
      const [host, port] = ends(http);
      // A node that listens on all addresses reports none in particular. Use the address by which other nodes reach it.
      const [peerHost] = ends(peer);
      const isOwnMachine = location.hostname === 'localhost' || anyAddress.test(location.hostname);
      const seen = anyAddress.test(host) ? (isOwnMachine || peerHost === '' ? location.hostname : peerHost) : host;
      return { name, address: `${location.protocol}//${seen}:${port}/` };
    });
}

function ends(address: string): [host: string, port: string] {
  const colon = address.lastIndexOf(':');
  return colon < 0 ? [address, ''] : [address.slice(0, colon), address.slice(colon + 1)];
}
