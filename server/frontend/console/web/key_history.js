// Reads a key's changes, newest first. Each change holds the key's metadata, with `deleted` set for a deletion.

import {keySpan} from './spans.js';
import {get} from './store.js';
import {CompactedError, watch} from './watch.js';

const CHANGES_MAX = 500;

// Reads up to `limit` versions before `pair`, back to the key's creation. Each costs one small read, however long the
// history is. Returns {changes, compacted}.
export async function earlierVersions(pair, limit, signal) {
  const changes = [];
  try {
    while (pair.version > 1n && changes.length < limit) {
      pair = await get(pair.key, {revision: pair.modified - 1n, keys_only: true}, signal);
      changes.push(pair);
    }
  } catch (error) {
    if (!error.isCompacted) throw error;
    return {changes, compacted: true};
  }
  return {changes, compacted: false};
}

// Finds the key's newest changes up to revision `until`, deletions included. The member reads its whole history for
// this. Returns {changes, compacted, more}.
export async function replayChanges(key, until, signal) {
  for (let start = 1n; ;) {
    let changes = [];
    let more = false;
    const onChanges = (arrived) => {
      changes = changes.concat(
        arrived.filter(({modified}) => modified <= until).map((change) => ({...change, value: ''})),
      );
      more ||= changes.length > CHANGES_MAX;
      changes = changes.slice(-CHANGES_MAX);
      return arrived.at(-1).modified >= until;
    };
    try {
      if (start > until) return {changes, compacted: start > 1n, more};
      await watch({spans: [keySpan(key)], start, until, onChanges, signal});
      if (start > 1n && !more) {
        // Reads the version that was current at the compaction. The store keeps it, but a watch does not deliver it.
        const kept = await get(key, {revision: start, keys_only: true}, signal).catch((error) => {
          if (!error.isCompacted) throw error;
          return null;
        });
        if (kept !== null && kept.modified < start) changes.unshift(kept);
      }
      return {changes: changes.reverse(), compacted: start > 1n, more};
    } catch (error) {
      if (!(error instanceof CompactedError)) throw error;
      start = error.revision;
    }
  }
}
