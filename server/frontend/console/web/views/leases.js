// Leases with the time that they have left, and their keys.

import {address, go, remember} from '../address.js';
import {call} from '../api.js';
import {fill, h, update} from '../dom.js';
import {count, leaseHex, number, parseLease} from '../format.js';
import {poll} from '../poll.js';
import {leasedKeys} from '../rights.js';
import {restartable} from '../scope.js';
import {lease, leaseIds, leases} from '../store.js';
import {
  confirmAction,
  empty,
  errorArea,
  facts,
  heading,
  keyLink,
  leaseLink,
  muted,
  searchBox,
  table,
  timeLeft,
  toast,
  writeProblem,
} from '../widgets.js';

const PAGE = 25;
const KEYS_IN_LIST = 3;
const KEYS_MAX = 1000;

async function visibleLeases(signal) {
  try {
    return {ids: await leaseIds(signal)};
  } catch (error) {
    if (!error.isDenied) throw error;
    const {pairs, note} = await leasedKeys(signal);
    return {ids: [...new Set(pairs.map((pair) => pair.lease))], note};
  }
}

function keyList(keys, limit) {
  if (keys === null) return muted('Some are keys that you may not read.');
  if (keys.length === 0) return muted('none');
  return h(
    'ul.plain',
    keys.slice(0, limit).map((key) => h('li', keyLink(key))),
    keys.length > limit && h('li.muted', `and ${number(keys.length - limit)} more`),
  );
}

export function leasesView({root, parameters, signal}) {
  const errors = errorArea();
  const content = h('div');
  const status = h('div.status');
  const restart = restartable(signal);
  const show = (text, wantedPage) => {
    const polling = restart();
    poll(
      async () => {
        const {ids, note} = await visibleLeases(polling);
        // Filters the leases and sorts them by id. The store's order, by expiry, changes with every renewal.
        const wanted = text.toLowerCase().replace(/^0+/, '');
        const matching = ids.filter((id) => leaseHex(id).includes(wanted)).sort((a, b) => (a < b ? -1 : 1));
        const pageCount = Math.max(1, Math.ceil(matching.length / PAGE));
        const page = Math.min(wantedPage, pageCount);
        const shown = await leases(matching.slice((page - 1) * PAGE, page * PAGE), {keys: true}, polling);
        const pageLink = (label, to) =>
          to >= 1 && to <= pageCount && h('a.button', {href: address('leases', {search: text, page: to})}, label);
        update(status, count(matching.length, 'lease'));
        update(
          content,
          shown.length === 0
            ? empty('No leases', 'A lease deletes its keys when its client stops renewing it.')
            : table(
                ['Lease', 'Time left', 'Keys'],
                shown.map((each) => [leaseLink(each.id), timeLeft(each), keyList(each.keys, KEYS_IN_LIST)]),
              ),
          pageCount > 1 &&
            h(
              'div.toolbar',
              pageLink('Previous', page - 1),
              muted(`Page ${page} of ${pageCount}`),
              pageLink('Next', page + 1),
            ),
          note && h('p.muted', note),
        );
      },
      errors,
      polling,
    );
  };
  const filter = (text) => {
    remember({search: text, page: ''});
    show(text, 1);
  };
  root.append(
    heading('Leases'),
    h('div.toolbar', searchBox('Filter by id', parameters.search ?? '', filter), status),
    errors,
    content,
  );
  show(parameters.search ?? '', Math.max(1, parseInt(parameters.page, 10) || 1));
}

export function leaseView({root, parameters, signal}) {
  const id = parseLease(parameters.id ?? '');
  const errors = errorArea();
  const outcome = errorArea();
  const content = h('div');
  const revoke = async () => {
    const warning = h('p', 'All keys of the lease are deleted. A client that holds a lock through it loses that lock.');
    if (!(await confirmAction('Revoke this lease?', warning, 'Revoke'))) return;
    try {
      await call('lease/revoke', {ID: id});
      toast('Revoked.');
      go('leases');
    } catch (error) {
      fill(outcome, writeProblem(error));
    }
  };
  root.append(
    heading(
      [h('a.root', {href: address('leases')}, 'Leases'), h('span.key', leaseHex(id))],
      h('button.edit', {onclick: revoke}, 'Revoke'),
    ),
    errors,
    outcome,
    content,
  );
  return poll(
    async () => {
      const found = await lease(id, {keys: true}, signal);
      update(
        content,
        found === null
          ? empty('There is no such lease', 'It may have expired or been revoked.')
          : [
              h(
                'div.card',
                facts([
                  ['Time left', timeLeft(found)],
                  ['Keys', found.keys ? number(found.keys.length) : '–'],
                  ['Decimal id', id],
                ]),
              ),
              h('h2', 'Keys'),
              h('div.card', keyList(found.keys, KEYS_MAX)),
            ],
      );
    },
    errors,
    signal,
  );
}
