// A route with facts that only the nodes themselves know: versions, clocks, disks, connections between them. For `warren doctor`.

import { Checkup } from '../../../http-answers/index.ts';
import { checkupQuestion, clockQuestion, type Checkup as NodeCheckup } from '../../../observe/statistics/checkup.ts';
import { ok, type Route, route } from '../../http-kit/routes.ts';
import type { Context } from './context.ts';

export const checkupRoutes = (context: Context): Route[] => [
  route(
    'GET',
    'checkup',
    {
      about:
        "Returns each node's version, clock offset and connections to the other nodes, and measures how long a durable write takes on each node's disk.",
      answers: { 200: Checkup },
    },
    async () => ok(await checkUp(context)),
  ),
];

async function checkUp(context: Context): Promise<Checkup> {
  const { admin } = context;
  const { nodes } = admin.status();
  const nameOf = (number: number) => nodes.find(({ node }) => node === number)?.name ?? `${number}`;
  const up = nodes.filter((node) => node.up);
  // Read the clocks first, because answers take longer while the disks are measured.
  const clocks = new Map(
    await Promise.all(up.map(async ({ node }) => [node, await readClock(context, node)] as const)),
  );
  const { answers, missing } = await admin.ask(checkupQuestion, null, { nodes: up.map(({ node }) => node) });
  const rows = answers.map(({ node, value }) => {
    const { connected, syncMilliseconds: times, diskProblem, ...versions } = value as NodeCheckup;
    return {
      name: nameOf(node),
      ...versions,
      connected_to: connected.map(nameOf),
      clock: clocks.get(node) ?? null,
      disk: {
        problem: diskProblem,
        ...(times.length === 0 ? {} : { sync_milliseconds: { median: times[times.length >> 1]!, max: times.at(-1)! } }),
      },
    };
  });
  const silent = missing.map(({ node, reason }) => ({ name: nameOf(node), reason }));
  return { nodes: rows, missing_nodes: silent };
}

/** Returns how far a node's clock is ahead of this node's, and the largest error of that: half of the time that the answer took. */
async function readClock({ admin }: Context, node: number) {
  const [wall, begun] = [Date.now(), performance.now()];
  const { answers } = await admin.ask(clockQuestion, null, { nodes: [node] });
  const half = (performance.now() - begun) / 2;
  const told = answers[0]?.value;
  return typeof told === 'number' ? { ahead_milliseconds: told - wall - half, accuracy_milliseconds: half + 1 } : null;
}
