// Small parts that several views show.

import {address} from './address.js';
import {parseKey, showKey} from './bytes.js';
import {fill, h} from './dom.js';
import {duration, leaseHex} from './format.js';

const KEY_SHOWN_MAX = 300;
const TYPING_PAUSE_MS = 150;
const TOAST_MS = 5000;

const EXPLANATIONS = [
  [/permission denied/, 'Your roles do not allow this.'],
  [/required revision has been compacted/, 'That revision has been compacted: the store no longer has it.'],
  [/future revision/, 'That revision does not exist yet.'],
  [/no leader|request timed out|deadline exceeded/, 'The cluster did not answer in time; it may have no leader.'],
  [/database space exceeded/, 'The cluster is out of space and refuses writes.'],
  [/too large|larger than max/, 'This is larger than the store accepts.'],
  [/authentication failed/, 'The user name or the password is wrong.'],
];

// `tone` is 'ok', 'warning', 'problem', 'accent' or 'plain'.
export const badge = (tone, text) => h(`span.badge.${tone}`, text);
export const notice = (tone, ...children) => h(`div.notice.${tone}`, children);
export const muted = (...children) => h('span.muted', children);
export const empty = (title, ...hint) => h('div.empty', h('strong', title), hint.length > 0 && h('p', hint));
export const errorArea = () => h('div.errors', {role: 'alert'});

export function problem(error, advice) {
  const explanation = EXPLANATIONS.find(([pattern]) => pattern.test(error.message))?.[1];
  return notice(
    'problem',
    explanation ?? error.message.replace(/\.?$/, '.'),
    advice && ` ${advice}`,
    explanation && h('code.cause', error.message),
  );
}

// Explains a failed write. An error with `advice` knows better what has been changed.
export function writeProblem(error) {
  const outcome = error.isTransient
    ? 'The change may or may not have been made; look before you repeat it.'
    : 'Nothing was changed.';
  return problem(error, error.advice ?? outcome);
}

export function heading(title, ...actions) {
  return h('div.heading', h('h1', title), h('div.actions', actions));
}

// A column is a title, or {title, numeric}. A row is an array of cells, or a <tr>.
// On a narrow screen each row becomes a card, in which a cell is labelled with its column's title.
export function table(columns, rows) {
  const align = (column) => (column.numeric ? '.numeric' : '');
  const title = (column) => column.title ?? column;
  const cell = (content, i) => h(`td${align(columns[i])}`, {'data-label': title(columns[i])}, h('div', [content]));
  const head = columns.map((column) => h(`th${align(column)}`, {scope: 'col'}, title(column)));
  const body = rows.map((row) => (Array.isArray(row) ? h('tr', row.map(cell)) : row));
  return h('div.table', h('table', h('thead', h('tr', head)), h('tbody', body)));
}

export const numeric = (title) => ({title, numeric: true});

export function facts(entries) {
  return h(
    'dl.facts',
    entries.map(([name, value]) => h('div', h('dt', name), h('dd', [value]))),
  );
}

// Builds a tab bar. Each entry is [label, href, isCurrent].
export function tabs(label, entries) {
  return h(
    'nav.tabs',
    {'aria-label': label},
    entries.map(([text, href, isCurrent]) => h('a', {href, 'aria-current': isCurrent && 'page'}, text)),
  );
}

export function keyText(key) {
  return h('bdi.key', showKey(key.slice(0, KEY_SHOWN_MAX)), key.length > KEY_SHOWN_MAX && '…');
}

export const keyLink = (key, shown = key) => h('a', {href: address('key', {key})}, keyText(shown));

export function leaseLink(id) {
  return id === 0n ? muted('–') : h('a.id', {href: address('lease', {id: leaseHex(id)})}, leaseHex(id));
}

export function timeLeft(lease) {
  return h(
    'span.gauge',
    h('progress', {max: lease.granted, value: lease.left, 'aria-hidden': 'true'}),
    `${duration(lease.left)} of ${duration(lease.granted)}`,
  );
}

// Links to each folder above `path`.
export function breadcrumbs(path) {
  let prefix = '';
  const parts = (path.match(/[^/]*\/|[^/]+/g) ?? []).map((part) => {
    prefix += part;
    return prefix === path ? keyText(part) : h('a', {href: address('keys', {prefix})}, keyText(part));
  });
  return path === '' ? 'Keys' : [h('a.root', {href: address('keys')}, 'Keys'), parts];
}

// Builds a search box that calls onChange(bytes) when typing pauses. Pressing "/" focuses it.
export function searchBox(label, bytes, onChange) {
  let timer;
  const input = h('input.search', {
    type: 'search',
    placeholder: label,
    'aria-label': label,
    'aria-keyshortcuts': '/',
    spellcheck: 'false',
    autocomplete: 'off',
    value: showKey(bytes),
    oninput() {
      clearTimeout(timer);
      timer = setTimeout(() => input.isConnected && onChange(parseKey(input.value)), TYPING_PAUSE_MS);
    },
  });
  return input;
}

let toastTimer;

export function toast(text) {
  const element = document.getElementById('toast');
  fill(element, h('div', text));
  clearTimeout(toastTimer);
  toastTimer = setTimeout(() => fill(element), TOAST_MS);
}

export function inform(title, content) {
  const close = h('button', {autofocus: true, onclick: () => dialog.close()}, 'Close');
  const dialog = h(
    'dialog.wide',
    {'aria-label': title, onclose: () => dialog.remove()},
    h('h2', title),
    content,
    h('div.actions', close),
  );
  document.body.append(dialog);
  dialog.showModal();
}

// Builds a field that keeps `button` disabled until it holds `text`.
export function typedProof(text, button) {
  button.disabled = true;
  const oninput = ({target}) => (button.disabled = target.value !== text);
  const input = h('input.key', {
    name: 'confirmation',
    autofocus: true,
    autocomplete: 'off',
    autocapitalize: 'off',
    oninput,
  });
  return h('label', h('span', 'Type ', h('code.key', text), ' to confirm'), input);
}

// Shows a confirmation dialog. Resolves to true if the user chose `action`. With `typed`, the user must first type that
// text.
export function confirmAction(title, content, action, {typed, cancel = 'Cancel'} = {}) {
  return new Promise((resolve) => {
    const choose = (value) => () => dialog.close(value);
    const proceed = h('button.danger', {onclick: choose('yes')}, action);
    const dialog = h(
      'dialog.wide',
      {'aria-label': title},
      h('h2', title),
      content,
      typed !== undefined && typedProof(typed, proceed),
      h('div.actions', h('button', {autofocus: true, onclick: choose('')}, cancel), proceed),
    );
    dialog.addEventListener('close', () => {
      dialog.remove();
      resolve(dialog.returnValue === 'yes');
    });
    document.body.append(dialog);
    dialog.showModal();
  });
}
