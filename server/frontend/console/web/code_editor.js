// A text area with line numbers, which marks the lines that have errors.

import {fill, h} from './dom.js';

const LINE_PX = 20; // The line height of .code in console.css.
const ERRORS_SHOWN_MAX = 50;

// Returns {element, area, value, showErrors(errors)}. An error is {message, line, column}; the last two count from 1
// and may be missing. Calls onInput() after each change by the user.
export function codeEditor({label, value = '', rows = 16, onInput}) {
  const area = h('textarea', {'aria-label': label, spellcheck: 'false', autocapitalize: 'off', wrap: 'off', rows});
  const lines = h('div.lines');
  const frame = h('div.code', h('div.gutter', {'aria-hidden': 'true'}, lines), area);
  const list = h('div.code-errors', {role: 'alert'});
  let total = 1;
  let marked = new Set();

  // Draws only the numbers in sight, so that a long text stays quick.
  function drawNumbers() {
    const first = Math.floor(area.scrollTop / LINE_PX);
    const length = Math.min(total - first, Math.ceil(area.clientHeight / LINE_PX) + 1);
    const numbers = Array.from({length}, (_, i) => first + i + 1);
    lines.style.translate = `0 ${first * LINE_PX - area.scrollTop}px`;
    fill(
      lines,
      numbers.map((line) => h(marked.has(line) ? 'div.wrong' : 'div', h('span', line))),
    );
  }

  // Removes the marks, because their lines may have moved. The messages stay while the user corrects the text.
  function onChange() {
    total = area.value.split('\n').length;
    marked = new Set();
    frame.style.setProperty('--digits', String(total).length);
    drawNumbers();
  }

  function goTo({line, column}) {
    const upToLine = area.value.split('\n', line);
    const own = upToLine.pop();
    const offset = upToLine.reduce((sum, text) => sum + text.length + 1, Math.min((column || 1) - 1, own.length));
    area.focus();
    area.setSelectionRange(offset, offset);
    area.scrollTop = upToLine.length * LINE_PX - area.clientHeight / 2;
  }

  function showErrors(errors) {
    // A parser may report the end of the text as the line after the last.
    const placed = errors.map((error) => ({...error, line: Math.min(error.line ?? 0, total)}));
    marked = new Set(placed.map(({line}) => line));
    area.setAttribute('aria-invalid', String(errors.length > 0));
    const item = (error) =>
      h(
        'li',
        error.line > 0 && [h('button', {type: 'button', onclick: () => goTo(error)}, `Line ${error.line}`), ' '],
        error.message,
      );
    const rest = errors.length - ERRORS_SHOWN_MAX;
    const items = [placed.slice(0, ERRORS_SHOWN_MAX).map(item), rest > 0 && h('li', `and ${rest} more`)];
    fill(list, errors.length > 0 && h('div.notice.problem', h('ul.plain', items)));
    drawNumbers();
  }

  area.addEventListener('scroll', drawNumbers);
  area.addEventListener('input', () => {
    onChange();
    onInput?.();
  });
  new ResizeObserver(drawNumbers).observe(area);
  area.value = value;
  onChange();
  return {
    element: h('div', frame, list),
    area,
    showErrors,
    get value() {
      return area.value;
    },
    set value(text) {
      area.value = text;
      onChange();
      showErrors([]);
    },
  };
}
