// Every view has an address: #/VIEW?NAME=BYTES&... Browsers do not send the fragment, so keys stay out of proxies' logs.

import {fromQuery, toQuery} from './bytes.js';

export function address(view, parameters = {}) {
  const query = toQuery(parameters);
  return `#/${view}${query && '?'}${query}`;
}

export function currentAddress() {
  const [, view, query = ''] = /^#?\/?([^?]*)(?:\?(.*))?$/s.exec(location.hash);
  return {view, parameters: fromQuery(query)};
}

export function go(view, parameters) {
  location.hash = address(view, parameters);
}

// Changes parameters of the address without showing the view anew.
export function remember(changes) {
  const {view, parameters} = currentAddress();
  history.replaceState(null, '', address(view, {...parameters, ...changes}));
}
