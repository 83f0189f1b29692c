// One node of the ZooKeeper tree, read-only: its Stat, children, data and ACL.

import {address, remember} from '../address.js';
import {fill, h, update} from '../dom.js';
import {dateTime, duration, number} from '../format.js';
import {poll} from '../poll.js';
import {followArrowKeys} from '../tree_keys.js';
import {valueView} from '../value_view.js';
import {empty, errorArea, facts, heading, keyText, table} from '../widgets.js';
import {childPath, readChildren, readNode} from '../zookeeper_tree.js';

const PAGE = 100;

const hex = (id) => `0x${BigInt.asUintN(64, id).toString(16)}`;
const nodeLink = (path, text) => h('a', {href: address('zookeeper', {path})}, keyText(text));

function ancestry(path) {
  const parts = path.match(/\/[^/]*/g);
  const links = parts.slice(0, -1).map((part, i) => nodeLink(parts.slice(0, i + 1).join(''), part));
  return [h('a.root', {href: address('zookeeper')}, 'ZooKeeper'), links, keyText(parts.at(-1))];
}

function statCard(node) {
  const fields = (names, format) => names.map((name) => [name, format(node[name])]);
  return h(
    'div.card',
    facts([
      ['Kind', node.kind === 'TTL' ? `TTL of ${duration(Number(node.owner) / 1000)}` : node.kind],
      ...fields(['czxid', 'mzxid', 'pzxid'], hex),
      ...fields(['ctime', 'mtime'], (time) => dateTime(Number(time) / 1000)),
      ...fields(['version', 'cversion', 'aversion', 'numChildren'], number),
      ['dataLength', number(node.data.length)],
      ['ephemeralOwner', hex(node.kind === 'ephemeral' ? node.owner : 0n)],
    ]),
  );
}

function childList(path, after, {names, more}) {
  const pageLink = (label, from) => h('a.button', {href: address('zookeeper', {path, after: from})}, label);
  return [
    h('h2', 'Children'),
    names.length === 0
      ? h('p.muted', 'none')
      : table(
          ['Name'],
          names.map((name) => [nodeLink(childPath(path, name), name)]),
        ),
    h('div.toolbar', after !== '' && pageLink('First page', ''), more && pageLink('Next page', names.at(-1))),
  ];
}

const aclRow = ({scheme, id, rights}) => [keyText(`${scheme}:${id}`), rights.join(', ') || 'none'];

export function zookeeperView({root, parameters, signal}) {
  const {path = '/', after = ''} = parameters;
  if (!/^\/$|^(\/[^/]+)+$/.test(path)) throw new Error('A path looks like /app/config, without a slash at its end.');
  const errors = errorArea();
  const [stat, children, data, acl] = [h('div'), h('section'), h('section'), h('section')];
  let format = parameters.as;
  let shownData;
  const undo = h('a.button.edit', {href: address('undo', {prefix: `/keel/zookeeper/nodes${path}`})}, 'Undo changes');
  root.append(heading(ancestry(path), undo), errors, stat, h('div.split.node', children, h('div', data, acl)));
  followArrowKeys(children, signal);
  const refresh = async () => {
    const [node, page] = await Promise.all([readNode(path, signal), readChildren(path, after, PAGE, signal)]);
    const exists = node !== null || page.names.length > 0;
    update(stat, node ? statCard(node) : !exists && empty('There is no such node'));
    update(children, exists && childList(path, after, page));
    update(acl, node && [h('h2', 'ACL'), table(['Who', 'Rights'], node.acl.map(aclRow))]);
    if (node?.data === shownData) return;
    shownData = node?.data;
    fill(
      data,
      node && [
        h('h2', 'Data'),
        valueView({key: path, value: node.data}, format, (name) => remember({as: (format = name)})),
      ],
    );
  };
  return poll(refresh, errors, signal);
}
