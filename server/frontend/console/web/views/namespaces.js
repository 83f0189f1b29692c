// Namespaces: their use against their limits, and the forms that set and remove them.

import {address} from '../address.js';
import {call} from '../api.js';
import {parseKey, showKey} from '../bytes.js';
import {h, update} from '../dom.js';
import {duration, number, size} from '../format.js';
import {changeDialog, editButton, field, rowActions} from '../forms.js';
import {poll} from '../poll.js';
import {badge, confirmAction, empty, errorArea, heading, keyText, muted, numeric, table} from '../widgets.js';

// The units of each limit are in ascending order.
const PLAIN = {'': 1};
const BYTES = {
  '': 1,
  B: 1,
  kB: 1e3,
  KiB: 2 ** 10,
  MB: 1e6,
  MiB: 2 ** 20,
  GB: 1e9,
  GiB: 2 ** 30,
  TB: 1e12,
  TiB: 2 ** 40,
};
const LIMITS = [
  {name: 'max_bytes', label: 'Bytes', example: '2GB', units: BYTES},
  {name: 'max_keys', label: 'Keys', example: '100000', units: PLAIN},
  {name: 'requests_per_second', label: 'Requests per second', example: '500', units: PLAIN},
  {name: 'watches_per_second', label: 'New watches per second', example: '50', units: PLAIN},
  {name: 'history_seconds', label: 'History', example: '10m', units: {s: 1, m: 60, h: 3600, d: 86400}},
];
const COLUMNS = ['Prefix', 'Owner', 'Bytes', 'Keys', 'Requests/s', 'Watches/s', 'History', numeric('Refused'), ''];

function limitText({name, units}, definition) {
  const value = BigInt(definition[name] ?? 0);
  const [unit, factor] = Object.entries(units).findLast(([, each]) => value % BigInt(each) === 0n);
  return value === 0n ? '' : `${value / BigInt(factor)}${unit}`;
}

function parseLimit({label, example, units}, text) {
  if (/^\s*0?\s*$/.test(text)) return 0;
  const [, digits, unit] = /^\s*(\d+(?:\.\d+)?)\s*([a-z]*)\s*$/i.exec(text) ?? [];
  const factor = Object.entries(units).find(([name]) => name.toLowerCase() === unit?.toLowerCase())?.[1];
  const value = Math.round(digits * factor);
  if (Number.isSafeInteger(value) && (value > 0 || Number(digits) === 0)) return value;
  throw new Error(`${label}: “${text}” is not a limit. Write it like ${example}, or leave it empty.`);
}

const listNamespaces = async (signal) => (await call('keel/namespace/list', {}, signal)).namespaces ?? [];

// Returns what the limits in `changes` would cost the namespace's clients.
function consequences(changes, current) {
  const isBelowUse = (name) => changes[`max_${name}`] > 0 && changes[`max_${name}`] < Number(current?.[name] ?? 0);
  const history = Number(current?.definition.history_seconds) || Infinity;
  return [
    ['bytes', 'keys'].some(isBelowUse) && 'The namespace holds more than this. Writes that add to it will be refused.',
    changes.history_seconds > 0 &&
      changes.history_seconds < history &&
      `Revisions older than ${duration(changes.history_seconds)} will be compacted, which cannot be undone.`,
  ].filter(Boolean);
}

// Sends only the fields that the user changed, so that somebody else's change of another field survives.
async function save(seen, values) {
  const prefix = seen.prefix ?? btoa(parseKey(values.prefix));
  const changes = {};
  const owner = btoa(parseKey(values.owner));
  if (owner !== (seen.owner ?? '')) changes.owner = owner;
  for (const limit of LIMITS) {
    if (values[limit.name] !== limitText(limit, seen)) changes[limit.name] = parseLimit(limit, values[limit.name]);
  }
  const current = (await listNamespaces()).find(({definition}) => definition.prefix === prefix);
  if (current && !seen.prefix) throw new Error('This namespace exists already.');
  if (seen.prefix && (!current || Object.keys(changes).some((name) => current.definition[name] !== seen[name]))) {
    throw new Error('Somebody else changed this namespace first. Open it again to see its settings.');
  }
  const warnings = consequences(changes, current).map((text) => h('p', text));
  if (warnings.length > 0 && !(await confirmAction('Set these limits?', warnings, 'Set the limits'))) {
    throw new Error('The limits were not confirmed.');
  }
  await call('keel/namespace/set', {definition: {prefix, ...changes}});
  return 'Saved.';
}

function edit(seen) {
  const limitField = (limit) =>
    field(limit.label, limit.name, {
      hint: `such as ${limit.example}`,
      placeholder: 'no limit',
      value: limitText(limit, seen),
    });
  changeDialog({
    title: seen.prefix ? `Namespace ${showKey(atob(seen.prefix))}` : 'New namespace',
    content: [
      !seen.prefix && field('Prefix', 'prefix', {required: true, hint: 'such as /billing/'}),
      h(
        'div.columns',
        field('Owner', 'owner', {
          hint: 'user:NAME or role:NAME',
          placeholder: 'nobody',
          value: showKey(atob(seen.owner ?? '')),
        }),
        LIMITS.map(limitField),
      ),
    ],
    action: 'Save',
    run: (values) => save(seen, values),
  });
}

function remove(prefix) {
  changeDialog({
    title: 'Remove this namespace?',
    content: h('p', keyText(prefix), ' loses its owner and all limits. Its keys stay.'),
    action: 'Remove',
    isDangerous: true,
    run: () => call('keel/namespace/remove', {prefix: btoa(prefix)}).then(() => 'Removed.'),
  });
}

function usage(used, limit, format) {
  const [value, max] = [Number(used ?? 0), Number(limit ?? 0)];
  if (max === 0) return format(value);
  return h('span.gauge', h('progress', {max, value, 'aria-hidden': 'true'}), `${format(value)} of ${format(max)}`);
}

function namespaceRow({definition, bytes, keys, counting, traffic = {}}) {
  const prefix = atob(definition.prefix);
  const refusals = Object.entries(traffic).filter(([name]) => name.startsWith('refused_'));
  return [
    [
      h('a', {href: address('keys', {prefix})}, keyText(prefix)),
      counting && [' ', badge('plain', 'counting')],
      Boolean(traffic.refusing) && [' ', badge('problem', `full: ${traffic.refusing}`)],
    ],
    definition.owner ? h('bdi', showKey(atob(definition.owner))) : muted('nobody'),
    usage(bytes, definition.max_bytes, size),
    usage(keys, definition.max_keys, number),
    usage(traffic.requests_last_second, definition.requests_per_second, number),
    usage(traffic.watches_last_second, definition.watches_per_second, number),
    Number(definition.history_seconds) ? duration(Number(definition.history_seconds)) : muted('as the store'),
    number(refusals.reduce((sum, [, each]) => sum + Number(each), 0)),
    rowActions(
      editButton('Edit', showKey(prefix), () => edit(definition)),
      editButton('Remove', showKey(prefix), () => remove(prefix)),
    ),
  ];
}

export function namespacesView({root, signal}) {
  const errors = errorArea();
  const content = h('div');
  root.append(
    heading('Namespaces', h('button.primary.edit', {onclick: () => edit({})}, 'New namespace')),
    errors,
    content,
  );
  const refresh = async () => {
    const namespaces = await listNamespaces(signal);
    update(
      content,
      namespaces.length === 0
        ? empty('No namespaces', 'A namespace is a prefix with an owner and limits. Only root sees those of others.')
        : [table(COLUMNS, namespaces.map(namespaceRow)), h('p.muted', 'Rates and refusals are those of this member.')],
    );
  };
  return poll(refresh, errors, signal);
}
