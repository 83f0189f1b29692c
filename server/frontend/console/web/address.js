// Every view has a URL fragment, #/VIEW?NAME=BYTES&... Browsers do not send it, so keys stay out of proxy logs.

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

// Updates the parameters in the URL without rendering the view again.
export function remember(changes) {
  const {view, parameters} = currentAddress();
  history.replaceState(null, '', address(view, {...parameters, ...changes}));
}
