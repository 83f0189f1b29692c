// Runs watches on a WebSocket, which does not count against the browser's limit of six connections per host.

import {ApiError} from './api.js';
import {session} from './session.js';
import {toWire} from './spans.js';
import {pairOf} from './store.js';

const PROGRESS_INTERVAL_MS = 200;

export class CompactedError extends Error {
  constructor(revision) {
    super(`History before revision ${revision} has been compacted.`);
    this.revision = revision;
  }
}

// Watches `spans` from revision `start` on, and calls onChanges([{deleted, ...pair}], index of the span). Resolves when
// onChanges returns true, or when all changes up to revision `until` have been delivered; rejects when the watch
// breaks.
export function watch({spans, start, until, onOpen, onChanges, signal}) {
  const url = new URL('../v3/watch', location.href);
  url.protocol = url.protocol.replace('http', 'ws');
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const socket = new WebSocket(url, session.token ? ['Bearer', session.token] : []);
    const send = (message) => socket.send(`${JSON.stringify(message)}\n`);
    let progressTimer;
    let created = 0;
    const end = (error) => {
      clearInterval(progressTimer);
      signal.removeEventListener('abort', abort);
      socket.onmessage = socket.onclose = null;
      socket.close();
      if (error) reject(error);
      else resolve();
    };
    const abort = () => end(signal.reason);
    signal.addEventListener('abort', abort);
    socket.onclose = () => end(new ApiError(`${location.host} does not answer`, null));
    socket.onopen = () => {
      spans.forEach((span, i) =>
        send({create_request: {...toWire(span), start_revision: `${start}`, watch_id: i + 1}}),
      );
      // Requests progress repeatedly, because a watch ignores the request until it has caught up.
      if (until !== undefined) progressTimer = setInterval(() => send({progress_request: {}}), PROGRESS_INTERVAL_MS);
    };
    socket.onmessage = ({data}) => {
      const {result, error} = JSON.parse(data);
      if (error) return end(new ApiError(error.message, error.code));
      if (result.compact_revision) return end(new CompactedError(BigInt(result.compact_revision)));
      if (result.canceled) return end(new ApiError(result.cancel_reason?.replace(/^.*desc = /, '') ?? 'cancelled', 0));
      if (result.created) {
        if (++created === spans.length) onOpen?.();
      } else if (result.events) {
        const changes = result.events.map((event) => ({...pairOf(event.kv), deleted: event.type === 'DELETE'}));
        if (onChanges(changes, Number(result.watch_id) - 1)) end();
      } else if (until !== undefined && BigInt(result.header.revision) >= until) {
        end();
      }
    };
  });
}
