// Keys: `/` filters, arrows go through rows, `p` pauses, `t` changes the theme, `?` helps, Esc leaves a field.

import { changeTheme, hasKeys } from './preferences.ts';
import { go } from './router.ts';

interface Actions {
  toggle(): void;
  help(): void;
}

const find = (selector: string): HTMLElement | null => document.querySelector(selector);

function focusFilter(): boolean {
  const filter = find('main input[type=search]');
  filter?.focus();
  return filter !== null;
}

export function handleKey(event: KeyboardEvent, { toggle, help }: Actions): void {
  if (event.ctrlKey || event.metaKey || event.altKey || find('dialog[open]') !== null) return;
  const focused = event.target as HTMLElement;
  // A closed dialog keeps the focus until the browser draws the page.
  const target = focused.closest('dialog') === null ? focused : document.body;
  const isTyping = /^(INPUT|SELECT|TEXTAREA)$/.test(target.tagName);
  if (event.key === 'Escape' && isTyping) return target.blur();
  if (event.key === 'ArrowDown' || event.key === 'ArrowUp') return moveFocus(event, target);
  if (isTyping || !hasKeys.value) return;
  if (event.key === '/') {
    event.preventDefault();
    if (focusFilter()) return;
    // The router listens for the new address too, and draws the page first.
    addEventListener('hashchange', () => setTimeout(focusFilter), { once: true });
    go('#/queues');
  } else if (event.key === '?') help();
  else if (event.key === 'p') toggle();
  else if (event.key === 't') changeTheme();
}

function moveFocus(event: KeyboardEvent, target: HTMLElement): void {
  const links = [...document.querySelectorAll<HTMLElement>('main tbody td:first-child :is(a, button)')];
  const at = links.indexOf(target);
  const isFree = at >= 0 || target === document.body || target.id === 'main' || target.matches('input[type=search]');
  if (links.length === 0 || !isFree) return;
  event.preventDefault();
  links[Math.max(0, Math.min(links.length - 1, at + (event.key === 'ArrowDown' ? 1 : -1)))]!.focus();
}
