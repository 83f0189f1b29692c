// Shows how far the history and the archive reach back, and brings back the keys below a prefix.

import {address, remember} from '../address.js';
import {ask, call} from '../api.js';
import {parseKey, showKey} from '../bytes.js';
import {diffView} from '../diff.js';
import {fill, h, update} from '../dom.js';
import {folderWarnings} from '../editor.js';
import {count, dateTime, duration, number, parseRevision, shellWord} from '../format.js';
import {checkbox, choice, field, valuesOf} from '../forms.js';
import {poll} from '../poll.js';
import {restartable} from '../scope.js';
import {valueSummary} from '../value_view.js';
import {
  badge,
  confirmAction,
  empty,
  errorArea,
  heading,
  inform,
  keyLink,
  keyText,
  muted,
  notice,
  numeric,
  problem,
  table,
  toast,
} from '../widgets.js';

const UNDO_TIMEOUT_MS = 300000;
const OUT_OF_RANGE = 11;
const MOMENTS = {deletion: 'before the last deletion', time: 'a time', revision: 'a revision'};
const VERDICTS = {
  DELETE: ['problem', 'delete'],
  OVERWRITE: ['warning', 'overwrite'],
  RESTORE: ['ok', 'restore'],
  KEEP_CHANGED: ['plain', 'keep: changed since'],
  KEEP_NEW: ['plain', 'keep: created since'],
  SKIP_LEASED: ['plain', 'skip: lease has ended'],
  SKIP_TIED: ['plain', 'skip: part of a session or an instance'],
};
// Each rule is [label, flag of keelctl undo].
const RULES = {
  overwrite: ['Also reset keys that were changed since', '--overwrite'],
  deleteNew: ['Also delete keys that were created since', '--delete-new'],
  dropLeases: ['Also restore keys whose lease has ended, without a lease', '--drop-ended-leases'],
};

function archiveRow({name, archive}) {
  const {first_base: first, last_base: last, lag_seconds: lag, failures} = archive;
  const end = lag === 0 ? 'the last change' : `${duration(Math.ceil(lag))} ago`;
  const reach =
    last === 0
      ? [badge('problem', 'no base snapshot'), muted('–'), muted('–')]
      : [
          first > 0 ? dateTime(first) : muted('unknown'),
          lag > archive.lag_limit_seconds ? badge('problem', end) : end,
          dateTime(last),
        ];
  return [h('strong', h('bdi', name)), ...reach, failures > 0 ? badge('warning', number(failures)) : '0'];
}

function windows({members}) {
  const reporting = members.filter((member) => member.compact_revision !== undefined);
  const oldest = Math.max(1, ...reporting.map((member) => member.compact_revision));
  const archiving = members.filter((member) => member.archive);
  const silent = members.length - reporting.length;
  return [
    h('h2', 'History'),
    h(
      'p',
      reporting.length > 0 && `The store has the revisions from ${oldest} on. A namespace may keep more or fewer.`,
    ),
    h('h2', 'Archive'),
    archiving.length === 0
      ? h('p', 'No member reports an archive. ', h('code', 'keeld --archive-dir'), ' keeps what compaction removes.')
      : [
          table(
            ['Member', 'From', 'Up to', 'Newest base snapshot', numeric('Failures and gaps')],
            archiving.map(archiveRow),
          ),
          h(
            'p.muted',
            'Failures count from the member’s start. ',
            h('code', 'keelctl archive status'),
            ' checks the files for gaps and damage.',
          ),
        ],
    silent > 0 && notice('warning', `${count(silent, 'member')} did not report.`),
  ];
}

// Returns {revision, warning} for the moment that the form names. The member finds the last deletion itself.
async function findMoment(values, signal) {
  if (values.to === 'revision') return {revision: parseRevision(values.revision)};
  if (values.to === 'time') {
    const found = await call('keel/history/revision', {unix_micros: BigInt(Date.parse(values.time)) * 1000n}, signal);
    const warning =
      found.at_most !== found.at_least &&
      `The revisions up to ${found.at_most} were too close to that time to tell. They count as later.`;
    return {revision: parseRevision(found.at_least), warning};
  }
  return {};
}

const largerDeletion = (prefix, {larger_revision: revision, larger_keys: keys}) => [
  `An earlier deletion took more than the last one: ${count(Number(keys), 'key')}. `,
  h('a', {href: address('undo', {prefix, revision: BigInt(revision) - 1n})}, 'Go back to before that one'),
];

function archiveAdvice(prefix, values) {
  let moment = '--before-delete';
  if (values.to === 'revision') moment = `--to-revision ${values.revision}`;
  if (values.to === 'time') moment = `--to-time ${new Date(values.time).toISOString()}`;
  const flags = Object.entries(RULES).flatMap(([name, [, flag]]) => (values[name] ? [flag] : []));
  return [
    h('p', 'If an archive reaches back far enough, this command undoes from there:'),
    h('pre.value', ['keelctl undo', shellWord(showKey(prefix)), moment, ...flags, '--archive ARCHIVE'].join(' ')),
  ];
}

function stepRow({past, now, verdict}) {
  const {key, name} = past ?? now;
  const valueOf = (object) => atob(object?.value ?? '');
  const shown = (object) =>
    object
      ? [h('bdi.key', valueSummary(valueOf(object), 60)), object.remark && muted(` ${atob(object.remark)}`)]
      : muted('absent');
  const compare = () =>
    inform('From the current value to the earlier one', [
      h('p', keyText(atob(name ?? key))),
      diffView(valueOf(now), valueOf(past)),
    ]);
  return [
    name ? keyText(atob(name)) : keyLink(atob(key)),
    badge(...VERDICTS[verdict]),
    shown(past),
    shown(now),
    h('button', {onclick: compare}, 'Compare'),
  ];
}

async function confirmAndWrite(target, prefix, request, changes) {
  const {revision} = request;
  const keys = count(changes, 'key');
  const question = h(
    'p',
    `${keys} below `,
    keyText(prefix),
    ` will be as at revision ${revision}. Readers can see a large undo half done.`,
  );
  if (!(await confirmAction('Undo these changes?', question, 'Undo'))) return;
  const progress = h('progress', {'aria-label': 'Keys written'});
  fill(target, h('div.toolbar', 'Undoing…', progress));
  const holdPage = (event) => event.preventDefault();
  addEventListener('beforeunload', holdPage);
  const answer = await call('keel/undo', request, undefined, UNDO_TIMEOUT_MS).catch((failure) => ({failure}));
  const [written, conflicts] = [Number(answer.written ?? 0), Number(answer.conflicts ?? 0)];
  const error = answer.failure ?? (answer.error && new Error(atob(answer.error)));
  removeEventListener('beforeunload', holdPage);
  const outcome = `Changed ${answer.error || error?.isTransient ? 'at least ' : ''}${number(written)} of ${keys}.`;
  if (!target.isConnected) toast(outcome);
  fill(
    target,
    notice(
      written === changes ? 'ok' : 'warning',
      outcome,
      ' ',
      h('a', {href: address('keys', {prefix})}, 'Show the keys'),
    ),
    error && problem(error, `To go on, preview revision ${revision} again.`),
    conflicts > 0 && [
      h('p', `${count(conflicts, 'key')} changed or lost a lease after the preview, and stayed untouched:`),
      h(
        'ul.plain',
        answer.conflict_keys.map((key) => h('li', keyLink(atob(key)))),
      ),
    ],
  );
}

async function showPreview(target, prefix, values, signal) {
  const moment = await findMoment(values, signal);
  const rules = {
    overwrite: Boolean(values.overwrite),
    delete_new: Boolean(values.deleteNew),
    drop_ended_leases: Boolean(values.dropLeases),
  };
  const request = {prefix: btoa(prefix), revision: moment.revision, rules};
  const plan = await call('keel/undo', request, signal, UNDO_TIMEOUT_MS);
  const {revision, present} = plan;
  if (!revision)
    return fill(
      target,
      notice('plain', 'The history has no deletion below this prefix.'),
      archiveAdvice(prefix, values),
    );
  const warning = moment.warning || (plan.larger_keys && largerDeletion(prefix, plan));
  const changes = Number(plan.changes ?? 0);
  const warnings = changes > 0 && (await folderWarnings(prefix));
  const groups = Object.keys(VERDICTS).flatMap((name) => (plan.groups ?? []).filter(({verdict}) => verdict === name));
  const total = (group) =>
    badge(VERDICTS[group.verdict][0], `${number(Number(group.count))} to ${VERDICTS[group.verdict][1]}`);
  const write = () => confirmAndWrite(target, prefix, {...request, revision, present}, changes);
  fill(
    target,
    h('h2', keyText(prefix), ` at revision ${revision}`),
    warning && notice('warning', warning),
    plan.warning && notice('plain', `Note that ${plan.warning}.`),
    warnings,
    h(
      'div.toolbar',
      groups.map(total),
      changes > 0 &&
        h(
          'div.actions',
          h('span.muted.read-only', 'Switch on “Allow edits” to undo.'),
          h('button.primary.edit', {onclick: write}, `Change ${count(changes, 'key')}`),
        ),
    ),
    groups.length === 0
      ? empty('Nothing to undo', 'The keys are as they were then.')
      : table(
          ['Key', 'Step', 'Then', 'Now', ''],
          groups.flatMap(({steps = []}) => steps.map(stepRow)),
        ),
    groups.some((group) => Number(group.count) > (group.steps?.length ?? 0)) &&
      h('p.muted', 'Only the first keys of each kind are listed.'),
  );
}

export function undoView({root, parameters, signal}) {
  const errors = errorArea();
  const [result, reach] = [h('section'), h('section')];
  const restart = restartable(signal);
  const moments = {
    time: field('Time', 'time', {type: 'datetime-local', step: 1, required: true, hint: 'in your time zone'}),
    revision: field('Revision', 'revision', {inputmode: 'numeric', required: true, value: parameters.revision}),
  };
  const moment = h('div');
  const form = h(
    'form.card.fields',
    {onsubmit: submit, oninput: reset},
    h(
      'div.columns',
      field('Prefix', 'prefix', {required: true, value: showKey(parameters.prefix ?? '')}),
      choice('Go back to', 'to', Object.entries(MOMENTS), parameters.revision && 'revision'),
      moment,
    ),
    h(
      'div',
      Object.entries(RULES).map(([name, [label]]) => checkbox(label, name)),
    ),
    h('div', h('button', 'Preview')),
  );

  // Removes the preview, so that the page never offers a plan that differs from the form.
  function reset() {
    restart();
    fill(result);
    const wanted = moments[valuesOf(form).to];
    if (!wanted?.isConnected) fill(moment, wanted);
  }

  function submit(event) {
    event.preventDefault();
    const [values, reading] = [valuesOf(form), restart()];
    const prefix = parseKey(values.prefix);
    const target = h('div', h('p.muted', 'Reading the history…'));
    remember({prefix, revision: values.revision});
    fill(result, target);
    showPreview(target, prefix, values, reading).catch((error) => {
      const isTooOld = error.isCompacted || (values.to === 'time' && error.code === OUT_OF_RANGE);
      fill(target, problem(error), isTooOld && archiveAdvice(prefix, values));
    });
  }

  root.append(heading('Undo'), form, result, errors, reach);
  reset();
  if (parameters.prefix && parameters.revision) form.requestSubmit();
  return poll(async () => update(reach, windows(await ask('overview', {}, signal))), errors, signal);
}
