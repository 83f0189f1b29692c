// Numbers, sizes and times as text.

export const number = (value) => value.toLocaleString('en-US');
export const count = (value, noun) => `${number(value)} ${noun}${Number(value) === 1 ? '' : 's'}`;
export const rate = (value) => (value > 0 && value < 10 ? value.toFixed(1) : number(Math.round(value)));
export const milliseconds = (seconds) => (seconds > 0 ? `${rate(seconds * 1000)} ms` : '–');
export const clockTime = (date) => date.toLocaleTimeString('en-GB');
// Formats Unix seconds in the browser's time zone, as in "2026-03-01 12:00:04".
export const dateTime = (seconds) => new Date(seconds * 1000).toLocaleString('sv-SE');
// Quotes a word of a command that the user may paste into a shell.
export const shellWord = (text) => (/^[\w/.:,=@-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`);

export function size(bytes) {
  const units = ['B', 'kB', 'MB', 'GB', 'TB', 'PB'];
  let unit = 0;
  for (; bytes >= 999.5 && unit < units.length - 1; ++unit) bytes /= 1000;
  return `${bytes.toFixed(unit > 0 && bytes < 10 ? 1 : 0)} ${units[unit]}`;
}

export function duration(seconds) {
  const whole = Math.max(0, Math.round(seconds));
  const parts = [
    [86400, 'd'],
    [3600, 'h'],
    [60, 'min'],
    [1, 's'],
  ];
  const first = parts.findIndex(([length]) => whole >= length);
  if (first === -1 || first === parts.length - 1) return `${whole} s`;
  const [[large, largeUnit], [small, smallUnit]] = parts.slice(first);
  const rest = Math.floor((whole % large) / small);
  return `${Math.floor(whole / large)} ${largeUnit}${rest > 0 ? ` ${rest} ${smallUnit}` : ''}`;
}

// Formats a revision's age from {min, max} in seconds. `max` is missing if the revision predates the member's start.
export function age(bounds) {
  if (bounds === undefined) return 'unknown';
  if (bounds.max === undefined) return 'before this member started';
  if (bounds.max - bounds.min > Math.max(3, bounds.min / 10)) {
    return `${duration(bounds.min)} to ${duration(bounds.max)} ago`;
  }
  return `${duration((bounds.min + bounds.max) / 2)} ago`;
}

// Formats a lease id as it appears in lock keys: signed hexadecimal without padding.
export const leaseHex = (id) => id.toString(16);

export function parseLease(text) {
  if (!/^-?[0-9a-f]{1,16}$/i.test(text)) throw new Error('A lease id has up to 16 hexadecimal digits.');
  const magnitude = BigInt(`0x${text.replace('-', '')}`);
  return BigInt.asIntN(64, text.startsWith('-') ? -magnitude : magnitude);
}

export function parseRevision(text) {
  if (!/^[1-9]\d{0,17}$/.test(text)) throw new Error('A revision is a whole number from 1 on.');
  return BigInt(text);
}
