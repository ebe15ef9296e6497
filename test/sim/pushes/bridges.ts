// The production bridges in a simulated process. Their requests go to simulated handlers, and must fit their definition.
//
// State owned: the requests in flight of each push, and the definitions whose end the process has had time to notice.

import type { MetadataCommand, MetadataView } from '../../../cluster/index.ts';
import { KeySealer } from '../../../node/access/access-keys.ts';
import { pushComponent } from '../../../node/base/bridge-components.ts';
import { Bridges } from '../../../node/bridges/bridges.ts';
import type { Requests, Wires } from '../../../node/bridges/ports.ts';
import { type PushDefinition, secretPushFields } from '../../../node/bridges/pushes/definition.ts';
import { seal, type Unsealed, unseal } from '../../../node/bridges/sealed.ts';
import { SharedClients } from '../../../node/broker/shared-clients.ts';
import { createDialects } from '../../../node/doors/dialects.ts';
import { bridgeOptions } from '../../../node/settings/bridges.ts';
import { defaultSettings } from '../../../node/settings/index.ts';
import { MemoryBlocks } from '../../support/memory-blocks.ts';
import type { ProcessParts } from '../machine.ts';
import { stretched } from '../pace.ts';
import type { WorkloadContext } from '../workload.ts';
import type { Handler } from './handler.ts';
import type { PushLedger } from './ledger.ts';

export interface PushTarget {
  /** Also the host of its address. */
  readonly name: string;
  readonly handler: Handler;
  readonly ledger: PushLedger;
}

/** Encrypts nothing, because a random nonce would make two runs of a seed differ. */
class PlainSealer extends KeySealer {
  override seal(id: string, secret: string): string {
    return id + secret;
  }
  override open({ id, sealed }: { readonly id: string; readonly sealed: string }): string | null {
    return sealed.startsWith(id) ? sealed.slice(id.length) : null;
  }
}

export const marginMilliseconds = 1_500;
export const sealer = new PlainSealer('');
const options = stretched({
  ...bridgeOptions(defaultSettings()),
  marginMilliseconds,
  probeMillisecondsMax: 500,
  remoteMilliseconds: 2_000,
});
/** Less than a message. */
const blockBytes = 50;
const noWires: Wires = {
  open() {
    throw new Error('no bridge has a remote end');
  },
};

/** The definition needs two headers: `edition`, which no other one has, and `in-flight-max`. */
export function definePush(name: string, unsealed: Unsealed<PushDefinition>): MetadataCommand {
  const parameter = { vhost: '/', component: pushComponent, name };
  return seal(sealer, parameter, unsealed, secretPushFields);
}

/** Null: the push is deleted or paused, or its user was deleted. */
export function activeEdition(metadata: MetadataView, name: string): string | null {
  const parameter = metadata.parameters.parameter('/', pushComponent, name);
  if (parameter === undefined) return null;
  const { definition, userUid } = unseal<PushDefinition>(sealer, parameter)!;
  const isActive = !definition.paused && metadata.access.user(definition.user)?.uid === userUid;
  return isActive ? definition.headers!.edition! : null;
}

export function startBridges(
  { world, random }: WorkloadContext,
  parts: ProcessParts,
  targets: readonly PushTarget[],
  wires = noWires,
  bytesMax = options.bytesMax,
) {
  const { node, cluster, broker, clock } = parts;
  const admin = {
    get metadata() {
      return cluster.metadata;
    },
    queueTag: (uid: number) => cluster.queueTag(uid),
  };
  const clients = new SharedClients(broker, cluster, clock, { waitMilliseconds: options.stopMilliseconds });
  const dialects = createDialects(admin, { clients, wall: () => clock.wall() });
  const write = (...line: unknown[]) => world.trace.line(`n${node}`, JSON.stringify(line));
  const requests = checkedRequests(parts, targets);
  const blocks = new MemoryBlocks(clock, blockBytes);
  blocks.fails = (operation) => random.integer(operation === 'push' ? 50 : 500) === 0;
  new Bridges({
    ...parts,
    random,
    sealer,
    log: { info: write, warn: write },
    requests,
    wires,
    blocks,
    dialects,
    options: { ...options, bytesMax },
    clusterName: () => 'simulated',
  }).start();
}

function checkedRequests({ node, cluster, clock }: ProcessParts, targets: readonly PushTarget[]): Requests {
  const states = new Map(
    targets.map((target) => [target.name, { ...target, flights: new Set<object>(), ended: new Set<unknown>() }]),
  );
  return {
    post(post, done) {
      const { name, handler, ledger, flights, ended } = states.get(post.url.hostname)!;
      const { edition, 'in-flight-max': max } = post.headers;
      if (flights.add(post).size > Number(max))
        ledger.problem ??= `node ${node} has ${flights.size} requests in flight, and may have ${max}`;
      if (activeEdition(cluster.metadata, name) !== edition) {
        if (ended.has(edition))
          ledger.problem ??= `node ${node} still runs definition ${edition}, which is replaced, paused or without its user`;
        clock.after(2 * options.reviewMilliseconds, () => ended.add(edition));
      }
      const cancel = handler.post(node, clock, post, (answer) => {
        flights.delete(post);
        done(answer);
      });
      return () => {
        flights.delete(post);
        cancel();
      };
    },
  };
}
