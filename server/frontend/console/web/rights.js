// Finds the keys that the signed-in user may read. The store refuses a range of which any part is not permitted, so
// views ask only for the permitted parts.

import {call} from './api.js';
import {session} from './session.js';
import {clip, merge, prefixSpan, spanOf} from './spans.js';
import {pages} from './store.js';

const KEPT_MS = 30000;
const SCANNED_KEYS_MAX = 20000;
const EVERYTHING = [prefixSpan('')];

let known = {token: null};

// Returns the role's permissions as [{access: 'READ' | 'WRITE' | 'READWRITE', span, wire}]. `wire` is the range as
// it was granted.
export async function permissionsOf(role, signal) {
  const {perm = []} = await call('auth/role/get', {role}, signal);
  return perm.map((each) => ({
    access: each.permType ?? 'READ',
    wire: {key: each.key, range_end: each.range_end},
    span: spanOf(atob(each.key ?? ''), atob(each.range_end ?? '')),
  }));
}

export async function rolesOf(name, signal) {
  return (await call('auth/user/get', {name}, signal)).roles ?? [];
}

async function readSpans(signal) {
  if (!(await call('auth/status', {}, signal)).enabled) return EVERYTHING;
  const roles = await rolesOf(session.user, signal);
  if (roles.includes('root')) return EVERYTHING;
  const permissions = (await Promise.all(roles.map((role) => permissionsOf(role, signal)))).flat();
  return merge(permissions.filter(({access}) => access !== 'WRITE').map(({span}) => span));
}

// Returns the parts of `prefix` that the user may read, ascending.
export async function readable(prefix, signal) {
  if (session.token === null) return [prefixSpan(prefix)];
  const isSameUser = known.token === session.token;
  if (!isSameUser || performance.now() - known.time > KEPT_MS) {
    try {
      const spans = await readSpans(signal);
      known = {token: session.token, spans, time: performance.now()};
    } catch (error) {
      // Keeps the cached rights after a transient error, because users and roles cannot be read without a leader.
      if (!isSameUser || !error.isTransient) throw error;
      known.time = performance.now();
    }
  }
  return clip(known.spans, prefixSpan(prefix));
}

// Scans the readable keys for those with a lease, as a fallback for users who may not list leases. Returns {pairs,
// note}, where `note` tells the user how much was scanned.
export async function leasedKeys(signal) {
  const pairs = [];
  let scanned = 0;
  for await (const page of pages(await readable('', signal), {keys_only: true}, signal)) {
    pairs.push(...page.filter((pair) => pair.lease !== 0n));
    scanned += page.length;
    if (scanned >= SCANNED_KEYS_MAX) return {pairs, note: `Found among the first ${scanned} keys that you may read.`};
  }
  return {pairs, note: 'Found among the keys that you may read.'};
}
