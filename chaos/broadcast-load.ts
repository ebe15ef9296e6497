// `--features broadcasts`: runs the clients of `broadcast-clients.ts` over TCP. Each connection goes to the next node, so every node has subscribers.
//
// State owned: the clients, and the timer that publishes.

import { connect } from 'node:net';
import { BroadcastClients, type BroadcastPorts } from './broadcast-clients.ts';
import { type DrainReport, type Load, until } from './load.ts';
import type { TargetNode } from './types.ts';

const publishMilliseconds = 10;

export function startBroadcastLoad(topic: string, nodes: readonly TargetNode[]): Load {
  const clients = new BroadcastClients(topic, nodes.length, portsOf(nodes));
  let turn = 0;
  const publishing = setInterval(() => clients.publish(turn++), publishMilliseconds);
  return {
    get reconnects() {
      return clients.reconnects;
    },
    dropAll: () => clients.dropAll(),
    async stop() {
      clearInterval(publishing);
      clients.stop();
    },
    async finish(signal): Promise<DrainReport> {
      clearInterval(publishing);
      const isAnswered = await until(() => clients.isIdle, signal);
      await until(() => clients.judge.hasArrived, signal);
      const violations = signal?.aborted === true ? [] : clients.judge.violations();
      clients.stop();
      const [unserved] = clients.unserved;
      const problem = isAnswered
        ? null
        : 'the broker did not acknowledge a message that a test client published to a topic (--features broadcasts)';
      const incomplete =
        unserved === undefined
          ? problem
          : `the test client "${unserved}" could not be checked: the broker never acknowledged a publish from it or delivered a message to it`;
      return { unanswered: 0, leftovers: [], incomplete, violations };
    },
    async remove() {},
  };
}

function portsOf(nodes: readonly TargetNode[]): BroadcastPorts {
  let clients = 0;
  return {
    dialerOf() {
      // The offset gives each node one subscriber of every kind.
      let turn = clients + Math.floor(clients / nodes.length);
      clients++;
      return (listener, events) => {
        const { hostname, port } = new URL(`tcp://${nodes[turn++ % nodes.length]![listener]}`);
        const socket = connect({ host: hostname, port: Number(port), noDelay: true });
        // The event `close` follows every error.
        socket.on('error', () => {});
        socket.on('data', events.data).on('close', events.closed);
        events.opened({ write: (bytes) => void socket.write(bytes), close: () => void socket.destroy() });
      };
    },
    after(milliseconds, task) {
      const timer = setTimeout(task, milliseconds);
      return { cancel: () => clearTimeout(timer) };
    },
  };
}
