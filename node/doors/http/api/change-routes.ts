// Routes for the latest changes of users, virtual hosts, policies and so on, made through any node.

import type { Change as ChangeRecord } from '../../../access/changes.ts';
import { Change } from '../../../http-answers/index.ts';
import { list, listing } from '../../http-kit/lists.ts';
import { ok, type Route, route } from '../../http-kit/routes.ts';
import type { Context } from './context.ts';

const question = 'changes';
const shownMax = 1_000;

/** Answers the questions of other nodes for the changes made here. */
export const answerChanges = ({ admin }: Context): void => admin.answer(question, () => admin.changes.latest);

export function changeRoutes(context: Context): Route[] {
  const { admin, options, turns } = context;
  return [
    route(
      'GET',
      'changes',
      listing(
        'Lists recent changes to users, virtual hosts, permissions, policies and parameters, newest first. Each entry has the user, the client address and the time.',
        Change,
      ),
      async ({ query }) => {
        const { answers } = await admin.ask(question, null);
        const all = answers.flatMap(({ value }) => value as readonly ChangeRecord[]).sort((a, b) => b.at - a.at);
        const describe = ({ at, user, remoteAddress, event, details }: ChangeRecord): Change => ({
          time: new Date(at).toISOString(),
          event,
          user,
          remote_address: remoteAddress,
          details,
        });
        return ok(
          await list<ChangeRecord, Change>(
            all.slice(0, shownMax),
            { nameOf: ({ event }) => event, describe },
            query,
            options,
            turns,
          ),
        );
      },
    ),
  ];
}
