// Requests to the member that served the page.

import {toQuery} from './bytes.js';
import {session} from './session.js';

// The timeout is longer than the member's request timeout, so that the member's more useful error arrives first.
const TIMEOUT_MS = 12000;
const NEEDS_SIGN_IN = /user name is empty|invalid auth token|revision of auth store is old|CommonName of client/;
const [CANCELLED, UNKNOWN, DEADLINE_EXCEEDED, PERMISSION_DENIED, UNAVAILABLE] = [1, 2, 4, 7, 14];

export class ApiError extends Error {
  // `code` is a gRPC status code, or null if no answer came.
  constructor(message, code) {
    super(message);
    this.code = code;
  }
  get isUnreachable() {
    return this.code === null;
  }
  get isDenied() {
    return this.code === PERMISSION_DENIED;
  }
  get isCompacted() {
    return this.message.includes('required revision has been compacted');
  }
  // A write that fails with a transient error may have been executed.
  get isTransient() {
    return [null, CANCELLED, UNKNOWN, DEADLINE_EXCEEDED, UNAVAILABLE].includes(this.code);
  }
}

export const unavailable = (message) => new ApiError(message, UNAVAILABLE);

export const needsSignIn = (message) => NEEDS_SIGN_IN.test(message);

// Counts the requests that this page has sent and the bytes that it has received.
export const traffic = {requests: 0, bytes: 0};

async function exchange(path, {body, token, signal, timeout = TIMEOUT_MS}) {
  let response;
  let text;
  try {
    response = await fetch(path, {
      method: body === undefined ? 'GET' : 'POST',
      headers: token ? {Authorization: token} : {},
      body: JSON.stringify(body, (_, value) => (typeof value === 'bigint' ? String(value) : value)),
      signal: AbortSignal.any([AbortSignal.timeout(timeout), ...(signal ? [signal] : [])]),
    });
    text = await response.text();
  } catch {
    signal?.throwIfAborted();
    throw new ApiError(`${location.host} does not answer`, null);
  }
  traffic.requests += 1;
  traffic.bytes += text.length;
  if (!response.headers.get('Content-Type')?.startsWith('application/json')) {
    // A non-JSON response comes from a proxy, or from the member rejecting the request before it reaches the gateway.
    throw new ApiError(text.slice(0, 300).trim() || `HTTP ${response.status}`, response.status >= 500 ? null : 0);
  }
  const answer = JSON.parse(text);
  if (!response.ok) throw new ApiError(answer.message, answer.code);
  return answer;
}

// Sends a request. If its token is refused, nothing was executed, so it is sent again after a sign-in.
async function request(path, options) {
  for (;;) {
    const token = session.token;
    try {
      return await exchange(path, {...options, token});
    } catch (error) {
      if (!needsSignIn(error.message)) throw error;
      if (token === session.token) await session.renew();
    }
  }
}

// Calls a path of the JSON gateway, such as 'kv/range'.
export const call = (path, body, signal, timeout) => request(`../v3/${path}`, {body, signal, timeout});

// Calls one of the console's own endpoints.
export const ask = (name, parameters, signal) => request(`api/${name}?${toQuery(parameters)}`, {signal});

export async function signIn(name, password) {
  const {token} = await exchange('../v3/auth/authenticate', {body: {name, password}});
  session.begin(name, token);
}

// Like Promise.all(items.map(action)), but limits concurrency so that some of the browser's six connections stay free.
export async function forAll(items, action) {
  const results = new Array(items.length);
  let next = 0;
  const work = async () => {
    while (next < items.length) {
      const i = next++;
      results[i] = await action(items[i]);
    }
  };
  await Promise.all([work(), work(), work()]);
  return results;
}
