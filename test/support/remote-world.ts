// Bridges whose other broker is the AMQP door of their own cluster in memory, under another id. So a test sees both sides by the same means.
// Wires to the own cluster reach an AMQP service with the true id.

import type { Arguments, Connection, JsonObject, Net } from '../../cluster/index.ts';
import { sealedUpstreamFields, type UpstreamDefinition } from '../../node/bridges/federation/definition.ts';
import { openOwnWire } from '../../node/bridges/outbound/own-wire.ts';
import type { Wire, WireEvents, WirePlace } from '../../node/bridges/ports.ts';
import { seal } from '../../node/bridges/sealed.ts';
import { createAmqpServer } from '../../node/doors/amqp/server.ts';
import { bridgeOptions } from '../../node/settings/bridges.ts';
import { defaultSettings } from '../../node/settings/index.ts';
import { MemorySocket, quietLog } from '../node/doors/amqp/harness.ts';
import { strictBulkhead } from './bulkhead.ts';
import { type ShovelWorld, startShovels } from './shovel-world.ts';

export const other = 'amqp://other.test';
export const directions = {
  to: { 'dest-uri': other },
  from: { 'src-uri': other },
  between: { 'src-uri': other, 'dest-uri': other },
};

export async function startRemote(...given: Parameters<typeof startShovels>) {
  const world = await startShovels(...given);
  const net = new OtherBroker(world);
  await net.listen();
  const { clock, random } = world.memory;
  const { announcedName: clusterName } = bridgeOptions(defaultSettings());
  // The brokers in memory know only guest.
  const broker = world.brokers[1]!;
  const logIn = broker.login.bind(broker);
  broker.login = (user, password, address, reply, ...rest) => {
    if (password !== null) return logIn(user, password, address, reply, ...rest);
    const { uid, tags } = world.cluster.metadata.access.user(user)!;
    reply({ ok: true, value: { user, uid, tags } });
    return () => {};
  };
  const own = createAmqpServer(
    { clusterName, mechanisms: ['PLAIN', 'EXTERNAL'] },
    { clock, random, broker, bulkhead: strictBulkhead(), log: quietLog },
  );
  world.dial = (place, events) =>
    place.own.isCertain
      ? openOwnWire(clock, (socket) => own.accept(socket, { hasTls: false }), place.own, events)
      : net.dial(place, events);
  const upstream = (more: Partial<UpstreamDefinition>, name = 'up', vhost = '/') => {
    const userUid = world.cluster.metadata.access.user('ann')!.uid;
    const definition = { uri: other, user: 'ann', ...more };
    return world.change(
      seal(
        world.sealer,
        { vhost, component: 'federation-upstream', name },
        { definition, userUid },
        sealedUpstreamFields,
      ),
    );
  };
  const policy = async (name: string, definition: JsonObject = { 'federation-upstream': 'up' }, vhost = '/') => {
    await world.change({
      kind: 'setPolicy',
      vhost,
      name,
      pattern: `^${name}$`,
      applyTo: 'all',
      priority: 0,
      isOperator: false,
      definition,
    });
    await world.run(1_000);
  };
  const exchange = (name: string, type: 'topic' | 'headers' = 'topic', table: Arguments = {}, vhost = '/') => {
    const client = world.client(vhost);
    const declaration = { name, type, durable: true, autoDelete: false, internal: false, arguments: table };
    return client.ask<void>((reply) => client.channel.declareExchange(declaration, reply));
  };
  const ownQueues = () =>
    Array.from(world.cluster.metadata.queues(), ({ name }) => name).filter((name) => name.includes(' -> warren:'));
  return Object.assign(world, { net, upstream, policy, exchange, ownQueues });
}

class OtherBroker {
  clusterId = 'other';
  /** Hosts that refuse connections. */
  readonly down = new Set<string>();
  /** The broker's bytes are lost. */
  isSilent = false;
  /** Connections end where the broker sends this text. */
  cutsAt: string | null = null;
  readonly dialed: string[] = [];
  readonly sockets = new Set<MemorySocket>();
  readBytes = 0;
  readonly #world: ShovelWorld;
  #accept: (socket: Connection) => void = () => {};

  constructor(world: ShovelWorld) {
    this.#world = world;
  }

  async listen(): Promise<void> {
    const { clock, random } = this.#world.memory;
    const broker = new Proxy(this.#world.brokers[1]!, {
      get: (target, name) => {
        const value = name === 'clusterId' ? this.clusterId : Reflect.get(target, name);
        return typeof value === 'function' ? value.bind(target) : value;
      },
    });
    const listen: Net['listen'] = async (_address, accept) => {
      this.#accept = accept;
      return { port: 5672, close: async () => {} };
    };
    const server = createAmqpServer({}, { clock, random, broker, bulkhead: strictBulkhead(), log: quietLog });
    await server.listen({ host: 'memory', port: 5672 }, { listen } as Net);
  }

  cut(): void {
    for (const socket of this.sockets) socket.close();
  }

  dial({ host }: WirePlace, events: WireEvents): Wire {
    const later = (task: () => unknown) => void this.#world.memory.clock.after(1, task);
    const socket = new MemorySocket();
    const unread: Buffer[] = [];
    let [isPaused, isClosed] = [false, false];
    const pass = () => {
      while (!isPaused && !isClosed && unread.length > 0) {
        this.readBytes += unread[0]!.length;
        const chunk = unread.shift()!;
        const at = this.cutsAt === null ? -1 : chunk.indexOf(this.cutsAt);
        events.data(at < 0 ? chunk : chunk.subarray(0, at));
        if (at >= 0) events.closed('cut', false);
      }
    };
    socket.onWrite = (bytes) => {
      socket.writes.length = 0;
      for (let at = 0; at < bytes.length && !this.isSilent; at += 65_536) unread.push(bytes.subarray(at, at + 65_536));
      later(pass);
    };
    socket.close = () => {
      MemorySocket.prototype.close.call(socket);
      if (this.sockets.delete(socket)) later(() => isClosed || events.closed(`${host} is gone`, false));
    };
    this.dialed.push(host);
    this.sockets.add(socket);
    if (this.down.has(host)) socket.close();
    else this.#accept(socket);
    return {
      unsentBytes: 0,
      write: (pieces) => later(() => socket.isClosed || socket.onData(Buffer.concat(pieces))),
      pause: (pauses) => {
        isPaused = pauses;
        later(pass);
      },
      close: () => {
        isClosed = true;
        later(() => socket.close());
      },
    };
  }
}
