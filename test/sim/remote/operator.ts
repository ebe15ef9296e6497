// Builds one bridge to or from the other broker, and then pauses, changes, deletes and defines it, through any node.
//
// State owned: the commands of the set-up that have not succeeded yet.

import { type Cluster, type MetadataCommand, type MetadataView, ResultCode } from '../../../cluster/index.ts';
import { shovelComponent, upstreamComponent } from '../../../node/base/bridge-components.ts';
import { sealedUpstreamFields } from '../../../node/bridges/federation/definition.ts';
import { fieldsOf, seal } from '../../../node/bridges/sealed.ts';
import { sealedShovelFields } from '../../../node/bridges/shovels/definition.ts';
import { sealer } from '../pushes/bridges.ts';
import { ofQueue, ofStream } from '../shovels/layout.ts';
import type { Operator } from '../shovels/operator.ts';
import type { Store } from '../shovels/reader.ts';
import type { WorkloadContext } from '../workload.ts';

export interface Shape {
  /** The first three are shovels to the other broker, from it, and within it. */
  readonly way: 'out' | 'in' | 'between' | 'federated';
  readonly source: 'queue' | 'stream' | 'exchange';
}

/** The names of a bridge's ends at the other broker. */
export const [remoteSource, remoteDestination] = ['source', 'destination'];

export class RemoteOperator {
  task: Operator['task'] = 'meddling';
  /** The bridge's end in this cluster. The bridge, its user and the other broker's host have the same name. */
  readonly local: Store;
  readonly #context: WorkloadContext;
  readonly #shape: Shape;
  readonly #setUp: MetadataCommand[];

  constructor(context: WorkloadContext, shape: Shape) {
    const [{ world }, { way, source }] = [context, shape];
    const isStream = way === 'out' ? source === 'stream' : way === 'in' && context.oneIn(3);
    this.local = { vhost: '/', name: `${context.name}-${way}-${source}`, isStream };
    this.#context = context;
    this.#shape = shape;
    this.#setUp = [...this.#commands()];
    context.repeat(
      () => context.between(20, 800),
      () => {
        const node = context.pick(world.nodesToTry());
        if (world.hasNewFeatures(node)) world.inProcess(node, (cluster) => this.#step(cluster));
      },
    );
  }

  get isReady(): boolean {
    return this.#setUp.length === 0;
  }

  *#commands(): Generator<MetadataCommand> {
    const [{ way, source }, { vhost, name, isStream }] = [this.#shape, this.local];
    const usual = { vhost, name, durable: true, autoDelete: false };
    yield { kind: 'setUser', name, permissions: [{ vhost, configure: '.*', write: '.*', read: '.*' }] };
    if (way === 'between') return;
    const traits = isStream ? { arguments: ofStream } : { arguments: ofQueue, shard: this.#context.between(1, 3) };
    yield { kind: 'declareQueue', ...usual, ...traits, exclusive: null, home: { node: 1, incarnation: 1 } };
    if (way !== 'federated') return;
    // Only one policy applies, so this one must outrank those of the workload `tenants`.
    const policy = { vhost, name, isOperator: false, pattern: `^${name}$`, priority: 3 };
    const applyTo = source === 'queue' ? 'queues' : 'exchanges';
    yield { kind: 'setPolicy', ...policy, applyTo, definition: { 'federation-upstream': name } };
    if (source === 'queue') return;
    const destination = { kind: 'queue', name } as const;
    yield { kind: 'declareExchange', ...usual, type: 'direct', internal: false, arguments: {} };
    yield { kind: 'bind', vhost, source: name, destination, routingKey: remoteSource, arguments: {} };
  }

  #step(cluster: Cluster): void {
    const command = this.#setUp[0] ?? this.#change(cluster.metadata);
    if (command === null) return;
    this.#context.world.trace.line(this.local.name, `node ${cluster.node}: ${JSON.stringify(command)}`);
    cluster.changeMetadata(command, (result) => {
      if (result?.code !== ResultCode.ok || command !== this.#setUp[0]) return;
      this.#setUp.shift();
      this.#step(cluster);
    });
  }

  #change(metadata: MetadataView): MetadataCommand | null {
    const [context, { way, source }, { vhost, name }] = [this.#context, this.#shape, this.local];
    const place = { vhost, component: way === 'federated' ? upstreamComponent : shovelComponent, name };
    const present = metadata.parameters.parameter(vhost, place.component, name);
    const userUid = metadata.access.user(name)?.uid;
    if (userUid === undefined) return null;
    const define = (paused: boolean) => {
      const definition = { ...this.#ends(), user: name, paused, 'prefetch-count': context.pick([1, 5, 1_000]) };
      return seal(sealer, place, { definition, userUid }, [...sealedShovelFields, ...sealedUpstreamFields]);
    };
    const clear = { kind: 'clearParameter', ...place } as const;
    const isMeddling = this.task === 'meddling';
    if (this.task === 'clearing') return present === undefined ? null : clear;
    if (present === undefined || fieldsOf(present)!.paused)
      return isMeddling && context.oneIn(2) ? null : define(false);
    if (!isMeddling || !context.oneIn(15)) return null;
    // An exchange keeps nothing for a deleted bridge.
    return source !== 'exchange' && context.oneIn(5) ? clear : define(context.oneIn(3));
  }

  #ends(): object {
    const [{ way, source }, { name }] = [this.#shape, this.local];
    const uri = `amqp://${name}?heartbeat=4`;
    const expires = way !== 'out' && source !== 'stream' && this.#context.oneIn(3) ? 60_000 : undefined;
    if (way === 'federated') return { uri, [source]: remoteSource, ...(expires && { expires }) };
    return {
      serial: '0',
      'src-uri': way === 'out' ? 'amqp://' : uri,
      [source === 'exchange' ? 'src-exchange' : 'src-queue']: way === 'out' ? name : remoteSource,
      ...(source === 'stream' && { 'src-consumer-args': { 'x-stream-offset': 'first' } }),
      ...(expires && { 'src-queue-args': { 'x-expires': expires } }),
      'dest-uri': way === 'in' ? 'amqp://' : uri,
      'dest-queue': way === 'in' ? name : remoteDestination,
      'dest-predeclared': this.#context.oneIn(2),
    };
  }
}
