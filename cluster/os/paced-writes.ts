// Cuts the large writes of sockets into slices, and spreads these over turns of the event loop. TLS encrypts a whole write at once, into a copy: one
// large message for hundreds of clients would take seconds and gigabytes.
//
// The slices are cut below the socket's stream, so its buffer, `drain` and `end` work as before, also for a library that writes to it.
//
// State owned, for the whole process: the number of large writes in flight, the bytes of this turn, and the slices that wait for a later one.

import { Socket } from 'node:net';

type Done = (error?: Error | null) => void;
interface Piece {
  readonly chunk: Buffer | string;
  readonly encoding: BufferEncoding;
}

/** As much as the broadcasts of one turn: with less, their subscribers would pass for slow ones. */
const bytesPerTurnMax = 64 * 1024 * 1024;
/** A byte with TLS takes as long as this many without. */
const tlsWeight = 4;
const sliceBytesMin = 128 * 1024;
const { _write: write, _writev: writev } = Socket.prototype;

let writesInFlight = 0;
let turnBytes = 0;
const waiting: (() => void)[] = [];

export function paceWrites(socket: Socket): void {
  socket._write = writeOne;
  socket._writev = writeAll;
}

function writeOne(this: Socket, chunk: Piece['chunk'], encoding: BufferEncoding, done: Done): void {
  if (chunk.length <= sliceBytesMin) write.call(this, chunk, encoding, done);
  else writeAll.call(this, [{ chunk, encoding }], done);
}

function writeAll(this: Socket, pieces: Piece[], done: Done): void {
  if (pieces.reduce((sum, { chunk }) => sum + chunk.length, 0) <= sliceBytesMin)
    return writev!.call(this, pieces, done);
  const left = pieces
    .map(({ chunk, encoding }) => (typeof chunk === 'string' ? Buffer.from(chunk, encoding) : chunk))
    .reverse();
  const next: Done = (error) => {
    if (error || this.destroyed || left.length === 0) {
      writesInFlight--;
      done(error);
    } else if (turnBytes >= bytesPerTurnMax) waiting.push(next);
    else writev!.call(this, takeSlice(left, 'encrypted' in this ? tlsWeight : 1), next);
  };
  writesInFlight++;
  next();
}

/** `left`: the last piece first. */
function takeSlice(left: Buffer[], weight: number): Piece[] {
  if (turnBytes === 0) setImmediate(beginTurn);
  const slice: Piece[] = [];
  let room = Math.max(sliceBytesMin, Math.floor(bytesPerTurnMax / weight / writesInFlight));
  while (room > 0 && left.length > 0) {
    const whole = left.pop()!;
    const chunk = whole.length <= room ? whole : whole.subarray(0, room);
    if (chunk !== whole) left.push(whole.subarray(room));
    // Buffers have no encoding.
    slice.push({ chunk, encoding: 'binary' });
    room -= chunk.length;
    turnBytes += chunk.length * weight;
  }
  return slice;
}

function beginTurn(): void {
  turnBytes = 0;
  while (waiting.length > 0 && turnBytes < bytesPerTurnMax) waiting.shift()!();
}
