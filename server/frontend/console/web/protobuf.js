// Protocol Buffers' wire format, without a schema. Messages are bytes (bytes.js).

const [VARINT, FIXED64, LENGTH, FIXED32] = [0, 1, 2, 5];

// Returns a message's fields in order, as [number, value]. A number's value is a signed BigInt, and any other value is
// bytes. Throws a SyntaxError if `bytes` is not a message.
export function readFields(bytes) {
  let at = 0;
  const take = (length) => {
    if (length > bytes.length - at) throw new SyntaxError('a field is cut off');
    return bytes.slice(at, (at += length));
  };
  const varint = () => {
    for (let [value, shift] = [0n, 0n]; shift < 70n; shift += 7n) {
      const byte = take(1).charCodeAt(0);
      value |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    throw new SyntaxError('a number is too long');
  };
  const fixed = (length) => [...take(length)].reduceRight((sum, byte) => (sum << 8n) | BigInt(byte.charCodeAt(0)), 0n);
  const readers = {
    [VARINT]: () => BigInt.asIntN(64, varint()),
    [FIXED64]: () => BigInt.asIntN(64, fixed(8)),
    [LENGTH]: () => take(Number(varint())),
    [FIXED32]: () => fixed(4),
  };
  const fields = [];
  while (at < bytes.length) {
    const tag = varint();
    const read = readers[tag & 7n];
    if (read === undefined || tag < 8n) throw new SyntaxError('a field has an invalid tag');
    fields.push([Number(tag >> 3n), read()]);
  }
  return fields;
}

// Returns an object that maps each field's number to its last value.
export const readMessage = (bytes) => Object.fromEntries(readFields(bytes));
