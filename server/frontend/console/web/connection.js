// Monitors the member that served the page, and shows a banner while it is unreachable or has no leader.

import {call, unavailable} from './api.js';
import {h, update} from './dom.js';
import {sleep, whileHidden} from './poll.js';
import {notice, problem} from './widgets.js';

const INTERVAL_MS = 2000;
const TIMEOUT_MS = 4000;
const MEMBERS_KEPT_MS = 60000;

let members = [];
let membersRead = -Infinity;

// Returns the member's revision. Throws a transient error while the member is starting.
export async function currentRevision(signal) {
  const {header, errors} = await call('maintenance/status', {}, signal);
  if (errors?.some((text) => text.includes('is starting'))) throw unavailable('The member is starting.');
  return BigInt(header.revision);
}

// Returns links to the same view on the other members. Their URLs come from the store, so only http and https are
// allowed.
function otherConsoles(ownId) {
  const links = members
    .filter((member) => member.ID !== ownId)
    .flatMap((member) => {
      const url = member.clientURLs?.find((each) => /^https?:\/\//.test(each));
      return url ? [' ', h('a', {href: `${url}/ui/${location.hash}`}, member.name)] : [];
    });
  return links.length > 0 && [' Open this view on another member:', links];
}

function warningsOf(status) {
  return (status.errors ?? []).map((text) => {
    if (text.includes('no leader')) {
      return notice(
        'problem',
        h('strong', 'No leader.'),
        ' This member shows the data that it has, which may be out of date. Nothing can be changed.',
      );
    }
    const alarm = /alarm:(\w+)/.exec(text)?.[1];
    if (!alarm) return notice('warning', text);
    return notice(
      'problem',
      h('strong', `Alarm ${alarm}.`),
      ' ',
      h('a', {href: '#/'}, 'The overview'),
      ' says what to do.',
    );
  });
}

async function readMembers() {
  membersRead = performance.now();
  try {
    members = (await call('cluster/member/list', {}, undefined, TIMEOUT_MS)).members;
  } catch {
    // A learner refuses this call, so its console shows no links to other members.
  }
}

// Polls the member for as long as the page is open. Shows problems in `banner` and the member's name in `label`.
export async function monitorConnection(banner, label) {
  let ownId = null;
  for (;;) {
    try {
      const status = await call('maintenance/status', {}, undefined, TIMEOUT_MS);
      ownId = status.header.member_id;
      update(banner, warningsOf(status));
      const isStale = performance.now() - membersRead > MEMBERS_KEPT_MS;
      if (isStale || members.some((member) => !member.name)) await readMembers();
      update(label, members.find((member) => member.ID === ownId)?.name);
    } catch (error) {
      update(
        banner,
        error.isTransient
          ? notice(
              'problem',
              h('strong', `${location.host} does not answer.`),
              ' The page shows what it last saw, and goes on when the member is back.',
              otherConsoles(ownId),
            )
          : problem(error),
      );
    }
    await sleep(INTERVAL_MS);
    await whileHidden();
  }
}
