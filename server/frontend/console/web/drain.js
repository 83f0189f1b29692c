// Takes an instance of a service out of DNS and discovery while its program runs on, and brings it back.
//
// An instance of Consul's or Eureka's API gets Consul's maintenance check. Any other instance writes its own keys, but
// leaves them alone while its catalog record is not on its lease (ServiceKeys::Adopt in the client library). So a drain
// takes that record off the lease, and keeps in its field "drained" what is needed to put everything back.

import {call} from './api.js';
import {fromText, toText} from './bytes.js';
import {writeMessage} from './protobuf.js';
import {keySpan} from './spans.js';
import {deletion, get, lease, put, ranges, unchanged} from './store.js';

const NOTE = 'Drained in the console';
const KEYS_MAX = 4;
// These values and the field numbers below are those of proto/consul.proto.
const [CONSUL_FAMILY, MAINTENANCE, CRITICAL] = [1, 1, 2];

const encode = (json) => fromText(JSON.stringify(json));
const isConsuls = ({record}) => typeof record.id === 'string' && typeof record.node === 'string';
const checkId = (record) => fromText(`_service_maintenance:${record.id}`);
const endpointKey = ({service, address}) => `${service}/${address}`;

function decode(bytes) {
  try {
    return JSON.parse(toText(bytes));
  } catch {
    return null;
  }
}

// Whether this is the instance's endpoint or its record for CoreDNS. Any client may write a catalog record, and must
// not get other keys changed with the rights of the console's user.
function belongsTo(instance, key, value) {
  if (key === endpointKey(instance)) return decode(value)?.Addr === toText(instance.address);
  return key.startsWith('/skydns/') && key.split('/').at(-2) === instance.service;
}

async function commit(compare, success) {
  const {succeeded, header} = await call('kv/txn', {compare, success});
  if (!succeeded) throw new Error('The instance has changed meanwhile. Cancel, and look at it again.');
  return BigInt(header.revision);
}

const changeConsul = (request) => call('keel/import', {family: CONSUL_FAMILY, request: btoa(writeMessage(request))});

// Returns the catalog keys of those `instances` that are in Consul's maintenance mode, if the user may know that.
export async function inMaintenance(instances, signal) {
  const escape = (name) => name.replace(/[%/#]/g, encodeURIComponent);
  const failing = instances.filter((instance) => isConsuls(instance) && instance.health === 'failing');
  const keys = failing.map(
    ({record}) => `/keel/consul/checks/${escape(fromText(record.node))}/${escape(checkId(record))}`,
  );
  try {
    const found = await ranges(keys.map(keySpan), {count_only: true}, signal);
    return new Set(failing.filter((_, i) => found[i].count > 0).map(({pair}) => pair.key));
  } catch (error) {
    if (!error.isDenied) throw error;
    return new Set();
  }
}

export const canDrain = ({state}) => state === 'passing' || state === 'failing';
export const survivesRestart = isConsuls;

// drain() and resume() resolve to a text that says what they did.
export async function drain(instance) {
  const {pair, record} = instance;
  if (isConsuls(instance)) {
    const check = {
      1: checkId(record),
      2: 'Service Maintenance Mode',
      3: NOTE,
      4: fromText(record.id),
      5: MAINTENANCE,
      10: CRITICAL,
    };
    await changeConsul({4: writeMessage({1: fromText(record.node), 3: writeMessage(check)})});
    return 'Drained.';
  }
  const listed = [record.keys].flat().filter((key) => typeof key === 'string' && key !== '');
  const names = new Set([endpointKey(instance), ...listed.slice(0, KEYS_MAX).map(fromText)]);
  const found = await Promise.all([...names].map((key) => get(key, {serializable: false})));
  const own = found.filter((each) => each?.lease === pair.lease && belongsTo(instance, each.key, each.value));
  const endpoint = own.find(({key}) => key === endpointKey(instance));
  const drained = {lease: String(pair.lease), pairs: [pair, ...own].map(({key, value}) => [btoa(key), btoa(value)])};
  // A ServicePool takes endpoints that vanish unannounced for an outage and keeps them, so this one first says that it
  // is leaving.
  const leaving = (json) => encode({...json, Metadata: {...json.Metadata, health: 'leaving'}});
  const modified = await commit(
    [pair, ...own].map((each) => unchanged(each.key, each)),
    [
      put(pair.key, encode({...record, health: 'leaving', output: NOTE, drained}), 0n),
      ...own.map((each) =>
        each === endpoint ? put(each.key, leaving(decode(each.value)), each.lease) : deletion(each.key),
      ),
    ],
  );
  if (endpoint) {
    await call('kv/txn', {compare: [unchanged(endpoint.key, {modified})], success: [deletion(endpoint.key)]}).catch(
      (error) => {
        throw Object.assign(error, {
          advice: 'The instance has left DNS, but Go clients may still use it. Resume it and drain it again.',
        });
      },
    );
  }
  return 'Drained.';
}

function savedState(instance) {
  try {
    const {lease: id, pairs} = instance.record.drained;
    const [[, record], ...others] = pairs.map(([key, value]) => [atob(key), atob(value)]);
    if (others.every(([key, value]) => belongsTo(instance, key, value))) return {id: BigInt(id), record, others};
  } catch {
    // A malformed field gets the same answer as a foreign key.
  }
  throw new Error('The console did not write this record. Restart the instance, or delete the record.');
}

export async function resume(instance) {
  const {pair} = instance;
  if (isConsuls(instance)) {
    await changeConsul({5: writeMessage({1: fromText(instance.record.node), 3: checkId(instance.record)})});
    return 'Resumed.';
  }
  const {id, record, others} = savedState(instance);
  if (id !== 0n && (await lease(id, {keys: false})) === null) {
    await commit([unchanged(pair.key, pair)], [deletion(pair.key)]);
    return 'Its lease has ended, so its record was removed. If it still runs, it registers again.';
  }
  // An interrupted drain may have left the endpoint on the lease. No other existing key is overwritten.
  const found = await Promise.all(others.map(([key]) => get(key, {serializable: false})));
  const leftOver = (each) => (each?.lease === id && belongsTo(instance, each.key, each.value) ? each : null);
  await commit(
    [unchanged(pair.key, pair), ...others.map(([key], i) => unchanged(key, leftOver(found[i])))],
    [put(pair.key, record, id), ...others.map(([key, value]) => put(key, value, id))],
  );
  return 'Resumed.';
}
