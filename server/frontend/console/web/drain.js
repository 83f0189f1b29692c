// Asks the member to take an instance of a service out of DNS and discovery, or to bring it back.

import {call} from './api.js';
import {fromText} from './bytes.js';
import {keySpan} from './spans.js';
import {ranges} from './store.js';

const NOTE = 'Drained by an operator';

const isConsuls = ({record}) => typeof record.id === 'string' && typeof record.node === 'string';

// Returns the catalog keys of those `instances` that are in Consul's maintenance mode. A user who may not read the
// checks learns only of drains.
export async function inMaintenance(instances, signal) {
  const escape = (name) => fromText(name).replace(/[%/#]/g, encodeURIComponent);
  const failing = instances.filter((instance) => isConsuls(instance) && instance.health === 'failing');
  const keys = failing.map(
    ({record}) => `/keel/consul/checks/${escape(record.node)}/_service_maintenance:${escape(record.id)}`,
  );
  try {
    const found = await ranges(keys.map(keySpan), {count_only: true}, signal);
    return new Set(failing.filter((_, i) => found[i].count > 0).map(({pair}) => pair.key));
  } catch (error) {
    if (!error.isDenied) throw error;
    return new Set(failing.filter(({output}) => output === NOTE).map(({pair}) => pair.key));
  }
}

export const canDrain = ({state}) => ['passing', 'warning', 'failing'].includes(state);
export const survivesRestart = isConsuls;

// drain() and resume() resolve to a text that says what they did.
export const drain = async ({pair}) => (await call('keel/drain', {key: btoa(pair.key)})).outcome;
export const resume = async ({pair}) => (await call('keel/drain', {key: btoa(pair.key), resumes: true})).outcome;
