// A value as text, JSON, YAML or bytes.

import {fromText, hexByte, preview, showValue, toArray, toText} from './bytes.js';
import {fill, h} from './dom.js';
import {size} from './format.js';
import {asJson, asYaml, parseJson} from './json_text.js';
import {encryptionProvider, kubernetesObject, objectTitle} from './kubernetes.js';
import {keyText, muted, notice} from './widgets.js';

const FORMATS = {text: 'Text', json: 'JSON', yaml: 'YAML', bytes: 'Bytes'};
// Only this much of a value is shown at first, because a megabyte of text blocks a browser for about a second.
const SHOWN_AT_FIRST = 32 * 1024;
const SYNTAX = new RegExp(
  [
    /(?<comment>(?<=^|\s)#.*)/,
    /(?<name>"(?:[^"\\\n]|\\.)*"(?=:)|(?<=^[ -]{0,80})\w[\w./-]*(?=:(?:\s|$)))/,
    /(?<string>"(?:[^"\\\n]|\\.)*")/,
    /(?<literal>(?<=^|\s)(?:-?\d[\d.eE+-]*|true|false|null)(?=,?$))/,
  ]
    .map((pattern) => pattern.source)
    .join('|'),
  'gm',
);

function jsonOf(bytes) {
  try {
    return kubernetesObject(bytes)?.tree ?? parseJson(toText(bytes) ?? '');
  } catch {
    return null;
  }
}

// Describes a value on one line.
export function valueSummary(bytes, length) {
  const object = kubernetesObject(bytes);
  return preview(object ? objectTitle(object) : bytes, length);
}

function kubernetesNote(bytes) {
  const provider = encryptionProvider(bytes);
  if (provider) return notice('plain', `Kubernetes has encrypted this object with the provider ${provider}.`);
  const object = kubernetesObject(bytes);
  return (
    object &&
    notice('plain', h('strong', keyText(objectTitle(object))), ' is a Kubernetes object. Change it with kubectl.')
  );
}

function guessFormat(key, bytes) {
  if (kubernetesObject(bytes)) return 'yaml';
  if (toText(bytes) === null || /[\0-\x08\x0e-\x1a]/.test(bytes)) return 'bytes';
  if (jsonOf(bytes)?.members) return 'json';
  return /\.ya?ml$/.test(key) ? 'yaml' : 'text';
}

function highlight(text) {
  const parts = [];
  let end = 0;
  for (const match of text.matchAll(SYNTAX)) {
    const kind = Object.keys(match.groups).find((name) => match.groups[name] !== undefined);
    parts.push(text.slice(end, match.index), h(`span.${kind}`, match[0]));
    end = match.index + match[0].length;
  }
  return [parts, text.slice(end)];
}

export function hexDump(bytes) {
  const lines = [];
  for (let offset = 0; offset < bytes.length; offset += 16) {
    const line = bytes.slice(offset, offset + 16);
    const digits = Array.from(line, hexByte).join(' ').padEnd(47);
    lines.push(`${offset.toString(16).padStart(8, '0')}  ${digits}  ${line.replace(/[^\x20-\x7e]/g, '.')}`);
  }
  return lines.join('\n');
}

// Spreads JSON or a Kubernetes object over several lines, so that versions can be compared line by line. Returns null
// for other bytes.
export function laidOut(bytes, layout = asJson) {
  const json = jsonOf(bytes);
  return json === null ? null : fromText(layout(json));
}

function render(target, bytes, format, showsAll) {
  if (bytes === '') return fill(target, h('pre.value', muted('The value is empty.')));
  const converted = format === 'json' ? laidOut(bytes) : format === 'yaml' ? laidOut(bytes, asYaml) : null;
  const isInvalid = format === 'json' && converted === null;
  const whole = converted ?? bytes;
  const isCut = !showsAll && whole.length > SHOWN_AT_FIRST;
  const part = isCut ? whole.slice(0, SHOWN_AT_FIRST) : whole;
  const text = format === 'bytes' ? hexDump(part) : showValue(part);
  const isColoured = (format === 'json' || format === 'yaml') && !isInvalid && part.length <= SHOWN_AT_FIRST;
  fill(
    target,
    isInvalid && notice('warning', 'This value is not JSON, and is shown as text.'),
    h(`pre.value.${format}`, {tabindex: 0}, isColoured ? highlight(text) : text),
    isCut &&
      h(
        'div.toolbar',
        muted(`The first ${size(SHOWN_AT_FIRST)} are shown.`),
        h('button', {onclick: () => render(target, bytes, format, true)}, 'Show all'),
      ),
  );
}

// Hands the strings or arrays `parts` to the browser as one download.
export function saveFile(name, parts) {
  const href = URL.createObjectURL(new Blob(parts, {type: 'application/octet-stream'}));
  h('a', {href, download: name.replace(/[^\w.-]/g, '_')}).click();
  URL.revokeObjectURL(href);
}

const download = (key, bytes) => saveFile(key.split('/').at(-1) || 'value', [toArray(bytes)]);

// Builds a group of buttons that act like radio buttons. `choices` maps names to labels.
export function segments(label, choices, chosen, onChoose) {
  const buttons = Object.entries(choices).map(([name, text]) =>
    h(
      'button',
      {
        type: 'button',
        'aria-pressed': String(name === chosen),
        onclick({target}) {
          if (onChoose(name) === false) return;
          buttons.forEach((button) => button.setAttribute('aria-pressed', String(button === target)));
        },
      },
      text,
    ),
  );
  return h('div.segments', {role: 'group', 'aria-label': label}, buttons);
}

// Shows a value in `format`, or in a guessed format if that is undefined. Calls onFormat(name) when the user picks a
// format.
export function valueView({key, value}, format, onFormat, ...actions) {
  const content = h('div');
  const first = Object.hasOwn(FORMATS, format) ? format : guessFormat(key, value);
  render(content, value, first, false);
  const choose = (name) => {
    render(content, value, name, false);
    onFormat(name);
  };
  return h(
    'div',
    kubernetesNote(value),
    h(
      'div.toolbar',
      segments('Show the value as', FORMATS, first, choose),
      h('div.actions', h('button', {onclick: () => download(key, value)}, 'Download'), actions),
    ),
    content,
  );
}
