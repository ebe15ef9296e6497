// The limits of the AMQP front-end, with their defaults.

import type { Assembly } from '../listener/assembly.ts';

/** What all connections of a server share. */
export interface AmqpService {
  readonly options: AmqpOptions;
  readonly assembly: Assembly;
  /** Returns an unpredictable name of letters, digits, - and _. */
  makeName(): string;
  /** Milliseconds since 1970. */
  wall(): number;
  /** Runs work that may take long, once the other connections have left time for it. */
  inTurn(work: () => void): void;
}

/** Only for AMQP 1.0. */
interface LinkOptions {
  /** Without `anonymousUser` an anonymous client logs in as guest, with that user's first password. */
  readonly isAnonymousGuest: boolean;
  /** Whether `open` names the other nodes to clients of JMS. `auto`: to those that reach this node directly. */
  readonly failoverList: 'auto' | 'on' | 'off';
  /** Links of one connection. */
  readonly linksMax: number;
  /** Unsettled deliveries of one link. */
  readonly unsettledMax: number;
  /** Open transactions of one session. */
  readonly transactionsMax: number;
  /** A publisher gets credit for about so many bytes. */
  readonly creditBytes: number;
  /** A message without its body. */
  readonly sectionsBytesMax: number;
  /** Items of all lists, maps and arrays in a frame, or in a message without its body. */
  readonly valuesMax: number;
  readonly transactionValuesMax: number;
  readonly selectorLimits: { readonly bytesMax: number; readonly depthMax: number };
  /** The longest selector of a queue's consumer. Camel names all its open requests in one. */
  readonly queueSelectorBytesMax: number;
}

export interface AmqpOptions extends LinkOptions {
  /** Largest frame with its overhead, in bytes, as the server proposes it. At least 4096. */
  readonly frameMax: number;
  /** Highest channel number, as the server proposes it. */
  readonly channelMax: number;
  /** The heartbeat interval that the server proposes; the client's answer counts, and 0 turns heartbeats off. */
  readonly heartbeatSeconds: number;
  /** Timeout from the TCP connection to connection.open, without the time in which the login is checked. */
  readonly handshakeMilliseconds: number;
  /** Timeout from our connection.close to the close of the socket. */
  readonly closeMilliseconds: number;
  /** A connection is closed when its socket takes none of the waiting bytes for this time. 0: never. */
  readonly sendTimeoutMilliseconds: number;
  /** Largest frame before connection.tune-ok, and with a new token after it. */
  readonly handshakeFrameMax: number;
  /** Bytes a connection may send before it has logged in. */
  readonly preAuthBytesMax: number;
  /** Largest token; 0: the node takes none. It raises the defaults of `handshakeFrameMax` and `preAuthBytesMax`. */
  readonly tokenBytesMax: number;
  /** Largest body; larger ones are refused with 406. */
  readonly messageBytesMax: number;
  /** Bytes of a connection's unfinished messages, over all channels; beyond this the connection is closed with 506. */
  readonly assemblyBytesMax: number;
  /** Bytes of unfinished messages of all connections; beyond this, large messages arrive one after another. */
  readonly assemblyTotalBytesMax: number;
  /** While other clients are busy, reading pauses each time a connection with larger unfinished messages has sent this many bytes. */
  readonly largeBytesAtOnce: number;
  /** Length of the pause after `largeBytesAtOnce`; 0: none. */
  readonly largeRestMilliseconds: number;
  /** Deliveries pause when this many bytes wait for the socket. Reading pauses when the same amount of replies waits on top. */
  readonly socketBufferBytesMax: number;
  /** Reading pauses when methods of this many bytes, over all channels, wait behind a pending reply. */
  readonly channelBacklogBytesMax: number;
  readonly consumersPerChannelMax: number;
  readonly connectionsMax: number;
  /** Clients choose their behaviour by product and version, so these name the broker that Warren is compatible with. */
  readonly product: string;
  readonly version: string;
  readonly platform: string;
  readonly clusterName: string;
  /** How clients may log in, by names of SASL. */
  readonly mechanisms: readonly string[];
  /** The field of a client's certificate that names its user (`tls.login.name`). */
  readonly certificateName: string;
  /** The user of clients that log in with the mechanism ANONYMOUS; empty: they may not. */
  readonly anonymousUser: string;
  /** The password that is checked for such clients. Null: none, or guest's first password. */
  readonly anonymousPassword: string | null;
}

/**
 * The RabbitMQ version reported to clients and by the management API.
 *
 * Clients choose features by this version. Queues follow 4.3: only failures count towards `x-delivery-limit`, not messages that consumers return;
 * priorities are strict; a consumer that keeps a message too long loses the message, not its channel. With an earlier version clients would expect
 * the limit to drop returned messages. Features that 4.3 removed (a prefetch limit for the whole channel, shared queues in memory) still work here.
 */
const announcedVersion = '4.3.0';

export const defaultAmqpOptions: AmqpOptions = {
  frameMax: 131_072,
  channelMax: 2047,
  heartbeatSeconds: 60,
  handshakeMilliseconds: 10_000,
  closeMilliseconds: 3_000,
  sendTimeoutMilliseconds: 30_000,
  handshakeFrameMax: 8192,
  preAuthBytesMax: 64 * 1024,
  tokenBytesMax: 0,
  messageBytesMax: 128 * 1024 * 1024,
  assemblyBytesMax: 256 * 1024 * 1024,
  assemblyTotalBytesMax: 256 * 1024 * 1024,
  largeBytesAtOnce: 512 * 1024,
  largeRestMilliseconds: 3,
  socketBufferBytesMax: 1024 * 1024,
  channelBacklogBytesMax: 1024 * 1024,
  consumersPerChannelMax: 65_535,
  connectionsMax: 20_000,
  product: 'RabbitMQ',
  version: announcedVersion,
  platform: 'Warren',
  clusterName: 'warren',
  mechanisms: ['PLAIN', 'AMQPLAIN', 'EXTERNAL'],
  certificateName: 'subject',
  anonymousUser: '',
  anonymousPassword: null,
  isAnonymousGuest: true,
  failoverList: 'auto',
  linksMax: 4096,
  unsettledMax: 65_535,
  transactionsMax: 16,
  creditBytes: 1024 * 1024,
  sectionsBytesMax: 128 * 1024,
  valuesMax: 2048,
  transactionValuesMax: 500_000,
  selectorLimits: { bytesMax: 4096, depthMax: 64 },
  queueSelectorBytesMax: 65_536,
};

/** Completes options with the defaults. */
export function withDefaults(options: Partial<AmqpOptions>): AmqpOptions {
  const merged = { ...defaultAmqpOptions, ...options };
  // Must hold a whole message of the largest size.
  const assemblyBytesMax = options.assemblyBytesMax ?? Math.max(merged.assemblyBytesMax, 2 * merged.messageBytesMax);
  const handshakeFrameMax = options.handshakeFrameMax ?? merged.handshakeFrameMax + merged.tokenBytesMax;
  const preAuthBytesMax = options.preAuthBytesMax ?? merged.preAuthBytesMax + merged.tokenBytesMax;
  return { ...merged, assemblyBytesMax, handshakeFrameMax, preAuthBytesMax };
}

/** Returns the first contradiction between options, or null. */
export function checkAmqpOptions(options: AmqpOptions): string | null {
  if (options.frameMax < 4096) return 'frameMax is below 4096';
  if (options.handshakeFrameMax < 4096) return 'handshakeFrameMax is below 4096';
  if (options.channelMax < 1 || options.channelMax > 65_535) return 'channelMax is not within 1 to 65535';
  if (options.heartbeatSeconds < 0 || options.heartbeatSeconds > 65_535)
    return 'heartbeatSeconds is not within 0 to 65535';
  if (options.preAuthBytesMax < options.handshakeFrameMax) return 'preAuthBytesMax is below handshakeFrameMax';
  if (options.assemblyBytesMax < options.messageBytesMax) return 'assemblyBytesMax is below messageBytesMax';
  return null;
}
