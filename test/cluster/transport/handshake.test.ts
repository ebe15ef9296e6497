// The handshake: exact bytes, and every invalid introduction.

import { describe, expect, it } from 'vitest';
import type { Clock, Connection } from '../../../cluster/ports.ts';
import {
  createAcceptHandshake,
  createDialHandshake,
  type Handshake,
  type HandshakeParty,
  type HandshakeStep,
} from '../../../cluster/transport/handshake.ts';
import { negotiate } from '../../../cluster/transport/negotiate.ts';

const party = (node: number, changes: Partial<HandshakeParty['self']> = {}, secret = 's'): HandshakeParty => ({
  self: { clusterId: 'c', node, name: `n${node}`, uuid: `u${node}`, incarnation: 3, ...changes },
  secret,
  nonce: Buffer.alloc(32, node),
  check: () => null,
});
const dialler = (self: HandshakeParty) => createDialHandshake(self, 'bulk', { node: 2, name: 'n2' });

/** Passes messages between both sides until they are done. `tamper` sees each message, and may change it. */
function converse(dial: Handshake, accept: Handshake, tamper = (bytes: Buffer, _number: number) => bytes) {
  const ends: { dialler: HandshakeStep | null; acceptor: HandshakeStep | null } = { dialler: null, acceptor: null };
  let message = dial.start();
  let toAcceptor = true;
  for (let number = 1; message !== null; number++) {
    const step: HandshakeStep = (toAcceptor ? accept : dial).receive(tamper(message, number));
    if (step.kind !== 'send') ends[toAcceptor ? 'acceptor' : 'dialler'] = step;
    message = step.kind === 'wait' ? null : step.bytes;
    toAcceptor = !toAcceptor;
  }
  return ends;
}
const reasonOf = (step: HandshakeStep | null) => (step?.kind === 'refused' ? step.reason : step);

describe('handshake', () => {
  it('ends with both sides knowing each other', () => {
    const { dialler: near, acceptor: far } = converse(dialler(party(1)), createAcceptHandshake(party(2)));
    expect(near).toEqual({ kind: 'done', peer: party(2).self, lane: 'bulk', bytes: null });
    expect(far).toMatchObject({ kind: 'done', peer: party(1).self, lane: 'bulk' });
  });

  it('works byte by byte', () => {
    const accept = createAcceptHandshake(party(2));
    const hello = dialler(party(1)).start()!;
    const steps = [...hello].map((byte) => accept.receive(Buffer.from([byte])).kind);
    expect(steps.slice(0, -1).every((kind) => kind === 'wait')).toBe(true);
    expect(steps.at(-1)).toBe('send');
  });

  it('begins with these bytes', () => {
    // magic, kind 1, length 61; versions 1 to 1, bulk, target 2, node 1, incarnation 3, nonce, "c", "n1", "u1"
    expect(dialler(party(1)).start()!.toString('hex')).toBe(
      `5752524e${'01'}${'3b00'}${'01010202000000010000000300000000000000'}${'01'.repeat(32)}${'0163'}${'026e31'}${'027531'}`,
    );
  });

  it('takes another secret while the secret changes, and answers with that', () => {
    const changing = { ...party(2, {}, 'new'), otherSecrets: ['old'] };
    for (const secret of ['new', 'old']) {
      const ends = converse(dialler(party(1, {}, secret)), createAcceptHandshake(changing));
      expect([ends.dialler?.kind, ends.acceptor?.kind]).toEqual(['done', 'done']);
    }
    const ends = converse(dialler(party(1, {}, 'older')), createAcceptHandshake(changing));
    expect(reasonOf(ends.acceptor)).toBe('wrong cluster secret');
  });

  it('refuses a peer of another cluster, name, target or secret', () => {
    const cases: [HandshakeParty, HandshakeParty, string][] = [
      [party(1, {}, 'x'), party(2), 'wrong cluster secret'],
      [party(1, { clusterId: 'd' }), party(2), 'the nodes belong to different clusters'],
      [party(1), party(3), 'a connection for node 2 reached node 3'],
      [party(2), party(2), 'both nodes claim to be node 2'],
      [party(1), { ...party(2), check: () => 'unwelcome' }, 'unwelcome'],
    ];
    for (const [near, far, reason] of cases) {
      const ends = converse(dialler(near), createAcceptHandshake(far));
      expect(reasonOf(ends.acceptor)).toBe(reason);
      expect(reasonOf(ends.dialler)).toBe(`rejected by the peer: ${reason}`);
    }
    const cautious = converse(dialler({ ...party(1), check: () => 'unwelcome' }), createAcceptHandshake(party(2)));
    expect(reasonOf(cautious.dialler)).toBe('unwelcome');
    const renamed = converse(dialler(party(1)), createAcceptHandshake(party(2, { name: 'other' })));
    expect(reasonOf(renamed.dialler)).toBe('node 2 (other) responded at the address of node 2 (n2)');
  });

  it('detects every changed bit', () => {
    for (const number of [1, 2, 3, 4]) {
      let length = 1;
      for (let at = 0; at < length; at++) {
        const ends = converse(dialler(party(1)), createAcceptHandshake(party(2)), (bytes, count) => {
          if (count !== number) return bytes;
          length = bytes.length;
          const changed = Buffer.from(bytes);
          changed[at]! ^= 1;
          return changed;
        });
        // With a longer length the reader waits for more bytes; a timeout ends that.
        const victim = number % 2 === 1 ? ends.acceptor : ends.dialler;
        const open = ends.dialler?.kind === 'done' || (number < 4 && ends.acceptor?.kind === 'done');
        expect(open, `message ${number}, byte ${at}, ${victim?.kind}`).toBe(false);
      }
    }
  });

  it('refuses a proof from another connection or another role', () => {
    const proofs: Buffer[] = [];
    converse(dialler(party(1)), createAcceptHandshake(party(2)), (bytes, number) => {
      if (number > 2) proofs.push(bytes);
      return bytes;
    });
    const replayed = (proof: Buffer, nonce: number) => {
      const accept = createAcceptHandshake({ ...party(2), nonce: Buffer.alloc(32, nonce) });
      accept.receive(dialler(party(1)).start()!);
      return accept.receive(proof).kind;
    };
    expect(replayed(proofs[0]!, 2)).toBe('done');
    expect(replayed(proofs[0]!, 9)).toBe('refused');
    expect(replayed(proofs[1]!, 2)).toBe('refused');
  });

  it('gives no proof to a client without one', () => {
    const accept = createAcceptHandshake(party(2));
    const sent: Buffer[] = [];
    for (const message of [dialler(party(1, {}, 'guess')).start()!, dialler(party(1)).start()!]) {
      const step = accept.receive(message);
      if (step.kind === 'send' || step.kind === 'refused') sent.push(step.bytes!);
    }
    expect(sent.map((bytes) => bytes[4])).toEqual([1, 3]);
  });

  it('agrees only on a common version', () => {
    const ends = converse(dialler(party(1)), createAcceptHandshake(party(2)), (bytes, number) => {
      if (number === 1) bytes[7] = bytes[8] = 9;
      return bytes;
    });
    expect(reasonOf(ends.acceptor)).toBe('no common protocol version: 9 to 9 offered, 1 to 1 supported');
  });

  it('does not answer invalid data, keeps little of it, and logs no control characters', () => {
    for (const garbage of ['GET / HTTP/1.1\r\n', 'W', 'WRRX', 'AMQP\0\0\x09\x01'])
      for (const side of [createAcceptHandshake(party(2)), dialler(party(1))]) {
        const step = side.receive(Buffer.from(garbage, 'latin1'));
        if (garbage === 'W') expect(step.kind).toBe('wait');
        else
          expect(step).toEqual({
            kind: 'refused',
            reason: 'the remote side does not use the Warren peer protocol',
            bytes: null,
          });
      }
    const header = Buffer.from('WRRN\x01\xff\xff', 'latin1');
    expect(createAcceptHandshake(party(2)).receive(header).kind).toBe('refused');
    expect(createAcceptHandshake(party(2)).receive(Buffer.concat([header, Buffer.alloc(5_000)])).kind).toBe('refused');
    const hello = dialler(party(1)).start()!;
    expect(createAcceptHandshake(party(2)).receive(Buffer.concat([hello, Buffer.from('x')])).kind).toBe('refused');
    const text = Buffer.from('\x1b[31mred\n');
    const refusal = Buffer.concat([Buffer.from(`WRRN\x03${String.fromCharCode(text.length)}\0`, 'latin1'), text]);
    expect(reasonOf(dialler(party(1)).receive(refusal))).toBe('rejected by the peer: ?[31mred?');
  });
});

it('that takes too long ends without a word, because the other side may have opened the lane', () => {
  const written: Uint8Array[] = [];
  let isClosed = false;
  let expire = () => {};
  const connection = { write: (bytes: Uint8Array[]) => written.push(...bytes), close: () => (isClosed = true) };
  const clock = { after: (_milliseconds: number, run: () => void) => ({ cancel: () => {}, run: (expire = run) }) };
  const outcomes: unknown[] = [];
  const [near, far] = [connection as unknown as Connection, createAcceptHandshake(party(2))];
  negotiate(near, dialler(party(1)), clock as unknown as Clock, 1_000, (outcome) => outcomes.push(outcome));
  near.onData((far.receive(Buffer.from(written[0]!)) as { readonly bytes: Buffer }).bytes);
  expect(far.receive(Buffer.from(written[1]!)).kind).toBe('done');
  expire();
  expect([written.length, isClosed]).toEqual([2, true]);
  expect(outcomes).toEqual([
    { kind: 'failed', reason: 'the handshake timed out', isGone: false, isByCertificate: false },
  ]);
});
