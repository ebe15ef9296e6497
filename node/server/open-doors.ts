// The open doors of a running node. All listening for clients happens here, for every protocol. `doors/door.ts` describes the life of a door.
//
// State owned: open doors, the addresses where they listen, and the node's identity for all clients with TLS.
// Invariant: each open port listens on at least one address, or the node does not start. Optional ports that are taken are closed from the start on.

import type { Server } from 'node:net';
import { createNet, type ListenAddress, type OsNet, type StartListening, startListening } from '../../cluster/index.ts';
import { isMissingAddress } from '../base/errors.ts';
import { clientsOf } from '../doors/addresses.ts';
import type {
  ConnectionDoor,
  Door,
  DoorListener,
  DoorPort,
  ManagedNode,
  OpenRequestDoor,
  RequestDoor,
  ServingNode,
} from '../doors/door.ts';
import type { HttpSources } from '../doors/http/sources.ts';
import type { HttpGuest } from '../doors/http-kit/http-listener.ts';
import type { ClientSocket } from '../doors/listener/client-socket.ts';
import type { Listener } from '../doors/listener/listener.ts';
import type { ListenerLog } from '../doors/listener/protocol.ts';
import { type Endpoint, type ListenerMeasures, sumCounters } from '../observe/statistics/connections.ts';
import type { LoginCounts } from '../observe/statistics/counts.ts';
import type { Key, Settings } from '../settings/index.ts';
import { listenAddresses } from '../settings/ports.ts';
import { holdPort } from './listen-check.ts';
import { ProxyFront } from './proxy-front.ts';
import { type FileWatch, readTls, watchTls } from './tls.ts';

interface Opened<D extends Door<HttpSources>, O> {
  readonly door: D;
  readonly open: O;
  endpoints: readonly Endpoint[];
}

export class OpenDoors {
  readonly #doors: readonly Door<HttpSources>[];
  readonly #settings: Settings;
  readonly #log: ListenerLog;
  /** How servers get the connections of a port that all processes of the node share. */
  readonly #listenShared: StartListening;
  /** The networks of such ports. `secure`: the one with TLS; null: no port has TLS. */
  readonly #shared: { readonly plain: OsNet; secure: OsNet | null };
  /** The networks of ports that this process has for itself. */
  readonly #own: { readonly plain: OsNet; secure: OsNet | null };
  /** Reads what load balancers tell; null: there are none. */
  readonly #front: ProxyFront | null;
  /** Null: no port has TLS. */
  #tlsFiles: FileWatch | null = null;
  readonly #forRequests: Opened<RequestDoor<HttpSources>, OpenRequestDoor>[] = [];
  readonly #forConnections: Opened<ConnectionDoor, Listener>[] = [];
  /** Configured hosts that this machine does not have, and that the log has already reported. */
  readonly #missingHosts = new Set<string>();
  readonly #optional: ReadonlySet<Key>;
  /** Keeps optional ports from other programs until their doors listen. */
  readonly #held = new Map<Key, readonly Server[]>();
  readonly #taken = new Set<Key>();

  /** `optional`: the ports without which the node starts if they are taken. `listenShared`: for one of several processes of a node. */
  constructor(
    doors: readonly Door<HttpSources>[],
    settings: Settings,
    log: ListenerLog,
    optional: readonly Key[] = [],
    listenShared: StartListening = startListening,
  ) {
    this.#listenShared = listenShared;
    const proxies = settings['proxies.tcp'];
    const front = proxies.length === 0 ? null : new ProxyFront(proxies, settings['amqp.handshake.milliseconds'], log);
    this.#front = front;
    this.#shared = { plain: createNet({ listen: listenShared, front }), secure: null };
    this.#own = { plain: createNet({ front }), secure: null };
    this.#doors = doors;
    this.#settings = settings;
    this.#log = log;
    this.#optional = new Set(optional);
  }

  /** The ports of all doors. Closed ones have the number 0. */
  get ports(): readonly DoorPort[] {
    return this.#doors.flatMap((door) => this.#portsOf(door));
  }

  #portsOf(door: Door<HttpSources>): DoorPort[] {
    return door.ports(this.#settings).map((port) => (this.#taken.has(port.key) ? { ...port, port: 0 } : port));
  }

  /** Opens the doors for requests, and listens for them. */
  async openForRequests(node: HttpSources): Promise<void> {
    const tls = readTls(this.#settings);
    if (!tls.ok) throw new Error(tls.error);
    if (tls.identity !== null) {
      const shared = createNet({ tls: tls.identity, listen: this.#listenShared, front: this.#front });
      const own = createNet({ tls: tls.identity, front: this.#front });
      [this.#shared.secure, this.#own.secure] = [shared, own];
      this.#tlsFiles = watchTls(this.#settings, this.#log, (identity) => {
        for (const net of [shared, own]) net.identify(identity);
      });
    }
    for (const port of this.ports) if (port.port !== 0 && this.#optional.has(port.key)) await this.#hold(port);
    const guests: HttpGuest[] = [];
    for (const door of this.#doors) {
      if (door.kind !== 'requests') continue;
      const open = await door.open(this.#settings, node, guests);
      if (open.guest !== undefined) guests.push(open.guest);
      this.#forRequests.push({ door, open, endpoints: [] });
    }
    for (const opened of this.#forRequests) await this.#listen(opened, opened.open.listener);
  }

  /** Gives the doors for requests the node's broker, and the doors for connections that are open by now. */
  serveRequests(node: ManagedNode): void {
    const targets = this.#forConnections.flatMap(({ door: { webSocket }, open: listener }) =>
      webSocket === undefined ? [] : [{ ...webSocket, listener }],
    );
    for (const { open } of this.#forRequests) open.serve?.(node, targets);
  }

  async #hold(port: DoorPort): Promise<void> {
    const held: Server[] = [];
    const busy = await holdPort(port, held);
    this.#held.set(port.key, held);
    if (busy === null) return;
    this.#release(port.key);
    this.#taken.add(port.key);
    const { key, port: number } = port;
    this.#log.warn(
      { ...busy, port: number },
      `port ${number} is in use, so this node has no listener for ${clientsOf(port)}: set ${key} to another port, or to 0 to disable the listener`,
    );
  }

  #release(key: Key): void {
    for (const server of this.#held.get(key) ?? []) server.close();
    this.#held.delete(key);
  }

  /** Opens the doors for connections; `listenForConnections` lets clients in. */
  async openForConnections(node: ServingNode): Promise<void> {
    for (const door of this.#doors)
      if (door.kind === 'connections')
        this.#forConnections.push({ door, open: await door.open(this.#settings, node), endpoints: [] });
  }

  async listenForConnections(): Promise<void> {
    for (const opened of this.#forConnections) await this.#listen(opened, opened.open);
  }

  async #listen(opened: Opened<Door<HttpSources>, unknown>, listener: DoorListener): Promise<void> {
    for (const port of this.#portsOf(opened.door)) {
      if (port.port === 0) continue;
      const endpoints = await this.#listenOn(listener, port);
      opened.endpoints = [...opened.endpoints, ...endpoints];
    }
  }

  /** Listens on all addresses of a port that this machine has. */
  async #listenOn(door: DoorListener, port: DoorPort): Promise<Endpoint[]> {
    const { protocol, hasTls, isPerProcess = false } = port;
    const nets = isPerProcess ? this.#own : this.#shared;
    const net = hasTls ? nets.secure! : nets.plain;
    const endpoints: Endpoint[] = [];
    let missing: unknown = null;
    this.#release(port.key);
    const { connectionsMax } = door;
    for (const one of listenAddresses(port.hosts, port.port)) {
      const address = { ...one, connectionsMax };
      try {
        endpoints.push({ protocol, host: address.host, port: await door.listen(address, net, port), hasTls });
      } catch (error) {
        if (!isMissingAddress(error)) throw error;
        missing = error;
        this.#reportMissing(address);
      }
    }
    if (endpoints.length === 0) throw missing;
    return endpoints;
  }

  #reportMissing({ host }: ListenAddress): void {
    if (this.#missingHosts.has(host)) return;
    this.#missingHosts.add(host);
    this.#log.warn({ host }, 'not listening on this address, because it is not assigned to this machine');
  }

  /** Refuses new connections. Requests are still answered. */
  async stopAccepting(): Promise<void> {
    await Promise.all(this.#forConnections.map(({ open }) => open.stopAccepting()));
    for (const opened of this.#forConnections) opened.endpoints = [];
  }

  /** Ends all connections. */
  async disconnectClients(): Promise<void> {
    await Promise.all(this.#forConnections.map(({ open }) => open.close()));
  }

  /** Closes the doors for requests, too. */
  async close(): Promise<void> {
    this.#tlsFiles?.stop();
    for (const key of [...this.#held.keys()]) this.#release(key);
    await Promise.all(this.#forRequests.splice(0).map(({ open }) => open.listener.close()));
  }

  /** Every address where clients can reach this node. */
  get endpoints(): readonly Endpoint[] {
    return [...this.#forConnections, ...this.#forRequests].flatMap(({ endpoints }) => endpoints);
  }

  get hasRefusedTlsFiles(): boolean {
    return this.#tlsFiles?.isRefused === true;
  }

  get listeners(): readonly Listener[] {
    return this.#forConnections.map(({ open }) => open);
  }

  get connectionsMax(): number {
    return this.listeners.reduce((sum, { options }) => sum + options.connectionsMax, 0);
  }

  *clients(): Generator<ClientSocket> {
    for (const { clients } of this.listeners) yield* clients;
  }

  /** Logins by protocol. */
  get logins(): Readonly<Record<string, LoginCounts>> {
    const all = [
      ...this.listeners.map(({ protocol, logins }) => [protocol, logins] as const),
      ...this.#forRequests.flatMap(({ open }) => Object.entries(open.logins?.() ?? {})),
    ];
    return Object.fromEntries(all.map(([protocol, logins]) => [protocol, { ...logins }]));
  }

  /** Connections of all doors together. */
  measures(): ListenerMeasures {
    const all = this.listeners.map((listener) => listener.measures());
    const sum = (name: 'connections' | 'channels' | 'held') => all.reduce((total, one) => total + one[name], 0);
    return {
      connections: sum('connections'),
      channels: sum('channels'),
      held: sum('held'),
      counters: sumCounters(all.map(({ counters }) => counters)),
    };
  }
}
