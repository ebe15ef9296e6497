// One of several processes of a node: its line to the parent, which holds the ports for clients and starts the processes.
//
// State owned: what this process wants from which port, the connections that came from there, and what the parent told of the other processes.

import type { Server } from 'node:http';
import type { Socket } from 'node:net';
import type { ListenAddress, StartListening } from '../../cluster/index.ts';
import { upgradedEvent } from '../base/upgraded.ts';
import type { NodeConfig } from '../config/config.ts';
import type { KnownProcess, ProcessState } from '../observe/node-health.ts';
import type { ToParent, ToProcess } from './messages.ts';

interface Listening {
  readonly server: Server;
  readonly began: (port: number) => void;
  readonly failed: (error: Error) => void;
  /** Connections that have ended, and that the parent does not know of yet. */
  ended: number;
}

export interface ParentLink {
  /** 1 for the first process of the node. */
  readonly process: number;
  /** The node's name, which is also that of its first process. */
  readonly node: string;
  /** Lets a server get the connections of an address that the parent listens on. */
  readonly listen: StartListening;
  /** Tells the others of the node how this process does. Returns at once. */
  report(state: ProcessState): void;
  /** The other processes of the node. */
  others(): readonly KnownProcess[];
  /** How many processes the node should have. */
  wanted(): number;
  /** The node has no need of this process any more. */
  onLeave(leave: () => void): void;
}

/** Waits for the parent's first message. It has the configuration, so that all processes of the node have the same one. */
export function connectToParent(): Promise<{ readonly link: ParentLink; readonly config: NodeConfig }> {
  return new Promise((resolve) => {
    const begin = (message: ToProcess) => {
      if (message.kind !== 'start') return;
      process.off('message', begin);
      resolve({ link: new Link(message.process, message.node), config: message.config });
    };
    process.on('message', begin);
  });
}

class Link implements ParentLink {
  readonly process: number;
  readonly node: string;
  readonly #listening = new Map<number, Listening>();
  #lastListener = 0;
  #processes: readonly KnownProcess[] = [];
  #wanted = 1;
  #leave: (() => void) | null = null;
  #mustLeave = false;
  #reported = '';

  constructor(number: number, node: string) {
    this.process = number;
    this.node = node;
    process.on('message', (message: ToProcess, socket?: unknown) => this.#hear(message, socket as Socket | undefined));
  }

  #tell(message: ToParent): void {
    // Without a parent this process is about to stop.
    if (process.connected) process.send!(message, undefined, undefined, () => {});
  }

  readonly listen: StartListening = (server, address: ListenAddress) =>
    new Promise((resolve, reject) => {
      const listener = ++this.#lastListener;
      this.#listening.set(listener, { server: server as Server, began: resolve, failed: reject, ended: 0 });
      server.once('close', () => {
        if (this.#listening.delete(listener)) this.#tell({ kind: 'close', listener });
      });
      this.#tell({ kind: 'listen', listener, address });
    });

  #hear(message: ToProcess, socket: Socket | undefined): void {
    switch (message.kind) {
      case 'listening': {
        const listening = this.#listening.get(message.listener);
        // Servers for HTTP watch their connections' timeouts from this event on.
        listening?.server.emit('listening');
        return listening?.began(message.port);
      }
      case 'refused': {
        const listening = this.#listening.get(message.listener);
        this.#listening.delete(message.listener);
        return listening?.failed(Object.assign(new Error(message.error.message), message.error));
      }
      case 'connection':
        this.#tell({ kind: 'taken', connection: message.connection });
        return this.#take(message.listener, socket);
      case 'processes':
        this.#processes = message.processes;
        this.#wanted = message.wanted;
        return;
      case 'leave':
        this.#mustLeave = true;
        return this.#leave?.();
      default:
        // The launcher's orders come by the same way.
        return;
    }
  }

  #take(listener: number, socket: Socket | undefined): void {
    const listening = this.#listening.get(listener);
    // The client may have gone on the way. Without a server, this process has just stopped to accept.
    if (socket === undefined || socket === null || listening === undefined) {
      socket?.destroy();
      return this.#ended(listener);
    }
    const end = () => {
      socket.off('close', end);
      this.#ended(listener);
    };
    socket.once('close', end).once(upgradedEvent, end);
    listening.server.emit('connection', socket);
  }

  /** Connections that end in one turn are told at once. */
  #ended(listener: number): void {
    const listening = this.#listening.get(listener);
    if (listening === undefined || listening.ended++ > 0) return;
    setImmediate(() => {
      this.#tell({ kind: 'ended', listener, count: listening.ended });
      listening.ended = 0;
    });
  }

  report(state: ProcessState): void {
    const text = JSON.stringify(state);
    if (text === this.#reported) return;
    this.#reported = text;
    this.#tell({ kind: 'state', state });
  }

  others(): readonly KnownProcess[] {
    return this.#processes.filter(({ process }) => process !== this.process);
  }

  wanted(): number {
    return this.#wanted;
  }

  onLeave(leave: () => void): void {
    this.#leave = leave;
    if (this.#mustLeave) leave();
  }
}
