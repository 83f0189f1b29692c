// Shows the history of a key, compares two of its revisions, and restores one.

import {address, remember} from '../address.js';
import {currentRevision} from '../connection.js';
import {diffView} from '../diff.js';
import {fill, h} from '../dom.js';
import {confirmAndReplace} from '../editor.js';
import {age, parseRevision} from '../format.js';
import {earlierVersions, replayChanges} from '../key_history.js';
import {persist} from '../poll.js';
import {restartable} from '../scope.js';
import {ages, get} from '../store.js';
import {badge, empty, errorArea, muted, notice, numeric, problem, table, toast} from '../widgets.js';

const VERSIONS_PER_STEP = 25;

// Builds a button that restores the version `old`. `current` is the pair that the user sees, or null.
export function restoreButton(old, readRevision, current, errors, onRestored) {
  const restore = async () => {
    try {
      const {value} = await get(old.key, {revision: readRevision});
      const done = await confirmAndReplace({
        key: old.key,
        seen: current,
        value,
        title: `Go back to revision ${old.modified}?`,
        action: 'Restore',
        content: [h('p', 'The old value is written as a new revision.'), diffView(current?.value ?? '', value)],
        errors,
      });
      if (done) toast(`Restored the value of revision ${old.modified}.`);
      if (done) onRestored();
    } catch (error) {
      fill(errors, problem(error));
    }
  };
  return h('button.edit', {onclick: restore}, 'Restore');
}

// Returns a revision at which the value written at `revision` can be read. It picks the one just before the key's next
// change, because `revision` itself may have been compacted.
function readRevisionOf(changes, revision) {
  const i = changes.findIndex((change) => change.modified === revision);
  return i <= 0 ? revision : changes[i - 1].modified - 1n;
}

export async function historyTab({target, key, current, parameters, errors, onChanged, signal}) {
  const list = h('div');
  const comparison = h('div');
  const footer = h('div.toolbar');
  const problems = errorArea();
  const restartComparison = restartable(signal);
  const changes = current ? [current] : [];
  const chosen = {
    from: parameters.from && parseRevision(parameters.from),
    to: parameters.to && parseRevision(parameters.to),
  };
  fill(target, problems, h('div.split', h('div', list, footer), comparison));

  async function valueAt(revision, comparing) {
    if (revision === current?.modified) return current.value;
    return (await get(key, {revision: readRevisionOf(changes, revision)}, comparing))?.value ?? '';
  }

  async function compare() {
    const comparing = restartComparison();
    if (!chosen.from || !chosen.to) return;
    const title = h('h2', `From revision ${chosen.from} to ${chosen.to}`);
    try {
      const values = await Promise.all([chosen.from, chosen.to].map((revision) => valueAt(revision, comparing)));
      fill(comparison, title, diffView(...values));
    } catch (error) {
      if (!comparing.aborted) fill(comparison, title, problem(error));
    }
  }

  function radio(side, {modified}) {
    const onchange = () => {
      chosen[side] = modified;
      remember(chosen);
      compare();
    };
    return h('input', {
      type: 'radio',
      name: side,
      checked: chosen[side] === modified,
      'aria-label': `Compare ${side} revision ${modified}`,
      onchange,
    });
  }

  function changeRow(change, times) {
    const revision = readRevisionOf(changes, change.modified);
    const kind = change.deleted
      ? badge('problem', 'deleted')
      : change.version === 1n
        ? badge('ok', 'created')
        : `version ${change.version}`;
    const href = address('key', {key, revision: change === current ? undefined : revision});
    return [
      radio('from', change),
      radio('to', change),
      change.deleted ? change.modified : h('a', {href}, change.modified),
      kind,
      age(times[change.modified]),
      change === current
        ? muted('current')
        : !change.deleted && restoreButton(change, revision, current, problems, onChanged),
    ];
  }

  async function load(read) {
    fill(footer, muted('Reading the history…'));
    const {changes: found, compacted, more} = await persist(read, errors, signal);
    changes.push(...found);
    const times = await persist(
      () =>
        ages(
          changes.map(({modified}) => modified),
          signal,
        ),
      errors,
      signal,
    );
    chosen.to ||= changes[0]?.modified;
    chosen.from ||= changes[1]?.modified;
    fill(
      list,
      changes.length === 0
        ? empty('No history', 'The store has no change of this key.')
        : table(
            ['From', 'To', numeric('Revision'), 'Change', 'When', ''],
            changes.map((change) => changeRow(change, times)),
          ),
    );
    compare();
    return {compacted, more};
  }

  function offer(label, step) {
    const onclick = () => step().catch((error) => signal.aborted || fill(problems, problem(error)));
    fill(footer, h('button', {onclick}, label));
  }
  const sayCompacted = () => fill(footer, notice('plain', 'Older revisions have been compacted.'));

  async function replay() {
    const until =
      changes.length > 0 ? changes.at(-1).modified - 1n : await persist(() => currentRevision(signal), errors, signal);
    const {compacted, more} = await load(() => replayChanges(key, until, signal));
    if (more) offer('Show older changes', replay);
    else if (compacted) sayCompacted();
    else fill(footer, changes.length > 0 && muted('This is the whole history.'));
  }

  async function walk() {
    const {compacted} = await load(() => earlierVersions(changes.at(-1), VERSIONS_PER_STEP, signal));
    if (compacted) sayCompacted();
    else if (changes.at(-1).version > 1n) offer('Show older changes', walk);
    else offer('Look for changes before a deletion', replay);
  }

  await (current ? walk() : replay());
}
