// Keeps a view current at a small cost to the member.

import {traffic} from './api.js';
import {fill, update} from './dom.js';
import {problem} from './widgets.js';

const INTERVAL_MS = 2000;
const INTERVAL_MAX_MS = 60000;
// The pause after a refresh grows with the requests and bytes that the refresh used.
const PAUSE_PER_REQUEST_MS = 100;
const PAUSE_PER_BYTE_MS = 0.03;

// Resolves early when `signal` aborts.
export function sleep(milliseconds, signal) {
  return new Promise((resolve) => {
    const wake = () => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', wake);
      resolve();
    };
    const timer = setTimeout(wake, milliseconds);
    signal?.addEventListener('abort', wake);
  });
}

export async function whileHidden() {
  while (document.hidden) {
    await new Promise((resolve) => document.addEventListener('visibilitychange', resolve, {once: true}));
  }
}

let pauses = new AbortController();

// Ends the current pause of every poll(), so that the page shows a change that it has made.
export function refreshSoon() {
  pauses.abort();
  pauses = new AbortController();
}

// Calls refresh() until `signal` aborts, but not while the tab is hidden. After a failure the last data stays and
// `errors` says what is wrong. refresh() may return the pause that it wants, in milliseconds.
export async function poll(refresh, errors, signal) {
  while (!signal.aborted) {
    const before = {...traffic};
    const woken = AbortSignal.any([signal, pauses.signal]);
    let pause;
    try {
      pause = await refresh();
      fill(errors);
    } catch (error) {
      if (signal.aborted) return;
      update(errors, problem(error, 'The page keeps trying.'));
      pause = INTERVAL_MS;
    }
    pause ??=
      (traffic.requests - before.requests) * PAUSE_PER_REQUEST_MS +
      (traffic.bytes - before.bytes) * PAUSE_PER_BYTE_MS +
      INTERVAL_MS;
    if (!woken.aborted) await sleep(Math.min(pause, INTERVAL_MAX_MS), woken);
    await whileHidden();
  }
}

// Returns the result of action(). Retries while the member or the leader is unavailable, and throws other errors.
export async function persist(action, errors, signal) {
  for (;;) {
    try {
      const result = await action();
      fill(errors);
      return result;
    } catch (error) {
      signal.throwIfAborted();
      if (!error.isTransient) throw error;
      update(errors, problem(error, 'The page keeps trying.'));
      await sleep(INTERVAL_MS, signal);
    }
  }
}
