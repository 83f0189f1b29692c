// Keys and values are held as binary strings, with one character (0 to 255) per byte. Such strings sort in the store's
// order, and work with atob() and btoa().

const strictDecoder = new TextDecoder('utf-8', {fatal: true, ignoreBOM: true});

const UTF8_SEQUENCE = new RegExp(
  [
    '[\\xc2-\\xdf][\\x80-\\xbf]',
    '\\xe0[\\xa0-\\xbf][\\x80-\\xbf]',
    '[\\xe1-\\xec\\xee\\xef][\\x80-\\xbf]{2}',
    '\\xed[\\x80-\\x9f][\\x80-\\xbf]',
    '\\xf0[\\x90-\\xbf][\\x80-\\xbf]{2}',
    '[\\xf1-\\xf3][\\x80-\\xbf]{3}',
    '\\xf4[\\x80-\\x8f][\\x80-\\xbf]{2}',
  ].join('|'),
);
const NOT_PLAIN = new RegExp(`${UTF8_SEQUENCE.source}|[^\\x20-\\x7e]`, 'g');
// Characters that show nothing, look like a space, or reorder the text around them.
const INVISIBLE = /[\p{Cc}\p{Cf}\p{Z}]/u;

export function toArray(bytes) {
  const array = new Uint8Array(bytes.length);
  for (let i = 0; i < bytes.length; ++i) array[i] = bytes.charCodeAt(i);
  return array;
}

export function fromText(text) {
  const array = new TextEncoder().encode(text);
  let bytes = '';
  for (let i = 0; i < array.length; i += 8192) bytes += String.fromCharCode(...array.subarray(i, i + 8192));
  return bytes;
}

// Returns null if the bytes are not UTF-8.
export function toText(bytes) {
  if (!/[\x80-\xff]/.test(bytes)) return bytes;
  try {
    return strictDecoder.decode(toArray(bytes));
  } catch {
    return null;
  }
}

export const hexByte = (byte) => byte.charCodeAt(0).toString(16).padStart(2, '0');

function escapeBytes(bytes, keep) {
  return bytes.replace(NOT_PLAIN, (sequence) => {
    if (keep.includes(sequence)) return sequence;
    const character = sequence.length > 1 ? toText(sequence) : null;
    if (character !== null && !INVISIBLE.test(character)) return character;
    return [...sequence].map((byte) => `\\x${hexByte(byte)}`).join('');
  });
}

// Formats a key on one line. Different keys never get the same text, and parseKey() is the inverse.
export const showKey = (bytes) => escapeBytes(bytes.replaceAll('\\', '\\\\'), []);

export function parseKey(text) {
  return fromText(text).replace(/\\(\\|x([0-9a-f]{2}))/gi, (_, __, digits) =>
    digits ? String.fromCharCode(parseInt(digits, 16)) : '\\',
  );
}

// Formats a value as text, keeping line breaks and tabs.
export const showValue = (bytes) => escapeBytes(bytes, ['\n', '\t']);

// Returns the start of a value, on one line.
export function preview(bytes, length = 160) {
  return showValue(bytes.slice(0, length).replace(/[\r\n\t] */g, ' ')) + (bytes.length > length ? '…' : '');
}

export const toHex = (bytes) => Array.from(bytes, (byte, i) => hexByte(byte) + (i % 16 === 15 ? '\n' : ' ')).join('');

export function fromHex(text) {
  const digits = text.replace(/\s/g, '');
  if (digits.length % 2 !== 0 || /[^0-9a-f]/i.test(digits)) {
    throw new Error('Bytes are written as pairs of hexadecimal digits, such as 00 7f ff.');
  }
  return digits.replace(/../g, (pair) => String.fromCharCode(parseInt(pair, 16)));
}

// Encodes a query string. Avoids URLSearchParams, which would replace bytes that are not UTF-8.
export function toQuery(parameters) {
  const encode = (bytes) => String(bytes).replace(/[^\w/.:~-]/g, (byte) => `%${hexByte(byte).toUpperCase()}`);
  return Object.entries(parameters)
    .flatMap(([name, values]) => [values].flat().map((value) => [name, value]))
    .filter(([, value]) => value !== undefined && value !== '')
    .map(([name, value]) => `${name}=${encode(value)}`)
    .join('&');
}

export function fromQuery(query) {
  const decode = (text) =>
    fromText(text).replace(/%([0-9a-f]{2})/gi, (_, digits) => String.fromCharCode(parseInt(digits, 16)));
  const pairs = query.split('&').filter((pair) => pair.includes('='));
  return Object.fromEntries(
    pairs.map((pair) => {
      const equals = pair.indexOf('=');
      return [pair.slice(0, equals), decode(pair.slice(equals + 1))];
    }),
  );
}
