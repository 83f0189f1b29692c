// Dialogs that ask for a change, make it, and stay open with its error if it fails.

import {fill, h} from './dom.js';
import {guardDraft, mayDiscard} from './drafts.js';
import {refreshSoon} from './poll.js';
import {errorArea, muted, toast, typedProof, writeProblem} from './widgets.js';

export function field(label, name, {hint, ...attributes} = {}) {
  const input = h('input', {name, spellcheck: 'false', autocomplete: 'off', autocapitalize: 'off', ...attributes});
  return h('label', h('span', label, hint && muted(` ${hint}`)), input);
}

// Builds a list to choose from. Each option is [value, text].
export function choice(label, name, options, chosen) {
  const items = options.map(([value, text]) => h('option', {value, selected: value === chosen}, text));
  return h('label', label, h('select', {name, required: true}, items));
}

export const checkbox = (label, name, checked = false) =>
  h('label.check', h('input', {type: 'checkbox', name, checked}), label);

export const valuesOf = (form) => Object.fromEntries(new FormData(form));

// Builds a button that is shown only while edits are allowed. `subject` tells the buttons of different rows apart.
export const editButton = (text, subject, onclick) =>
  h('button.edit', {onclick, 'aria-label': `${text} ${subject}`}, text);

export const rowActions = (...buttons) => h('div.actions.edit', buttons);

// Shows `content`, which may have fields, and calls run(values by name) when the user chooses `action`. run() resolves
// to the text that announces its success. With `typed`, the user must first type that text.
export function changeDialog({title, content, action, isDangerous = false, typed, run}) {
  const errors = errorArea();
  const proceed = h(isDangerous ? 'button.danger' : 'button.primary', action);
  const cancel = h('button', {type: 'button', onclick: dismiss}, 'Cancel');
  const proof = typed !== undefined && typedProof(typed, proceed);
  const controls = h('fieldset', content, proof, errors, h('div.actions', cancel, proceed));
  const form = h('form', {onsubmit: submit}, h('h2', title), controls);
  // Handles the key itself, because browsers do not let a page refuse a dialog's second cancel event.
  const onkeydown = (event) => event.key === 'Escape' && dismiss(event);
  const dialog = h(
    'dialog.wide',
    {'aria-label': title, onkeydown, oncancel: dismiss, onclose: () => dialog.remove()},
    form,
  );
  const state = () => JSON.stringify({...valuesOf(form), confirmation: undefined});
  const initial = state();

  async function dismiss(event) {
    event.preventDefault();
    if (!controls.disabled && (await mayDiscard(form))) dialog.close();
  }

  async function submit(event) {
    event.preventDefault();
    const values = valuesOf(form);
    controls.disabled = true;
    fill(errors, muted('Working…'));
    try {
      toast(await run(values));
      dialog.close();
    } catch (error) {
      fill(errors, writeProblem(error));
      if (!dialog.open) toast(errors.textContent);
      controls.disabled = false;
      cancel.focus();
    }
    refreshSoon();
  }

  guardDraft(form, () => dialog.open && !controls.disabled && state() !== initial);
  document.body.append(dialog);
  dialog.showModal();
  (form.querySelector('input, select') ?? cancel).focus();
}
