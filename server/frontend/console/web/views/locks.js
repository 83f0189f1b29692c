// Shows the member's list of locks and elections: who holds each and since when, the fencing token, and the waiters.

import {address, remember} from '../address.js';
import {call} from '../api.js';
import {preview, showKey} from '../bytes.js';
import {h, update} from '../dom.js';
import {age, count, number, shellWord} from '../format.js';
import {poll} from '../poll.js';
import {restartable} from '../scope.js';
import {leases} from '../store.js';
import {badge, empty, errorArea, heading, keyLink, keyText, leaseLink, muted, numeric, searchBox, table, timeLeft} from '../widgets.js';

const PLACES_MAX = 500;
const NOTE_IN_LIST = 80;
const NOTE_MAX = 1024;
const TIMED_PLACES_MAX = 20;
// Only the locks of this protocol are ordinary keys on ordinary leases, which have pages of their own.
const OWN_PROTOCOL = 'etcd';

// The gateway leaves out the fields that are empty or zero.
function placeOf(wire) {
  const bytes = ['key', 'session', 'who', 'note', 'address'].map((name) => [name, atob(wire[name] ?? '')]);
  return {...wire, ...Object.fromEntries(bytes), lease: BigInt(wire.lease ?? 0)};
}

async function listLocks(request, signal) {
  const found = await call('keel/lock/list', {...request, serializable: true}, signal);
  const locks = (found.locks ?? []).map((wire) => ({
    ...wire,
    name: atob(wire.name ?? ''),
    holders: Number(wire.holders ?? 0),
    waiters: wire.waiters === undefined ? null : Number(wire.waiters),
    places: wire.places.map(placeOf),
  }));
  return {locks, total: Number(found.count ?? 0)};
}

const since = (bounds) => bounds && age({min: 0, ...bounds});
const sessionOf = (lock, place) => (lock.protocol === OWN_PROTOCOL ? leaseLink(place.lease) : h('span.id', preview(place.session)));

function occupant({who, note, breaking}, noteLength) {
  return [
    who !== '' && h('strong', h('bdi.output', preview(who))),
    note !== '' && h('div', h('bdi.output', preview(note, noteLength))),
    breaking && h('div', badge('warning', 'being broken')),
  ];
}

function lockRow(lock) {
  const {name, protocol, kind, holders, waiters} = lock;
  const first = lock.places.find(({holds}) => holds);
  return [
    h('a', {href: address('locks', {name: `${name}/`, protocol})}, keyText(name || '/')),
    protocol,
    kind,
    first
      ? [
          first.who === '' && first.note === '' && sessionOf(lock, first),
          occupant(first, NOTE_IN_LIST),
          holders > 1 && muted(` and ${holders - 1} more`),
        ]
      : muted('nobody'),
    first?.address || muted('–'),
    since(first?.acquired),
    first?.token,
    waiters > 0 ? badge('warning', number(waiters)) : muted(waiters === null ? '–' : '0'),
  ];
}

function listView(root, parameters, signal) {
  const errors = errorArea();
  const content = h('div');
  const restart = restartable(signal);
  const show = (text) => {
    const polling = restart();
    remember({search: text});
    poll(
      async () => {
        const {locks, total} = await listLocks({text: btoa(text), places_limit: 1}, polling);
        update(
          content,
          locks.length === 0
            ? empty(
                text ? 'No lock has such a name' : 'Nobody holds a lock',
                'Locks and elections appear here while a client takes part in them.',
              )
            : table(['Name', 'Protocol', 'Kind', 'Holder', 'Address', 'Acquired', numeric('Token'), numeric('Waiting')], locks.map(lockRow)),
          total > locks.length && h('p.muted', `These are the first ${locks.length} of ${number(total)}; filter to see others.`),
        );
      },
      errors,
      polling,
    );
  };
  root.append(
    heading('Locks and elections'),
    h('div.toolbar', searchBox('Filter by name', parameters.search ?? '', show)),
    errors,
    content,
  );
  show(parameters.search ?? '');
}

function placeRows(lock, timed) {
  let position = 0;
  return lock.places.map((place) => {
    const {key, role, holds} = place;
    const lease = timed.find(({id}) => id === place.lease);
    const waitsAs = ['reader', 'writer', 'other key'].includes(role) ? ` (${role})` : '';
    const shortKey = (key.startsWith(`${lock.name}/`) && key.slice(lock.name.length + 1)) || key;
    return [
      holds ? badge(role === 'other key' ? 'warning' : 'ok', role) : `waits, no. ${++position}${waitsAs}`,
      [lock.protocol === OWN_PROTOCOL ? keyLink(key, shortKey) : keyText(shortKey), h('div', occupant(place, NOTE_MAX))],
      since(place.requested),
      since(place.acquired),
      place.token,
      [sessionOf(lock, place), h('div', place.address)],
      lease && timeLeft(lease),
    ];
  });
}

function queueView(root, name, protocol, signal) {
  const errors = errorArea();
  const content = h('div');
  root.append(
    heading(
      [h('a.root', {href: address('locks')}, 'Locks'), keyText(name)],
      protocol === OWN_PROTOCOL && h('a.button', {href: address('live', {prefix: `${name}/`})}, 'Watch changes'),
    ),
    errors,
    content,
  );
  poll(
    async () => {
      const [lock] = (await listLocks({name: btoa(name), protocol, places_limit: PLACES_MAX}, signal)).locks;
      if (!lock) return update(content, empty('Nobody holds this lock', 'Nobody waits for it either, or you may not read it.'));
      const unread = lock.holders + lock.waiters - lock.places.length;
      const command = `keelctl locks break --protocol ${lock.protocol} ${shellWord(showKey(name))}`;
      const show = (timed) =>
        update(
          content,
          h('h2', lock.kind.replace(/^./, (letter) => letter.toUpperCase())),
          table(['Place', 'Key and client', 'Requested', 'Acquired', numeric('Token'), 'Session and address', 'Time left'], placeRows(lock, timed)),
          unread > 0 && h('p.muted', `${count(unread, 'further key')} not shown.`),
          h('p.muted', 'To take it from its holder safely, run ', h('code', command)),
        );
      // Shows the queue before asking for the leases' TTLs, because that needs a leader and there may be none.
      if (content.querySelector('table') === null) show([]);
      const ids = new Set(lock.places.slice(0, TIMED_PLACES_MAX).map(({lease}) => lease));
      show(await leases([...ids].filter(Boolean), {keys: false}, signal));
    },
    errors,
    signal,
  );
}

export function locksView({root, parameters, signal}) {
  if (parameters.name === undefined) listView(root, parameters, signal);
  else queueView(root, parameters.name.replace(/\/$/, ''), parameters.protocol ?? OWN_PROTOCOL, signal);
}
