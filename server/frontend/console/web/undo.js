// Plans and writes the return of a prefix to an earlier revision, by the rules of `keelctl undo`.

import {call} from './api.js';
import {number, size} from './format.js';
import {prefixSpan} from './spans.js';
import {deletion, leases, pages, put, unchanged} from './store.js';
import {CompactedError, watch} from './watch.js';

const KEYS_MAX = 50000;
const BYTES_MAX = 64e6;
// These fit the members' default limits.
const TXN_WRITES = 128;
const TXN_BYTES = 512 * 1024;

// Finds the last deletion below `prefix` up to revision `until`. Returns {last, largest}, each {revision, keys}, or
// null if the history has no deletion.
export async function findDeletions(prefix, until, signal) {
  for (let start = 1n; start <= until;) {
    let [last, largest] = [null, null];
    const onChanges = (changes) => {
      for (const {modified} of changes.filter((change) => change.modified <= until)) {
        if (last?.revision !== modified) last = {revision: modified, keys: 0};
        if (++last.keys >= (largest?.keys ?? 0)) largest = last;
      }
      return changes.at(-1).modified >= until;
    };
    try {
      await watch({spans: [prefixSpan(prefix)], start, until, filters: ['NOPUT'], onChanges, signal});
      return last && {last, largest};
    } catch (error) {
      if (!(error instanceof CompactedError)) throw error;
      start = error.revision;
    }
  }
  return null;
}

async function readAt(prefix, revision, signal) {
  const pairs = new Map();
  let bytes = 0;
  for await (const page of pages([prefixSpan(prefix)], {revision}, signal)) {
    for (const pair of page) {
      pairs.set(pair.key, pair);
      bytes += pair.key.length + pair.value.length;
    }
    if (pairs.size > KEYS_MAX || bytes > BYTES_MAX) {
      throw new Error(`The console undoes at most ${number(KEYS_MAX)} keys or ${size(BYTES_MAX)}. Use keelctl undo.`);
    }
  }
  return pairs;
}

// DecideUndo() in tools/keelctl/undo_plan.cc has the same rules.
function decide(past, now, leaseHasEnded, rules) {
  if (!past) return rules.deleteNew ? 'delete' : 'keepNew';
  if (now?.value === past.value && (now.lease === past.lease || leaseHasEnded)) return 'same';
  if (now && !rules.overwrite) return 'keepChanged';
  if (leaseHasEnded && !rules.dropLeases) return 'skipLeased';
  return now ? 'overwrite' : 'restore';
}

export const isWrite = ({verdict}) => ['restore', 'overwrite', 'delete'].includes(verdict);

// Returns a step {key, past, now, lease, verdict} for each key that differs between the two revisions, in key order.
export async function planUndo({prefix, revision, present, rules}, signal) {
  const [before, after] = await Promise.all([revision, present].map((each) => readAt(prefix, each, signal)));
  const steps = [...new Set([...before.keys(), ...after.keys()])]
    .sort()
    .map((key) => ({key, past: before.get(key), now: after.get(key)}))
    .filter(({past, now}) => past?.modified !== now?.modified);
  const ids = new Set(steps.map(({past}) => past?.lease).filter(Boolean));
  const living = new Set((await leases([...ids], {keys: false}, signal)).map(({id}) => id));
  return steps
    .map((step) => {
      const hasEnded = Boolean(step.past?.lease) && !living.has(step.past.lease);
      return {...step, lease: hasEnded ? 0n : step.past?.lease, verdict: decide(step.past, step.now, hasEnded, rules)};
    })
    .filter(({verdict}) => verdict !== 'same');
}

// Halves a transaction that is refused, until the keys that have changed are found or it is small enough.
async function writeSteps(steps, tally) {
  try {
    const {succeeded} = await call('kv/txn', {
      compare: steps.map(({key, now}) => unchanged(key, now)),
      success: steps.map(({key, past, lease}) => (past ? put(key, past.value, lease) : deletion(key))),
    });
    if (succeeded) return void (tally.written += steps.length);
  } catch (error) {
    const isTooLarge = steps.length > 1 && /too many operations|too large|larger than max/.test(error.message);
    if (!isTooLarge && !error.message.includes('lease not found')) throw error;
  }
  if (steps.length === 1) return void tally.conflicts.push(steps[0].key);
  const half = Math.floor(steps.length / 2);
  await writeSteps(steps.slice(0, half), tally);
  await writeSteps(steps.slice(half), tally);
}

// Writes the steps whose keys are as the plan saw them. Returns {written, conflicts: [key], error}, where `error` is
// what ended the work early.
export async function writeUndo(steps, onProgress) {
  const tally = {written: 0, conflicts: []};
  try {
    for (let next = 0; next < steps.length; onProgress(next)) {
      const first = next;
      for (let bytes = 0; next < steps.length && next - first < TXN_WRITES && bytes < TXN_BYTES; ++next) {
        bytes += 2 * steps[next].key.length + (steps[next].past?.value.length ?? 0);
      }
      await writeSteps(steps.slice(first, next), tally);
    }
  } catch (error) {
    return {...tally, error};
  }
  return tally;
}
