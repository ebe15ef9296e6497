// The page of virtual hosts: creates, changes and deletes them.

import type { Vhost } from '../../../../http-answers/index.ts';
import { ask } from './dialogs.ts';
import { html } from './html.ts';
import { type Looked, useLookup } from './lookup.ts';
import { apiPath, checkAbsent, hasTag, put, remove } from './requests.ts';
import { linkTo } from './router.ts';
import { Table } from './table.ts';
import { loadVhosts } from './vhosts.ts';

const unset = 'chosen by the client';

export function VhostList() {
  const vhosts = useLookup<Vhost>('api/vhosts');
  const mayChange = hasTag();
  const why = mayChange ? undefined : 'Requires the administrator tag';
  const typeOf = ({ default_queue_type: type }: Vhost) => (type === undefined || type === 'undefined' ? unset : type);
  const columns = [
    {
      title: 'Virtual host',
      kind: 'name',
      cell: ({ name }: Vhost) => html`<a href=${`${linkTo('queues')}?vhost=${encodeURIComponent(name)}`}>${name}</a>`,
    },
    { title: 'Description', kind: 'w2', cell: ({ description = '' }: Vhost) => description },
    { title: 'Default queue type', kind: 'w2', cell: typeOf },
    {
      title: '',
      kind: 'n',
      cell: (
        vhost: Vhost,
      ) => html`<span class="tools end"><button class="btn small" disabled=${!mayChange} title=${why} onClick=${() => edit(vhost, vhosts)}>Edit…</button>
        <button class="btn small" disabled=${!mayChange} title=${why} onClick=${() => removeVhost(vhost, vhosts)}>Delete…</button></span>`,
    },
  ];
  return html`<div class="head"><h1>Virtual hosts</h1><button class="btn" disabled=${!mayChange} title=${why} onClick=${() => edit(null, vhosts)}>Add virtual host…</button></div>
    ${vhosts.problem !== null && html`<p class="panel pad" role="alert">${vhosts.problem}</p>`}
    <div class="panel"><${Table} label="Virtual hosts" columns=${columns} rows=${vhosts.rows ?? []} keyOf=${({ name }: Vhost) => name} /></div>`;
}

async function reload(vhosts: Looked<Vhost>): Promise<void> {
  await Promise.all([vhosts.again(), loadVhosts()]);
}

function edit(known: Vhost | null, vhosts: Looked<Vhost>): void {
  const type = known?.default_queue_type;
  ask({
    title: known === null ? 'Add virtual host' : `Edit virtual host ${known.name}`,
    fields: [
      ...(known === null ? [{ name: 'name', label: 'Name' }] : []),
      { name: 'description', label: 'Description', value: known?.description ?? '', optional: true },
      {
        name: 'type',
        label: 'Default queue type',
        type: 'choice',
        choices: [unset, 'quorum', 'classic', 'stream'],
        value: type ?? unset,
      },
    ],
    button: known === null ? 'Add virtual host' : 'Save changes',
    run: async ({ name = known?.name ?? '', description, type: chosen }) => {
      if (known === null) await checkAbsent(apiPath('vhosts', name), `Virtual host ${name}`);
      await put(apiPath('vhosts', name), { description, default_queue_type: chosen === unset ? null : chosen });
      await reload(vhosts);
      return `Virtual host ${name} ${known === null ? 'added. You have permission to use it' : 'updated'}.`;
    },
  });
}

function removeVhost({ name }: Vhost, vhosts: Looked<Vhost>): void {
  ask({
    title: `Delete virtual host ${name}?`,
    text: 'All queues, messages, exchanges, permissions and policies in this virtual host will be permanently deleted. Its clients will be disconnected.',
    name,
    button: 'Delete virtual host',
    isDanger: true,
    run: async () => {
      await remove(apiPath('vhosts', name));
      await reload(vhosts);
      return `Virtual host ${name} deleted.`;
    },
  });
}
