// One key: its value now or at a revision, its history, and the forms that change it.

import {address, go, remember} from '../address.js';
import {parseKey, showKey} from '../bytes.js';
import {fill, h, update} from '../dom.js';
import {confirmAndReplace, editor} from '../editor.js';
import {age, parseRevision, size} from '../format.js';
import {persist, poll} from '../poll.js';
import {restartable} from '../scope.js';
import {ages, get} from '../store.js';
import {valueView} from '../value_view.js';
import {
  breadcrumbs,
  empty,
  errorArea,
  facts,
  heading,
  keyText,
  leaseLink,
  muted,
  notice,
  problem,
  tabs,
  toast,
} from '../widgets.js';
import {historyTab, restoreButton} from './history.js';

// Builds the card with a key's metadata. If `times` is given, it shows how long ago each revision was written.
function pairFacts(pair, times) {
  const when = (revision) => [revision, times && muted(` · ${age(times[revision])}`)];
  return h(
    'div.card',
    facts([
      ['Size', size(pair.value.length)],
      ['Version', pair.version],
      ['Changed at revision', when(pair.modified)],
      ['Created at revision', when(pair.created)],
      ['Lease', leaseLink(pair.lease)],
    ]),
  );
}

export async function keyView({root, parameters, signal}) {
  const {key = '', tab = 'value'} = parameters;
  if (key === '') return go('keys');
  const revision = parameters.revision && parseRevision(parameters.revision);
  const errors = errorArea();
  const outcome = errorArea(); // Shows the outcome of an edit, and survives refreshes.
  const summary = h('div');
  const content = h('div');
  const restartHistory = restartable(signal);
  let format = parameters.as;
  let current; // The key-value pair. It is undefined until loaded, and null if the key does not exist.
  let isEditing = false;
  root.append(
    heading(breadcrumbs(key)),
    errors,
    summary,
    tabs('Key', [
      ['Value', address('key', {key}), tab !== 'history'],
      ['History', address('key', {key, tab: 'history'}), tab === 'history'],
    ]),
    outcome,
    content,
  );

  const showValue = (pair, ...actions) => valueView(pair, format, (name) => remember({as: (format = name)}), actions);
  const refreshNow = () => refresh().catch((error) => signal.aborted || fill(errors, problem(error)));

  function edit() {
    isEditing = true;
    fill(outcome);
    const onClose = () => {
      isEditing = false;
      fill(outcome);
      showCurrent();
      refreshNow();
    };
    fill(content, editor({keyOf: () => key, seen: current, onClose}));
    content.querySelector('textarea').focus();
  }

  async function remove() {
    const question = h('p', keyText(key), ' stays in the history until that is compacted.');
    if (
      await confirmAndReplace({
        key,
        seen: current,
        value: null,
        title: 'Delete this key?',
        action: 'Delete',
        content: question,
        errors: outcome,
      })
    ) {
      toast('Deleted.');
    }
    refreshNow();
  }

  function showCurrent() {
    if (tab === 'history') {
      const loading = restartHistory();
      historyTab({target: content, key, current, parameters, errors, onChanged: refreshNow, signal: loading}).catch(
        (error) => loading.aborted || fill(content, problem(error)),
      );
    } else if (current === null) {
      fill(
        content,
        empty(
          'This key does not exist',
          'If it was deleted, its ',
          h('a', {href: address('key', {key, tab: 'history'})}, 'history'),
          ' has the earlier values.',
        ),
      );
    } else {
      fill(
        content,
        showValue(
          current,
          h('button.edit', {onclick: remove}, 'Delete'),
          h('button.primary.edit', {onclick: edit}, 'Edit'),
        ),
      );
    }
  }

  // Reloads the value if it has changed. `keepsHistory` leaves the history list alone, so that the user can read it
  // even if the key changes constantly.
  async function refresh(keepsHistory = false) {
    const head = current === undefined ? undefined : await get(key, {keys_only: true}, signal);
    const hasChanged = current === undefined || head?.modified !== current?.modified;
    if (hasChanged && keepsHistory && current !== undefined) {
      update(
        outcome,
        notice(
          'plain',
          'This key has changed since the history was read. ',
          h('button', {onclick: refreshNow}, 'Refresh'),
        ),
      );
    } else if (hasChanged) {
      current = await get(key, {}, signal);
      if (tab === 'history') fill(outcome);
      // Shows the metadata without waiting for the revisions' ages, to avoid a layout shift later.
      if (current === null || !summary.hasChildNodes()) update(summary, current && pairFacts(current));
      if (!isEditing) showCurrent();
      else fill(outcome, notice('warning', 'This key has changed while you were editing it. Your draft is kept.'));
    }
    const shown = current;
    update(summary, shown && pairFacts(shown, await ages([shown.created, shown.modified], signal)));
  }

  if (!revision) return poll(() => refresh(tab === 'history'), errors, signal);

  const back = h('a', {href: address('key', {key})}, 'Show the current value');
  fill(outcome, notice('plain', `This is the key as of revision ${revision}. `, back));
  const [old, now] = await persist(
    () => Promise.all([get(key, {revision}, signal), get(key, {}, signal)]),
    errors,
    signal,
  );
  if (old === null) return fill(content, empty('The key did not exist at this revision'));
  fill(
    content,
    showValue(old, old.modified !== now?.modified && restoreButton(old, revision, now, errors, () => go('key', {key}))),
  );
  fill(summary, pairFacts(old));
  fill(summary, pairFacts(old, await ages([old.created, old.modified], signal)));
}

export function newKeyView({root, parameters}) {
  const {prefix = ''} = parameters;
  const name = h('input.key', {required: true, spellcheck: 'false', autocomplete: 'off', value: showKey(prefix)});
  root.append(
    heading('New key'),
    editor({
      keyOf: () => parseKey(name.value),
      seen: null,
      fields: h('label', h('span', 'Key ', muted('\\xff stands for a byte, \\\\ for a backslash')), name),
      onClose: (key) => (key === null ? go('keys', {prefix}) : go('key', {key})),
    }),
  );
  name.focus();
  name.setSelectionRange(name.value.length, name.value.length);
}
