// Keyboard shortcuts. Pages opt in with attributes: data-row marks the rows that j and k move between, and
// data-key="l" marks the link or button that a key activates.
import { preferences } from '../lib/preferences.svelte';
import { router } from '../lib/router.svelte';
import { allSections } from './pages';

const chordMs = 1500;

export function shortcutHandler(open: { search(): void; help(): void }): (event: KeyboardEvent) => void {
  let chordStartedAt = -Infinity;

  function handle(key: string): boolean {
    const section = performance.now() - chordStartedAt < chordMs && allSections.find((s) => s.key === key);
    chordStartedAt = key === 'g' ? performance.now() : -Infinity;
    if (section) router.go(`/ui/${section.path}`);
    else if (key === '/') open.search();
    else if (key === '?') open.help();
    else if (key === 'j' || key === 'k') moveFocus(key === 'j' ? 1 : -1);
    else return activate(key);
    return true;
  }

  return (event) => {
    if (event.defaultPrevented || document.querySelector('dialog[open]')) return;
    if ((event.ctrlKey || event.metaKey) && event.key === 'k') {
      event.preventDefault();
      return open.search();
    }
    if (event.ctrlKey || event.metaKey || event.altKey || !preferences.shortcuts || isTyping(event)) return;
    if (handle(event.key)) event.preventDefault();
  };
}

function isTyping(event: KeyboardEvent): boolean {
  const target = event.composedPath()[0]; // the editor is inside a shadow root
  return target instanceof HTMLElement && (target.isContentEditable || target.matches('input, select, textarea'));
}

const focusedRow = () => document.activeElement?.closest<HTMLElement>('[data-row]');

function moveFocus(step: number) {
  const rows = [...document.querySelectorAll<HTMLElement>('[data-row]')];
  const current = focusedRow();
  const row = rows[current ? rows.indexOf(current) + step : 0];
  (row?.matches('a, button') ? row : row?.querySelector<HTMLElement>('a, button'))?.focus();
}

/** Activates the element for a key in the focused row or, failing that, outside of all rows. */
function activate(key: string): boolean {
  if (!/^[a-z]$/.test(key)) return false;
  const selector = `[data-key="${key}"]`;
  const element = focusedRow()?.querySelector(selector) ?? document.querySelector(`${selector}:not([data-row] *)`);
  if (!(element instanceof HTMLElement)) return false;
  element.focus();
  element.click();
  return true;
}
