// Asks all processes what their pushes do, page by page, and answers that question. Stateless.

import type { Answers } from '../../../../cluster/index.ts';
import type { BridgeStatus } from '../../../bridges/status.ts';
import type { Administration } from '../../../broker/admin/administration.ts';
import type { PushName } from './push-store.ts';

const question = 'pushes';
/** With its last row, a page stays below the least `question.answer.bytes.max`. */
const pageBytes = 48 * 1024;

interface Page {
  readonly rows: readonly BridgeStatus[];
  readonly hasMore: boolean;
}

export interface Statuses {
  /** By the number of the process, and then by `keyOfPush`. */
  readonly found: ReadonlyMap<number, ReadonlyMap<string, BridgeStatus>>;
  readonly missing: Answers['missing'];
}

export const keyOfPush = ({ vhost, name }: PushName): string => JSON.stringify([vhost, name]);

export function answerForPushes(admin: Administration, statuses: () => readonly BridgeStatus[]): void {
  admin.answer(question, (body): Page => {
    const { vhost, name, after } = body as Partial<PushName> & { readonly after: string };
    const wanted = statuses()
      .filter((one) => one.vhost === (vhost ?? one.vhost) && one.name === (name ?? one.name))
      .map((status) => ({ key: keyOfPush(status), status }))
      .filter(({ key }) => key > after)
      .sort((a, b) => (a.key < b.key ? -1 : 1));
    const rows: BridgeStatus[] = [];
    let bytes = 0;
    for (const { status } of wanted) {
      rows.push(status);
      bytes += Buffer.byteLength(JSON.stringify(status));
      if (bytes >= pageBytes) break;
    }
    return { rows, hasMore: rows.length < wanted.length };
  });
}

export async function askStatuses(
  admin: Administration,
  nodes: readonly number[],
  wanted: Partial<PushName>,
): Promise<Statuses> {
  const missing: Answers['missing'][number][] = [];
  const ask = async (node: number) => {
    const all = new Map<string, BridgeStatus>();
    for (let after = ''; ; ) {
      const replies = await admin.ask(question, { ...wanted, after }, { nodes: [node] });
      missing.push(...replies.missing);
      const page = replies.answers[0]?.value as Page | undefined;
      for (const row of page?.rows ?? []) all.set((after = keyOfPush(row)), row);
      if (page?.hasMore !== true) return [node, all] as const;
    }
  };
  return { found: new Map(await Promise.all(nodes.map(ask))), missing };
}
