// Changes below a prefix as they happen.

import {address, go} from '../address.js';
import {needsSignIn} from '../api.js';
import {parseKey, showKey} from '../bytes.js';
import {currentRevision} from '../connection.js';
import {fill, h, update} from '../dom.js';
import {clockTime, count, parseRevision} from '../format.js';
import {persist, sleep, whileHidden} from '../poll.js';
import {readable} from '../rights.js';
import {restartable} from '../scope.js';
import {valueSummary} from '../value_view.js';
import {CompactedError, watch} from '../watch.js';
import {badge, empty, errorArea, heading, keyLink, muted, numeric, problem, table} from '../widgets.js';

const ROWS_MAX = 500;
const RETRY_MS = 1000;
// The view skips changes beyond these limits per WINDOW_MS. Nobody could read that many, and they load the member.
const WINDOW_MS = 5000;
const WINDOW_CHANGES_MAX = 250;
const WINDOW_BYTES_MAX = 2e6;

function changeRow(change, isReplayed) {
  const kind = change.deleted
    ? badge('problem', 'deleted')
    : change.version === 1n
      ? badge('ok', 'created')
      : badge('plain', 'changed');
  return h(
    'tr',
    h('td.muted', isReplayed ? 'earlier' : clockTime(new Date())),
    h(
      'td.numeric',
      {'data-label': 'Revision'},
      change.deleted
        ? change.modified
        : h('a', {href: address('key', {key: change.key, revision: change.modified})}, change.modified),
    ),
    h('td', {'data-label': 'Change'}, kind),
    h('td', {'data-label': 'Key'}, keyLink(change.key)),
    h('td.key.muted', {'data-label': 'Value'}, valueSummary(change.value)),
  );
}

// Watches `prefix` across lost connections, compactions and bursts. Adds a note wherever it skips changes.
class Feed {
  #prefix;
  #ui;
  #next; // The first revision that may not have been shown; undefined before the first connection.
  #shown = new Map(); // Maps the start of each span to its last revision that was shown.

  // `ui` is {add(rows), state(badge), errors}.
  constructor(prefix, start, ui) {
    this.#prefix = prefix;
    this.#next = start;
    this.#ui = ui;
  }

  async run(signal) {
    const {errors, state} = this.#ui;
    while (!signal.aborted) {
      try {
        await whileHidden();
        await this.#follow(signal);
        state(badge('warning', 'sampling'));
        await sleep(WINDOW_MS, signal);
        await this.#skipToPresent(signal);
      } catch (error) {
        if (signal.aborted) return;
        if (error instanceof CompactedError) {
          this.#note(error.message);
          this.#next = error.revision;
        } else if (error.isTransient || needsSignIn(error.message)) {
          state(badge('problem', 'reconnecting'));
          await sleep(RETRY_MS, signal);
        } else {
          state(badge('problem', 'stopped'));
          return fill(errors, problem(error));
        }
      }
    }
  }

  // Watches and shows changes. Resolves when they arrive faster than the WINDOW_* rate limits allow.
  async #follow(signal) {
    const present = await currentRevision(signal);
    const spans = await readable(this.#prefix, signal);
    if (spans.length === 0) throw new Error('You may not read any key with this prefix.');
    this.#next ??= present + 1n;
    let recent = {began: -Infinity};
    const onChanges = (changes, index) => {
      const {start} = spans[index];
      const unseen = changes.filter(({modified}) => modified > (this.#shown.get(start) ?? 0n));
      if (unseen.length === 0) return false;
      // Cuts the list at about WINDOW_CHANGES_MAX changes, without splitting a revision.
      const last = (unseen[WINDOW_CHANGES_MAX] ?? unseen.at(-1)).modified;
      const fresh = unseen.filter(({modified}) => modified <= last);
      this.#shown.set(start, last);
      // The watchers advance independently, so a reconnect must resume from the slowest watcher's revision.
      this.#next = spans
        .map((span) => (this.#shown.get(span.start) ?? 0n) + 1n)
        .map((revision) => (revision > this.#next ? revision : this.#next))
        .reduce((a, b) => (a < b ? a : b));
      this.#ui.add(fresh.slice(0, ROWS_MAX).map((change) => changeRow(change, change.modified <= present)));
      if (fresh.length > ROWS_MAX)
        this.#note(`Revision ${last} has ${count(fresh.length - ROWS_MAX, 'further change')}.`);
      if (performance.now() - recent.began > WINDOW_MS) recent = {began: performance.now(), changes: 0, bytes: 0};
      recent.changes += fresh.length;
      recent.bytes += fresh.reduce((sum, {value}) => sum + value.length, 0);
      return recent.changes > WINDOW_CHANGES_MAX || recent.bytes > WINDOW_BYTES_MAX;
    };
    await watch({spans, start: this.#next, onOpen: () => this.#ui.state(badge('ok', 'watching')), onChanges, signal});
  }

  async #skipToPresent(signal) {
    const present = await persist(() => currentRevision(signal), this.#ui.errors, signal);
    if (this.#next === undefined || present < this.#next) return;
    this.#note(
      `Too many changes to follow: revisions ${this.#next} to ${present} are left out. `,
      h('a', {href: address('live', {prefix: this.#prefix, from: this.#next})}, 'Show them'),
    );
    this.#next = present + 1n;
  }

  #note(...text) {
    this.#ui.add([h('tr.note', h('td', {colspan: 5}, text))]);
  }
}

export function liveView({root, parameters, signal}) {
  const {prefix = '', from} = parameters;
  const errors = errorArea();
  const state = h('span', {role: 'status'}, muted('connecting'));
  const listing = table(
    ['Seen', numeric('Revision'), 'Change', 'Key', 'Value'],
    [
      h(
        'tr.waiting',
        h('td', {colspan: 5}, empty('No changes yet', 'They appear here as they happen, the newest first.')),
      ),
    ],
  );
  const body = listing.querySelector('tbody');
  const add = (rows) => {
    body.querySelector('.waiting')?.remove();
    body.prepend(...rows.reverse());
    while (body.children.length > ROWS_MAX + 1) body.lastChild.remove();
  };
  const feed = new Feed(prefix, from && parseRevision(from), {add, errors, state: (shown) => update(state, shown)});
  const restart = restartable(signal);
  let isPaused = false;
  const togglePause = ({target}) => {
    const running = restart();
    isPaused = !isPaused;
    fill(target, isPaused ? 'Resume' : 'Pause');
    if (isPaused) fill(state, badge('plain', 'paused'));
    else feed.run(running);
  };
  const prefixInput = h('input.search', {
    placeholder: 'Prefix, or nothing for all keys',
    'aria-label': 'Prefix',
    spellcheck: 'false',
    value: showKey(prefix),
  });
  const fromInput = h('input.short', {
    placeholder: 'From revision',
    'aria-label': 'From revision',
    inputmode: 'numeric',
    pattern: '[1-9][0-9]*',
    value: from,
  });
  const onsubmit = (event) => {
    event.preventDefault();
    go('live', {prefix: parseKey(prefixInput.value), from: fromInput.value});
  };
  root.append(
    heading('Live changes', state, h('button', {onclick: togglePause}, 'Pause')),
    h('form.toolbar', {onsubmit}, prefixInput, fromInput, h('button', 'Watch')),
    errors,
    listing,
  );
  feed.run(restart());
}
