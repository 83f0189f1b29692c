// Reads the objects that Kubernetes' API server stores as Protocol Buffers, into the tree of json_text.js.

import {showValue, toText} from './bytes.js';
import {MESSAGES} from './kubernetes_fields.js';
import {readFields, readMessage} from './protobuf.js';

const MAGIC = 'k8s\0';
const GUESSED_DEPTH_MAX = 20;
const UNKNOWN_KIND = '1 metadata meta.ObjectMeta';

const quoted = (bytes = '') => JSON.stringify(toText(bytes) ?? showValue(bytes));
const isText = (bytes) => !/[\0-\x08\x0b\x0c\x0e-\x1f]/.test(bytes) && toText(bytes) !== null;
const textOrSize = (bytes = '') => quoted(isText(bytes) ? bytes : `(${bytes.length} bytes)`);

function timeOf(bytes) {
  if (bytes === '') return quoted();
  const {1: seconds = 0n, 2: nanos = 0n} = readMessage(bytes);
  return quoted(new Date(Number(seconds * 1000n + nanos / 1000000n)).toISOString().replace('.000', ''));
}

const READERS = {
  string: quoted,
  bytes: textOrSize,
  secret: (bytes) => quoted(`(${bytes.length} bytes, hidden)`),
  Time: timeOf,
  MicroTime: timeOf,
  Quantity: (bytes) => quoted(readMessage(bytes)[1]),
  RawExtension: (bytes) => textOrSize(readMessage(bytes)[1]),
  IntOrString(bytes) {
    const {1: isString, 2: number = 0n, 3: text} = readMessage(bytes);
    return isString ? quoted(text) : String(number);
  },
};

// Reads a field that the table lacks. The wire format does not tell text from a message. Most messages begin with the
// tag of field 1, which is a line feed.
function guess(bytes, depth) {
  if (depth > GUESSED_DEPTH_MAX || (isText(bytes) && !bytes.startsWith('\n'))) return textOrSize(bytes);
  try {
    return messageOf(bytes, '', depth);
  } catch {
    return textOrSize(bytes);
  }
}

function valueOf(value, type, depth) {
  if (typeof value === 'bigint') return String(type === 'bool' ? value !== 0n : value);
  if (type in READERS) return READERS[type](value);
  return type in MESSAGES ? messageOf(value, MESSAGES[type], depth + 1) : guess(value, depth + 1);
}

function messageOf(bytes, schema, depth) {
  const known = schema.split(',').map((field) => field.split(' '));
  const members = [];
  for (const [number, fields] of Map.groupBy(readFields(bytes), ([number]) => String(number))) {
    const unknown = [number, `field${number}`, '', fields.length > 1 && '[]'];
    const [, name, type, shape] = known.find(([own]) => own === number) ?? unknown;
    if (name === 'managedFields') continue; // kubectl hides this bookkeeping too.
    const entries = fields.map(([, value]) => {
      if (shape !== '{}') return [null, valueOf(value, type, depth)];
      const {1: key, 2: mapped = ''} = readMessage(value);
      return [quoted(key), valueOf(mapped, type, depth)];
    });
    const node = shape ? {isArray: shape === '[]', members: entries} : entries.at(-1)[1];
    // Kubernetes writes every string that is not set as an empty one.
    if (node !== '""') members.push([quoted(name), node]);
  }
  return {isArray: false, members};
}

// Returns {kind, name, namespace, tree}, or null unless `bytes` is a well-formed object.
export function kubernetesObject(bytes) {
  if (!bytes.startsWith(MAGIC)) return null;
  try {
    const {1: type = '', 2: body = ''} = readMessage(bytes.slice(MAGIC.length));
    const {1: version, 2: kind} = readMessage(type);
    const {1: name = '', 3: namespace = ''} = readMessage(readMessage(body)[1] ?? '');
    if (![version, kind, name, namespace].every((field) => typeof field === 'string')) return null;
    const group = version === 'v1' ? 'core' : /^(\w+)(?:\.[\w.]*k8s\.io)?\/v1$/.exec(version)?.[1];
    let schema = MESSAGES[`${group}.${kind}`] ?? UNKNOWN_KIND;
    if (kind === 'Secret') schema = schema.replace(/\w+ \{\}/g, 'secret {}');
    const tree = messageOf(body, schema, 0);
    tree.members.unshift([quoted('apiVersion'), quoted(version)], [quoted('kind'), quoted(kind)]);
    return {kind, name, namespace, tree};
  } catch {
    return null;
  }
}

// Returns bytes such as "Pod default/web-0".
export const objectTitle = ({kind, name, namespace}) => `${kind} ${namespace && `${namespace}/`}${name}`;

// Returns the provider with which Kubernetes has encrypted the value, or undefined.
export const encryptionProvider = (bytes) => /^k8s:enc:(\w{1,20}):/.exec(bytes)?.[1];
