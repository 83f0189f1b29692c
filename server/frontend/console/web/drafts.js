// Knows which unsaved edits are on the page, so that nothing drops one without asking.

import {h} from './dom.js';
import {confirmAction} from './widgets.js';

const checks = new WeakMap();

// Marks `element` as holding a draft whenever it is on the page and isDirty() is true. Returns `element`.
export function guardDraft(element, isDirty) {
  element.dataset.draft = '';
  checks.set(element, isDirty);
  return element;
}

export function hasDraft(within = document.body) {
  return [within, ...within.querySelectorAll('[data-draft]')].some((element) => checks.get(element)?.());
}

// Resolves to true if `within` has no draft, or the user agrees to lose it.
export async function mayDiscard(within) {
  if (!hasDraft(within)) return true;
  return confirmAction('Discard your changes?', h('p', 'They have not been saved.'), 'Discard', {
    cancel: 'Keep editing',
  });
}

addEventListener('beforeunload', (event) => hasDraft() && event.preventDefault());
