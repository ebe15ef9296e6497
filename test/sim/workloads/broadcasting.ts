// MQTT clients with clean sessions and STOMP clients on one topic. A subscriber must get every acknowledged message that was published after it
// subscribed, or lose its connection. The clients and the check are those of the chaos suite.

import { BroadcastClients, type BroadcastPorts } from '../../../chaos/broadcast-clients.ts';
import { hostOf } from '../actor.ts';
import { mqttPort } from '../device.ts';
import type { RunningWorkload, Workload, WorkloadContext } from '../workload.ts';

export const stompPort = 61_613;
const arrivalMillisecondsMax = 10_000;

export const broadcasting: Workload = {
  name: 'broadcasting',
  clocksAgree: true,
  needsStomp: true,
  start(context): RunningWorkload {
    const clients = new BroadcastClients(context.name, 2, portsOf(context));
    let isPaused = false;
    context.repeat(
      () => (isPaused ? null : context.between(10, 200)),
      () => {
        if (isPaused) return;
        context.operations++;
        clients.publish(context.between(0, 2));
      },
    );
    return {
      pause() {
        isPaused = true;
      },
      get isIdle() {
        return clients.isIdle;
      },
      // The subscribers stay connected until the last messages have arrived.
      stop() {},
      queues: () => [],
      async verify(until) {
        await until(() => clients.judge.violations().length === 0, arrivalMillisecondsMax);
        const [first] = clients.judge.violations();
        clients.stop();
        return first === undefined ? null : `${first.subject} ${first.text}`;
      },
    };
  },
};

function portsOf(context: WorkloadContext): BroadcastPorts {
  const { world } = context;
  return {
    dialerOf(client) {
      const net = world.clientNet(client);
      return (listener, events) => {
        const host = hostOf(context.pick(world.nodesToTry()));
        world.trace.line(client, `connects to ${host}`);
        net.connect({ host, port: listener === 'mqtt' ? mqttPort : stompPort }, (_, socket) => {
          if (socket === null) return events.closed();
          socket.onData = events.data;
          socket.onClose = events.closed;
          events.opened({ write: (bytes) => void socket.write([bytes]), close: () => socket.close() });
        });
      };
    },
    after: (milliseconds, task) => world.clock.after(milliseconds, task),
  };
}
