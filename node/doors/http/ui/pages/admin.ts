// Administration: users, virtual hosts, policies, definitions, the audit log. The address says which: `#/users`, as in RabbitMQ's UI, or `#/admin`.

import { useState } from 'preact/hooks';
import { AuditLog } from './audit-log.ts';
import { doNow } from './dialogs.ts';
import { html } from './html.ts';
import { saveAs } from './messages.ts';
import { importDefinitions } from './overview.ts';
import { Policies } from './policies.ts';
import { ask, hasTag, signOut } from './requests.ts';
import type { Route } from './router.ts';
import { Users } from './users.ts';
import { VhostList } from './vhost-list.ts';

const parts = [
  ['users', 'Users'],
  ['vhosts', 'Virtual hosts'],
  ['policies', 'Policies'],
  ['definitions', 'Definitions'],
  ['audit', 'Audit log'],
] as const;

/** Addresses of this page. */
export const adminPages: readonly string[] = ['admin', ...parts.map(([name]) => name)];

export function AdminPage({ route: { page } }: { route: Route }) {
  const current = parts.find(([name]) => name === page) ?? parts[0];
  const views = { users: Users, vhosts: VhostList, policies: Policies, definitions: Definitions, audit: AuditLog };
  return html`<section data-page="admin">
    <div class="head"><div class="seg" role="group" aria-label="Administration">${parts.map(([name, title]) => html`<a href=${`#/${name}`} aria-current=${name === current[0] ? 'page' : undefined}>${title}</a>`)}</div>
      <button class="btn small" onClick=${signOut}>Sign out</button></div>
    <${views[current[0]]} /></section>`;
}

function Definitions() {
  const why = hasTag() ? undefined : 'Requires the administrator tag';
  const [hasSecrets, setSecrets] = useState(false);
  const save = async () => {
    const definitions = await ask(`api/definitions?secrets=${hasSecrets}`);
    saveAs(new Blob([JSON.stringify(definitions, null, 2)], { type: 'application/json' }), 'definitions.json');
    return 'Definitions downloaded.';
  };
  return html`<h1>Definitions</h1><div class="panel pad stack">
    <p>A definitions file contains all virtual hosts, users, permissions and policies, and all durable queues, exchanges and bindings. It contains no messages. RabbitMQ can also import the file.</p>
    <label class="tools"><input type="checkbox" checked=${hasSecrets} onChange=${() => setSecrets(!hasSecrets)} /> Include the secrets of pushes (webhooks), shovels and federation upstreams (needed for a backup)</label>
    <div class="tools"><button class="btn first" disabled=${why !== undefined} title=${why} onClick=${() => doNow(save)}>Download definitions</button><button class="btn" disabled=${why !== undefined} title=${why} onClick=${importDefinitions}>Import definitions…</button></div></div>`;
}
