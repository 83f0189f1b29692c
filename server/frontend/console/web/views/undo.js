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
import {prefixSpan} from '../spans.js';
import {census} from '../store.js';
import {findDeletions, isWrite, planUndo, writeUndo} from '../undo.js';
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

const ROWS_PER_VERDICT = 100;
const OUT_OF_RANGE = 11;
const MOMENTS = {deletion: 'before the last deletion', time: 'a time', revision: 'a revision'};
const VERDICTS = {
  delete: ['problem', 'delete'],
  overwrite: ['warning', 'overwrite'],
  restore: ['ok', 'restore'],
  keepChanged: ['plain', 'keep: changed since'],
  keepNew: ['plain', 'keep: created since'],
  skipLeased: ['plain', 'skip: lease has ended'],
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

// Returns {revision, warning} for the moment that the form names, or null if the history has no deletion.
async function findMoment(prefix, values, present, signal) {
  if (values.to === 'revision') return {revision: parseRevision(values.revision)};
  if (values.to === 'time') {
    const found = await call('keel/history/revision', {unix_micros: BigInt(Date.parse(values.time)) * 1000n}, signal);
    const warning =
      found.at_most !== found.at_least &&
      `The revisions up to ${found.at_most} were too close to that time to tell. They count as later.`;
    return {revision: parseRevision(found.at_least), warning};
  }
  const found = await findDeletions(prefix, present, signal);
  if (found === null) return null;
  const {last, largest} = found;
  const warning = largest !== last && [
    `The last deletion took ${count(last.keys, 'key')}, but an earlier one took ${number(largest.keys)}. `,
    h('a', {href: address('undo', {prefix, revision: largest.revision - 1n})}, 'Go back to before that one'),
  ];
  return {revision: last.revision - 1n, warning};
}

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

function stepRow({key, past, now, verdict}) {
  const shown = (pair) => (pair ? h('bdi.key', valueSummary(pair.value, 60)) : muted('absent'));
  const compare = () =>
    inform('From the current value to the earlier one', [
      h('p', keyText(key)),
      diffView(now?.value ?? '', past?.value ?? ''),
    ]);
  return [
    keyLink(key),
    badge(...VERDICTS[verdict]),
    shown(past),
    shown(now),
    h('button', {onclick: compare}, 'Compare'),
  ];
}

async function confirmAndWrite(target, prefix, revision, writes) {
  const keys = count(writes.length, 'key');
  const question = h(
    'p',
    `${keys} below `,
    keyText(prefix),
    ` will be as at revision ${revision}. Readers can see a large undo half done.`,
  );
  if (!(await confirmAction('Undo these changes?', question, 'Undo'))) return;
  const progress = h('progress', {max: writes.length, value: 0, 'aria-label': 'Keys written'});
  fill(target, h('div.toolbar', 'Undoing…', progress));
  const holdPage = (event) => event.preventDefault();
  addEventListener('beforeunload', holdPage);
  const {written, conflicts, error} = await writeUndo(writes, (done) => (progress.value = done));
  removeEventListener('beforeunload', holdPage);
  const outcome = `Changed ${error?.isTransient ? 'at least ' : ''}${number(written)} of ${keys}.`;
  if (!target.isConnected) toast(outcome);
  fill(
    target,
    notice(
      written === writes.length ? 'ok' : 'warning',
      outcome,
      ' ',
      h('a', {href: address('keys', {prefix})}, 'Show the keys'),
    ),
    error && problem(error, `To go on, preview revision ${revision} again.`),
    conflicts.length > 0 && [
      h('p', `${count(conflicts.length, 'key')} changed or lost a lease after the preview, and stayed untouched:`),
      h(
        'ul.plain',
        conflicts.slice(0, ROWS_PER_VERDICT).map((key) => h('li', keyLink(key))),
      ),
    ],
  );
}

async function showPreview(target, prefix, values, signal) {
  const {revision: present} = await census(prefixSpan(prefix), signal);
  const moment = await findMoment(prefix, values, present, signal);
  if (moment === null)
    return fill(
      target,
      notice('plain', 'The history has no deletion below this prefix.'),
      archiveAdvice(prefix, values),
    );
  const {revision, warning} = moment;
  const steps = await planUndo({prefix, revision, present, rules: values}, signal);
  const writes = steps.filter(isWrite);
  const warnings = writes.length > 0 && (await folderWarnings(prefix));
  const groups = Object.keys(VERDICTS)
    .map((verdict) => steps.filter((step) => step.verdict === verdict))
    .filter(({length}) => length > 0);
  const total = (group) =>
    badge(VERDICTS[group[0].verdict][0], `${number(group.length)} to ${VERDICTS[group[0].verdict][1]}`);
  const write = () => confirmAndWrite(target, prefix, revision, writes);
  fill(
    target,
    h('h2', keyText(prefix), ` at revision ${revision}`),
    warning && notice('warning', warning),
    warnings,
    h(
      'div.toolbar',
      groups.map(total),
      writes.length > 0 &&
        h(
          'div.actions',
          h('span.muted.read-only', 'Switch on “Allow edits” to undo.'),
          h('button.primary.edit', {onclick: write}, `Change ${count(writes.length, 'key')}`),
        ),
    ),
    steps.length === 0
      ? empty('Nothing to undo', 'The keys are as they were then.')
      : table(
          ['Key', 'Step', 'Then', 'Now', ''],
          groups.flatMap((group) => group.slice(0, ROWS_PER_VERDICT).map(stepRow)),
        ),
    groups.some(({length}) => length > ROWS_PER_VERDICT) &&
      h('p.muted', `The first ${ROWS_PER_VERDICT} keys of each kind are listed.`),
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
