// Users and roles. Root sees all of them, other users their own.

import {address} from '../address.js';
import {call, forAll} from '../api.js';
import {h, update} from '../dom.js';
import {editButton, rowActions} from '../forms.js';
import {poll} from '../poll.js';
import {permissionsOf, rolesOf} from '../rights.js';
import {session} from '../session.js';
import {prefixEnd} from '../spans.js';
import {badge, empty, errorArea, heading, keyLink, keyText, muted, notice, table} from '../widgets.js';
import * as forms from './access_forms.js';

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

const revokeButton = (label, onclick) => h('button.revoke.edit', {onclick, title: label, 'aria-label': label});

function permissionList({name, permissions}, mayChange) {
  if (permissions === null) return 'everything, including administration';
  if (permissions.length === 0) return muted('none');
  const item = (permission) => {
    const keys = h('span', spanText(permission.span));
    const revoke = () => forms.revokePermission(name, permission, keys.textContent);
    return h(
      'li',
      badge('plain', forms.ACCESS[permission.access]),
      ' ',
      spanText(permission.span),
      mayChange && revokeButton(`Revoke ${keys.textContent} from ${name}`, revoke),
    );
  };
  return h('ul.plain', permissions.map(item));
}

const nameList = (names, controlOf) =>
  names.length === 0
    ? muted('none')
    : h(
        'span.tags',
        names.map((name) => h('span.tag', h('bdi', name), controlOf?.(name))),
      );

function userRow({name, roles}, allRoles, mayChange) {
  // The role root can be granted without having been added.
  const grantable = [...new Set([...allRoles.map((role) => role.name), 'root'])].filter(
    (role) => !roles.includes(role),
  );
  return [
    [h('strong', h('bdi', name)), name === session.user && muted(' (you)')],
    nameList(
      roles,
      (role) => mayChange && revokeButton(`Revoke ${role} from ${name}`, () => forms.revokeRole(name, role)),
    ),
    mayChange &&
      rowActions(
        grantable.length > 0 && editButton('Grant role', `to ${name}`, () => forms.grantRole(name, grantable)),
        editButton('Change password', `of ${name}`, () => forms.changePassword(name)),
        editButton('Delete', `user ${name}`, () => forms.deleteUser(name)),
      ),
  ];
}

function roleRow(role, users, mayChange) {
  const {name} = role;
  const holders = users.filter((user) => user.roles.includes(name)).map((user) => user.name);
  return [
    h('strong', h('bdi', name)),
    permissionList(role, mayChange),
    nameList(holders),
    mayChange &&
      rowActions(
        name !== 'root' && editButton('Add permission', `to ${name}`, () => forms.grantPermission(name)),
        editButton('Delete', `role ${name}`, () => forms.deleteRole(name, holders)),
      ),
  ];
}

export function accessView({root, signal}) {
  const errors = errorArea();
  const content = h('div');
  const actions = rowActions();
  root.append(heading('Users and roles', actions), errors, content);
  return poll(
    async () => {
      const {enabled} = await call('auth/status', {}, signal);
      const {users, roles, isComplete} = await readAccess(signal);
      update(
        actions,
        isComplete && [
          enabled
            ? h('button', {onclick: forms.disableAuthentication}, 'Switch authentication off')
            : h('button', {onclick: forms.enableAuthentication}, 'Switch authentication on'),
          h('button', {onclick: forms.addRole}, 'New role'),
          h('button.primary', {onclick: forms.addUser}, 'New user'),
        ],
      );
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
              'To switch authentication on, allow edits and add the user root with the role root.',
            )
          : [
              h('h2', 'Users'),
              table(
                ['User', 'Roles', ''],
                users.map((user) => userRow(user, roles, isComplete)),
              ),
              h('h2', 'Roles'),
              table(
                ['Role', 'Permissions', 'Users', ''],
                roles.map((role) => roleRow(role, users, isComplete)),
              ),
            ],
      );
    },
    errors,
    signal,
  );
}
