// Reads the nodes of the ZooKeeper tree from their stored form. Paths and data are bytes (bytes.js).

import {toArray} from './bytes.js';
import {readable} from './rights.js';
import {keySpan, prefixSpan} from './spans.js';
import {get, range, ranges} from './store.js';

const TREE = '/keel/zookeeper/';
const KINDS = ['persistent', 'ephemeral', 'container', 'TTL'];
const RIGHTS = ['read', 'write', 'create', 'delete', 'admin']; // In the order of their bits.

export const childPath = (path, name) => `${path === '/' ? '' : path}/${name}`;
// A node's key has its last slash doubled, so that the children of a node are one prefix without their descendants.
const nodeKey = (path) => `${TREE}nodes${path === '/' ? '' : path.replace(/\/[^/]*$/, '/$&')}`;

// Reads big-endian numbers, and buffers that follow their length. The length -1 stands for null.
function readerOf(bytes) {
  let at = 0;
  const take = (length) => {
    if (length < 0 || length > bytes.length - at) throw new Error('The record of this node is malformed.');
    return bytes.slice(at, (at += length));
  };
  const view = (length) => new DataView(toArray(take(length)).buffer);
  const int32 = () => view(4).getInt32(0);
  const buffer = () => {
    const length = int32();
    return length === -1 ? '' : take(length);
  };
  return {int32, int64: () => view(8).getBigInt64(0), buffer};
}

function aclOf(bytes) {
  if (bytes === '') return [{scheme: 'world', id: 'anyone', rights: RIGHTS}];
  const {int32, buffer} = readerOf(bytes);
  const entries = [];
  for (let left = int32(); left > 0; --left) {
    const [bits, scheme, id] = [int32(), buffer(), buffer()];
    // A digest is a hash of the password, so it is not shown.
    entries.push({
      scheme,
      id: scheme === 'digest' ? `${id.split(':')[0]}:x` : id,
      rights: RIGHTS.filter((_, i) => bits & (1 << i)),
    });
  }
  return entries;
}

export async function treeExists() {
  const head = `${TREE}head`;
  return (await readable(head)).length > 0 && (await get(head, {keys_only: true})) !== null;
}

// Returns the fields of the node's Stat, and its kind, owner, acl and data. Returns null if there is no such node.
export async function readNode(path, signal) {
  const found = await ranges([nodeKey(path), `${TREE}children${path}`].map(keySpan), {}, signal);
  const [own, tally] = found.map(({pairs: [pair]}) => pair && readerOf(pair.value));
  if (!own) return null;
  const {int32, int64, buffer} = own;
  const node = {
    czxid: int64(),
    mzxid: int64(),
    ctime: int64(),
    mtime: int64(),
    version: int32(),
    aversion: int32(),
    kind: KINDS[int32()] ?? 'unknown',
    owner: int64(),
    acl: aclOf(buffer()),
    data: buffer(),
  };
  const [created, numChildren, pzxid] = tally ? [tally.int32(), tally.int32(), tally.int64()] : [0, 0, node.czxid];
  return {...node, numChildren, pzxid, cversion: (2 * created - numChildren) | 0};
}

// Returns {names, more} for up to `limit` children whose names sort after `after`.
export async function readChildren(path, after, limit, signal) {
  const prefix = `${TREE}nodes${childPath(path, '/')}`;
  const {pairs, more} = await range(
    {...prefixSpan(prefix), start: `${prefix}${after}\0`},
    {keys_only: true, limit},
    signal,
  );
  return {names: pairs.map(({key}) => key.slice(prefix.length)), more};
}
