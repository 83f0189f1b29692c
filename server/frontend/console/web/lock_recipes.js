// Derives holders and waiters from the keys of locks, elections, read-write locks and semaphores.

import {toText} from './bytes.js';
import {leaseHex} from './format.js';

const HOLDER_BYTES_MAX = 16384;

// Parses what a lock's holder or waiter says about itself into {host, pid, program, user, note}, all of them text.
// Returns null for any other value.
export function holderOf(value) {
  if (!value.startsWith('{"keel_holder":1,') || value.length > HOLDER_BYTES_MAX) return null;
  try {
    const record = JSON.parse(toText(value));
    const text = (name) => [name, typeof record[name] === 'string' ? record[name] : ''];
    const pid = Number.isInteger(record.pid) ? String(record.pid) : '';
    return {pid, ...Object.fromEntries(['host', 'program', 'user', 'note'].map(text))};
  } catch {
    return null;
  }
}

// Parses a lock's key into {name, part}, or returns null for any other key. `part` is the subfolder, such as 'read' or
// 'write', and is '' for a plain lock or an election. LockNameOf in key_finder.cc has the same rule.
export function placeOf(key, lease) {
  const slash = key.lastIndexOf('/');
  if (slash === -1 || lease === 0n) return null;
  const [folder, last] = [key.slice(0, slash), key.slice(slash + 1)];
  // A semaphore's waiter has the time in nanoseconds as its suffix, where a lock has a small count.
  if (
    folder.endsWith('/queue') &&
    last.startsWith(`${leaseHex(lease)}-`) &&
    last.length > leaseHex(lease).length + 16
  ) {
    return {name: folder.slice(0, -'/queue'.length), part: 'queue'};
  }
  if (last === leaseHex(lease) || last.startsWith(`${leaseHex(lease)}-`)) return {name: folder, part: ''};
  if (!/^\d+$/.test(last)) return null;
  const match = /\/(read|write|places|queue)$/.exec(folder);
  return match && {name: folder.slice(0, match.index), part: match[1]};
}

// Returns {kind, places: [{pair, role, holds}]}, or null if no key belongs to this lock. `pairs` are the keys below
// `name` + "/", in the order of their creation.
export function queueOf(name, pairs) {
  const all = pairs.map((pair) => {
    const place = placeOf(pair.key, pair.lease);
    return {pair, part: place?.name === name ? place.part : null};
  });
  const own = all.filter(({part}) => part !== null);
  if (own.length === 0) return null;
  if (own.some(({part}) => part === 'places' || part === 'queue')) {
    if (!pairs.some(({key}) => key === `${name}/limit`)) return null;
    const places = own.map(({pair, part}) => ({pair, role: 'holder', holds: part === 'places'}));
    return {kind: 'semaphore', places: [...places.filter(({holds}) => holds), ...places.filter(({holds}) => !holds)]};
  }
  if (own.some(({part}) => part !== '')) {
    const firstWriter = all.findIndex(({part}) => part === 'write');
    const holds = (part, i) => (part === 'read' ? firstWriter === -1 || i < firstWriter : i === 0);
    const roles = {read: 'reader', write: 'writer'};
    return {
      kind: 'read-write lock',
      places: all.map(({pair, part}, i) => ({pair, role: roles[part] ?? 'other key', holds: holds(part, i)})),
    };
  }
  // Includes unrelated keys under the lock's prefix, because a waiter is blocked by every older key with that prefix.
  const isElection = own.some(({pair}) => pair.value !== '' && holderOf(pair.value) === null);
  const role = isElection ? 'leader' : 'holder';
  return {
    kind: isElection ? 'election' : 'lock',
    places: all.map(({pair, part}, i) => ({pair, role: part === null ? 'other key' : role, holds: i === 0})),
  };
}
