// Walks the keys of a folder, and searches below it, without reading more than is shown.

import {ask} from './api.js';
import {readable} from './rights.js';
import {clip, from, prefixEnd, prefixSpan} from './spans.js';
import {pages, pairOf, range, ranges} from './store.js';

const LIMIT_MIN = 8;
const LIMIT_MAX = 200;

// The entries of the folder `prefix` in key order: {pair} for a key, {folder} for all keys that share a further "/". A
// folder costs at most one request however many keys it has, because the next request starts after it.
export class FolderReader {
  #prefix;
  #spans = null; // What is left to read.
  #limit = LIMIT_MAX;

  constructor(prefix) {
    this.#prefix = prefix;
  }

  get isDone() {
    return this.#spans?.length === 0;
  }

  // Further entries. A call that fails can be repeated.
  async next(signal) {
    this.#spans ??= await readable(this.#prefix, signal);
    if (this.isDone) return [];
    const {pairs, more} = await range(this.#spans[0], {keys_only: true, limit: this.#limit}, signal);
    const entries = [];
    for (const pair of pairs) {
      const slash = pair.key.indexOf('/', this.#prefix.length);
      const folder = pair.key.slice(0, slash + 1);
      if (slash === -1) entries.push({pair});
      else if (entries.at(-1)?.folder !== folder) entries.push({folder});
    }
    if (!more) this.#spans = this.#spans.slice(1);
    const last = entries.at(-1);
    if (last) this.#spans = from(this.#spans, last.folder ? prefixEnd(last.folder) : `${last.pair.key}\0`);
    // Among large folders most of a long answer would be thrown away.
    this.#limit = Math.min(LIMIT_MAX, entries.length <= 2 ? LIMIT_MIN : this.#limit * 4);
    return entries;
  }
}

// The number of readable keys below each of `folders`.
export async function folderSizes(folders, signal) {
  const spans = await readable('', signal);
  const parts = folders.map((folder) => clip(spans, prefixSpan(folder)));
  const results = await ranges(parts.flat(), {count_only: true}, signal);
  return parts.map(({length}) => results.splice(0, length).reduce((sum, {count}) => sum + count, 0));
}

// Both searches yield {pairs, examined} step by step, and match ASCII letters in either case.

// The member searches its index. `skip` bytes at the start of each key are left out.
export async function* searchKeys(spans, text, skip, signal) {
  while (spans.length > 0) {
    const found = await ask('search', {key: spans[0].start, range_end: spans[0].end ?? '\0', text, skip}, signal);
    spans = found.next ? from(spans, atob(found.next)) : spans.slice(1);
    yield {pairs: found.kvs.map(pairOf), examined: found.examined};
  }
}

export const lowerCase = (bytes) => bytes.replace(/[A-Z]+/g, (letters) => letters.toLowerCase());

// Every value travels to the browser.
export async function* searchValues(spans, text, signal) {
  const wanted = lowerCase(text);
  for await (const page of pages(spans, {}, signal)) {
    yield {pairs: page.filter((pair) => lowerCase(pair.value).includes(wanted)), examined: page.length};
  }
}
