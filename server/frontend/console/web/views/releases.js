// Lists the configurations, and shows the stage, the instances and the history of one.

import {address, go} from '../address.js';
import {fromText, showKey} from '../bytes.js';
import {fill, h, update} from '../dom.js';
import {count, number} from '../format.js';
import {persist, poll} from '../poll.js';
import {askAbout, changesView, confirmChange, paceChoice, planChange} from '../release_steps.js';
import {restartable} from '../scope.js';
import {badge, empty, errorArea, facts, heading, keyText, muted, notice, problem, table, writeProblem} from '../widgets.js';

const TONES = new Map([
  ['in force', 'ok'],
  ['staged', 'accent'],
  ['aborted', 'warning'],
  ['accepted', 'ok'],
  ['refused', 'problem'],
  ['unhealthy', 'problem'],
]);

const stateBadge = (state, text = state) => badge(TONES.get(state) ?? 'plain', text);
const authorOf = (entry) => (entry.author ? h('bdi', entry.author) : muted('unknown'));
const timeOf = ({time}) => h('time', {datetime: time, title: time}, new Date(time).toLocaleString('sv-SE'));
const messageOf = (entry) => [
  h('bdi', entry.message),
  entry.origin && h('div.muted', `copied from ${entry.origin}`),
  entry.note && h('div.muted', entry.note),
];
const configLink = (prefix) => h('a', {href: address('release', {prefix})}, keyText(prefix));
const listLink = () => h('a.root', {href: address('releases')}, 'Releases');
const entryLink = (prefix, entry, text = `Release ${entry.number}`) =>
  h('a', {href: address('release', {prefix, number: String(entry.number)})}, text);
const howToStart = () => [h('code', 'keelctl config apply DIR PREFIX'), ' releases a directory of files.'];

function creationForm() {
  const input = h('input', {name: 'prefix', required: true, 'aria-label': 'New prefix', placeholder: '/config/web/'});
  function onsubmit(event) {
    event.preventDefault();
    go('release-edit', {prefix: fromText(input.value.trim().replace(/\/?$/, '/'))});
  }
  return h('form.actions.edit', {onsubmit}, input, h('button', 'New configuration'));
}

export function releasesView({root, signal}) {
  const errors = errorArea();
  const body = h('div');
  fill(root, heading('Releases', creationForm()), errors, body);
  const row = ({prefix, is_staged: isStaged, newest}) => [
    [configLink(atob(prefix)), ' ', isStaged && stateBadge('staged')],
    newest ? [`Release ${newest.number} `, newest.state === 'aborted' && stateBadge('aborted')] : muted('no history'),
    newest && timeOf(newest),
    newest && authorOf(newest),
    newest?.message ? h('bdi', newest.message) : muted('–'),
  ];
  const refresh = async () => {
    const {configs, is_cut: isCut} = await askAbout('', 'list', {}, signal);
    if (configs.length === 0) return update(body, empty('There is no configuration that you may read.', howToStart()));
    update(
      body,
      isCut && notice('plain', `Only the first ${count(configs.length, 'configuration')} are listed.`),
      table(['Configuration', 'Newest', 'Time', 'Author', 'Message'], configs.map(row)),
    );
  };
  return poll(refresh, errors, signal);
}

// Plans a change, asks, and makes it. Resolves to whether it was made, and shows failures in `errors`.
async function takeStep(prefix, change, verb, errors, warning) {
  fill(errors);
  try {
    const plan = await planChange(prefix, change);
    const [flaw] = plan.problems;
    if (flaw) throw new Error(`${showKey(atob(flaw.name))}: ${flaw.message}`);
    // A second click may have opened the question already.
    if (!errors.isConnected || document.querySelector('dialog[open]')) return false;
    return await confirmChange(prefix, change, {...plan, warning}, verb);
  } catch (error) {
    fill(errors, writeProblem(error));
    errors.scrollIntoView({block: 'nearest'});
    return false;
  }
}

function stagePart(prefix, {stage, history, counts = {}}, step) {
  const entry = history.find(({state}) => state === 'staged');
  const troubled = (counts.refused ?? 0) + (counts.unhealthy ?? 0);
  const warning = troubled > 0 && `A refusal or bad health is reported by ${count(troubled, 'instance')}.`;
  const summary = [entry ? entryLink(prefix, entry) : 'A release', ` is staged for ${stage.audience}.`];
  return notice(
    'accent',
    h(
      'div.toolbar',
      h('span', stage.problem ?? summary, stage.is_automatic && ' keelctl will promote or abort it by itself.'),
      stage.rollout && h('span', 'Now ', h('bdi', stage.rollout), '.'),
      h(
        'div.actions',
        h('button.edit', {onclick: () => step({action: 'abort'}, 'Abort')}, 'Abort'),
        h('button.edit.primary', {onclick: () => step({action: 'promote'}, 'Promote', warning)}, 'Promote'),
      ),
    ),
  );
}

function instancesPart({instances, counts, instances_problem: reason}) {
  if (reason) return notice('plain', `They are not shown: ${reason}`);
  if (instances.length === 0) return h('p.muted', 'None reports. ', h('code', 'keelctl config run'), ' starts one.');
  const total = Object.values(counts).reduce((sum, each) => sum + each);
  const row = ({instance, labels, runs, state, detail}) => [
    h('bdi', instance),
    labels ? h('bdi', labels) : muted('–'),
    runs,
    [stateBadge(state), ' ', h('bdi', detail)],
  ];
  return [
    h(
      'div.toolbar',
      Object.entries(counts).map(([state, each]) => stateBadge(state, `${number(each)} ${state}`)),
      total > instances.length && muted(`${instances.length} are listed, those that need attention first.`),
    ),
    table(['Instance', 'Labels', 'Runs', 'State'], instances.map(row)),
  ];
}

function historyPart(prefix, {history, in_force: inForce, stage}, step) {
  if (history.length === 0) return h('p.muted', 'The history begins with the next release.');
  const rollBack = (entry) => {
    const onclick = () => step({action: 'rollback', number: entry.number}, 'Roll back');
    return h('button.edit', {onclick, 'aria-label': `Roll back to release ${entry.number}`}, 'Roll back');
  };
  const row = (entry) => [
    entryLink(prefix, entry),
    stateBadge(entry.number === inForce ? 'in force' : entry.state),
    timeOf(entry),
    authorOf(entry),
    messageOf(entry),
    entry.state === 'released' && entry.number !== inForce && !stage && rollBack(entry),
  ];
  return table(['Release', 'State', 'Time', 'Author', 'Message', ''], history.toReversed().map(row));
}

async function differenceView(root, prefix, wanted, signal) {
  const errors = errorArea();
  fill(root, heading([listLink(), configLink(prefix), ` release\u00a0${wanted}`]), errors);
  const {entry, changes} = await persist(() => askAbout(prefix, 'difference', {number: wanted}, signal), errors, signal);
  const about = [
    ['State', stateBadge(entry.state)],
    ['Time', timeOf(entry)],
    ['Author', authorOf(entry)],
    ['Message', messageOf(entry)],
  ];
  const title = entry.base === 0 ? 'Files' : `Difference from release ${entry.base}`;
  root.append(h('div', h('div.card', facts(about)), h('h2', title), changesView(changes)));
}

// Shows how another configuration differs from this one, and releases its files here.
export async function releaseCopyView({root, parameters: {prefix}, signal}) {
  if (!prefix) return go('releases');
  const [errors, body] = [errorArea(), h('div')];
  fill(root, heading([listLink(), configLink(prefix), ' compared']), errors);
  const {configs} = await persist(() => askAbout('', 'list', {}, signal), errors, signal);
  const others = configs.filter((each) => atob(each.prefix) !== prefix);
  if (others.length === 0) return root.append(empty('There is no other configuration that you may read.'));
  const options = others.map((each) => h('option', {value: each.prefix}, showKey(atob(each.prefix))));
  const source = h('select', {name: 'source', onchange: compare}, h('option', {value: ''}, 'Choose one'), options);
  const keep = h('input', {name: 'keep', placeholder: 'db.yaml, *.key', onchange: compare});
  const [message, pace] = [h('input', {name: 'message', maxlength: 500}), paceChoice()];
  const order = () => ({source: source.value, keep: keep.value.split(',').map((each) => each.trim()).filter(Boolean)});
  const restart = restartable(signal);
  async function compare() {
    const current = restart();
    fill(errors);
    fill(body);
    if (!source.value) return;
    try {
      const {changes, origin} = await askAbout(prefix, 'compare', order(), current);
      const lines = changes.length > 0 ? changesView(changes) : muted('Nothing.');
      fill(body, h('h2', `What ${origin} would change here`), lines);
    } catch (error) {
      if (!current.aborted) fill(errors, problem(error));
    }
  }
  async function copy() {
    if (!source.value) return source.focus();
    const change = {action: 'copy', ...order(), message: message.value, pace: pace.value};
    if (await takeStep(prefix, change, 'Release', errors)) go('release', {prefix});
  }
  root.append(
    h('div.toolbar', h('label', 'Source', source), h('label', 'Keep these files', keep)),
    h('div.toolbar.edit', h('label', 'Message', message), h('label', 'Pace', pace)),
    h('p.edit', h('button.primary', {onclick: copy}, 'Release its files here')),
    body,
  );
}

export function releaseView({root, parameters: {prefix, number: wanted}, signal}) {
  if (!prefix) return go('releases');
  if (wanted !== undefined) return differenceView(root, prefix, wanted, signal);
  const [errors, stepErrors, body] = [errorArea(), errorArea(), h('div')];
  const actions = [
    h('a.button', {href: address('keys', {prefix})}, 'Show keys'),
    h('a.button', {href: address('release-copy', {prefix})}, 'Compare'),
    h('a.button.edit', {href: address('release-edit', {prefix})}, 'Edit files'),
  ];
  fill(root, heading([listLink(), keyText(prefix)], actions), errors, stepErrors, body);

  const restart = restartable(signal);
  const step = (change, verb, warning) => takeStep(prefix, change, verb, stepErrors, warning).then(follow);
  function show(state) {
    if (state.files === 0 && state.history.length === 0 && !state.stage) {
      return update(body, empty('Nothing is released here.', howToStart()));
    }
    const isEdited = state.in_force === 0 && state.history.some((entry) => entry.state === 'released');
    update(
      body,
      h('div', isEdited && notice('warning', 'The keys have been edited since the last release.')),
      h('div', state.stage && stagePart(prefix, state, step)),
      h('section', h('h2', 'Instances'), instancesPart(state)),
      h('section', h('h2', 'History'), historyPart(prefix, state, step)),
    );
  }
  function follow() {
    const current = restart();
    poll(async () => show(await askAbout(prefix, 'state', {}, current)), errors, current);
  }
  follow();
}
