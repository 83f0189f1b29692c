// Requests to the member that served the page.

import {toQuery} from './bytes.js';
import {session} from './session.js';

// Longer than the member's own limit, whose error says more.
const TIMEOUT_MS = 12000;
const NEEDS_SIGN_IN = /user name is empty|invalid auth token|revision of auth store is old|CommonName of client/;
const [CANCELLED, UNKNOWN, DEADLINE_EXCEEDED, PERMISSION_DENIED, UNAVAILABLE] = [1, 2, 4, 7, 14];

export class ApiError extends Error {
  // `code` is gRPC's; null when no answer came.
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
  // A write that ends so may have been executed.
  get isTransient() {
    return [null, CANCELLED, UNKNOWN, DEADLINE_EXCEEDED, UNAVAILABLE].includes(this.code);
  }
}

export const unavailable = (message) => new ApiError(message, UNAVAILABLE);

export const needsSignIn = (message) => NEEDS_SIGN_IN.test(message);

// What this page has asked of the member so far.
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
    // From a proxy, or refused before the gateway.
    throw new ApiError(text.slice(0, 300).trim() || `HTTP ${response.status}`, response.status >= 500 ? null : 0);
  }
  const answer = JSON.parse(text);
  if (!response.ok) throw new ApiError(answer.message, answer.code);
  return answer;
}

// A request that is refused for its token has not been executed, and is repeated after a sign-in.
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

// A call of the JSON gateway, such as 'kv/range'.
export const call = (path, body, signal, timeout) => request(`../v3/${path}`, {body, signal, timeout});

// One of the console's own endpoints.
export const ask = (name, parameters, signal) => request(`api/${name}?${toQuery(parameters)}`, {signal});

export async function signIn(name, password) {
  const {token} = await exchange('../v3/auth/authenticate', {body: {name, password}});
  session.begin(name, token);
}

// Like Promise.all(items.map(action)), but leaves some of the browser's six connections to others.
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
