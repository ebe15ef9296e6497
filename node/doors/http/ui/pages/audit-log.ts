// The page of the audit log: who did what, from where, and with which result, through all nodes.

import { useState } from 'preact/hooks';
import type { AuditEntry } from '../../../../http-answers/index.ts';
import { html } from './html.ts';
import { useLookup } from './lookup.ts';
import { Table } from './table.ts';

const filters = [
  ['user', 'User'],
  ['event', 'Event (e.g. deleteQueue)'],
  ['object', 'Queue or exchange'],
] as const;

const columns = [
  { title: 'Time', cell: ({ time }: AuditEntry) => new Date(time).toLocaleString('en-GB') },
  { title: 'User', cell: ({ user }: AuditEntry) => user },
  { title: 'Event', cell: ({ event }: AuditEntry) => event },
  { title: 'Object', kind: 'name', cell: ({ object = '' }: AuditEntry) => object },
  { title: 'Virtual host', kind: 'w3', cell: ({ vhost = '' }: AuditEntry) => vhost },
  { title: 'Client address', kind: 'w2', cell: ({ remote_address: address }: AuditEntry) => address },
  { title: 'Node', kind: 'w3', cell: ({ node }: AuditEntry) => node },
  { title: 'Result', kind: 'name', cell: ({ result }: AuditEntry) => result },
];

export function AuditLog() {
  const [wanted, setWanted] = useState<Readonly<Record<string, string>>>({});
  const query = new URLSearchParams(Object.entries(wanted).filter(([, value]) => value !== ''));
  const log = useLookup<AuditEntry>(`api/audit?${query}`, ({ items }) => items);
  const choose = (name: string) => (event: Event) =>
    setWanted({ ...wanted, [name]: (event.target as HTMLInputElement).value.trim() });
  return html`<div class="head"><h1>Audit log</h1><div class="tools">
      ${filters.map(([name, label]) => html`<input type="search" aria-label=${label} placeholder=${label} spellcheck=${false} onChange=${choose(name)} />`)}
      <button class="btn" onClick=${log.again}>Refresh</button></div></div>
    ${log.problem !== null && html`<p class="panel pad" role="alert">${log.problem}</p>`}
    ${log.problem === null && html`<div class="panel"><${Table} label="Audit log" columns=${columns} rows=${log.rows ?? []} keyOf=${keyOf} empty=${log.rows === null ? undefined : 'No matching entries.'} /></div>`}`;
}

const keyOf = ({ time, node, user, event, object }: AuditEntry): string => `${time} ${node} ${user} ${event} ${object}`;
