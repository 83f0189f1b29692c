// Finds out since when a client holds its lock. The create revision of its key only says when it joined the queue. It
// got the lock when the last earlier key was deleted, and the history has that revision.

import {forAll} from './api.js';
import {age, duration} from './format.js';
import {prefixSpan} from './spans.js';
import {ages, range} from './store.js';

// Returns whether the queue entry `place` was still waiting for the lock at `revision`, or null if that is compacted.
async function waitedAt(queue, place, revision, signal) {
  const rivals = prefixSpan(place.role === 'reader' ? `${queue.name}/write/` : `${queue.name}/`);
  const older = {revision, max_create_revision: place.pair.created - 1n, keys_only: true, limit: 1};
  try {
    return (await range(rivals, older, signal)).pairs.length > 0;
  } catch (error) {
    if (error.isCompacted) return null;
    throw error;
  }
}

// Bisects the history for the revision at which `place` got the lock. Returns {revision, isExact}. If `isExact` is
// false, the lock may have been acquired earlier, in compacted history.
async function findAcquisition(queue, place, signal) {
  let [waiting, holding] = [place.pair.created, queue.revision];
  // Skips the search for a semaphore, whose holder's key is created at the moment of acquisition.
  let waited = queue.kind !== 'semaphore' && (await waitedAt(queue, place, waiting, signal));
  if (waited === false) return {revision: waiting, isExact: true};
  while (holding - waiting > 1n) {
    const middle = (waiting + holding) / 2n;
    const waitedThen = await waitedAt(queue, place, middle, signal);
    if (waitedThen === false) holding = middle;
    else [waiting, waited] = [middle, waitedThen];
  }
  return {revision: holding, isExact: waited === true};
}

export class HoldingTimes {
  #known = new Map(); // Caches when each current holder acquired its lock, keyed by create revision and key.

  // Returns a map from key to a text such as "5 min ago", for the first `holdersMax` holders of each queue.
  async describe(queues, holdersMax, signal) {
    const holders = queues.flatMap((queue) =>
      queue.places
        .filter(({holds}) => holds)
        .slice(0, holdersMax)
        .map((place) => ({queue, place, id: `${place.pair.created} ${place.pair.key}`})),
    );
    const found = await forAll(
      holders,
      ({queue, place, id}) => this.#known.get(id) ?? findAcquisition(queue, place, signal),
    );
    this.#known = new Map(holders.map(({id}, i) => [id, found[i]]));
    const times = await ages(
      found.map(({revision}) => revision),
      signal,
    );
    return new Map(
      holders.map(({place}, i) => {
        const bounds = times[found[i].revision];
        const isOpen = !found[i].isExact && bounds?.max !== undefined;
        return [place.pair.key, isOpen ? `at least ${duration(bounds.min)} ago` : age(bounds)];
      }),
    );
  }
}
