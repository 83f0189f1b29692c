// A span is a key range {start, end}. `end` is exclusive, or null if the range is unbounded.

// Returns the exclusive end of the range of keys with `prefix`, or null if that range is unbounded.
export function prefixEnd(prefix) {
  const kept = prefix.replace(/\xff+$/, '');
  if (kept === '') return null;
  return kept.slice(0, -1) + String.fromCharCode(kept.charCodeAt(kept.length - 1) + 1);
}

export const prefixSpan = (prefix) => ({start: prefix || '\0', end: prefixEnd(prefix)});
export const keySpan = (key) => ({start: key, end: `${key}\0`});

// Converts etcd's `key` and `range_end` fields to a span.
export function spanOf(key, rangeEnd) {
  if (rangeEnd === '') return keySpan(key);
  return {start: key || '\0', end: rangeEnd === '\0' ? null : rangeEnd};
}

export const toWire = (span) => ({key: btoa(span.start), range_end: btoa(span.end ?? '\0')});

const isEmpty = (span) => span.end !== null && span.start >= span.end;
const endsBefore = (a, b) => a.end !== null && (b.end === null || a.end < b.end);

// Returns the parts of `spans` that lie within `limit`.
export function clip(spans, limit) {
  return spans
    .map((span) => ({
      start: span.start > limit.start ? span.start : limit.start,
      end: endsBefore(span, limit) ? span.end : limit.end,
    }))
    .filter((span) => !isEmpty(span));
}

// Returns the parts of `spans` from `key` on, or none if `key` is null.
export const from = (spans, key) => (key === null ? [] : clip(spans, {start: key, end: null}));

// Sorts the spans and merges those that overlap or touch.
export function merge(spans) {
  const merged = [];
  for (const span of spans.filter((each) => !isEmpty(each)).sort((a, b) => (a.start < b.start ? -1 : 1))) {
    const last = merged.at(-1);
    if (last === undefined || (last.end !== null && last.end < span.start)) merged.push({...span});
    else if (endsBefore(last, span)) last.end = span.end;
  }
  return merged;
}
