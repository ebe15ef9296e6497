// Runs a workload that is one long procedure of an operator.

import type { Workload, WorkloadContext } from '../workload.ts';

export interface Procedure {
  /** The faults have ended, and the clients pause. */
  isCalm: boolean;
  run(): Promise<void>;
}

const endMilliseconds = 120_000;

export const operatorWorkload = (name: string, create: (context: WorkloadContext) => Procedure): Workload => ({
  name,
  start(context) {
    const procedure = create(context);
    let isDone = false;
    procedure.run().then(
      () => {
        isDone = true;
      },
      (error: unknown) =>
        context.world.clock.soon(() => {
          throw error;
        }),
    );
    return {
      pause() {
        procedure.isCalm = true;
      },
      isIdle: true,
      stop() {},
      queues: () => [],
      verify: async (until) =>
        (await until(() => isDone, endMilliseconds)) ? null : 'a backup or a restore never ends',
    };
  },
});
