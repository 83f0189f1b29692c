// Services and the health of their instances, from the catalog that registrations write.

import {address, remember} from '../address.js';
import {fromText, showKey, toText} from '../bytes.js';
import {h, update} from '../dom.js';
import {age, count, number} from '../format.js';
import {poll} from '../poll.js';
import {readable} from '../rights.js';
import {ages, pages, ranges} from '../store.js';
import {
  badge,
  empty,
  errorArea,
  heading,
  keyLink,
  leaseLink,
  muted,
  notice,
  numeric,
  searchBox,
  table,
} from '../widgets.js';

const CATALOG = '/keel/services/';
const RECORDS_MAX = 50000;
const ROWS_MAX = 300;
// In the order in which they need attention.
const STATES = {failing: 'problem', retained: 'warning', unknown: 'warning', leaving: 'plain', passing: 'ok'};

const escapeName = (name) => name.replaceAll('%', '%25').replaceAll('/', '%2F');
const unescapeName = (name) => name.replaceAll('%2F', '/').replaceAll('%25', '%');
const isObject = (value) => value !== null && typeof value === 'object';

// Any client may write below the catalog, so no field is trusted to have its type.
function instanceOf(pair) {
  let record;
  try {
    record = JSON.parse(toText(pair.value));
  } catch {
    // Shown with an unknown health.
  }
  if (!isObject(record)) record = {};
  const [service, ...rest] = pair.key.slice(CATALOG.length).split('/');
  const health = ['passing', 'failing', 'leaving'].includes(record.health) ? record.health : 'unknown';
  return {
    pair,
    service: unescapeName(service),
    address: rest.join('/'),
    health,
    state: record.retained === true ? 'retained' : health,
    output: typeof record.output === 'string' ? record.output : '',
    weight: typeof record.weight === 'number' ? record.weight : 1,
    tags: Object.entries(isObject(record.metadata) ? record.metadata : {})
      .filter(([, value]) => typeof value === 'string')
      .map(([name, value]) => `${name}=${value}`),
  };
}

// A copy of the records below a prefix. After the first refresh only the records that changed are transferred.
class Catalog {
  #prefix;
  #instances = new Map();
  #revision = null; // Every change up to here is known.
  isCut = false;

  constructor(prefix) {
    this.#prefix = prefix;
  }

  get instances() {
    return [...this.#instances.values()];
  }

  async refresh(signal) {
    const spans = await readable(this.#prefix, signal);
    if (this.#revision !== null && !this.isCut) {
      const results = await ranges(spans, {min_mod_revision: this.#revision + 1n, limit: 2000}, signal);
      results.forEach(({pairs}) => this.#add(pairs));
      // With every new record added, the count differs only if one was deleted.
      const stored = results.reduce((sum, result) => sum + result.count, 0);
      if (stored === this.#instances.size && !results.some(({more}) => more)) return this.#advance(results);
    }
    const before = await ranges(spans.slice(0, 1), {count_only: true}, signal);
    const pairs = [];
    for await (const page of pages(spans, {}, signal)) {
      if (pairs.push(...page) >= RECORDS_MAX) break;
    }
    this.isCut = pairs.length >= RECORDS_MAX;
    this.#instances.clear();
    this.#add(pairs);
    this.#advance(before);
  }

  #add(pairs) {
    for (const pair of pairs) this.#instances.set(pair.key, instanceOf(pair));
  }

  #advance(results) {
    this.#revision = results[0]?.revision ?? null;
  }
}

const urgency = (instance) => Object.keys(STATES).indexOf(instance.state);
const tagList = (tags) =>
  h(
    'span.tags',
    tags.slice(0, 8).map((tag) => h('bdi.tag', tag)),
    tags.length > 8 && muted('…'),
  );

function matches(instance, text) {
  const words = [showKey(instance.service), showKey(instance.address), instance.state, ...instance.tags];
  return words.some((word) => word.toLowerCase().includes(text));
}

function healthBadges(instances) {
  return h(
    'span.tags',
    Object.entries(STATES).map(([state, tone]) => {
      const {length} = instances.filter((instance) => instance.state === state);
      return length > 0 && badge(tone, `${number(length)} ${state}`);
    }),
  );
}

function serviceTable(instances) {
  const services = new Map();
  for (const instance of instances) {
    if (!services.has(instance.service)) services.set(instance.service, []);
    services.get(instance.service).push(instance);
  }
  return [
    table(
      ['Service', 'Health', numeric('Instances'), 'Tags'],
      [...services]
        .slice(0, ROWS_MAX)
        .map(([name, own]) => [
          h('a', {href: address('services', {name})}, h('strong', h('bdi', showKey(name)))),
          healthBadges(own),
          number(own.length),
          tagList([...new Set(own.flatMap(({tags}) => tags))].sort()),
        ]),
    ),
    services.size > ROWS_MAX &&
      h('p.muted', `These are the first ${ROWS_MAX} of ${count(services.size, 'service')}; filter to see others.`),
  ];
}

function instanceTable(instances, times) {
  return [
    instances.some(({state}) => state === 'retained') &&
      notice(
        'warning',
        h('strong', 'Many instances expired at once. '),
        'The store keeps their records for a while, in case they only lost their connection to it.',
      ),
    table(
      ['Instance', 'Health', 'Check', 'Tags', numeric('Weight'), 'Last change', 'Lease'],
      instances
        .slice(0, ROWS_MAX)
        .map((instance) => [
          keyLink(instance.pair.key, instance.address || instance.pair.key),
          badge(STATES[instance.state], instance.state),
          instance.state === 'retained'
            ? muted(`last known: ${instance.health}`)
            : h('bdi.output', showKey(fromText(instance.output.slice(0, 512).replace(/\s+/g, ' ')))),
          tagList(instance.tags),
          instance.weight,
          age(times[instance.pair.modified]),
          leaseLink(instance.pair.lease),
        ]),
    ),
    instances.length > ROWS_MAX &&
      h('p.muted', `These are the first ${ROWS_MAX} of ${count(instances.length, 'instance')}; filter to see others.`),
  ];
}

export function servicesView({root, parameters, signal}) {
  const {name} = parameters;
  const catalog = new Catalog(name === undefined ? CATALOG : `${CATALOG}${escapeName(name)}/`);
  const errors = errorArea();
  const status = h('div.status');
  const content = h('div');
  let text = parameters.search ?? '';
  let times = {};

  const shownInstances = () =>
    catalog.instances
      .filter((instance) => matches(instance, showKey(text).toLowerCase()))
      .sort((a, b) => urgency(a) - urgency(b) || (a.pair.key < b.pair.key ? -1 : 1));

  function show() {
    const instances = shownInstances();
    update(status, healthBadges(instances));
    if (instances.length > 0) {
      return update(
        content,
        name === undefined ? serviceTable(instances) : instanceTable(instances, times),
        catalog.isCut && h('p.muted', `Only the first ${count(RECORDS_MAX, 'instance')} were read.`),
      );
    }
    update(
      content,
      text
        ? empty('Nothing matches')
        : empty(
            'No instances are registered',
            h('code', 'keelctl service run web --port 8080 -- ./server'),
            ' registers a program while it is healthy.',
          ),
    );
  }

  const filter = (typed) => {
    remember({search: (text = typed)});
    show();
  };
  root.append(
    heading(
      name === undefined ? 'Services' : [h('a.root', {href: address('services')}, 'Services'), h('bdi', showKey(name))],
    ),
    h('div.toolbar', searchBox('Filter by name, address, tag or health', text, filter), status),
    errors,
    content,
  );
  return poll(
    async () => {
      await catalog.refresh(signal);
      if (name !== undefined)
        times = await ages(
          shownInstances()
            .slice(0, ROWS_MAX)
            .map(({pair}) => pair.modified),
          signal,
        );
      show();
    },
    errors,
    signal,
  );
}
