// The members with the state of their data, and the steps that move the leadership and replace a member.

import {address} from '../address.js';
import {ask, call} from '../api.js';
import {h, update} from '../dom.js';
import {dateTime, shellWord, size} from '../format.js';
import {changeDialog, editButton, field, rowActions} from '../forms.js';
import {poll} from '../poll.js';
import {badge, errorArea, heading, inform, muted, notice, table} from '../widgets.js';
import {findingList, stateOf} from './overview.js';

const REPLACE_TIMEOUT_MS = 60000;

const idOf = (member) => BigInt(`0x${member.id}`);
const nameOf = (member) => (member.started && member.name) || member.id;
const named = (member) => h('strong', h('bdi', nameOf(member)));
const isUp = (member) => member.error === undefined;
const votes = (member) => !['learner', 'observer'].includes(member.role);

// The cluster learns a member's name when it starts. Until then this maps its id to the name that the user chose.
const chosenNames = new Map();

function repairState({repair}) {
  if (repair === undefined) return muted('unknown');
  const detail = (text) => h('div.muted', text);
  if (repair.abstains)
    return [badge('problem', 'being repaired'), detail('It has no vote until a leader has repaired it.')];
  if (repair.damaged) return [badge('problem', 'damaged'), detail('It waits until the others form a quorum.')];
  return [
    repair.repaired > 0
      ? [badge('warning', 'repaired'), detail(dateTime(repair.repaired))]
      : badge('ok', 'no damage found'),
    repair.set_aside_bytes > 0 && detail(`${size(repair.set_aside_bytes)} of damaged files set aside`),
    detail(repair.scrubbed > 0 ? `scrubbed ${dateTime(repair.scrubbed)}` : 'not scrubbed since its start'),
  ];
}

// Only the leader takes this request, and the page may call no member but its own.
function referToLeader(target, leader) {
  const url = leader.client_urls.find((each) => /^https?:\/\//.test(each));
  inform('Only the leader can hand over', [
    h(
      'p',
      'This page is served by another member. ',
      url && h('a', {href: `${url}/ui/${address('members')}`}, `Open this view on ${nameOf(leader)}`),
    ),
    h('pre.value', `keelctl --endpoints=${shellWord(leader.client_urls.join(','))} move-leader ${target.id}`),
  ]);
}

function moveLeader(target) {
  changeDialog({
    title: 'Move the leadership?',
    content: h('p', named(target), ' becomes the leader. Writes wait for a moment.'),
    action: 'Move',
    isDangerous: true,
    run: () =>
      call('maintenance/transfer-leadership', {targetID: idOf(target)}).then(() => `${nameOf(target)} is the leader.`),
  });
}

function replace(old, members) {
  const others = members.filter((member) => member !== old);
  const [voters, remaining] = [members.filter(votes).length, others.filter(votes).filter(isUp).length];
  changeDialog({
    title: 'Replace this member?',
    content: [
      h('p', named(old), ' leaves the cluster for good. A new member with an empty data directory takes its place.'),
      isUp(old) && notice('warning', 'This member is running, and will exit.'),
      votes(old) && h('p', `Until you start the new one, ${remaining} of ${voters} voters answer.`),
      field('Name of the new member', 'name', {required: true, pattern: '[^=,]+', value: nameOf(old)}),
      field('Its peer URLs', 'urls', {
        required: true,
        hint: 'such as https://10.0.0.4:2380, separated by commas',
        value: old.peer_urls.join(','),
      }),
    ],
    action: 'Replace',
    isDangerous: true,
    typed: nameOf(old),
    async run({name, urls}) {
      if (others.some((member) => nameOf(member) === name)) throw new Error(`Another member is named ${name}.`);
      const request = {id: idOf(old), peer_urls: urls.split(',').map((url) => url.trim())};
      const {member} = await call('keel/member/replace', request, undefined, REPLACE_TIMEOUT_MS);
      chosenNames.set(BigInt(member.ID).toString(16), name);
      return 'Replaced. Start the new member now.';
    },
  });
}

function startInstructions(fresh, members) {
  const name = chosenNames.get(fresh.id) ?? fresh.id;
  // The flag needs distinct names. Members recognise each other by URL, so an id serves as well.
  const isDistinct = (member) => members.filter((other) => nameOf(other) === nameOf(member)).length === 1;
  const called = (member) => (member === fresh ? name : isDistinct(member) ? nameOf(member) : member.id);
  const flags = {
    name,
    'initial-cluster': members.flatMap((member) => member.peer_urls.map((url) => `${called(member)}=${url}`)).join(','),
    'initial-advertise-peer-urls': fresh.peer_urls.join(','),
    'initial-cluster-state': 'existing',
  };
  const words = Object.entries(flags).map(([flag, value]) => `--${flag}=${shellWord(value)}`);
  return [
    h('h2', 'Start ', h('bdi', name)),
    h('p', 'Give it an empty data directory. Add its listen and client URLs, and the flags that the others have.'),
    h('pre.value', ['keeld', ...words].join(' \\\n  ')),
  ];
}

function memberRow(member, members, status) {
  const ownId = BigInt(status.header.member_id);
  const leader = members.find((each) => idOf(each) === BigInt(status.leader ?? 0));
  const canLead =
    leader !== undefined && member !== leader && votes(member) && isUp(member) && !member.repair?.abstains;
  const lead = () => (idOf(leader) === ownId ? moveLeader(member) : referToLeader(member, leader));
  const isOwn = idOf(member) === ownId;
  const refuse = () => inform('This member serves the page', h('p', 'Replace it from the console of another member.'));
  const urls = (list) => list.map((url) => h('div', url));
  return [
    [named(member), isOwn && muted(' (this page)'), member.started && h('div.muted.id', member.id)],
    member.role === 'leader' ? badge('accent', 'leader') : member.role,
    stateOf(member),
    repairState(member),
    urls(member.client_urls),
    urls(member.peer_urls),
    rowActions(
      canLead && editButton('Make leader', nameOf(member), lead),
      editButton('Replace', nameOf(member), isOwn ? refuse : () => replace(member, members)),
    ),
  ];
}

export function membersView({root, signal}) {
  const errors = errorArea();
  const content = h('div');
  root.append(heading('Members'), errors, content);
  const refresh = async () => {
    const [{members, findings}, status] = await Promise.all([
      ask('overview', {}, signal),
      call('maintenance/status', {}, signal),
    ]);
    members.sort((a, b) => a.name.localeCompare(b.name, 'en', {numeric: true}));
    const damage = findings.filter(({subject, severity}) => subject === 'damage' && severity !== 'ok');
    update(
      content,
      table(
        ['Member', 'Role', 'State', 'Data', 'Client URLs', 'Peer URLs', ''],
        members.map((member) => memberRow(member, members, status)),
      ),
      h(
        'section',
        members.map((member) => !member.started && startInstructions(member, members)),
      ),
      h('section', damage.length > 0 && [h('h2', 'Damage'), findingList(damage)]),
    );
  };
  return poll(refresh, errors, signal);
}
