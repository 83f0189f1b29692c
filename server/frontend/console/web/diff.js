// The difference between two values, line by line.

import {showValue, toText} from './bytes.js';
import {h} from './dom.js';
import {count} from './format.js';
import {hexDump, laidOut} from './value_view.js';
import {notice} from './widgets.js';

const CONTEXT_LINES = 3;
const TABLE_CELLS_MAX = 4e6;
const ROWS_MAX = 2000;
const LINE_MAX = 2000;

// Returns a diff as [sign, line] pairs, where sign is ' ', '-' or '+'. If the changed region is too large for the
// longest-common-subsequence table, all its lines are reported as removed and added.
export function diffLines(before, after) {
  let head = 0;
  while (head < before.length && head < after.length && before[head] === after[head]) ++head;
  let tail = 0;
  while (head + tail < Math.min(before.length, after.length) && before.at(-1 - tail) === after.at(-1 - tail)) ++tail;
  const [a, b] = [before, after].map((lines) => lines.slice(head, lines.length - tail));
  const edits = before.slice(0, head).map((line) => [' ', line]);
  let [i, j] = [0, 0];
  if (a.length * b.length <= TABLE_CELLS_MAX) {
    const width = b.length + 1;
    // Holds the length of the longest common subsequence of a[x...] and b[y...].
    const common = new Uint16Array((a.length + 1) * width);
    for (let x = a.length - 1; x >= 0; --x) {
      for (let y = b.length - 1; y >= 0; --y) {
        const at = x * width + y;
        common[at] = a[x] === b[y] ? common[at + width + 1] + 1 : Math.max(common[at + width], common[at + 1]);
      }
    }
    while (i < a.length && j < b.length) {
      if (a[i] === b[j]) {
        edits.push([' ', a[i++]]);
        ++j;
      } else if (common[(i + 1) * width + j] >= common[i * width + j + 1]) {
        edits.push(['-', a[i++]]);
      } else {
        edits.push(['+', b[j++]]);
      }
    }
  }
  const marked = (mark, lines) => lines.map((line) => [mark, line]);
  return edits.concat(
    marked('-', a.slice(i)),
    marked('+', b.slice(j)),
    marked(' ', before.slice(before.length - tail)),
  );
}

function linesOf(before, after) {
  const values = [before, after];
  const split = (text) => (text === '' ? [] : text.split('\n'));
  const json = values.map((value) => value && laidOut(value));
  const useJson = !json.includes(null) && json[0] !== json[1];
  if (!useJson && values.some((value) => toText(value) === null)) return values.map((value) => split(hexDump(value)));
  return (useJson ? json : values).map((value) => split(showValue(value)));
}

// Shortens a very long line to the part where it first differs from `other`.
function excerpt(line, other = '') {
  if (line.length <= LINE_MAX) return line;
  let same = 0;
  while (same < other.length && line[same] === other[same]) ++same;
  const start = Math.max(0, same - 100);
  return `${start > 0 ? '…' : ''}${line.slice(start, start + LINE_MAX)}${start + LINE_MAX < line.length ? '…' : ''}`;
}

export function diffView(before, after) {
  if (before === after) return notice('plain', 'The two values are the same.');
  const edits = diffLines(...linesOf(before, after));
  const isNearChange = (i) =>
    edits.slice(Math.max(0, i - CONTEXT_LINES), i + CONTEXT_LINES + 1).some(([mark]) => mark !== ' ');
  const rows = [];
  let skipped = 0;
  const closeGap = () => {
    if (skipped > 0) rows.push(h('div.gap', count(skipped, 'unchanged line')));
    skipped = 0;
  };
  for (const [i, [mark, line]] of edits.entries()) {
    if (rows.length >= ROWS_MAX) {
      rows.push(h('div.gap', `${count(edits.length - i, 'further line')} not shown`));
      break;
    }
    if (!isNearChange(i)) {
      ++skipped;
      continue;
    }
    closeGap();
    const counterpart = mark === ' ' ? undefined : edits[mark === '-' ? i + 1 : i - 1]?.[1];
    rows.push(h({' ': 'div', '-': 'del', '+': 'ins'}[mark], `${mark} ${excerpt(line, counterpart)}`));
  }
  closeGap();
  return h('div.diff', {tabindex: 0}, rows);
}
