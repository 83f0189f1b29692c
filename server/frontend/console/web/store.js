// Keys and leases as the views need them. Keys and values are bytes (bytes.js), 64-bit numbers are BigInt.
//
// Reads are serializable: they cost the leader nothing, and work while there is no leader. Writes compare revisions, so
// a stale read cannot cause a lost update.

import {ask, call, forAll} from './api.js';
import {from, toWire} from './spans.js';

export function pairOf(wire) {
  return {
    key: atob(wire.key),
    value: atob(wire.value ?? ''),
    created: BigInt(wire.create_revision ?? 0),
    modified: BigInt(wire.mod_revision ?? 0),
    version: BigInt(wire.version ?? 0),
    lease: BigInt(wire.lease ?? 0),
  };
}

const resultOf = (wire) => ({
  pairs: (wire.kvs ?? []).map(pairOf),
  more: wire.more ?? false,
  count: Number(wire.count ?? 0),
});

// `options` are further fields of a RangeRequest.
export async function range(span, options, signal) {
  return resultOf(await call('kv/range', {...toWire(span), serializable: true, ...options}, signal));
}

// Returns {count, revision}: how many keys `span` has now. The read is linearizable unless `options` say otherwise.
export async function census(span, signal, options) {
  const {count = 0, header} = await call('kv/range', {...toWire(span), count_only: true, ...options}, signal);
  return {count: Number(count), revision: BigInt(header.revision)};
}

// Returns null if the key does not exist.
export async function get(key, options, signal) {
  const answer = await call('kv/range', {key: btoa(key), serializable: true, ...options}, signal);
  return resultOf(answer).pairs[0] ?? null;
}

let operationsMax = 128; // The operations per transaction. Shrinks if --max-txn-ops is lower.

// Reads all `spans` like range(), batched into few requests. Each result also has the `revision` at which it was read.
export async function ranges(spans, options, signal) {
  const results = [];
  while (results.length < spans.length) {
    const success = spans
      .slice(results.length, results.length + operationsMax)
      .map((span) => ({request_range: {...toWire(span), serializable: true, ...options}}));
    try {
      const {header, responses} = await call('kv/txn', {success}, signal);
      const revision = BigInt(header.revision);
      results.push(...responses.map((response) => ({...resultOf(response.response_range), revision})));
    } catch (error) {
      if (!error.message.includes('too many operations') || success.length === 1) throw error;
      operationsMax = Math.ceil(success.length / 2);
    }
  }
  return results;
}

export async function countKeys(spans, signal) {
  return (await ranges(spans, {count_only: true}, signal)).reduce((sum, {count}) => sum + count, 0);
}

// Yields the pairs of `spans` a page at a time. Pages grow until they are about a megabyte.
export async function* pages(spans, options, signal) {
  let limit = 16;
  while (spans.length > 0) {
    const {pairs, more} = await range(spans[0], {...options, limit}, signal);
    spans = more ? from(spans, `${pairs.at(-1).key}\0`) : spans.slice(1);
    const bytes = pairs.reduce((sum, pair) => sum + pair.key.length + pair.value.length + 60, 0);
    if (more) limit = Math.max(1, Math.min(limit * 4, 2000, Math.floor((limit * 1e6) / bytes)));
    yield pairs;
  }
}

// `seen` is the pair that was read, or nothing if the key was absent.
const unchanged = (key, seen) => ({
  key: btoa(key),
  target: 'MOD',
  result: 'EQUAL',
  mod_revision: seen?.modified ?? 0n,
});

// Puts `value`, or deletes the key if `value` is null, provided that the key still matches `seen` (null if absent). A
// put keeps the lease. Returns {done, current}; `current` is the conflicting pair, or null.
export async function replace(key, seen, value) {
  const wire = {key: btoa(key)};
  const change =
    value === null
      ? {request_delete_range: wire}
      : {request_put: {...wire, value: btoa(value), ignore_lease: Boolean(seen?.lease)}};
  const answer = await call('kv/txn', {
    compare: [unchanged(key, seen)],
    success: [change],
    failure: [{request_range: wire}],
  });
  if (answer.succeeded) return {done: true};
  return {done: false, current: resultOf(answer.responses[0].response_range).pairs[0] ?? null};
}

export async function leaseIds(signal) {
  const {leases = []} = await call('lease/leases', {}, signal);
  return leases.map((lease) => BigInt(lease.ID));
}

// Returns {id, left, granted, keys} with times in seconds, or null if the lease has ended. `keys` is null unless they
// were asked for and the user may read all of them.
export async function lease(id, {keys}, signal) {
  let answer;
  try {
    answer = await call('lease/timetolive', {ID: id, keys}, signal);
  } catch (error) {
    if (keys && error.isDenied) return lease(id, {keys: false}, signal);
    throw error;
  }
  if (answer.TTL === '-1') return null;
  return {
    id,
    left: Number(answer.TTL ?? 0),
    granted: Number(answer.grantedTTL ?? 0),
    keys: keys ? (answer.keys ?? []).map((key) => atob(key)) : null,
  };
}

export async function leases(ids, options, signal) {
  return (await forAll(ids, (id) => lease(id, options, signal))).filter((found) => found !== null);
}

// Returns {min, max} for each revision: bounds on how many seconds ago this member applied it.
export async function ages(revisions, signal) {
  const wanted = [...new Set(revisions)];
  const found = {};
  for (let i = 0; i < wanted.length; i += 200) {
    Object.assign(found, await ask('ages', {revision: wanted.slice(i, i + 200)}, signal));
  }
  return found;
}
