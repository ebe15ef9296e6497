// A door is a protocol by which clients reach the node. Types only; `index.ts` lists the doors, and `server/open-doors.ts` walks the list.
//
//   ports       from the settings alone, before anything starts: the port check, certificates, and whether other machines can come in
//   open        joins the door to the node. Doors for requests open first, and answer while the node has no cluster yet, or no majority.
//               Once there is a broker they get it by `serve`, and doors for connections open
//   listen      once for each address of each port; doors for connections as soon as the node serves clients
//   stop        doors for connections stop accepting, and close after the node has given its leaderships to others; then the others close
//
// `access/operations.ts` says who may do what through every door. Doors reach the cluster through the broker alone: its sessions
// (`broker/api.ts`) and its administration (`broker/admin/`). A door's settings are a table of `settings/index.ts`. An exception in a door ends its
// request or connection (`base/bulkhead.ts`).

import type { ListenAddress, OsNet, ParameterRecord, Random } from '../../cluster/index.ts';
import type { KeySealer } from '../access/access-keys.ts';
import type { Author } from '../access/changes.ts';
import type { Entrance } from '../access/entrance.ts';
import type { OperationName } from '../access/operations.ts';
import type { Turns } from '../base/turns.ts';
import type { Unsealed } from '../bridges/sealed.ts';
import type { Administration } from '../broker/admin/administration.ts';
import type { BrokerApi } from '../broker/api.ts';
import type { SharedClients } from '../broker/shared-clients.ts';
import type { Phase } from '../observe/health.ts';
import type { KnownProcess } from '../observe/node-health.ts';
import type { LoginCounts } from '../observe/statistics/counts.ts';
import type { Key, Settings } from '../settings/index.ts';
import type { ListenPort } from '../settings/ports.ts';
import type { HttpGuest } from './http-kit/http-listener.ts';
import type { Listener, ListenerNode } from './listener/listener.ts';

/** `Node`: the most that a door for requests gets of the node. */
export type Door<Node extends StartingNode = StartingNode> = RequestDoor<Node> | ConnectionDoor;

/** A port of a door. */
export interface DoorPort extends ListenPort {
  /** What the port serves, as management tools list it: `http`, `http/prometheus`. */
  readonly protocol: string;
  readonly hasTls: boolean;
  /** For a port of HTTP with TLS: it asks clients for certificates, if `tls.ca.file` is set. The door must check them. */
  readonly asksCertificates?: boolean;
  /** The clients of the port, for messages. */
  readonly purpose?: string;
  /** Where clients find the port, as HOST:PORT, if that is not what it listens on. */
  readonly address?: string;
  /** The setting with `address`. */
  readonly addressKey?: Key;
  /** The nodes of `warren start` take the ports below that of the first one, because the usual number is just below that of another port. */
  readonly countsDown?: boolean;
  /** `warren start` opens the port if it is free, though it is closed by default: at `usual`, or at `offset` above another `--port` than the default. */
  readonly launched?: { readonly usual: number; readonly offset: number };
}

interface WithPorts {
  /** All ports of the door, closed ones included. */
  ports(settings: Settings): readonly DoorPort[];
}

/** A door whose requests stand alone: each says who asks. */
export interface RequestDoor<Node extends StartingNode = StartingNode> extends WithPorts {
  readonly kind: 'requests';
  /** `guests`: the protocols that share the ports of the HTTP door; the list is complete before any door listens. */
  readonly open: (settings: Settings, node: Node, guests: readonly HttpGuest[]) => Promise<OpenRequestDoor>;
}

/** Clients log in, and stay. `Listener` has what such protocols have in common: limits, timeouts, heartbeats, backpressure, counts. */
export interface ConnectionDoor extends WithPorts {
  readonly kind: 'connections';
  /** The name that people read in the manual and in logs. */
  readonly name: string;
  /** What clients send, by the operation whose right it requires. The broker checks these rights; the manual lists them. */
  readonly rights: { readonly [O in OperationName]?: readonly string[] };
  /** Absent: the protocol is not served by WebSocket. */
  readonly webSocket?: WebSocketProtocol;
  open(settings: Settings, node: ServingNode): Promise<Listener>;
}

export interface WebSocketProtocol {
  /** The protocol's name in `websocket.http.protocols`, and the first word of its settings. */
  readonly name: string;
  /** A client that offers one of these comes to this door, by the first of them. The empty one stands for none. */
  readonly subprotocols: readonly string[];
  /** What the node sends. With `binary` clients may not send text either. With `text` a message that is not UTF-8 is binary. */
  readonly frames: 'binary' | 'text';
}

/** An open door that takes clients by WebSocket. */
export interface WebSocketTarget extends WebSocketProtocol {
  readonly listener: Listener;
}

/** What a door for connections gets of the node. */
export interface ServingNode extends ListenerNode {
  /** The host by which other nodes find this one. */
  readonly host: string;
  readonly random: Random;
}

/** What every door for requests may know of the node, from its start on. */
export interface StartingNode {
  phase(): Phase;
  /** The other processes of the node. */
  others(): readonly KnownProcess[];
  /** Reports a request that failed because of a bug. */
  failed(path: string, error: unknown): void;
}

/** What a door for requests gets of the node, once that has a broker. */
export interface RequestNode {
  readonly broker: BrokerApi;
  readonly admin: Administration;
  /** Sessions that requests share. */
  readonly clients: SharedClients;
  readonly entrance: Entrance;
  /** Opens the secrets of access keys. */
  readonly sealer: KeySealer;
  /** All long work of requests runs through these turns. */
  readonly turns: Turns;
  /** Milliseconds since 1970. */
  wall(): number;
}

type PushName = Readonly<Record<'vhost' | 'component' | 'name', string>>;

/** What other doors may do with the HTTP door's `BridgeStore`. */
export interface PushStore {
  open(parameter: ParameterRecord): Unsealed<object> | null;
  put(by: Author, push: PushName, value: unknown, yields: boolean): Promise<void>;
  amend(by: Author, push: PushName, changes: object): Promise<void>;
}

/** The node once its management exists too. */
export interface ManagedNode extends RequestNode {
  readonly pushes: PushStore;
}

export interface OpenRequestDoor {
  readonly listener: DoorListener;
  /** Takes its requests at the ports of the HTTP door, too. */
  readonly guest?: HttpGuest;
  /** Called once, when the node has a broker. Requests must be refused until its phase is `running`. */
  serve?(node: ManagedNode, targets: readonly WebSocketTarget[]): void;
  /** Logins since the process began, by the protocol's name in monitoring. */
  logins?(): Readonly<Record<string, LoginCounts>>;
}

/** What listens for an open door. */
export interface DoorListener {
  /** The most connections to the node at a time, for each address. */
  readonly connectionsMax: number;
  /** Listens at an address of the port, and returns the port's number. Rejects if the address is busy, or the machine lacks it. */
  listen(address: ListenAddress, net: OsNet, port: DoorPort): Promise<number>;
  /** Disconnects all clients, and stops listening. */
  close(): Promise<void>;
}
