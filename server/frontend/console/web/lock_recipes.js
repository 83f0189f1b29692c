// What the keys of locks, elections, read-write locks and semaphores say about who holds and who waits.

import {leaseHex} from './format.js';

// {name, part} of the lock in which `key`, attached to `lease`, is a place; null if no recipe makes such a key. `part` is
// '' for a lock or an election. LockNameOf in key_finder.cc has the same rule.
export function placeOf(key, lease) {
  const slash = key.lastIndexOf('/');
  if (slash === -1 || lease === 0n) return null;
  const [folder, last] = [key.slice(0, slash), key.slice(slash + 1)];
  if (last === leaseHex(lease) || last.startsWith(`${leaseHex(lease)}-`)) return {name: folder, part: ''};
  if (!/^\d+$/.test(last)) return null;
  const match = /\/(read|write|places|queue)$/.exec(folder);
  return match && {name: folder.slice(0, match.index), part: match[1]};
}

// `pairs` are the keys below `name` + "/" by ascending create revision. Returns {kind, places: [{pair, role, holds}]}, or
// null if none of them is a place in this lock.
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
  // The recipes wait for every older key below the name, also for one that is no place in this lock.
  const isElection = own.some(({pair}) => pair.value !== '');
  const role = isElection ? 'leader' : 'holder';
  return {
    kind: isElection ? 'election' : 'lock',
    places: all.map(({pair, part}, i) => ({pair, role: part === null ? 'other key' : role, holds: i === 0})),
  };
}
