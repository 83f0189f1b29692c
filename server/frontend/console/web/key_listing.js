// Walks the keys of a folder, and searches below it, without reading more than is shown.

import {ask} from './api.js';
import {readable} from './rights.js';
import {clip, from, prefixEnd, prefixSpan} from './spans.js';
import {pages, pairOf, range, ranges} from './store.js';

const LIMIT_MIN = 8;
const LIMIT_MAX = 200;

// Lists the folder `prefix` in key order, as {pair} for each key and {folder} for each subfolder. A subfolder costs at
// most one request, because the next request skips the rest of its keys.
export class FolderReader {
  #prefix;
  #spans = null; // The spans that are still to be read.
  #limit = LIMIT_MAX;

  constructor(prefix) {
    this.#prefix = prefix;
  }

  get isDone() {
    return this.#spans?.length === 0;
  }

  // Returns the next entries. A call that fails can be repeated.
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
    // Few entries mean that most fetched keys were inside subfolders and wasted, so the next request fetches fewer.
    this.#limit = Math.min(LIMIT_MAX, entries.length <= 2 ? LIMIT_MIN : this.#limit * 4);
    return entries;
  }
}

// Returns the number of readable keys below each of `folders`.
export async function folderSizes(folders, signal) {
  const spans = await readable('', signal);
  const parts = folders.map((folder) => clip(spans, prefixSpan(folder)));
  const results = await ranges(parts.flat(), {count_only: true}, signal);
  return parts.map(({length}) => results.splice(0, length).reduce((sum, {count}) => sum + count, 0));
}

// searchKeys() and searchValues() yield batches of {pairs, examined}. Both ignore ASCII case.

// Searches key names on the member, ignoring the first `skip` bytes of each key.
export async function* searchKeys(spans, text, skip, signal) {
  while (spans.length > 0) {
    const found = await ask('search', {key: spans[0].start, range_end: spans[0].end ?? '\0', text, skip}, signal);
    spans = found.next ? from(spans, atob(found.next)) : spans.slice(1);
    yield {pairs: found.kvs.map(pairOf), examined: found.examined};
  }
}

export const lowerCase = (bytes) => bytes.replace(/[A-Z]+/g, (letters) => letters.toLowerCase());

// Searches values in the browser, which has to download all of them.
export async function* searchValues(spans, text, signal) {
  const wanted = lowerCase(text);
  for await (const page of pages(spans, {}, signal)) {
    yield {pairs: page.filter((pair) => lowerCase(pair.value).includes(wanted)), examined: page.length};
  }
}
