// Users and roles. Root sees all of them, other users their own.

import {address} from '../address.js';
import {call, forAll} from '../api.js';
import {h, update} from '../dom.js';
import {poll} from '../poll.js';
import {permissionsOf, rolesOf} from '../rights.js';
import {session} from '../session.js';
import {prefixEnd} from '../spans.js';
import {badge, empty, errorArea, heading, keyLink, keyText, muted, notice, table} from '../widgets.js';

const ACCESS = {READ: 'read', WRITE: 'write', READWRITE: 'read and write'};

function spanText({start, end}) {
  if (start === '\0' && end === null) return 'all keys';
  if (end === `${start}\0`) return ['the key ', keyLink(start)];
  if (end === prefixEnd(start))
    return ['the prefix ', h('a', {href: address('keys', {prefix: start})}, keyText(start))];
  return ['from ', keyText(start), end === null ? ' on' : [' to before ', keyText(end)]];
}

async function readAccess(signal) {
  let names;
  let roleNames = null;
  try {
    names = (await call('auth/user/list', {}, signal)).users ?? [];
    roleNames = (await call('auth/role/list', {}, signal)).roles ?? [];
  } catch (error) {
    if (!error.isDenied) throw error;
    names = [session.user];
  }
  const users = await forAll(names, async (name) => ({name, roles: await rolesOf(name, signal)}));
  const roles = await forAll(roleNames ?? users[0].roles, async (name) => ({
    name,
    permissions: name === 'root' ? null : await permissionsOf(name, signal),
  }));
  return {users, roles, isComplete: roleNames !== null};
}

function permissionList(permissions) {
  if (permissions === null) return 'everything, including administration';
  if (permissions.length === 0) return muted('none');
  return h(
    'ul.plain',
    permissions.map(({access, span}) => h('li', badge('plain', ACCESS[access]), ' ', spanText(span))),
  );
}

const nameList = (names) =>
  names.length === 0
    ? muted('none')
    : h(
        'span.tags',
        names.map((name) => h('bdi.tag', name)),
      );

export function accessView({root, signal}) {
  const errors = errorArea();
  const content = h('div');
  root.append(heading('Users and roles'), errors, content);
  return poll(
    async () => {
      const {enabled} = await call('auth/status', {}, signal);
      const {users, roles, isComplete} = await readAccess(signal);
      const holders = (role) => users.filter((user) => user.roles.includes(role)).map((user) => user.name);
      update(
        content,
        !enabled &&
          notice(
            'warning',
            h('strong', 'Authentication is off. '),
            'Whoever reaches the client port may read and change everything.',
          ),
        !isComplete && notice('plain', 'These are your own roles. Only root sees all users and roles.'),
        users.length + roles.length === 0
          ? empty(
              'No users or roles',
              h('code', 'keelctl user add root'),
              ' and ',
              h('code', 'keelctl auth enable'),
              ' switch authentication on.',
            )
          : [
              h('h2', 'Users'),
              table(
                ['User', 'Roles'],
                users.map((user) => [
                  [h('strong', h('bdi', user.name)), user.name === session.user && muted(' (you)')],
                  nameList(user.roles),
                ]),
              ),
              h('h2', 'Roles'),
              table(
                ['Role', 'Permissions', 'Users'],
                roles.map((role) => [
                  h('strong', h('bdi', role.name)),
                  permissionList(role.permissions),
                  nameList(holders(role.name)),
                ]),
              ),
            ],
      );
    },
    errors,
    signal,
  );
}
