// How a node joins an existing cluster: it asks any node, and receives its number and the cluster's original format.
//
//   joiner   chooses a UUID, durably; dials its configured addresses in turn, proves that it knows the secret, and asks
//   member   requests a number from the metadata (`joinNode`), and answers with format, number and the addresses of the others
//   joiner   writes that down, durably, and opens like any node; then the metadata's leader makes it a member
//
// A repeated request with the same UUID gets the same number, so a crash at any point neither wastes a number nor uses one twice. A node that lost
// its disk has lost its UUID, and with it its number and vote: it joins as a new node.
//
// State owned: the present connection and, on the member, the connections that wait for an answer. Connections begin with `transport/handshake.ts`,
// with `joiningId` instead of a cluster's id; `transport/conversation.ts` follows.

import { ResultCode } from '../machine/commands.ts';
import { membersMax } from '../machine/metadata/members.ts';
import { MemberRefusal, refusalText } from '../machine/metadata/refusals.ts';
import type {
  MemberRecord,
  MetadataCommand,
  MetadataView,
  NodeAddress,
  OriginalNode,
} from '../machine/metadata-types.ts';
import {
  isInForce,
  type KnownNodes,
  latestVersion,
  type MachineVersions,
  machineVersions,
  notYetInForce,
} from '../machine/versions.ts';
import type { ReportEvent } from '../options.ts';
import type { CommandReply } from '../origin/pipe-types.ts';
import type { Address, Clock, Connection, Ports, Timer } from '../ports.ts';
import { listenTo, say } from '../transport/conversation.ts';
import { createDialHandshake, joiningId, nonceBytes } from '../transport/handshake.ts';
import { type Negotiation, negotiate } from '../transport/negotiate.ts';
import type { PeerAddress } from '../transport/types.ts';
import { type Format, FormationError, parseFormat } from './formation.ts';

/** What a node that has joined must remember for ever. */
export interface Membership {
  /** The number that the cluster assigned to this node. */
  readonly node: number;
  /** The UUID of this node's data folder. */
  readonly uuid: string;
  /** The format of the cluster when it was formed. */
  readonly format: Format;
  readonly shards: number;
  readonly replication: number;
  /** Addresses of the cluster's nodes when this one joined, by number. */
  readonly contacts: readonly PeerAddress[];
}

export interface JoinOptions {
  readonly clusterName: string;
  readonly nodeName: string;
  /**
   * The name of the node's first process, if this is a further one. Then `contacts` must be that first process alone: it runs the same release, while an older
   * node would let this process in as a node of its own. Default: null, this is a node's first process.
   */
  readonly firstProcess?: string | null;
  /** Chosen once for this data folder, durably. */
  readonly uuid: string;
  /** The address at which the others will reach this node. */
  readonly address: Address;
  /** Name or number of the member to replace; null if none. */
  readonly replaces: string | null;
  /** As `ClusterOptions.protections`. */
  readonly protections?: readonly string[];
  /** Peer addresses of nodes of the cluster. Any one that answers is enough. */
  readonly contacts: readonly Address[];
  readonly secret: string;
  readonly handshakeMilliseconds: number;
  readonly redialMilliseconds: number;
  readonly redialMillisecondsMax: number;
  /** The machine versions that this code knows. Other values than the default are for tests. */
  readonly machineVersions?: MachineVersions;
  readonly report: ReportEvent;
}

export interface Joining {
  /** Rejects with a `FormationError` if the cluster refuses this node. */
  readonly done: Promise<Membership>;
  /** The last obstacle, for people. */
  waitingFor(): string;
  cancel(): void;
}

interface Request {
  readonly kind: 'join';
  readonly clusterName: string;
  readonly address: NodeAddress;
  readonly replaces: string | null;
  readonly firstProcess: string | null;
  readonly machineVersion: number;
  /** Null: the node runs a release that does not report them. */
  readonly protections: readonly string[] | null;
}

type Answer =
  /** `isFinal`: repeating the request is useless. */
  | { readonly kind: 'refused'; readonly reason: string; readonly isFinal: boolean }
  | ({ readonly kind: 'joined' } & Omit<Membership, 'uuid'>);

/** The timeout is long, because the metadata may have to elect a leader first. */
const answerMilliseconds = 30_000;

export function joinCluster(options: JoinOptions, ports: Pick<Ports, 'net' | 'clock' | 'random'>): Joining {
  const asking = new Asking(options, ports);
  return { done: asking.done, waitingFor: () => asking.waitingFor, cancel: () => asking.end() };
}

// ---- the node that joins ----

class Asking {
  readonly done: Promise<Membership>;
  waitingFor = 'no cluster node has responded yet';
  readonly #options: JoinOptions;
  readonly #ports: Pick<Ports, 'net' | 'clock' | 'random'>;
  #finish: (membership: Membership) => void = () => {};
  #fail: (error: Error) => void = () => {};
  #next = 0;
  #wait: number;
  #timer: Timer | null = null;
  #negotiation: Negotiation | null = null;
  #connection: Connection | null = null;
  #ended = false;

  constructor(options: JoinOptions, ports: Pick<Ports, 'net' | 'clock' | 'random'>) {
    this.#options = options;
    this.#ports = ports;
    this.#wait = options.redialMilliseconds;
    this.done = new Promise((resolve, reject) => {
      this.#finish = resolve;
      this.#fail = reject;
    });
    // The promise may reject before it is awaited.
    this.done.catch(() => {});
    this.#ask();
  }

  /** Closes all connections. If `done` is pending, it never settles. */
  end(): void {
    this.#ended = true;
    this.#timer?.cancel();
    this.#negotiation?.cancel();
    this.#connection?.close();
  }

  #ask(): void {
    const { contacts } = this.#options;
    const contact = contacts[this.#next++ % contacts.length]!;
    const where = `${contact.host}:${contact.port}`;
    this.#ports.net.connect(contact, (error, connection) => {
      if (this.#ended) return connection?.close();
      if (connection === null || error !== null) return this.#later(`${where} cannot be reached`);
      this.#negotiate(connection, where);
    });
  }

  #negotiate(connection: Connection, where: string): void {
    const { nodeName, uuid, secret, handshakeMilliseconds } = this.#options;
    const party = {
      self: { clusterId: joiningId, node: 0, name: nodeName, uuid, incarnation: 1 },
      secret,
      nonce: this.#ports.random.bytes(nonceBytes),
      check: () => null,
    };
    const handshake = createDialHandshake(party, 'control', null);
    this.#negotiation = negotiate(connection, handshake, this.#ports.clock, handshakeMilliseconds, (outcome) => {
      this.#negotiation = null;
      if (outcome.kind === 'open') this.#converse(connection, where, outcome.peer.clusterId);
      else this.#later(`${where}: ${outcome.reason ?? 'the connection was lost'}`);
    });
  }

  #converse(connection: Connection, where: string, clusterId: string): void {
    const { clusterName, address, replaces, firstProcess = null, protections = null } = this.#options;
    this.#connection = connection;
    const over = (reason: string) => {
      if (this.#connection !== connection) return;
      this.#connection = null;
      connection.close();
      this.#later(`${where}: ${reason}`);
    };
    this.#timer = this.#ports.clock.after(answerMilliseconds, () => over('no response'));
    connection.onClose = () => over('the connection was lost');
    listenTo(
      connection,
      parseAnswer,
      () => this.#connection !== connection,
      (answer) => {
        if (answer.kind === 'refused' && !answer.isFinal) return over(answer.reason);
        if (answer.kind === 'joined' && answer.format.clusterId !== clusterId)
          return over('the response came from another cluster');
        this.end();
        const rejected = firstProcess === null ? 'this node' : 'an additional process of this node';
        if (answer.kind === 'refused')
          return this.#fail(new FormationError(`the cluster rejected ${rejected}: ${answer.reason}`));
        const { kind: _, ...membership } = answer;
        this.#finish({ ...membership, uuid: this.#options.uuid });
      },
    );
    const machineVersion = latestVersion(this.#options.machineVersions ?? machineVersions);
    say(connection, {
      kind: 'join',
      clusterName,
      address,
      replaces,
      firstProcess,
      machineVersion,
      protections,
    } satisfies Request);
  }

  /** Tries the next address; after the last one only after a pause. */
  #later(reason: string): void {
    this.#timer?.cancel();
    if (this.#ended) return;
    if (reason !== this.waitingFor) this.#options.report('warn', 'cannot join the cluster yet', { reason });
    this.waitingFor = reason;
    const { contacts, redialMillisecondsMax } = this.#options;
    this.#timer = this.#ports.clock.after(this.#wait, () => this.#ask());
    if (this.#next % contacts.length === 0) this.#wait = Math.min(2 * this.#wait, redialMillisecondsMax);
  }
}

// ---- the member that is asked ----

export interface DoorContext {
  readonly clusterName: string;
  readonly clusterId: string;
  readonly original: readonly OriginalNode[];
  readonly shards: number;
  readonly replication: number;
  /** As `ClusterOptions.protections`. */
  readonly protections: readonly string[];
  readonly metadata: MetadataView;
  readonly clock: Clock;
  readonly report: ReportEvent;
  /** True if this node can request changes of the metadata. */
  isReady(): boolean;
  change(command: MetadataCommand, reply: CommandReply): void;
  /** False: this node cannot reach that one. */
  isUp(node: number): boolean;
  /** Lets a node leave for good. Resolves with null if that has started, or with the reason of a refusal. */
  leave(node: number): Promise<string | null>;
  /** The address of a node, as far as this one knows; undefined if it does not. */
  addressOf(node: number): Address | undefined;
}

/** Lets nodes join: answers those whose connections the transport hands over (`TransportEvents.joining`). */
export class Door {
  readonly #context: DoorContext;
  readonly #guests = new Set<Connection>();
  #closed = false;

  constructor(context: DoorContext) {
    this.#context = context;
  }

  accept(connection: Connection, guest: { readonly name: string; readonly uuid: string }): void {
    if (this.#closed) return connection.close();
    this.#guests.add(connection);
    const timer = this.#context.clock.after(answerMilliseconds, () => connection.close());
    const isOver = () => !this.#guests.has(connection);
    connection.onClose = () => {
      timer.cancel();
      this.#guests.delete(connection);
    };
    listenTo(connection, parseRequest, isOver, (request) => {
      this.#decide(guest, request, (answer) => {
        if (isOver()) return;
        this.#guests.delete(connection);
        timer.cancel();
        say(connection, answer);
        connection.close();
      });
    });
  }

  close(): void {
    this.#closed = true;
    for (const connection of [...this.#guests]) connection.close();
    this.#guests.clear();
  }

  #decide(
    { name, uuid }: { readonly name: string; readonly uuid: string },
    request: Request,
    answer: (answer: Answer) => void,
  ): void {
    const { clusterName, metadata, report } = this.#context;
    const refuse = (reason: string, isFinal: boolean) => answer({ kind: 'refused', reason, isFinal });
    if (request.clusterName !== clusterName)
      return refuse(`this is cluster "${clusterName}", not "${request.clusterName}"`, true);
    if (request.machineVersion < metadata.machineVersion) return refuse(refusalText(MemberRefusal.oldVersion), true);
    const missing = this.#context.protections.filter((setting) => request.protections?.includes(setting) === false);
    if (missing.length > 0) return refuse(missingProtectionsText(name, missing), true);
    if (!this.#context.isReady()) return refuse('the contacted node is not ready yet', false);
    const { address, firstProcess } = request;
    // The process waits: the last node of a rolling upgrade may still run the earlier release.
    if (firstProcess !== null && !isInForce('processes', metadata.machineVersion))
      return refuse(
        notYetInForce('processes', 'running more than one process per node (node.processes)', metadata),
        false,
      );
    const processOf = firstProcess === null ? null : memberNamed(metadata, firstProcess);
    if (processOf === undefined) return refuse(refusalText(MemberRefusal.noFirstProcess), true);
    const former = processOf === null ? undefined : formerProcess(metadata, name, uuid);
    if (former !== undefined) return void this.#letGo(former).then((reason) => refuse(reason, false));
    const replaced = request.replaces === null ? null : memberNamed(metadata, request.replaces);
    if (replaced === undefined) return refuse(`there is no node ${request.replaces} to replace`, true);
    const joining = { kind: 'joinNode', name, uuid, address, replaces: replaced } as const;
    const command: MetadataCommand = processOf === null ? joining : { ...joining, processOf };
    this.#context.change(command, (result) => {
      if (result === null) return refuse('the cluster has no quorum, so it cannot add a node', false);
      if (result.code !== ResultCode.ok) return refuse(joinRefusalText(result.value, metadata), true);
      report('info', 'a node is joining the cluster', { node: result.value, name, replaces: replaced });
      answer(this.#welcome(result.value));
    });
  }

  /** The process has an empty folder, so the data of the member with its name is lost. Returns what it waits for. */
  async #letGo({ node, name, state }: MemberRecord): Promise<string> {
    const { isUp, leave, report } = this.#context;
    const who = `process '${name}' (one of the joining node's processes)`;
    if (state !== 'leaving') {
      if (isUp(node))
        return `an earlier instance of ${who} is still running. The new instance has an empty data directory, and can join only after the earlier instance exits`;
      const problem = await leave(node);
      if (problem !== null)
        return `${who} has lost its data and must leave the cluster before it rejoins. It cannot leave yet: ${problem}`;
      report(
        'warn',
        "one of a node's broker processes has lost its data; the process will leave the cluster and rejoin empty",
        { node, name },
      );
    }
    return `${who} has lost its data. It will rejoin once its replicas have been rebuilt on other nodes`;
  }

  #welcome(node: number): Answer {
    // The original nodes exactly as they are known here, because the new replica of the metadata must begin like all others.
    const { clusterId, original: nodes, shards, replication, metadata, addressOf } = this.#context;
    const contacts: PeerAddress[] = [];
    for (const member of metadata.members()) {
      const address = member.state === 'gone' || member.node === node ? undefined : addressOf(member.node);
      if (address !== undefined) contacts.push({ node: member.node, name: member.name, address });
    }
    return { kind: 'joined', node, format: { clusterId, nodes }, shards, replication, contacts };
  }
}

const missingProtectionsText = (name: string, settings: readonly string[]): string =>
  `node ${name} lacks security settings that the cluster uses: ${settings.join(' and ')}. ` +
  `Configure ${name} like the other nodes, and start it again ("warren cluster join" prints the flags)`;

/** The sentence for a refused `joinNode`. More nodes than earlier releases allow need a version that all nodes know. */
export function joinRefusalText(value: number, metadata: KnownNodes & Pick<MetadataView, 'machineVersion'>): string {
  if (value !== MemberRefusal.tooManyNodes || isInForce('groups', metadata.machineVersion)) return refusalText(value);
  return notYetInForce('groups', `support for more than ${membersMax} nodes`, metadata);
}

/** The member that has the name of a further process, and another data folder. */
const formerProcess = (metadata: Pick<MetadataView, 'members'>, name: string, uuid: string) =>
  [...metadata.members()].find((member) => member.name === name && member.uuid !== uuid && member.state !== 'gone');

/** The number of the member with this name or number; undefined if there is none. */
export function memberNamed(metadata: Pick<MetadataView, 'members'>, text: string): number | undefined {
  // A further process may have the name of one that has left.
  for (const { node, name } of [...metadata.members()].reverse()) if (name === text) return node;
  for (const { node } of metadata.members()) if (String(node) === text) return node;
  return undefined;
}

// ---- messages ----

type Fields = Partial<Record<string, unknown>>;

function parseRequest(value: unknown): Request | null {
  // Earlier releases know no further processes.
  const {
    kind,
    clusterName,
    address,
    replaces,
    firstProcess = null,
    machineVersion,
    protections,
  } = Object(value) as Fields;
  const where = parseAddress(address);
  if (kind !== 'join' || typeof clusterName !== 'string' || where === null) return null;
  if ((replaces !== null && typeof replaces !== 'string') || !Number.isSafeInteger(machineVersion)) return null;
  if (firstProcess !== null && typeof firstProcess !== 'string') return null;
  return {
    kind,
    clusterName,
    address: where,
    replaces,
    firstProcess,
    machineVersion: machineVersion as number,
    protections: Array.isArray(protections) ? protections.map(String) : null,
  };
}

function parseAnswer(value: unknown): Answer | null {
  const fields = Object(value) as Fields;
  if (fields.kind === 'refused')
    return typeof fields.reason === 'string' && typeof fields.isFinal === 'boolean'
      ? { kind: 'refused', reason: fields.reason, isFinal: fields.isFinal }
      : null;
  const membership = fields.kind === 'joined' ? parseMembership({ ...fields, uuid: '-' }) : null;
  if (membership === null) return null;
  const { uuid: _, ...rest } = membership;
  return { kind: 'joined', ...rest };
}

/** Parses a membership from a file or a message; null if it is malformed. */
export function parseMembership(value: unknown): Membership | null {
  const { node, uuid, format, shards, replication, contacts } = Object(value) as Fields;
  const parsed = parseFormat(format);
  const isCount = (count: unknown): count is number => Number.isSafeInteger(count) && (count as number) >= 1;
  if (!isCount(node) || typeof uuid !== 'string' || uuid === '' || parsed === null) return null;
  if (!isCount(shards) || !isCount(replication) || !Array.isArray(contacts)) return null;
  const found: PeerAddress[] = [];
  for (const contact of contacts) {
    const { node: number, name, address } = Object(contact) as Fields;
    const where = parseAddress(address);
    if (!isCount(number) || typeof name !== 'string' || where === null) return null;
    found.push({ node: number, name, address: where });
  }
  return { node, uuid, format: parsed, shards, replication, contacts: found };
}

function parseAddress(value: unknown): Address | null {
  const { host, port } = Object(value) as Fields;
  return typeof host === 'string' &&
    host !== '' &&
    Number.isInteger(port) &&
    Number(port) >= 1 &&
    Number(port) <= 65_535
    ? { host, port: Number(port) }
    : null;
}
