// Reads the records of registered service instances, and keeps them current with a watch.

import {needsSignIn} from './api.js';
import {fromText, toText} from './bytes.js';
import {currentRevision} from './connection.js';
import {sleep, whileHidden} from './poll.js';
import {readable} from './rights.js';
import {pages} from './store.js';
import {CompactedError, watch} from './watch.js';

export const RECORDS_MAX = 50000;
const CATALOG = '/keel/services/';
const RETRY_MS = 2000;

const escapeName = (name) => name.replaceAll('%', '%25').replaceAll('/', '%2F');
const unescapeName = (name) => name.replaceAll('%2F', '/').replaceAll('%25', '%');
const isObject = (value) => value !== null && typeof value === 'object';
const textOf = (value) => (typeof value === 'string' ? value : '');
const lowerCase = (name) => name.replace(/[A-Z]/g, (letter) => letter.toLowerCase());

// Parses an instance's record. Checks the type of each field, because any client may write to the catalog.
function instanceOf(pair) {
  let record;
  try {
    record = JSON.parse(toText(pair.value));
  } catch {
    // An unreadable record is shown with an unknown health.
  }
  if (!isObject(record)) record = {};
  const [service, ...rest] = pair.key.slice(CATALOG.length).split('/');
  const health = ['passing', 'failing', 'leaving'].includes(record.health) ? record.health : 'unknown';
  const checks = Object.entries(isObject(record.checks) ? record.checks : {}).filter(([, status]) => textOf(status));
  const warns = health === 'passing' && checks.some(([, status]) => status === 'warning');
  const spelled = fromText(textOf(record.name));
  return {
    pair,
    record,
    service: lowerCase(spelled) === unescapeName(service) ? spelled : unescapeName(service),
    id: textOf(record.id),
    node: textOf(record.node),
    checks,
    // If registrations of other protocols share an address, their keys differ by a suffix.
    address: 'id' in record ? rest.join('/').split('#')[0] : rest.join('/'),
    health,
    state: isObject(record.drained) ? 'drained' : record.retained === true ? 'retained' : warns ? 'warning' : health,
    output: textOf(record.output),
    weight: typeof record.weight === 'number' ? record.weight : 1,
    tags: Object.entries(isObject(record.metadata) ? record.metadata : {})
      .filter(([, value]) => typeof value === 'string')
      .map(([name, value]) => `${name}=${value}`),
  };
}

export class ServiceCatalog {
  #prefixes;
  #instances = new Map();

  // Follows the service `name`, or all services if that is undefined.
  constructor(name) {
    // The members publish a registration under its name in lower case.
    const prefixOf = (spelling) => `${CATALOG}${escapeName(spelling)}/`;
    this.#prefixes = name === undefined ? [CATALOG] : [...new Set([name, lowerCase(name)])].map(prefixOf);
  }

  get instances() {
    return [...this.#instances.values()];
  }

  get isFull() {
    return this.#instances.size >= RECORDS_MAX;
  }

  // Calls onChange() whenever `instances` may have changed, until `signal` aborts. Reconnects silently if the
  // connection is lost, and throws on other errors.
  async follow(onChange, signal) {
    while (!signal.aborted) {
      try {
        await this.#listAndWatch(onChange, signal);
      } catch (error) {
        if (!(error.isTransient || error instanceof CompactedError || needsSignIn(error.message))) throw error;
      }
      await sleep(RETRY_MS, signal);
      await whileHidden();
    }
  }

  // Lists the records, then watches them. The watch may repeat changes that the list included, which is harmless.
  async #listAndWatch(onChange, signal) {
    const revision = await currentRevision(signal);
    const spans = (await Promise.all(this.#prefixes.map((prefix) => readable(prefix, signal)))).flat();
    if (spans.length === 0) throw new Error(`To see services you need the right to read the prefix ${CATALOG}`);
    const pairs = [];
    for await (const page of pages(spans, {}, signal)) {
      if (pairs.push(...page) >= RECORDS_MAX) break;
    }
    const onChanges = (changes) => {
      for (const change of changes) {
        if (change.deleted) this.#instances.delete(change.key);
        else if (!this.isFull || this.#instances.has(change.key)) this.#instances.set(change.key, instanceOf(change));
      }
      onChange();
      return false;
    };
    this.#instances.clear();
    onChanges(pairs);
    await watch({spans, start: revision + 1n, onChanges, signal});
  }
}
