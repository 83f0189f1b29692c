// Edits one key. A change takes effect only if the key is still as the user saw it.

import {fromHex, fromText, toHex, toText} from './bytes.js';
import {diffView} from './diff.js';
import {fill, h} from './dom.js';
import {replace} from './store.js';
import {laidOut, segments} from './value_view.js';
import {confirmAction, errorArea, notice, problem, toast} from './widgets.js';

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

export function writeProblem(error) {
  return problem(
    error,
    error.isTransient ? 'The change may or may not have been made; look before you repeat it.' : 'Nothing was changed.',
  );
}

// Asks for confirmation, then puts `value`, or deletes the key if `value` is null. Resolves to whether the key was
// changed. Shows failures in `errors`.
export async function confirmAndReplace({key, seen, value, title, action, content, errors}) {
  if (!(await confirmAction(title, content, action))) return false;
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
  const area = h('textarea', {'aria-label': 'Value', spellcheck: 'false', rows: 12});
  const errors = errorArea();
  const save = h('button.primary.edit', 'Save');
  const read = () => (format === 'text' ? fromText(area.value) : fromHex(area.value));
  const write = (bytes) => (area.value = format === 'text' ? toText(bytes) : toHex(bytes));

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

  async function submit(event) {
    event.preventDefault();
    if (!document.body.classList.contains('editing'))
      return fill(errors, notice('warning', 'Switch on “Allow edits” to save.'));
    if (save.disabled) return;
    save.disabled = true;
    try {
      const [key, value] = [keyOf(), read()];
      const breaksJson = /^\s*[{[]/.test(original) && laidOut(original) !== null && laidOut(value) === null;
      if (
        breaksJson &&
        !(await confirmAction('Save a value that is not JSON?', h('p', 'The value was JSON before this edit.'), 'Save'))
      )
        return;
      const base = expected.key === key ? expected.pair : null;
      const {done, current} = await replace(key, base, value);
      if (done) {
        toast('Saved.');
        return onClose(key);
      }
      expected = {key, pair: current};
      fill(save, current ? `Overwrite revision ${current.modified}` : 'Create the key again');
      fill(
        errors,
        conflictNotice(base, current),
        current && [h('h2', 'From the stored value to yours'), diffView(current.value, value)],
      );
    } catch (error) {
      fill(errors, writeProblem(error));
    } finally {
      save.disabled = false;
      errors.firstChild?.scrollIntoView({block: 'nearest'});
    }
  }

  write(original);
  const form = h(
    'form.editor',
    {
      onsubmit: submit,
      onkeydown: (event) => event.key === 'Enter' && (event.ctrlKey || event.metaKey) && form.requestSubmit(),
    },
    fields,
    h('div.toolbar', segments('Edit the value as', {text: 'Text', bytes: 'Bytes'}, format, chooseFormat)),
    area,
    h('div.toolbar', save, h('button', {type: 'button', onclick: () => onClose(null)}, 'Cancel')),
    errors,
  );
  return form;
}
