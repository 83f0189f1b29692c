// Edits one key. A change takes effect only if the key is still as the user saw it.

import {address} from './address.js';
import {fromHex, fromText, toHex, toText} from './bytes.js';
import {codeEditor} from './code_editor.js';
import {diffView} from './diff.js';
import {fill, h} from './dom.js';
import {guardDraft, mayDiscard} from './drafts.js';
import {checkChange} from './release_check.js';
import {replace} from './store.js';
import {laidOut, segments} from './value_view.js';
import {confirmAction, errorArea, keyText, notice, problem, toast, writeProblem} from './widgets.js';

// Whether the bytes survive editing as text. A text area would turn carriage returns into line feeds.
const isEditableText = (bytes) => toText(bytes) !== null && !/[\0\r]/.test(bytes);

function conflictNotice(seen, current) {
  let what = 'Somebody else deleted this key first.';
  if (current !== null) {
    what =
      seen === null
        ? 'This key already exists.'
        : `Somebody else changed this key first, at revision ${current.modified}.`;
  }
  return notice('warning', h('strong', 'Nothing was changed. '), what);
}

// Like checkChange(), but a failure becomes the notice `unchecked`, so that the user can decide to go on.
async function tryCheck(change) {
  try {
    return await checkChange(change);
  } catch (error) {
    return {
      releases: [],
      problems: [],
      unchecked: problem(error, 'The change was not checked against releases and their schemas.'),
    };
  }
}

function releaseReferral(key, prefix) {
  const link = h(
    'a',
    {href: address('release-edit', {prefix, file: key.slice(prefix.length)})},
    'Edit it as a release',
  );
  return notice(
    'warning',
    'This key belongs to the configuration ',
    keyText(prefix),
    ', and cannot be saved here. ',
    link,
  );
}

function warningsOf({releases, problems, unchecked}) {
  const links = releases.map((prefix) => [' ', h('a', {href: address('release', {prefix})}, keyText(prefix))]);
  return [
    unchecked,
    problems.length > 0 && notice('warning', `The value is not well-formed: ${problems[0].message}`),
    links.length > 0 && notice('warning', 'This bypasses the checks and stages of a released configuration:', links),
  ];
}

// Returns the notices to show before the keys below `prefix` are changed.
export const folderWarnings = async (prefix) => warningsOf(await tryCheck({key: prefix, isPrefix: true}));

// Asks for confirmation, then puts `value`, or deletes the key if `value` is null. Resolves to whether the key was
// changed. Shows failures in `errors`.
export async function confirmAndReplace({key, seen, value, title, action, content, errors}) {
  const checked = await tryCheck(value === null ? {key} : {key, value});
  if (!errors.isConnected) return false;
  if (value !== null && checked.releases.length > 0) {
    fill(errors, releaseReferral(key, checked.releases[0]));
    return false;
  }
  if (!(await confirmAction(title, [content, warningsOf(checked)], action))) return false;
  try {
    const {done, current} = await replace(key, seen, value);
    fill(errors, !done && conflictNotice(seen, current));
    return done;
  } catch (error) {
    fill(errors, writeProblem(error));
    return false;
  }
}

// Builds a form that edits the key returned by keyOf(). `seen` is the key-value pair last shown, or null for a new key.
// `fields` appear above the value. Calls onClose(key) after a save, and onClose(null) if the user cancels.
export function editor({keyOf, seen, fields, onClose}) {
  const original = seen?.value ?? '';
  let format = isEditableText(original) ? 'text' : 'bytes';
  let expected = {key: seen?.key, pair: seen};
  let isSaved = false;
  const code = codeEditor({label: 'Value', onInput: () => fill(override)});
  const override = h('span');
  const referral = h('div');
  const errors = errorArea();
  const save = h('button.primary.edit', 'Save');
  const read = () => (format === 'text' ? fromText(code.value) : fromHex(code.value));
  const write = (bytes) => (code.value = format === 'text' ? toText(bytes) : toHex(bytes));

  function chooseFormat(name) {
    try {
      const bytes = read();
      if (name === 'text' && !isEditableText(bytes)) throw new Error('These bytes would not survive as text.');
      format = name;
      write(bytes);
      fill(errors);
      return true;
    } catch (error) {
      fill(errors, problem(error));
      return false;
    }
  }

  function isDirty() {
    try {
      return !isSaved && read() !== original;
    } catch {
      return true;
    }
  }

  // Resolves to whether `value` may be written. Otherwise the form says why not, or the user has declined.
  async function passesChecks(key, value, acceptsErrors) {
    const {releases, problems, unchecked} = await tryCheck({key, value});
    if (!form.isConnected) return false;
    code.showErrors(format === 'text' ? problems : problems.map(({message}) => ({message})));
    fill(referral, releases.length > 0 && releaseReferral(key, releases[0]));
    if (releases.length > 0 || (problems.length > 0 && !acceptsErrors)) {
      const onclick = (event) => submit(event, true);
      fill(override, releases.length === 0 && h('button.edit', {type: 'button', onclick}, 'Save with errors'));
      fill(errors, notice('warning', 'Nothing was saved.'));
      return false;
    }
    if (unchecked) return confirmAction('Save without a check?', unchecked, 'Save');
    const breaksJson = /^\s*[{[]/.test(original) && laidOut(original) !== null && laidOut(value) === null;
    if (!breaksJson || acceptsErrors) return true;
    return confirmAction('Save a value that is not JSON?', h('p', 'The value was JSON before this edit.'), 'Save');
  }

  async function submit(event, acceptsErrors = false) {
    event.preventDefault();
    if (!document.body.classList.contains('editing'))
      return fill(errors, notice('warning', 'Switch on “Allow edits” to save.'));
    if (save.disabled) return;
    // Text that is typed during the save would be lost when the editor closes.
    save.disabled = code.area.readOnly = true;
    try {
      const [key, value] = [keyOf(), read()];
      if (!(await passesChecks(key, value, acceptsErrors))) return;
      const base = expected.key === key ? expected.pair : null;
      const {done, current} = await replace(key, base, value);
      if (done) {
        isSaved = true;
        toast('Saved.');
        return onClose(key);
      }
      expected = {key, pair: current};
      fill(override);
      fill(save, current ? `Overwrite revision ${current.modified}` : 'Create the key again');
      fill(
        errors,
        conflictNotice(base, current),
        current && [h('h2', 'From the stored value to yours'), diffView(current.value, value)],
      );
    } catch (error) {
      fill(errors, writeProblem(error));
    } finally {
      save.disabled = code.area.readOnly = false;
      errors.firstChild?.scrollIntoView({block: 'nearest'});
    }
  }

  const cancel = async () => {
    if (!(await mayDiscard(form))) return;
    form.remove();
    onClose(null);
  };

  // Points to the release's editor before the user has typed a draft here.
  if (seen)
    tryCheck({key: seen.key}).then(
      ({releases}) => releases.length > 0 && fill(referral, releaseReferral(seen.key, releases[0])),
    );
  write(original);
  const form = h(
    'form.editor',
    {
      onsubmit: submit,
      onkeydown: (event) => event.key === 'Enter' && (event.ctrlKey || event.metaKey) && form.requestSubmit(),
    },
    fields,
    referral,
    h('div.toolbar', segments('Edit the value as', {text: 'Text', bytes: 'Bytes'}, format, chooseFormat)),
    code.element,
    h('div.toolbar', save, h('button', {type: 'button', onclick: cancel}, 'Cancel'), override),
    errors,
  );
  return guardDraft(form, isDirty);
}
