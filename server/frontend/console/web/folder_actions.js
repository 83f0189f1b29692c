// Exports and deletes all keys below a prefix.

import {address} from './address.js';
import {call} from './api.js';
import {showKey, toText} from './bytes.js';
import {fill, h} from './dom.js';
import {folderWarnings} from './editor.js';
import {count, number, size} from './format.js';
import {changeDialog} from './forms.js';
import {readable} from './rights.js';
import {prefixSpan, toWire} from './spans.js';
import {census, pages, range} from './store.js';
import {saveFile} from './value_view.js';
import {keyText, notice} from './widgets.js';

const EXPORT_BYTES_MAX = 256e6;
const KEYS_NAMED = 5;

function bytesJson(name, bytes) {
  const text = toText(bytes);
  return text === null ? `"${name}_base64":"${btoa(bytes)}"` : `"${name}":${JSON.stringify(text)}`;
}

// Writes the text itself, because JSON.stringify() cannot write 64-bit numbers.
const pairJson = ({key, value, created, modified, version, lease}) =>
  `{${bytesJson('key', key)},"create_revision":${created},"mod_revision":${modified},"version":${version}` +
  `${value && `,${bytesJson('value', value)}`}${lease ? `,"lease":${lease}` : ''}}`;

// Saves the readable keys, all as of one revision, in the form of `keelctl get -w json`. Reports in `outcome`.
export async function exportFolder(prefix, outcome, signal) {
  const spans = await readable(prefix, signal);
  if (spans.length === 0) throw new Error('You may not read any key with this prefix.');
  const {revision} = await census(spans[0], signal, {serializable: true});
  const parts = [];
  let [keys, bytes] = [0, 0];
  for await (const page of pages(spans, {revision}, signal)) {
    parts.push(page.map((pair) => `${keys++ > 0 ? ',' : ''}\n${pairJson(pair)}`).join(''));
    bytes += parts.at(-1).length;
    if (bytes > EXPORT_BYTES_MAX)
      throw new Error(`The console exports at most ${size(EXPORT_BYTES_MAX)}. Use keelctl get --prefix -w json.`);
    fill(outcome, notice('plain', `Exporting: ${count(keys, 'key')} so far…`));
  }
  const name = prefix.split('/').findLast(Boolean) ?? 'keys';
  saveFile(`${name}-${revision}.json`, [
    `{"header":{"revision":${revision}},"kvs":[`,
    ...parts,
    `\n],"count":${keys}}\n`,
  ]);
  const whole = prefixSpan(prefix);
  const isPart = spans[0].start !== whole.start || spans[0].end !== whole.end;
  fill(
    outcome,
    notice(
      'ok',
      `Exported ${count(keys, 'key')} as of revision ${revision}.`,
      isPart && ' Keys that you may not read are left out.',
      '/keel/'.startsWith(prefix) && ' ZooKeeper’s tree and Consul’s sessions and checks are left out.',
      ('/consul/'.startsWith(prefix) || prefix.startsWith('/consul/')) && ' The flags of Consul’s keys are left out.',
    ),
  );
}

// Asks, then deletes the keys in one step, unless one of them was written after the question. Reports in `outcome`.
export async function deleteFolder(prefix, outcome, onDeleted, signal) {
  const span = prefixSpan(prefix);
  const {revision, count: total} = await census(span, signal);
  if (total === 0) return fill(outcome, notice('plain', 'There are no keys to delete.'));
  const warnings = await folderWarnings(prefix);
  const {pairs} = await range(span, {revision, keys_only: true, limit: KEYS_NAMED}, signal);
  changeDialog({
    title: `Delete ${count(total, 'key')}?`,
    content: [
      h(
        'ul.plain',
        pairs.map(({key}) => h('li', keyText(key))),
        total > pairs.length && h('li.muted', `and ${number(total - pairs.length)} more`),
      ),
      warnings,
      h('p', 'You can undo this until the history is compacted.'),
    ],
    action: 'Delete',
    isDangerous: true,
    typed: showKey(prefix),
    async run() {
      const {succeeded, header, responses} = await call('kv/txn', {
        compare: [{...toWire(span), target: 'MOD', result: 'LESS', mod_revision: revision + 1n}],
        success: [{request_delete_range: toWire(span)}],
      });
      if (!succeeded)
        throw new Error('Somebody wrote to this folder after it was counted. Cancel, and look at it again.');
      const deleted = Number(responses[0].response_delete_range.deleted ?? 0);
      const undo = h('a', {href: address('undo', {prefix, revision: BigInt(header.revision) - 1n})}, 'Undo this');
      fill(outcome, notice('ok', `Deleted ${count(deleted, 'key')}. `, deleted > 0 && undo));
      onDeleted();
      return 'Deleted.';
    },
  });
}
