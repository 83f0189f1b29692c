// Services and the health of their instances, from the catalog that registrations write.

import {address, remember} from '../address.js';
import {fromText, showKey} from '../bytes.js';
import {h, update} from '../dom.js';
import {canDrain, drain, inMaintenance, resume, survivesRestart} from '../drain.js';
import {age, count, number} from '../format.js';
import {changeDialog, editButton, rowActions} from '../forms.js';
import {poll} from '../poll.js';
import {RECORDS_MAX, ServiceCatalog} from '../service_catalog.js';
import {ages} from '../store.js';
import {
  badge,
  empty,
  errorArea,
  heading,
  keyLink,
  keyText,
  leaseLink,
  muted,
  notice,
  numeric,
  searchBox,
  table,
} from '../widgets.js';

const ROWS_MAX = 300;
const REDRAW_MS = 500;
// The states are ordered from most to least urgent.
const STATES = {
  failing: 'problem',
  warning: 'warning',
  retained: 'warning',
  unknown: 'warning',
  drained: 'accent',
  leaving: 'plain',
  passing: 'ok',
};

const urgency = (instance) => Object.keys(STATES).indexOf(instance.state);
const tagList = (tags) =>
  h(
    'span.tags',
    tags.slice(0, 8).map((tag) => h('bdi.tag', tag)),
    tags.length > 8 && muted('…'),
  );

function matches(instance, text) {
  const words = [showKey(instance.service), showKey(instance.address), instance.state, ...instance.tags];
  words.push(instance.id, instance.node);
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

function askToDrain(instance, catalog) {
  const left = catalog.instances.filter(
    ({pair, health}) => health === 'passing' && pair.key !== instance.pair.key,
  ).length;
  const end = survivesRestart(instance) ? 'it deregisters' : 'its program restarts';
  changeDialog({
    title: 'Drain this instance?',
    content: [
      h('p', keyText(instance.address), ` leaves DNS and discovery until you resume it or ${end}. It keeps running.`),
      left === 0
        ? notice('warning', 'No passing instance of this service will be left.')
        : h('p', `${count(left, 'passing instance')} will be left.`),
    ],
    action: 'Drain',
    isDangerous: true,
    run: () => drain(instance),
  });
}

function askToResume(instance) {
  changeDialog({
    title: 'Resume this instance?',
    content: h('p', 'Clients find ', keyText(instance.address), ' again while it is healthy.'),
    action: 'Resume',
    run: () => resume(instance),
  });
}

function drainButton(instance, catalog) {
  const subject = showKey(instance.address);
  if (instance.state === 'drained') return editButton('Resume', subject, () => askToResume(instance));
  return canDrain(instance) && editButton('Drain', subject, () => askToDrain(instance, catalog));
}

const shownText = (text) => showKey(fromText(text.slice(0, 512).replace(/\s+/g, ' ')));

const instanceCell = ({pair, address: at, id, node}) => [
  keyLink(pair.key, at || pair.key),
  id !== '' && h('div.muted', h('bdi', shownText(id)), ' on ', h('bdi', shownText(node))),
];

const checkCell = ({checks, output}) => [
  h('bdi.output', shownText(output)),
  checks.length > 0 && tagList(checks.map(([id, status]) => shownText(`${id}: ${status}`))),
];

function instanceTable(instances, times, catalog) {
  return [
    instances.some(({state}) => state === 'retained') &&
      notice(
        'warning',
        h('strong', 'Many instances expired at once. '),
        'The store keeps their records for a while, in case they only lost their connection to it.',
      ),
    table(
      ['Instance', 'Health', 'Check', 'Tags', numeric('Weight'), 'Last change', 'Lease', ''],
      instances
        .slice(0, ROWS_MAX)
        .map((instance) => [
          instanceCell(instance),
          badge(STATES[instance.state], instance.state),
          instance.state === 'retained' ? muted(`last known: ${instance.health}`) : checkCell(instance),
          tagList(instance.tags),
          instance.weight,
          instance.pair.modified in times && age(times[instance.pair.modified]),
          leaseLink(instance.pair.lease),
          rowActions(drainButton(instance, catalog)),
        ]),
    ),
    instances.length > ROWS_MAX &&
      h('p.muted', `These are the first ${ROWS_MAX} of ${count(instances.length, 'instance')}; filter to see others.`),
  ];
}

export function servicesView({root, parameters, signal}) {
  const {name} = parameters;
  const catalog = new ServiceCatalog(name);
  const errors = errorArea();
  const status = h('div.status');
  const content = h('div');
  let text = parameters.search ?? '';
  let times = {};
  let maintained = new Set();
  let isLoaded = false;

  const shownInstances = () =>
    catalog.instances
      .map((instance) => (maintained.has(instance.pair.key) ? {...instance, state: 'drained'} : instance))
      .filter((instance) => text === '' || matches(instance, showKey(text).toLowerCase()))
      .sort((a, b) => urgency(a) - urgency(b) || (a.pair.key < b.pair.key ? -1 : 1));

  function show() {
    const instances = shownInstances();
    update(status, healthBadges(instances));
    if (instances.length > 0) {
      return update(
        content,
        name === undefined ? serviceTable(instances) : instanceTable(instances, times, catalog),
        catalog.isFull && h('p.muted', `Only the first ${count(RECORDS_MAX, 'instance')} were read.`),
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
    if (isLoaded) show();
  };
  root.append(
    heading(
      name === undefined ? 'Services' : [h('a.root', {href: address('services')}, 'Services'), h('bdi', showKey(name))],
    ),
    h('div.toolbar', searchBox('Filter by name, address, tag or health', text, filter), status),
    errors,
    content,
  );

  let redraw = null;
  const refresh = async () => {
    const shown = name === undefined ? [] : shownInstances().slice(0, ROWS_MAX);
    if (name !== undefined) maintained = await inMaintenance(catalog.instances, signal);
    times = await ages(
      shown.map(({pair}) => pair.modified),
      signal,
    );
    show();
  };
  const onChange = () => {
    if (!isLoaded) {
      isLoaded = true;
      show();
      // Polls only to update the ages. The watch reports all other changes.
      if (name !== undefined) poll(refresh, errors, signal);
    }
    redraw ??= setTimeout(() => {
      redraw = null;
      refresh().catch(show);
    }, REDRAW_MS);
  };
  return catalog.follow(onChange, signal);
}
