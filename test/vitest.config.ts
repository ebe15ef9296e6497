// Which tests run when. `npm test` runs the projects whose names begin with "quick", and the style test: under five minutes on two cores, including
// real nodes and a `kill -9`. `npm run test:all` adds the simulator, the containers and the "full" ones: slow files, clients in ten languages, chaos,
// the installed package. CI runs these. The soak runs "long" (`test/long/`, and what `isLong` adds to other files) and "random".
// A new test file is quick unless it, or its folder, is listed below "full".

import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitest/config';
import { compiledFiles, compiledImports } from './compiled-imports.ts';
import { root } from './support/root.ts';
import { filesWith, longFiles, seededFiles } from './support/test-files.ts';

/** Slow files with a simulated clock or none: no delay changes their results. They run with the simulator, so none may have a time limit of its own. */
const simulated = [
  'test/cluster/{declarations,five-nodes,follower-faults,hardships,large-snapshot,processes,relay,three-nodes}.test.ts',
  'test/cluster/{catching-up,compaction,damage,peers/disk-space,process-death}.test.ts',
  'test/cluster/{leading/searches,leading/version-raiser,membership/membership,remote-reads/liveness}.test.ts',
  'test/cluster/log/{crash,damage,faults,reusable-files,store}.test.ts',
  'test/cluster/machine/{metadata/topics,streams/entries,streams/streams}.test.ts',
  'test/cluster/machine/shard/{further,hand-overs,lists,locks,model,picks,postponed,snapshot}.test.ts',
  'test/cluster/streams/{first-group,linked-segments,segments,time-search}.test.ts',
  'test/golden/{features,golden,hashes}.test.ts',
  'test/node/bridges/{queue-push,runner,stream-push}.test.ts',
  'test/node/bridges/{remote/damage,shovels/caution,shovels/inflow,shovels/obstacles,shovels/once,shovels/remote}.test.ts',
  'test/node/broker/publish/{divided-commits,relayed-routes,transactions,two-phase-commits,wide-relays}.test.ts',
  'test/node/broker/{consume/moving,streams/disk-alarm,streams/streams,topology/pending-deletion}.test.ts',
  'test/node/doors/amqp/amqp10/{consuming,jms,selecting,subscriptions}.test.ts',
  'test/node/doors/mqtt/{broadcasts,connection,faults,retained,sessions,wills}.test.ts',
  'test/node/doors/redis/{channels,half-close,lists,locks,queues,stream-transactions,streams}.test.ts',
  'test/node/doors/stomp/{faults,subscriptions}.test.ts',
];

/** Single slow files, with what they repeat. Each has quick neighbours that test the same rules with fewer cases. */
const thorough = [
  'test/soak/failed-seeds.test.ts',
  // Known bugs that are put into the code, and the seeds that find them.
  'test/sim/museum.test.ts',
  // Structures of millions of messages, compared with a naive twin.
  'test/cluster/machine/shard/structures.test.ts',
  // Many seeds and faults.
  'test/cluster/log/compaction.test.ts',
  'test/cluster/streams.test.ts',
  // Hashes of passwords, to compare the times of refusals.
  'test/node/access/accounts.test.ts',
];

/** Files like those of "quick" that take more than about seven seconds. */
const slow = [
  'test/cluster/checksums/sums.test.ts',
  'test/cluster/streams/{compaction,linking}.test.ts',
  'test/node/dev-cluster/{keys,launch}.test.ts',
  'test/node/doors/http/api/shovels.test.ts',
  'test/node/doors/{http/messages/publishing,sqs/queues,sqs/sns/publishing}.test.ts',
  'test/node/broker/transactions/{questions,transactions}.test.ts',
  'test/node/{cli/commands/cluster,client/http-client}.test.ts',
  'test/node/doors/{amqp/send-timeout,amqp/tls,redis/many-readers}.test.ts',
  'test/node/doors/kafka/{groups/consumer-protocol,requests/reused-memory,requests/transactions}.test.ts',
  'test/node/doors/http/{api/sent-back,definitions/definitions}.test.ts',
  'test/soak/command.test.ts',
];

/** Files that measure their own process: its memory, processor time, open files, timers, event loop. Each gets a process. */
const measuring = [
  'test/cluster/os/event-loop.test.ts',
  // This file skips two days of fake time, which would also run the timers that other files have left.
  'test/node/server/revoked.test.ts',
  ...filesWith(/process\.(cpuUsage|memoryUsage)\(|\/dev\/fd|getTimerCount/).filter((path) =>
    /^test\/(cluster|node|history)/.test(path),
  ),
];

/** Tests with real nodes: a cluster that loses nodes, the first program, and one client. */
const quickProcesses = [
  'test/e2e/kill.test.ts',
  'test/e2e/first-program.test.ts',
  'test/interop/amqplib-messages.test.ts',
];

/** Tests with real nodes that judge how long something takes. */
const judgingTimes = [
  'test/e2e/{bad-input,command-line,failover,log,management-load,node-death,node-process,pause}.test.ts',
  'test/interop/connections-api.test.ts',
  // These files restart their nodes many times under load, which would delay the nodes of other tests.
  'test/e2e/{secure-cluster,upgrade-hold}.test.ts',
];

/** This file judges times, and mostly waits: CI runs it with only the simulator beside it. */
const containers = ['test/chaos/compose.test.ts'];

/** A client in Java ends before the optimizing compiler has paid off. */
const shortJava = { JAVA_TOOL_OPTIONS: '-XX:TieredStopAtLevel=1' };

/** Tests that start processes. A wait for a state ends as soon as that is there, so its limit only has to outlast a busy machine. */
const processes = { testTimeout: 180_000, hookTimeout: 60_000, expect: { poll: { timeout: 30_000 } } };
/** One file at a time, after all others. */
const alone = { ...processes, fileParallelism: false };

const project = (name: string, include: string[], options: object = {}) => ({
  plugins: [compiledImports],
  test: {
    name,
    root,
    include,
    environment: 'node',
    // The default of one second is as short as the retry intervals that tests wait for.
    expect: { poll: { timeout: 10_000 } },
    setupFiles: ['test/equal-buffers.ts', 'test/thread-pool.ts'],
    server: { deps: { external: [compiledFiles] } },
    ...options,
  },
});

export default defineConfig({
  test: {
    root,
    // By default a machine with two cores would use one.
    maxWorkers: '100%',
    globalSetup: fileURLToPath(new URL('bundle.ts', import.meta.url)),
    reporters: [fileURLToPath(new URL('progress.ts', import.meta.url))],
    projects: [
      project('style', ['test/style.test.ts', 'test/docs/**/*.test.ts']),
      project(
        'quick',
        [
          'test/{history,history-delays,history-features}.test.ts',
          'test/{cluster,node,support}/**/*.test.ts',
          'test/soak/{soak,suites}.test.ts',
          'test/sim/{faults,invariants,membership,mutants}.test.ts',
        ],
        // The files of a worker share its modules, which saves a third of the time: what a test replaces in them, it restores.
        { testTimeout: 90_000, exclude: [...simulated, ...thorough, ...slow, ...measuring], isolate: false },
      ),
      project('quick measures', measuring, { testTimeout: 90_000, exclude: thorough }),
      project('quick processes', quickProcesses, alone),
      // The whole cluster with a few dozen seeds: minutes of one core. The limit allows for CI, where it gets only spare processor time.
      project('simulator', ['test/sim/sim.test.ts', ...simulated], {
        testTimeout: 1_800_000,
        hookTimeout: 600_000,
        isolate: false,
      }),
      project('full thorough', thorough, { testTimeout: 90_000 }),
      project('full slow', slow, { testTimeout: 90_000, exclude: measuring, isolate: false }),
      // Clients of all languages, chaos, nodes that die: most of the time they wait, so files run beside each other.
      project('full clusters', ['test/{interop,chaos,e2e,generated}/**/*.test.ts'], {
        ...processes,
        env: shortJava,
        exclude: [...quickProcesses, ...judgingTimes, ...containers],
      }),
      project('full package', ['test/package/**/*.test.ts'], processes),
      project('containers', containers, processes),
      // CI runs "full *" beside the simulator; the hyphen keeps this project out.
      project('full-times', judgingTimes, alone),
      // A real browser. These files mostly wait for pages, so two run at a time, with no other file beside them.
      project('full ui', ['test/ui/**/*.test.ts'], { ...processes, maxWorkers: 2, sequence: { groupOrder: 1 } }),
      // The files with random input once more, for other seeds: `SEED=N npm run test:random`.
      project('random', [...seededFiles], { ...processes, testTimeout: 300_000, env: { TEST_ROUNDS: 'all' } }),
      project('long', [...longFiles], {
        ...alone,
        testTimeout: 1_800_000,
        env: { ...shortJava, TEST_ROUNDS: 'all' },
      }),
    ],
  },
});
