// The answers of the routes for backups and restores. Their headers let a command tell a node's complete answer from one of a proxy. No state.

import { backupHeader, bytesHeader } from '../../../base/backup-parameters.ts';
import type { Turns } from '../../../base/turns.ts';
import type { Route } from '../../http-kit/routes.ts';

export const marked = ({ description, handle, ...route }: Route): Route => ({
  ...route,
  description: {
    ...description,
    answerHeaders: {
      ...description.answerHeaders,
      [backupHeader]: 'Indicates that the response came from a Warren node and not from a proxy.',
    },
  },
  async handle(request, names) {
    const answer = await handle(request, names);
    return { ...answer, headers: { ...answer.headers, [backupHeader]: 'true' } };
  },
});

const binary = 'application/octet-stream';

/** For the description of a route that answers with `bytes`. */
export const answersBytes = {
  answers: { 200: null },
  otherType: binary,
  answerHeaders: { [bytesHeader]: 'The length of the body, in bytes.' },
} as const;

export const bytes = (body: Buffer, headers = {}) =>
  ({ status: 200, body, headers: { 'content-type': binary, [bytesHeader]: `${body.length}`, ...headers } }) as const;

export async function jsonLines(rows: Iterable<object>, turns: Turns): Promise<Buffer> {
  const pieces: Buffer[] = [];
  let text = '';
  for (const row of rows) {
    text += `${JSON.stringify(row)}\n`;
    if (!turns.isOver) continue;
    pieces.push(Buffer.from(text));
    text = '';
    await turns.next();
  }
  return Buffer.concat([...pieces, Buffer.from(text)]);
}
