// Shows locks and elections: who holds each and since when, the fencing token, and the waiters.

import {address, remember} from '../address.js';
import {ask} from '../api.js';
import {fromText, preview} from '../bytes.js';
import {h, update} from '../dom.js';
import {age, count, number} from '../format.js';
import {HoldingTimes} from '../holding_times.js';
import {lowerCase} from '../key_listing.js';
import {holderOf, placeOf, queueOf} from '../lock_recipes.js';
import {poll} from '../poll.js';
import {leasedKeys, readable} from '../rights.js';
import {restartable} from '../scope.js';
import {prefixSpan} from '../spans.js';
import {ages, leases, ranges} from '../store.js';
import {
  badge,
  empty,
  errorArea,
  heading,
  keyLink,
  keyText,
  leaseLink,
  muted,
  numeric,
  searchBox,
  table,
  timeLeft,
} from '../widgets.js';

const LOCKS_MAX = 100;
const PLACES_IN_LIST = 20;
const PLACES_MAX = 500;
const NOTE_IN_LIST = 80;
const NOTE_MAX = 1024;
const TIMED_PLACES_MAX = 20;

// Scans leased keys for locks whose names contain `text`. Returns {names, total, note}.
async function findLocks(text, signal) {
  let places;
  let total = 0;
  let note;
  try {
    const found = await ask('lock-leases', {text}, signal);
    const holders = await leases(found.leases.map(BigInt), {keys: true}, signal);
    places = holders.flatMap(({id, keys}) => (keys ?? []).map((key) => placeOf(key, id)));
    total = found.names;
  } catch (error) {
    if (!error.isDenied) throw error;
    const found = await leasedKeys(signal);
    places = found.pairs.map((pair) => placeOf(pair.key, pair.lease));
    note = found.note;
  }
  const all = [...new Set(places.filter(Boolean).map(({name}) => name))]
    .filter((name) => lowerCase(name).includes(lowerCase(text)))
    .sort();
  return {names: all.slice(0, LOCKS_MAX), total: Math.max(total, all.length), note};
}

// Reads each lock's queue. Returns [{name, kind, places, revision, unread}]; `unread` counts the keys beyond `limit`.
async function readQueues(names, limit, signal) {
  const results = await ranges(
    names.map((name) => prefixSpan(`${name}/`)),
    {sort_target: 'CREATE', sort_order: 'ASCEND', limit},
    signal,
  );
  return results.flatMap(({pairs, count: keys, revision}, i) => {
    const queue = queueOf(names[i], pairs);
    return queue ? [{name: names[i], ...queue, revision, unread: keys - pairs.length}] : [];
  });
}

// Keeps the locks whose whole queue the user may read. A partial queue does not show who holds the lock.
async function whollyReadable(names, signal) {
  const kept = [];
  for (const name of names) {
    const [span] = await readable(`${name}/`, signal);
    const whole = prefixSpan(`${name}/`);
    if (span?.start === whole.start && span.end === whole.end) kept.push(name);
  }
  return kept;
}

// Shows who has a place in a lock, or a candidate's proposal.
function occupant(value, noteLength) {
  const holder = holderOf(value);
  if (holder === null) return h('bdi.key', preview(value, 60));
  const {host, pid, program, user, note} = holder;
  const shown = (text, length) => h('bdi.output', preview(fromText(text), length));
  return [
    h('strong', shown([user, host].filter(Boolean).join('@'))),
    ' ',
    muted(shown(`${program}${pid && `[${pid}]`}`)),
    note !== '' && h('div', shown(note, noteLength)),
  ];
}

function lockRow({name, kind, places, unread}, since) {
  const holders = places.filter(({holds}) => holds);
  const first = holders[0]?.pair;
  const waiting = places.length - holders.length + unread;
  return [
    h('a', {href: address('locks', {name: `${name}/`})}, keyText(name || '/')),
    kind,
    first
      ? [
          first.value === '' ? leaseLink(first.lease) : occupant(first.value, NOTE_IN_LIST),
          holders.length > 1 && muted(` and ${holders.length - 1} more`),
        ]
      : muted('nobody'),
    first && since.get(first.key),
    first?.created,
    waiting > 0 ? badge('warning', number(waiting)) : muted('0'),
  ];
}

function listView(root, parameters, signal) {
  const errors = errorArea();
  const content = h('div');
  const holding = new HoldingTimes();
  const restart = restartable(signal);
  const show = (text) => {
    const polling = restart();
    remember({search: text});
    poll(
      async () => {
        const {names, total, note} = await findLocks(text, polling);
        const queues = await readQueues(await whollyReadable(names, polling), PLACES_IN_LIST, polling);
        const since = await holding.describe(queues, 1, polling);
        update(
          content,
          queues.length === 0
            ? empty(
                text ? 'No lock has such a name' : 'Nobody holds a lock',
                'Locks and elections appear here while a client takes part in them.',
              )
            : table(
                ['Name', 'Kind', 'Holder', 'Acquired', numeric('Token'), numeric('Waiting')],
                queues.map((queue) => lockRow(queue, since)),
              ),
          total > names.length &&
            h('p.muted', `These are the first ${names.length} of ${number(total)}; filter to see others.`),
          note && h('p.muted', note),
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

function queueView(root, name, signal) {
  const errors = errorArea();
  const content = h('div');
  const holding = new HoldingTimes();
  root.append(
    heading(
      [h('a.root', {href: address('locks')}, 'Locks'), keyText(name)],
      h('a.button', {href: address('live', {prefix: `${name}/`})}, 'Watch changes'),
    ),
    errors,
    content,
  );
  poll(
    async () => {
      const [queue] = await readQueues([name], PLACES_MAX, signal);
      if (!queue) return update(content, empty('Nobody holds this lock', 'Nobody waits for it either.'));
      const times = await ages(
        queue.places.map(({pair}) => pair.created),
        signal,
      );
      const since = await holding.describe([queue], TIMED_PLACES_MAX, signal);
      const show = (timed) => {
        let position = 0;
        const rows = queue.places.map(({pair, role, holds}) => {
          const lease = timed.find(({id}) => id === pair.lease);
          const waitsAs = ['reader', 'writer', 'other key'].includes(role) ? ` (${role})` : '';
          return [
            holds ? badge(role === 'other key' ? 'warning' : 'ok', role) : `waits, no. ${++position}${waitsAs}`,
            [keyLink(pair.key, pair.key.slice(name.length + 1) || pair.key), h('div', occupant(pair.value, NOTE_MAX))],
            age(times[pair.created]),
            since.get(pair.key),
            pair.created,
            leaseLink(pair.lease),
            lease && timeLeft(lease),
          ];
        });
        update(
          content,
          h(
            'h2',
            queue.kind.replace(/^./, (letter) => letter.toUpperCase()),
          ),
          table(['Place', 'Key and client', 'Requested', 'Acquired', numeric('Token'), 'Lease', 'Time left'], rows),
          queue.unread > 0 && h('p.muted', `${count(queue.unread, 'further key')} not shown.`),
        );
      };
      // Shows the queue before asking for the leases' TTLs, because that needs a leader and there may be none.
      if (content.querySelector('table') === null) show([]);
      const ids = new Set(
        queue.places
          .slice(0, TIMED_PLACES_MAX)
          .map(({pair}) => pair.lease)
          .filter(Boolean),
      );
      show(await leases([...ids], {keys: false}, signal));
    },
    errors,
    signal,
  );
}

export function locksView({root, parameters, signal}) {
  if (parameters.name === undefined) listView(root, parameters, signal);
  else queueView(root, parameters.name.replace(/\/$/, ''), signal);
}
