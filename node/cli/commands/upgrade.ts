// `warren upgrade`: shows where an upgrade stands, holds it, and finishes it.
//
// A hold is set before the first node is replaced, so this command changes it by the routes for global parameters, which release 0.2 has too.

import { setTimeout as sleep } from 'node:timers/promises';
import type { GlobalParameter, Upgrade } from '../../http-answers/index.ts';
import { type Api, pathOf } from '../api.ts';
import type { Call, Programs } from '../command.ts';
import { ApiRefusal, CommandError } from '../errors.ts';
import { durationText } from '../format.ts';
import { readNodes } from './status.ts';

/** `machine_version` null: the node is too old to report it. */
type UpgradeState = Omit<Upgrade, 'machine_version'> & { readonly machine_version: number | null };

/** The name and the range of its hours are part of the HTTP API: see the manual's page on upgrades. */
const holdParameter = 'upgrade_hold';
const hoursMax = 8_760;
const holdPath = pathOf('global-parameters', holdParameter);
const usualHours = 24;
const lookMilliseconds = 100;
const finishMilliseconds = 30_000;

export const upgrade: Programs = {
  status: async (call) => show(call, await readState(await call.api())),

  hold: async (call) => {
    const hours = call.given.whole('hours', usualHours, 1, hoursMax, 'hours');
    const node = await call.api();
    if ((await readState(node)).state === 'finishing')
      throw new CommandError(
        'it is too late to hold the upgrade: all nodes run the new release, and its features are being enabled. ' +
          'You can no longer roll back',
      );
    // The time makes each hold a new one, whose hours count from the beginning.
    await node.ask(holdPath, { method: 'PUT', body: { value: { hours, given: new Date().toISOString() } } });
    return show(call, await readState(node));
  },

  finish: async (call) => {
    const node = await call.api();
    await unlessMissing(node.ask(holdPath, { method: 'DELETE' }));
    const until = performance.now() + finishMilliseconds;
    let state = await readState(node);
    for (; state.state === 'finishing' && performance.now() < until; state = await readState(node))
      await sleep(lookMilliseconds);
    await show(call, state);
    return state.state === 'finishing' ? 1 : 0;
  },
};

async function show({ api, isJson, printer }: Call, state: UpgradeState): Promise<number> {
  const rows = await readNodes(await api());
  const nodes = rows.map(({ name, version = null }) => ({ name, version }));
  if (isJson) printer.json({ ...state, nodes });
  else {
    for (const line of [progressText(state), holdText(state)]) printer.line(line);
    printer.line();
    const release = { title: 'release', of: ({ version }: (typeof nodes)[number]) => version ?? 'no response' };
    printer.table([{ title: 'node', of: ({ name }) => name }, release], nodes, '');
  }
  return 0;
}

function progressText({ state, older_nodes: older, machine_version: version }: UpgradeState): string {
  switch (state) {
    case 'none':
      return version === null
        ? 'the upgrade has not started: all nodes run an older release than this command-line tool'
        : 'no upgrade is in progress: all features of this release are enabled. Nodes cannot be rolled back to a ' +
            'release with fewer features';
    case 'replacing':
      return `the upgrade is in progress, and nodes can still be rolled back. Not upgraded yet: ${older.join(', ')}`;
    case 'held':
      return 'all nodes are upgraded and can still be rolled back. Run "warren upgrade finish" to enable the new features';
    case 'finishing':
      return 'all nodes are upgraded, and the new features are being enabled';
  }
}

function holdText({ state, hold }: UpgradeState): string {
  if (hold === null)
    return state === 'replacing'
      ? 'once the last node is upgraded, new features are enabled and you cannot roll back. Run "warren upgrade hold" to delay the new features and keep a rollback possible'
      : 'new features are not being delayed by "warren upgrade hold"';
  const held = `"warren upgrade hold" is in effect, so you can roll back after ${state === 'none' ? 'the next upgrade' : 'the upgrade'}`;
  if (hold.hours === null)
    return (
      `${held}: new features stay disabled indefinitely, because the global parameter ${holdParameter} has no valid "hours" ` +
      'value. Run "warren upgrade hold" to set a time limit'
    );
  if (hold.until !== null) return `${held}: new features stay disabled until ${hold.until}`;
  return `${held}: new features stay disabled until all nodes have run the new release for ${durationText(hold.hours * 3600)}`;
}

/** A node of release 0.2 lacks the route. As it still serves, no later version is in force, and the nodes of its release are the older ones. */
async function readState(node: Api): Promise<UpgradeState> {
  const state = await unlessMissing(node.read<UpgradeState>('/api/upgrade'));
  if (state !== null) return state;
  const parameter = await unlessMissing(node.read<GlobalParameter>(holdPath));
  const nodes = (await readNodes(node)).filter(({ version }) => version !== undefined);
  const [oldest] = nodes.map(({ version }) => version!).sort((a, b) => a.localeCompare(b, 'en', { numeric: true }));
  const older = nodes.filter(({ version }) => version === oldest).map(({ name }) => name);
  const { hours } = Object(parameter?.value);
  const isValid = typeof hours === 'number' && hours > 0 && hours <= hoursMax;
  const isMixed = older.length < nodes.length;
  return {
    state: isMixed ? 'replacing' : 'none',
    machine_version: null,
    older_nodes: isMixed ? older : [],
    hold: parameter === null ? null : { hours: isValid ? hours : null, until: null },
  };
}

const unlessMissing = <T>(answer: Promise<T>): Promise<T | null> =>
  answer.catch((error) => (error instanceof ApiRefusal && error.status === 404 ? null : Promise.reject(error)));
