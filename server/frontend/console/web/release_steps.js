// What the release views share: requests, differences, and the question before each change. The member holds all rules.

import {call} from './api.js';
import {diffView} from './diff.js';
import {h} from './dom.js';
import {count} from './format.js';
import {badge, confirmAction, keyText, muted, notice, toast} from './widgets.js';

const FILES_SHOWN_MAX = 50;
const ABORTED = 10;

export const askAbout = (prefix, route, fields, signal) =>
  call(`config/console/${route}`, {prefix: btoa(prefix), ...fields}, signal);

export const isConflict = (error) => error.code === ABORTED;

export function changesView(changes) {
  const rest = changes.length - FILES_SHOWN_MAX;
  return [
    changes.slice(0, FILES_SHOWN_MAX).map(({name, before, after}) => {
      const kind = before === undefined ? badge('ok', 'new') : after === undefined && badge('problem', 'deleted');
      const lines = before || after ? diffView(atob(before ?? ''), atob(after ?? '')) : muted('The file is empty.');
      return [h('p', keyText(atob(name)), ' ', kind), lines];
    }),
    rest > 0 && notice('warning', `The change has ${count(rest, 'further file')}, which only keelctl can show.`),
  ];
}

export function paceChoice() {
  const options = [
    ['', 'In waves if instances restart'],
    ['auto', 'In waves to all, with 30 s of health each'],
    ['now', 'At once'],
  ].map(([value, text]) => h('option', {value}, text));
  return h('select', {name: 'pace'}, options);
}

// Returns what `change` would do. It changes nothing.
export const planChange = (prefix, change, signal) => askAbout(prefix, 'change', {...change, dry_run: true}, signal);

// Shows the plan and, if the user agrees, makes the change. Resolves to whether it was made. `verb` labels the button.
export async function confirmChange(prefix, change, plan, verb) {
  if (!plan.has_effect) {
    toast('These files are in force already.');
    return false;
  }
  const isAbort = plan.number === 0;
  const effect = isAbort
    ? ['The staged release of ', keyText(prefix), ' ends, and its instances return to the release in force.']
    : [`Release ${plan.number} of `, keyText(prefix), ' goes to ', h('strong', plan.audience), '.'];
  const content = [
    h('p', effect),
    plan.overwritten.length > 0 && notice('warning', `This overwrites later edits of ${plan.overwritten.join(', ')}.`),
    plan.warning && notice('warning', plan.warning),
    plan.in_waves && h('p', 'The cluster changes the instances in waves, and goes on if you close this page.'),
    plan.warnings.map((text) => notice('warning', text)),
    changesView(plan.changes),
  ];
  if (!(await confirmAction(`${verb}?`, content, verb))) return false;
  await askAbout(prefix, 'change', {...change, fingerprint: plan.fingerprint});
  if (plan.in_waves) toast('The waves have begun.');
  else toast(isAbort ? 'The stage has ended.' : `Release ${plan.number} has gone to ${plan.audience}.`);
  return true;
}
