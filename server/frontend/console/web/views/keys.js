// The tree of keys below a prefix, and the search in it.

import {address, remember} from '../address.js';
import {preview} from '../bytes.js';
import {fill, h} from '../dom.js';
import {deleteFolder, exportFolder} from '../folder_actions.js';
import {count, number} from '../format.js';
import {FolderReader, folderSizes, lowerCase, searchKeys, searchValues} from '../key_listing.js';
import {persist} from '../poll.js';
import {readable} from '../rights.js';
import {restartable} from '../scope.js';
import {countKeys} from '../store.js';
import {followArrowKeys} from '../tree_keys.js';
import {
  breadcrumbs,
  empty,
  errorArea,
  heading,
  keyLink,
  keyText,
  leaseLink,
  muted,
  numeric,
  problem,
  searchBox,
  table,
} from '../widgets.js';

const ROWS_PER_STEP = 100;
const COLUMNS = ['Name', numeric('Keys'), numeric('Version'), numeric('Revision'), 'Lease'];

function row(depth, name, cells) {
  const first = h('td.name', name);
  first.style.setProperty('--depth', depth);
  return h('tr', {'data-depth': depth}, first, cells);
}

function pairRow(pair, depth, name) {
  return row(depth, h('div.entry.leaf', name), [
    h('td'),
    h('td.numeric', {'data-label': 'Version'}, pair.version),
    h('td.numeric', {'data-label': 'Revision'}, pair.modified),
    h('td', {'data-label': 'Lease'}, pair.lease !== 0n && leaseLink(pair.lease)),
  ]);
}

// Runs `work` and shows its failure, unless the work has been abandoned.
async function reporting(work, {errors, signal}) {
  try {
    await work();
  } catch (error) {
    if (!signal.aborted) fill(errors, problem(error));
  }
}

function folderRow(folder, parent, depth, context) {
  const restart = restartable(context.signal);
  const toggle = h('button.disclosure', {'aria-expanded': 'false', 'aria-label': 'Show the contents here'});
  const link = h('a', {href: address('keys', {prefix: folder})}, keyText(folder.slice(parent.length)));
  const element = row(depth, h('div.entry.folder', toggle, link), [
    h('td.numeric', {'data-label': 'Keys'}),
    h('td', {colspan: 3}),
  ]);
  toggle.addEventListener('click', () => {
    const signal = restart();
    const opens = toggle.getAttribute('aria-expanded') === 'false';
    toggle.setAttribute('aria-expanded', String(opens));
    while (Number(element.nextSibling?.dataset.depth) > depth) element.nextSibling.remove();
    if (opens) listFolder(folder, depth + 1, (last) => element.after(last), {...context, signal});
  });
  return element;
}

// Lists a folder's entries above a "Show more" row. place(row) must insert that row into the table.
function listFolder(prefix, depth, place, context) {
  const {errors, signal} = context;
  const reader = new FolderReader(prefix);
  const button = h('button', {onclick: () => reporting(load, context)}, 'Show more');
  const last = row(depth, h('div.entry', button), h('td', {colspan: 4}));
  let total = 0;

  async function load() {
    const folders = new Map();
    const hadFocus = document.activeElement === button;
    const added = [];
    fill(last.firstChild.firstChild, muted('Loading…'));
    while (added.length < ROWS_PER_STEP && !reader.isDone) {
      const entries = await persist(() => reader.next(signal), errors, signal);
      signal.throwIfAborted();
      for (const {pair, folder} of entries) {
        // A key that ends with "/" is listed inside the folder of the same name.
        const element = folder
          ? folderRow(folder, prefix, depth, context)
          : pairRow(pair, depth, keyLink(pair.key, pair.key.slice(prefix.length) || pair.key));
        if (folder) folders.set(folder, element);
        last.before(element);
        added.push(element);
      }
    }
    total += added.length;
    if (hadFocus) added[0]?.querySelector('a').focus();
    if (!reader.isDone) fill(last.firstChild.firstChild, button);
    else if (total > 0) last.remove();
    else fill(last, h('td', {colspan: 5}, empty('No keys here', 'There are none with this prefix that you may read.')));
    // If the only entry is a folder, it opens by itself.
    if (total === 1 && folders.size === 1) added[0].querySelector('.disclosure').click();
    const sizes = await persist(() => folderSizes([...folders.keys()], signal), errors, signal);
    [...folders.values()].forEach((element, i) => fill(element.children[1], number(sizes[i])));
  }

  place(last);
  reporting(load, context);
}

function matchRow(pair, prefix, text, inValues) {
  const name = pair.key.slice(prefix.length) || pair.key;
  if (inValues) {
    const start = Math.max(0, lowerCase(pair.value).indexOf(lowerCase(text)) - 30);
    return pairRow(
      pair,
      0,
      h('div', keyLink(pair.key, name), h('div.muted.key', start > 0 && '…', preview(pair.value.slice(start), 120))),
    );
  }
  const at = lowerCase(name).indexOf(lowerCase(text));
  return pairRow(
    pair,
    0,
    h(
      'a',
      {href: address('key', {key: pair.key})},
      keyText(name.slice(0, at)),
      h('mark', keyText(name.slice(at, at + text.length))),
      keyText(name.slice(at + text.length)),
    ),
  );
}

// Shows matches as they are found, and pauses after a screenful or when the person stops the search.
async function search(body, status, {prefix, text, inValues}, context) {
  const {errors, signal} = context;
  const spans = await persist(() => readable(prefix, signal), errors, signal);
  const total = await persist(() => countKeys(spans, signal), errors, signal);
  const steps = inValues ? searchValues(spans, text, signal) : searchKeys(spans, text, prefix.length, signal);
  const progress = h('progress', {max: total || 1, value: 0, 'aria-label': 'Keys searched'});
  const tally = h('span');
  let [examined, matches, isStopped, resume] = [0, 0, false, null];
  const button = h('button', {onclick: () => (resume ? resume() : (isStopped = true))}, 'Stop');
  const found = () => `${number(matches)} ${matches === 1 ? 'match' : 'matches'}`;
  fill(status, tally, progress, button);
  let pauseAt = ROWS_PER_STEP;
  for await (const step of steps) {
    signal.throwIfAborted();
    body.append(...step.pairs.map((pair) => matchRow(pair, prefix, text, inValues)));
    examined += step.examined;
    matches += step.pairs.length;
    progress.value = examined;
    fill(tally, `${found()} in ${number(examined)} of ${count(total, 'key')}`);
    if ((isStopped || matches >= pauseAt) && examined < total) {
      fill(button, 'Continue');
      await new Promise((resolve) => (resume = resolve));
      [isStopped, resume, pauseAt] = [false, null, matches + ROWS_PER_STEP];
      fill(button, 'Stop');
    }
  }
  fill(status, `${found()} in ${count(examined, 'key')}`);
}

export function keysView({root, parameters, signal}) {
  const {prefix = ''} = parameters;
  let text = parameters.search ?? '';
  const restart = restartable(signal);
  const errors = errorArea();
  const status = h('div.status', {role: 'status'});
  const listing = table(COLUMNS, []);
  const body = listing.querySelector('tbody');
  const values = h('input', {type: 'checkbox', checked: parameters.in === 'values', onchange: () => show()});

  function show() {
    const context = {errors, signal: restart()};
    remember({search: text, in: values.checked ? 'values' : ''});
    [body, status, errors].forEach((element) => fill(element));
    if (text !== '')
      return reporting(() => search(body, status, {prefix, text, inValues: values.checked}, context), context);
    listFolder(prefix, 0, (last) => body.append(last), context);
    reporting(async () => {
      const [size] = await persist(() => folderSizes([prefix], context.signal), errors, context.signal);
      fill(status, count(size, 'key'));
    }, context);
  }

  const box = searchBox(prefix ? 'Search in this folder' : 'Search all keys', text, (typed) => {
    text = typed;
    show();
  });
  const outcome = errorArea();
  const action = (work) => ({
    async onclick({target}) {
      target.disabled = true;
      await reporting(work, {errors: outcome, signal});
      target.disabled = false;
    },
  });
  listing.classList.add('tree');
  followArrowKeys(listing, signal);
  root.append(
    heading(
      breadcrumbs(prefix),
      h('a.button', {href: address('live', {prefix})}, 'Watch changes'),
      h(
        'button',
        action(() => exportFolder(prefix, outcome, signal)),
        'Export',
      ),
      prefix !== '' && [
        h('a.button.edit', {href: address('undo', {prefix})}, 'Undo changes'),
        h(
          'button.edit',
          action(() => deleteFolder(prefix, outcome, show, signal)),
          'Delete folder',
        ),
      ],
      h('a.button.primary.edit', {href: address('new-key', {prefix})}, 'New key'),
    ),
    h('div.toolbar', box, h('label.check', values, 'in values'), status),
    errors,
    outcome,
    listing,
  );
  show();
}
