// The user's preferences in this browser: dark or light, and whether single-key shortcuts work.

import { Store } from './store.ts';

export const theme = new Store<'dark' | 'light'>(readTheme());
export const hasKeys = new Store(read('keys') !== 'off');

function readTheme(): 'dark' | 'light' {
  const chosen = read('theme');
  if (chosen === 'dark' || chosen === 'light') return chosen;
  return matchMedia('(prefers-color-scheme: dark)').matches ? 'dark' : 'light';
}

export function changeTheme(): void {
  const next = theme.value === 'dark' ? 'light' : 'dark';
  write('theme', next);
  theme.set(next);
}

export function setKeys(on: boolean): void {
  write('keys', on ? 'on' : 'off');
  hasKeys.set(on);
}

const show = () => {
  document.documentElement.dataset.theme = theme.value;
};
show();
theme.subscribe(show);

/** Returns a stored preference. Null: there is none, or the browser refuses to store data. */
function read(name: string): string | null {
  try {
    return localStorage.getItem(`warren-${name}`);
  } catch {
    return null;
  }
}

function write(name: string, value: string): void {
  try {
    localStorage.setItem(`warren-${name}`, value);
  } catch {
    // The preference then lasts until the page is closed.
  }
}
