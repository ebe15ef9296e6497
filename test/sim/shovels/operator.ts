// Builds a layout, and then pauses, changes, deletes and defines its shovels, through any node.
//
// State owned: how far the layout is built, and the shovels whose definition was confirmed.

import { type Cluster, type MetadataCommand, type MetadataView, ResultCode } from '../../../cluster/index.ts';
import { shovelComponent } from '../../../node/base/bridge-components.ts';
import { seal, unseal } from '../../../node/bridges/sealed.ts';
import { type StoredShovel, sealedShovelFields } from '../../../node/bridges/shovels/definition.ts';
import { sealer } from '../pushes/bridges.ts';
import type { WorkloadContext } from '../workload.ts';
import type { Layout } from './layout.ts';

export class Operator {
  /** `mending`: every shovel must run. `clearing`: the shovels without an end are deleted. */
  task: 'meddling' | 'mending' | 'clearing' = 'meddling';
  /** Messages may be published. */
  isReady = false;
  readonly #context: WorkloadContext;
  readonly #layout: Layout;
  readonly #defining: () => void;
  readonly #defined = new Set<string>();
  #built = 0;

  /** `defining`: called before each definition of a shovel with `src-delete-after`. */
  constructor(context: WorkloadContext, layout: Layout, defining: () => void) {
    this.#context = context;
    this.#layout = layout;
    this.#defining = defining;
    const { world } = context;
    context.repeat(
      () => context.between(20, 800),
      () => {
        const node = context.pick(world.nodesToTry());
        if (world.hasNewFeatures(node)) world.inProcess(node, (cluster) => this.#step(cluster));
      },
    );
  }

  hasDefined(name: string): boolean {
    return this.#defined.has(name);
  }

  #step(cluster: Cluster): void {
    const { name: user, setUp, shovels, ownBinding, lateBinding } = this.#layout;
    const { metadata } = cluster;
    const built = this.#built;
    if (built < setUp.length)
      return this.#send(cluster, setUp[built]!, () => {
        if (this.#built > built) return;
        this.#built++;
        this.#step(cluster);
      });
    const userUid = metadata.access.user(user)?.uid;
    if (userUid === undefined) return;
    this.isReady ||= ownBinding === null || metadata.isBound(ownBinding);
    if (lateBinding !== null) {
      const isBound = metadata.isBound(lateBinding);
      if (this.task === 'meddling' ? this.#context.oneIn(12) : !isBound)
        this.#send(cluster, { kind: isBound ? 'unbind' : 'bind', ...lateBinding });
    }
    for (const name of shovels.keys()) {
      const command = this.#change(metadata, name, userUid);
      if (command !== null) this.#send(cluster, command, () => this.#defined.add(name));
    }
  }

  #change(metadata: MetadataView, name: string, userUid: number): MetadataCommand | null {
    const context = this.#context;
    const fixed = this.#layout.shovels.get(name)!;
    const limit = fixed['src-delete-after'] ?? 'never';
    const place = { vhost: '/', component: shovelComponent, name };
    const present = metadata.parameters.parameter('/', shovelComponent, name);
    const isMeddling = this.task === 'meddling';
    const define = (paused: boolean) => {
      if (limit !== 'never') this.#defining();
      const definition: StoredShovel = {
        ...{ ...fixed, paused, 'src-prefetch-count': context.pick([1, 5, 1_000]) },
        // With another serial `src-delete-after` would count from 0 again.
        ...(limit === 'never' && {
          serial: `${context.between(1, 1e6)}`,
          'dest-add-forward-headers': context.oneIn(2),
        }),
      };
      const command = seal(sealer, place, { definition, userUid }, sealedShovelFields);
      return present === undefined ? command : { ...command, expects: present.value };
    };
    const clear = { kind: 'clearParameter', ...place } as const;
    if (this.task === 'clearing') return present !== undefined && limit === 'never' ? clear : null;
    if (present === undefined) {
      if (limit !== 'never' && this.#defined.has(name)) return null;
      return isMeddling && !context.oneIn(limit === 'queue-length' ? 25 : 2) ? null : define(false);
    }
    if (unseal<StoredShovel>(sealer, present)!.definition.paused)
      return isMeddling && !context.oneIn(3) ? null : define(false);
    if (!isMeddling || !context.oneIn(10)) return null;
    const mayDelete = limit === 'never' && fixed['own-queue'] === undefined;
    return mayDelete && context.oneIn(5) ? clear : define(context.oneIn(3));
  }

  #send(cluster: Cluster, command: MetadataCommand, done: () => void = () => {}): void {
    this.#context.world.trace.line(this.#layout.name, `node ${cluster.node}: ${JSON.stringify(command)}`);
    cluster.changeMetadata(command, (result) => result?.code === ResultCode.ok && done());
  }
}
