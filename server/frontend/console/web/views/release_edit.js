// Edits the files of a configuration, and releases or stages them together.

import {address, go} from '../address.js';
import {fromText, showKey, toText} from '../bytes.js';
import {codeEditor} from '../code_editor.js';
import {fill, h} from '../dom.js';
import {guardDraft} from '../drafts.js';
import {persist, sleep} from '../poll.js';
import {askAbout, confirmChange, isConflict, paceChoice, planChange} from '../release_steps.js';
import {restartable} from '../scope.js';
import {errorArea, heading, keyText, notice, problem, writeProblem} from '../widgets.js';

const TYPING_PAUSE_MS = 500;

// Holds the files as they were read, and the user's changes. Names and contents are byte strings.
class Draft {
  edits = new Map(); // A null value deletes the file.
  files = new Map();

  // Puts the edits on top of newly read files. Returns the names of those that both sides have changed.
  rebase({files, schemas, fingerprint}) {
    const decode = (pairs) => new Map(pairs.map((pair) => pair.map(atob)));
    const earlier = this.files;
    Object.assign(this, {files: decode(files), schemas: decode(schemas), fingerprint});
    return [...this.edits.keys()].filter((name) => earlier.get(name) !== this.files.get(name));
  }
  get names() {
    return [...new Set([...this.files.keys(), ...this.edits.keys()])].sort();
  }
  read(name) {
    return this.edits.has(name) ? this.edits.get(name) : (this.files.get(name) ?? this.schemas.get(name) ?? null);
  }
  write(name, value) {
    if (value === (this.files.get(name) ?? null)) this.edits.delete(name);
    else this.edits.set(name, value);
  }
  label(name) {
    if (!this.edits.has(name)) return showKey(name) + (this.schemas.has(name) ? ' (schema)' : '');
    return `${showKey(name)} (${this.read(name) === null ? 'deleted' : this.files.has(name) ? 'changed' : 'new'})`;
  }
  get change() {
    const edits = [...this.edits].map(([name, value]) => ({name: btoa(name), value: value && btoa(value)}));
    return {action: 'edit', fingerprint: this.fingerprint, edits};
  }
}

// Builds the choice of a file and its editor. Calls onChange() after each change of the draft.
function filesEditor(draft, first, onChange) {
  let current;
  let names;
  const choice = h('select', {'aria-label': 'File', onchange: () => open(names[choice.selectedIndex])});
  const removal = h('button.edit', {onclick: toggleRemoval});
  const newName = h('input', {name: 'file', 'aria-label': 'Name of a new file', placeholder: 'Name of a new file'});
  const remark = h('div');
  const editor = codeEditor({label: 'Contents', onInput});
  const removed = new Map(); // Keeps the text of each deleted file, so that restoring it loses no edit.

  function showNames() {
    names = [...new Set([...draft.names, ...removed.keys(), ...draft.schemas.keys()])];
    const options = names.map((name) => h('option', {selected: name === current}, draft.label(name)));
    fill(choice, options);
  }
  function onInput() {
    // A text area turns all line ends into line feeds.
    const lineEnd = draft.files.get(current)?.includes('\r\n') ? '\r\n' : '\n';
    draft.write(current, fromText(editor.value.replaceAll('\n', lineEnd)));
    fill(choice.selectedOptions[0], draft.label(current));
    onChange();
  }
  function open(name) {
    current = name;
    const bytes = draft.read(name);
    const text = toText(bytes ?? '');
    const obstacle =
      (bytes === null && 'This file will not be in the release.') ||
      (draft.schemas.has(name) && 'Only keelctl config apply changes a schema.') ||
      (text === null && 'This file is not text. Only keelctl config apply changes it.');
    editor.value = text ?? '';
    editor.area.readOnly = Boolean(obstacle);
    removal.disabled = name === undefined || draft.schemas.has(name);
    fill(removal, bytes === null ? 'Restore file' : 'Delete file');
    fill(remark, obstacle && notice('plain', name === undefined ? 'Add a file to begin.' : obstacle));
    showNames();
    onChange();
  }
  function toggleRemoval() {
    const bytes = draft.read(current);
    draft.write(current, bytes === null ? (removed.get(current) ?? '') : null);
    if (bytes !== null) removed.set(current, bytes);
    open(current);
  }
  function openOrAdd(name) {
    if (name !== undefined && draft.read(name) === null) draft.write(name, removed.get(name) ?? '');
    open(name);
  }
  function add(event) {
    event.preventDefault();
    if (newName.value.trim() === '') return newName.focus();
    openOrAdd(fromText(newName.value.trim()));
    newName.value = '';
    editor.area.focus();
  }
  // Marks the lines of the open file, and names the other files that have errors.
  function showProblems(problems) {
    const elsewhere = ({name, line, message}) => ({
      message: `${showKey(atob(name))}${line > 0 ? `, line ${line}` : ''}: ${message}`,
    });
    editor.showErrors(problems.map((each) => (atob(each.name) === current ? each : elsewhere(each))));
  }

  openOrAdd(first || draft.names[0]);
  const addition = h('form.actions.edit', {onsubmit: add}, newName, h('button', 'Add file'));
  const element = h('div', h('div.toolbar', choice, removal, addition), remark, editor.element);
  return {element, showProblems, reload: () => open(current)};
}

function parseLabels(text) {
  const labels = new Map();
  for (const word of text.split(',').filter((each) => each.trim() !== '')) {
    const [, name, value] = /^([^=]+?)\s*=\s*(.*)$/.exec(word.trim()) ?? [];
    if (!name || labels.has(name)) throw new Error(`The label "${word.trim()}" is not NAME=VALUE, or repeats a name`);
    labels.set(name, value);
  }
  return Object.fromEntries(labels);
}

export async function releaseEditView({root, parameters: {prefix, file}, signal}) {
  if (!prefix) return go('releases');
  const back = address('release', {prefix});
  const [errors, checkErrors, stageRemark] = [errorArea(), errorArea(), h('div')];
  fill(root, heading(['Edit ', h('a', {href: back}, keyText(prefix))]), errors);

  const draft = new Draft();
  const overlaps = new Set();
  async function load() {
    const read = await persist(() => askAbout(prefix, 'files', {}, signal), errors, signal);
    for (const name of draft.rebase(read)) overlaps.add(showKey(name));
    fill(stageRemark, read.stage && notice('accent', 'These are the files of the staged release, which yours replaces.'));
    return read.stage;
  }
  const stage = (await load()) ?? {percent: 10, labels: {}};

  const restartCheck = restartable(signal);
  async function checkSoon() {
    const current = restartCheck();
    await sleep(TYPING_PAUSE_MS, current);
    try {
      // It leaves the fingerprint out, so that somebody else's release does not interrupt the typing.
      const change = {...draft.change, fingerprint: '', pace: 'now'};
      files.showProblems(draft.edits.size === 0 ? [] : (await planChange(prefix, change, current)).problems);
      fill(checkErrors);
    } catch (error) {
      if (!current.aborted) fill(checkErrors, problem(error));
    }
  }
  const files = filesEditor(draft, file, checkSoon);

  const message = h('input', {name: 'message', maxlength: 500});
  const pace = paceChoice();
  const percent = h('input.short', {name: 'percent', inputmode: 'decimal', value: stage.percent});
  const pairs = Object.entries(stage.labels).map((pair) => pair.join('='));
  const labels = h('input', {name: 'labels', placeholder: 'zone=a, rack=7', value: pairs.join(', ')});

  function conflictNotice(error) {
    const onclick = () => load().then(files.reload, (failure) => fill(errors, problem(failure)));
    const text = `${error.message}. Nothing was changed, and your draft is still here. `;
    return notice('problem', text, h('button', {onclick}, 'Keep my edits on top of theirs'));
  }
  async function submit(verb) {
    restartCheck();
    fill(errors);
    fill(checkErrors);
    form.inert = true; // What is typed after this moment would not be in the release.
    try {
      const change = {...draft.change, message: message.value, pace: pace.value};
      if (verb === 'Stage') change.stage = {percent: percent.value.trim(), labels: parseLabels(labels.value)};
      const plan = await planChange(prefix, change, signal);
      files.showProblems(plan.problems);
      if (plan.problems.length > 0) throw new Error('The files have errors');
      const warning = overlaps.size > 0 && `This replaces somebody else's changes to ${[...overlaps].join(', ')}.`;
      if (!(await confirmChange(prefix, change, {...plan, warning}, verb))) return;
      draft.edits.clear();
      if (!signal.aborted) go('release', {prefix});
    } catch (error) {
      fill(errors, isConflict(error) ? conflictNotice(error) : writeProblem(error));
    } finally {
      form.inert = false;
    }
  }

  const form = h(
    'div',
    stageRemark,
    files.element,
    checkErrors,
    h('p', h('label', 'Message', message)),
    h('div.toolbar', h('label', 'Stage for percent', percent), h('label', 'Stage for labels', labels)),
    h('p', h('label', 'Pace', pace)),
    errors,
    h(
      'div.toolbar',
      h('button.edit.primary', {onclick: () => submit('Stage')}, 'Stage'),
      h('button.edit', {onclick: () => submit('Release')}, 'Release to all'),
      h('a.button', {href: back}, 'Cancel'),
      h('span.muted.read-only', 'Switch on “Allow edits” to stage or release.'),
      h('span.muted.edit', 'Staging and releasing show the difference first.'),
    ),
  );
  root.append(guardDraft(form, () => draft.edits.size > 0));
}
