// Members, rates, and the findings of the checks that `keelctl doctor` runs.

import {ask} from '../api.js';
import {CHART_SECONDS, chart} from '../chart.js';
import {h, update} from '../dom.js';
import {count, milliseconds, number, rate, size} from '../format.js';
import {poll} from '../poll.js';
import {badge, errorArea, facts, heading, muted, numeric, table} from '../widgets.js';

const sum = (values) => values.reduce((a, b) => a + b, 0);
const max = (values) => Math.max(...values);

// `combine` merges the members' rates. Writes use the maximum, because every member applies each write. Reads are
// summed.
const CHARTS = [
  {title: 'Writes per second', field: 'writes', combine: max, format: rate},
  {title: 'Reads per second', field: 'reads', combine: sum, format: rate},
  {title: 'Request latency, p99', field: 'request_p99_seconds', combine: max, format: milliseconds},
  {title: 'Log sync, p99', field: 'fsync_p99_seconds', combine: max, format: milliseconds},
];

// The samples are kept while other views are shown.
let samples = [];

function record(members) {
  const time = performance.now() / 1000;
  const rates = members.map((member) => member.rates).filter(Boolean);
  samples = samples.filter((sample) => time - sample.time <= CHART_SECONDS);
  if (rates.length > 0) samples.push({time, rates});
}

function charts() {
  return h(
    'div.charts',
    CHARTS.map(({title, field, combine, format}) =>
      chart(
        title,
        samples.map(({time, rates}) => ({time, value: combine(rates.map((each) => each[field]))})),
        format,
      ),
    ),
  );
}

export function stateOf(member) {
  if (member.older_version) return badge('warning', 'older version');
  if (!member.started) return badge('warning', 'never started');
  if (member.error !== undefined) return badge('problem', 'unreachable');
  return member.has_leader ? badge('ok', 'up') : badge('problem', 'no leader');
}

function disk({used_bytes: used, limit_bytes: limit}) {
  if (limit <= 0) return size(used);
  return h(
    'span.gauge',
    h('progress', {max: limit, value: used, 'aria-hidden': 'true'}),
    `${size(used)} of ${size(limit)}`,
  );
}

const MEMBER_COLUMNS = [
  'Member',
  'Role',
  'State',
  numeric('Lag'),
  'Disk',
  numeric('Reads/s'),
  numeric('Writes/s'),
  numeric('Watchers'),
  numeric('CPU'),
  numeric('Memory'),
];

function memberRow(member) {
  const identity = [
    [
      h('strong', h('bdi', member.name)),
      ' ',
      h('span.muted.id', member.id),
      h('div.muted', member.client_urls.join(' ')),
    ],
    member.role === 'leader' ? badge('accent', 'leader') : member.role,
    stateOf(member),
  ];
  if (member.error !== undefined) {
    return h(
      'tr',
      identity.map((cell, i) => h('td', {'data-label': MEMBER_COLUMNS[i]}, h('div', [cell]))),
      h('td.muted', {colspan: MEMBER_COLUMNS.length - identity.length}, !member.older_version && member.error),
    );
  }
  const shown = (value, format) => (value === undefined ? muted('–') : format(value));
  return [
    ...identity,
    shown(member.lag, number),
    disk(member),
    shown(member.rates?.reads, rate),
    shown(member.rates?.writes, rate),
    shown(member.watchers, number),
    shown(member.rates?.cpu, (share) => `${(share * 100).toFixed(1)} %`),
    shown(member.resident_bytes, size),
  ];
}

// Renders text between backquotes as code. The findings quote commands that way.
const withCode = (text) => text.split('`').map((part, i) => (i % 2 === 1 ? h('code', part) : part));

export function findingList(findings) {
  return h(
    'ul.findings.card',
    findings.map(({severity, subject, text, advice}) =>
      h(
        'li',
        badge(severity, severity),
        h('strong', subject),
        h('div', withCode(text), advice && h('div.muted', 'What to do: ', withCode(advice))),
      ),
    ),
  );
}

function verdict(findings) {
  const [problems, warnings] = ['problem', 'warning'].map(
    (severity) => findings.filter((finding) => finding.severity === severity).length,
  );
  if (problems > 0) return badge('problem', count(problems, 'problem'));
  return warnings > 0 ? badge('warning', count(warnings, 'warning')) : badge('ok', 'healthy');
}

function summary({members, findings, version}) {
  const answering = members.filter((member) => member.error === undefined);
  const leader = answering.filter((member) => member.role === 'leader').sort((a, b) => b.term - a.term)[0];
  const newest = leader ?? answering[0];
  const alarms = findings.filter((finding) => finding.subject === 'alarms');
  const raised = alarms.filter((finding) => finding.severity !== 'ok').length;
  const isLed = answering.some((member) => member.has_leader);
  return h(
    'div.card',
    facts([
      ['Cluster', verdict(findings)],
      [
        'Leader',
        leader
          ? [h('bdi', leader.name), muted(` · term ${leader.term}`)]
          : isLed
            ? 'unknown'
            : badge('problem', 'none'),
      ],
      [
        'Members',
        `${answering.length + members.filter((member) => member.older_version).length} of ${members.length} answer`,
      ],
      ['Alarms', raised > 0 ? badge('problem', raised) : alarms.length > 0 ? 'none' : 'unknown'],
      ['Keys', newest?.keys === undefined ? '–' : number(newest.keys)],
      ['Revision', newest?.revision ?? '–'],
      ['Keel', version],
    ]),
  );
}

export function overviewView({root, signal}) {
  const errors = errorArea();
  const content = h('div');
  root.append(heading('Overview'), errors, content);
  return poll(
    async () => {
      const overview = await ask('overview', {}, signal);
      overview.members.sort((a, b) => a.name.localeCompare(b.name, 'en', {numeric: true}));
      record(overview.members);
      const bySeverity = (severity) => overview.findings.filter((finding) => finding.severity === severity);
      const urgent = [...bySeverity('problem'), ...bySeverity('warning')];
      const passed = bySeverity('ok');
      update(
        content,
        summary(overview),
        h('section', urgent.length > 0 && [h('h2', 'Needs attention'), findingList(urgent)]),
        charts(),
        h('section', h('h2', 'Members'), table(MEMBER_COLUMNS, overview.members.map(memberRow))),
        h('section', passed.length > 0 && [h('h2', 'Checks that pass'), findingList(passed)]),
      );
      // Polls sooner until there are the two points that a chart needs.
      return samples.length < 2 ? 1000 : undefined;
    },
    errors,
    signal,
  );
}
