// Sockets for generated requests: real ones, and those of a cluster in memory.

import { connect } from 'node:net';
import { type DoorWorld, MemoryClient } from '../support/door-world.ts';

/** A socket, and its time. */
export interface Wire {
  write(bytes: Buffer): void;
  stopReading(): void;
  /** Closes the socket after what was written. */
  close(): void;
  /** Returns the function that cancels the task. */
  after(milliseconds: number, task: () => void): () => void;
}

export type OpenWire = (receive: (bytes: Buffer) => void, ended: () => void) => Wire;

export const byTcp =
  (port: number): OpenWire =>
  (receive, ended) => {
    const socket = connect({ port, host: '127.0.0.1', noDelay: true });
    socket
      .on('data', receive)
      .on('close', ended)
      .on('error', () => {});
    return {
      write: (bytes) => void socket.write(bytes),
      stopReading: () => void socket.pause(),
      close: () => void socket.write('', () => socket.destroy()),
      after(milliseconds, task) {
        const timer = setTimeout(task, milliseconds);
        return () => clearTimeout(timer);
      },
    };
  };

export function inMemory(world: DoorWorld, node: number): OpenWire {
  return (receive, ended) => {
    const client = new (class extends MemoryClient {
      protected receive = receive;
    })(world, node);
    const { close } = client.socket;
    client.socket.close = () => {
      close();
      ended();
    };
    world.attach(client);
    return {
      // The node gets at most 64 KiB at a time, as from a real socket.
      write(bytes) {
        for (let at = 0; at < bytes.length; at += 40_000) client.write(bytes.subarray(at, at + 40_000));
      },
      stopReading: () => client.stopReading(),
      close: () => client.close(),
      after(milliseconds, task) {
        const timer = world.cluster.clock.after(milliseconds, task);
        return () => timer.cancel();
      },
    };
  };
}
