// The virtual hosts that the user may see, and the control above lists that chooses one.

import { useEffect } from 'preact/hooks';
import type { Field } from './dialogs.ts';
import { html } from './html.ts';
import { ask } from './requests.ts';
import { setQuery } from './router.ts';
import { Store, useStore } from './store.ts';

const known = new Store<readonly string[]>([]);

export async function loadVhosts(): Promise<void> {
  const rows: readonly { readonly name: string }[] = await ask('api/vhosts?columns=name');
  known.set(rows.map(({ name }) => name).sort());
}

export function useVhosts(): readonly string[] {
  useEffect(() => void loadVhosts().catch(() => {}), []);
  return useStore(known);
}

const all = 'All virtual hosts';

/** `chosen` null: all virtual hosts. */
export function VhostChoice({ vhosts, chosen }: { vhosts: readonly string[]; chosen: string | null }) {
  if (vhosts.length < 2 && chosen === null) return null;
  const choose = (event: Event) => {
    const { selectedIndex, value } = event.target as HTMLSelectElement;
    setQuery({ vhost: selectedIndex === 0 ? null : value, page: null });
  };
  const names = chosen === null || vhosts.includes(chosen) ? vhosts : [chosen, ...vhosts];
  return html`<select aria-label="Virtual host" onChange=${choose}><option selected=${chosen === null}>${all}</option>
    ${names.map((name) => html`<option selected=${name === chosen}>${name}</option>`)}</select>`;
}

/** The field in which a dialog asks for a virtual host. */
export const vhostField = (chosen: string, vhosts: readonly string[]): Field => ({
  name: 'vhost',
  label: 'Virtual host',
  type: 'choice',
  choices: vhosts.length === 0 ? [chosen] : vhosts,
  value: chosen,
});
