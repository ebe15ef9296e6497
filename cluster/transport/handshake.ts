// The handshake: what two nodes exchange on a new connection before any frame. No I/O here: bytes in, bytes and a verdict out.
//
//   dialler  → introduction   version range, lane, the node it means to reach, its own identity, 32 random bytes
//   acceptor → introduction   the same about itself
//   dialler  → proof          HMAC-SHA-256(secret, role, both introductions)
//   acceptor → proof          the same with its own role; the lane is open, and only the dialler sends from here on
//
// Each side may send a refusal (a short text) instead, and close. Every message: "WRRN" | u8 kind | u16 length | body, little-endian.
//
// A node that has left the cluster is told so instead of the acceptor's proof: by an HMAC with a role of its own, and a text. Because this ends that
// node's process, it counts only from a sender that knows the secret.
//
// A dialler of another cluster that expects the acceptor's number and name is refused only after its proof. The proof shows the acceptor that it may be a
// member which lost its data and formed a second cluster.
//
// The proofs cover every byte of both introductions. So versions, lane, names and random bytes cannot be changed on the way, and no proof is valid
// for a second connection or for the other role. The dialler proves itself first, so that an unknown caller gets no proof to attack.
// Invariants: claims are acted upon only after the proof; no more than `messageBytesMax` bytes are ever stored.

import { createHmac, timingSafeEqual } from 'node:crypto';
import type { Lane } from './types.ts';

export const handshakeVersions = { min: 1, max: 1 } as const;
export const nonceBytes = 32;

/** Prefix of the cluster id of a node whose data folder is empty. */
export const formationPrefix = 'formation:';
export const isFormation = (clusterId: string): boolean => clusterId.startsWith(formationPrefix);
/** Cluster id of a node that asks to join. It has no number yet (0), and accepts any node that answers. */
export const joiningId = 'joining';
export const isJoining = (clusterId: string): boolean => clusterId === joiningId;

export interface Identity {
  readonly clusterId: string;
  readonly node: number;
  readonly name: string;
  /** For a node whose cluster is being formed: its future UUID; empty until that is on its disk. */
  readonly uuid: string;
  readonly incarnation: number;
}

/** The input of one side of a handshake. */
export interface HandshakeParty {
  readonly self: Identity;
  readonly secret: string;
  /** Further secrets that the other side may prove to know, while the secret changes. */
  readonly otherSecrets?: readonly string[];
  /** Fresh, unpredictable bytes. */
  readonly nonce: Buffer;
  /** Null, or why the other side is refused. The acceptor calls this only after the proof. */
  readonly check: (peer: Identity) => string | null;
  /** True if the node has left the cluster for good. */
  readonly isGone?: (peer: Identity) => boolean;
  /** A node of another cluster has proved that it knows the secret, and expects a member with this node's number and name here. */
  readonly expectedByOtherCluster?: (peer: Identity) => void;
}

export type HandshakeStep =
  | { readonly kind: 'wait' }
  | { readonly kind: 'send'; readonly bytes: Buffer }
  /** The other side has proved its identity. `bytes` is the last message to it, if there is one. */
  | { readonly kind: 'done'; readonly peer: Identity; readonly lane: Lane; readonly bytes: Buffer | null }
  /** The connection must be closed. `bytes` tells the other side the reason, if it should know. */
  | Refused;

interface Refused {
  readonly kind: 'refused';
  /** Why the connection is refused; null if it only came too early, which needs no report. */
  readonly reason: string | null;
  readonly bytes: Buffer | null;
  /** The other side has proved that it belongs to the cluster, and says that this node has left it. */
  readonly isGone?: boolean;
}

const MessageKind = { introduction: 1, proof: 2, refusal: 3, gone: 4 } as const;
const magic = Buffer.from('WRRN', 'latin1');
const messageHeaderBytes = 7;
const messageBytesMax = 1024;
const reasonBytesMax = 200;
const proofBytes = 32;
const laneCodes: Record<Lane, number> = { control: 1, bulk: 2 };

interface Introduction {
  readonly versionMin: number;
  readonly versionMax: number;
  readonly lane: Lane;
  /** The node that the sender expects on the other side. */
  readonly target: number;
  readonly identity: Identity;
  readonly nonce: Buffer;
}

/** One side of one handshake. Call `start`, then `receive` with each chunk until it returns `done` or `refused`. */
export interface Handshake {
  /** The first message to send, if any. */
  start(): Buffer | null;
  receive(chunk: Buffer): HandshakeStep;
}

/** `expected` is null for a node that joins: it accepts any node of the cluster. */
export function createDialHandshake(
  party: HandshakeParty,
  lane: Lane,
  expected: { readonly node: number; readonly name: string } | null,
): Handshake {
  const messages = new MessageReader();
  const ours = encodeIntroduction(party, lane, expected?.node ?? 0);
  let introduced: { theirs: Buffer; peer: Identity } | null = null;
  return {
    start: () => encodeMessage(MessageKind.introduction, ours),
    receive(chunk) {
      const message = messages.read(chunk);
      if (message === null) return { kind: 'wait' };
      if (message.kind === 'refused') return message;
      if (introduced === null) {
        const their = message.type === MessageKind.introduction ? decodeIntroduction(message.body) : null;
        if (their === null) return refuse('invalid peer handshake');
        const reason = checkIntroduction(their, party.self) ?? checkDialled(their, lane, expected);
        if (reason !== null) return refuse(reason);
        if (isFormation(their.identity.clusterId) && !isFormation(party.self.clusterId))
          return isPrepared(their.identity) ? tooEarly : refuse(emptyFolder);
        // The identity is checked before the proof only to refuse early: no claim is stored.
        const unwanted = isForeign(their.identity, party.self) ? null : party.check(their.identity);
        if (unwanted !== null) return refuse(unwanted);
        introduced = { theirs: message.body, peer: their.identity };
        return {
          kind: 'send',
          bytes: encodeMessage(MessageKind.proof, prove(party.secret, 'dialler', ours, message.body)),
        };
      }
      if (isForeign(introduced.peer, party.self)) return refuse(otherCluster);
      if (message.type === MessageKind.gone) return checkGone(party, message.body, ours, introduced.theirs);
      const proof = prove(party.secret, 'acceptor', ours, introduced.theirs);
      if (message.type !== MessageKind.proof || !isEqual(message.body, proof)) return refuse('wrong cluster secret');
      return { kind: 'done', peer: introduced.peer, lane, bytes: null };
    },
  };
}

export function createAcceptHandshake(party: HandshakeParty): Handshake {
  const messages = new MessageReader();
  let introduced: { their: Introduction; theirs: Buffer; ours: Buffer } | null = null;
  return {
    start: () => null,
    receive(chunk) {
      const message = messages.read(chunk);
      if (message === null) return { kind: 'wait' };
      if (message.kind === 'refused') return message;
      if (introduced === null) {
        const their = message.type === MessageKind.introduction ? decodeIntroduction(message.body) : null;
        if (their === null) return refuse('invalid peer handshake');
        const reason = checkIntroduction(their, party.self);
        if (reason !== null) return refuse(reason);
        if (isJoining(their.identity.clusterId) && party.secret === '')
          return refuse('no cluster.secret is set on the contacted node, so no other node can join its cluster');
        const ours = encodeIntroduction(party, their.lane, their.identity.node);
        introduced = { their, theirs: message.body, ours };
        return { kind: 'send', bytes: encodeMessage(MessageKind.introduction, ours) };
      }
      const { their, theirs, ours } = introduced;
      const secret = [party.secret, ...(party.otherSecrets ?? [])].find((one) =>
        isEqual(message.body, prove(one, 'dialler', theirs, ours)),
      );
      const isProved = message.type === MessageKind.proof && secret !== undefined;
      if (isForeign(their.identity, party.self)) {
        if (isProved && secret !== '') party.expectedByOtherCluster?.(their.identity);
        return refuse(otherCluster);
      }
      if (!isProved) return refuse('wrong cluster secret');
      if (party.isGone?.(their.identity)) return refuseLeftNode(secret, their.identity, theirs, ours);
      const unwanted = party.check(their.identity);
      if (unwanted !== null) return refuse(unwanted);
      const answer = encodeMessage(MessageKind.proof, prove(secret, 'acceptor', theirs, ours));
      return { kind: 'done', peer: their.identity, lane: their.lane, bytes: answer };
    },
  };
}

/** The rejection that a member of a cluster sends to a node which has the expected name and number, but no data. Earlier releases send the same text. */
const emptyFolder = 'has an empty data folder';
export const expectedByCluster = `rejected by the peer: ${emptyFolder}`;

/** True for a node that is being formed and has its UUID on disk. It will soon learn that the others have theirs. */
export const isPrepared = ({ uuid }: Identity): boolean => uuid !== '';
const tooEarly: Refused = { kind: 'refused', reason: null, bytes: null };

/** A refusal to send to the other side, also for reasons outside the handshake. */
export function refuse(reason: string): Refused {
  const text = Buffer.from(reason, 'utf8').subarray(0, reasonBytesMax);
  return { kind: 'refused', reason, bytes: encodeMessage(MessageKind.refusal, text) };
}

/** Answers a dialler that has proved its identity, but has left the cluster. */
function refuseLeftNode(secret: string, { node, name }: Identity, dialler: Buffer, acceptor: Buffer): Refused {
  const reason = `node ${node} (${name}) has left the cluster`;
  const text = Buffer.from(reason, 'utf8').subarray(0, reasonBytesMax);
  const proof = prove(secret, 'gone', dialler, acceptor);
  return { kind: 'refused', reason, bytes: encodeMessage(MessageKind.gone, Buffer.concat([proof, text])) };
}

function checkGone(party: HandshakeParty, body: Buffer, dialler: Buffer, acceptor: Buffer): HandshakeStep {
  const proof = prove(party.secret, 'gone', dialler, acceptor);
  if (!isEqual(body.subarray(0, proofBytes), proof)) return refuse('wrong cluster secret');
  const reason = `rejected by the peer: ${printable(body.subarray(proofBytes))}`;
  return { kind: 'refused', reason, bytes: null, isGone: true };
}

/** Why the other side is refused, whichever role it has; null if it is not. */
function checkIntroduction(their: Introduction, self: Identity): string | null {
  const { min, max } = handshakeVersions;
  if (their.versionMin > max || their.versionMax < min)
    return `no common protocol version: ${their.versionMin} to ${their.versionMax} offered, ${min} to ${max} supported`;
  if (isJoining(their.identity.clusterId) || isJoining(self.clusterId)) return checkJoining(their.identity, self);
  if (isForeign(their.identity, self)) return their.target === self.node ? null : otherCluster;
  const ids = [their.identity.clusterId, self.clusterId];
  if (ids[0] !== ids[1] && ids.every(isFormation))
    return 'the nodes have different settings for the cluster name or the node list';
  if (their.target !== self.node) return `a connection for node ${their.target} reached node ${self.node}`;
  if (their.identity.node === self.node) return `both nodes claim to be node ${self.node}`;
  return null;
}

const otherCluster = 'the nodes belong to different clusters';

/** True if the nodes are members of different clusters. A node without a cluster may learn that others have one, and decides what follows from that. */
const isForeign = ({ clusterId: their }: Identity, { clusterId: own }: Identity): boolean =>
  their !== own && ![their, own].some((id) => isFormation(id) || isJoining(id));

/** One side asks to join. Whether it may is decided after the handshake (`joining.ts`). */
function checkJoining(their: Identity, self: Identity): string | null {
  if (isFormation(their.clusterId) || isFormation(self.clusterId)) return 'the cluster has not formed yet';
  return isJoining(their.clusterId) && isJoining(self.clusterId) ? 'both nodes are waiting to join a cluster' : null;
}

function checkDialled(
  their: Introduction,
  lane: Lane,
  expected: { readonly node: number; readonly name: string } | null,
): string | null {
  const { node, name } = their.identity;
  if (expected !== null && (node !== expected.node || name !== expected.name))
    return `node ${node} (${name}) responded at the address of node ${expected.node} (${expected.name})`;
  return their.lane === lane ? null : 'protocol violation: the handshake response has the wrong connection type';
}

function prove(secret: string, role: 'dialler' | 'acceptor' | 'gone', dialler: Buffer, acceptor: Buffer): Buffer {
  // An introduction states the length of each of its parts, so no two pairs of introductions have the same bytes.
  return createHmac('sha256', secret).update(`warren peer ${role}\0`).update(dialler).update(acceptor).digest();
}

function isEqual(given: Buffer, proof: Buffer): boolean {
  return given.length === proofBytes && timingSafeEqual(given, proof);
}

function encodeMessage(type: number, body: Buffer): Buffer {
  const header = Buffer.alloc(messageHeaderBytes);
  magic.copy(header);
  header[4] = type;
  header.writeUInt16LE(body.length, 5);
  return Buffer.concat([header, body]);
}

/** u8 version min | u8 version max | u8 lane | u32 target | u32 node | u64 incarnation | nonce | cluster id, name, uuid: u8 length, UTF-8 */
function encodeIntroduction(party: HandshakeParty, lane: Lane, target: number): Buffer {
  const { clusterId, node, name, uuid, incarnation } = party.self;
  const fixed = Buffer.alloc(19);
  fixed[0] = handshakeVersions.min;
  fixed[1] = handshakeVersions.max;
  fixed[2] = laneCodes[lane];
  fixed.writeUInt32LE(target, 3);
  fixed.writeUInt32LE(node, 7);
  fixed.writeBigUInt64LE(BigInt(incarnation), 11);
  return Buffer.concat([fixed, party.nonce, encodeText(clusterId), encodeText(name), encodeText(uuid)]);
}

function encodeText(text: string): Buffer {
  const bytes = Buffer.from(text, 'utf8');
  if (bytes.length > 255) throw new Error(`a node identity field is ${bytes.length} bytes; the limit is 255`);
  return Buffer.concat([Buffer.from([bytes.length]), bytes]);
}

function decodeIntroduction(body: Buffer): Introduction | null {
  let at = 19 + nonceBytes;
  if (body.length < at) return null;
  const texts: string[] = [];
  for (let i = 0; i < 3; i++) {
    const length = body[at];
    if (length === undefined || at + 1 + length > body.length) return null;
    texts.push(body.toString('utf8', at + 1, at + 1 + length));
    at += 1 + length;
  }
  const incarnation = Number(body.readBigUInt64LE(11));
  const lane = body[2] === laneCodes.control ? 'control' : body[2] === laneCodes.bulk ? 'bulk' : null;
  if (at !== body.length || lane === null || !Number.isSafeInteger(incarnation)) return null;
  return {
    versionMin: body[0]!,
    versionMax: body[1]!,
    lane,
    target: body.readUInt32LE(3),
    identity: { clusterId: texts[0]!, node: body.readUInt32LE(7), name: texts[1]!, uuid: texts[2]!, incarnation },
    nonce: body.subarray(19, 19 + nonceBytes),
  };
}

type Message = { readonly kind: 'message'; readonly type: number; readonly body: Buffer } | Refused;

/** Reads one message at a time. The sides take turns, so bytes after a message break the rules. */
class MessageReader {
  #bytes = Buffer.alloc(0);

  read(chunk: Buffer): Message | null {
    if (this.#bytes.length + chunk.length > messageBytesMax) return refuseProtocol();
    const bytes = (this.#bytes = Buffer.concat([this.#bytes, chunk]));
    const seen = Math.min(magic.length, bytes.length);
    if (bytes.compare(magic, 0, seen, 0, seen) !== 0) return refuseProtocol();
    if (bytes.length < messageHeaderBytes) return null;
    const end = messageHeaderBytes + bytes.readUInt16LE(5);
    if (end > messageBytesMax || bytes.length > end) return refuseProtocol();
    if (bytes.length < end) return null;
    this.#bytes = Buffer.alloc(0);
    const type = bytes[4]!;
    const body = bytes.subarray(messageHeaderBytes, end);
    if (type !== MessageKind.refusal) return { kind: 'message', type, body };
    return { kind: 'refused', reason: `rejected by the peer: ${printable(body)}`, bytes: null };
  }
}

/** A sender that does not use this protocol gets no answer. */
function refuseProtocol(): Message {
  return { kind: 'refused', reason: 'the remote side does not use the Warren peer protocol', bytes: null };
}

/** Makes a text of another node safe for the log: short, without control characters. */
function printable(body: Buffer): string {
  return body.toString('utf8', 0, reasonBytesMax).replace(/\p{C}/gu, '?');
}
