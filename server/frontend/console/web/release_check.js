// Asks the member whether a change of keys would bypass a configuration release, or break a file.

import {call} from './api.js';

// Resolves to {releases, problems}. `releases` has the prefixes of the configurations that hold `key` or, with
// `isPrefix`, any key below it. `problems` has a {line, message} for each way in which `value` is malformed or breaks
// its schema; `line` is 0 if it is unknown. Keys, prefixes and values are byte strings. A delete passes no value.
export async function checkChange({key, value, isPrefix = false}, signal) {
  const request = {key: btoa(key), value: value === undefined ? undefined : btoa(value), is_prefix: isPrefix};
  const {releases, problems} = await call('config/console/check', request, signal);
  return {releases: releases.map(atob), problems};
}
