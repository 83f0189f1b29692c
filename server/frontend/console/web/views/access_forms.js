// The dialogs that change users, roles and authentication. Each makes one change, so none can be left half done.

import {call} from '../api.js';
import {parseKey} from '../bytes.js';
import {h} from '../dom.js';
import {count} from '../format.js';
import {changeDialog, checkbox, choice, field} from '../forms.js';
import {session} from '../session.js';
import {prefixSpan, toWire} from '../spans.js';
import {notice} from '../widgets.js';

export const ACCESS = {READ: 'read', WRITE: 'write', READWRITE: 'read and write'};
const SCOPES = {prefix: 'the keys with this prefix', key: 'this key only', all: 'all keys'};

const named = (name) => h('strong', h('bdi', name));
const change = (path, request, outcome) => call(`auth/${path}`, request).then(() => outcome);
const ownWarning = (name) => name === session.user && notice('warning', 'You are signed in as this user.');
const passwordFields = () => [
  field('Password', 'secret', {type: 'password', autocomplete: 'new-password'}),
  field('Password again', 'repeated', {type: 'password', autocomplete: 'new-password'}),
];

function passwordOf({secret, repeated}) {
  if (secret === '') throw new Error('The password is empty.');
  if (secret !== repeated) throw new Error('The two passwords differ.');
  return secret;
}

export function addUser() {
  changeDialog({
    title: 'New user',
    content: [
      field('Name', 'name', {required: true}),
      passwordFields(),
      checkbox('No password: the user has a certificate or a token', 'passwordless'),
    ],
    action: 'Add',
    run(values) {
      if (values.passwordless && values.secret) throw new Error('Give a password or choose “No password”, not both.');
      const proof = values.passwordless ? {options: {no_password: true}} : {password: passwordOf(values)};
      return change('user/add', {name: values.name, ...proof}, 'Added the user.');
    },
  });
}

export function changePassword(name) {
  changeDialog({
    title: 'Change the password',
    content: [h('p', 'All sessions of ', named(name), ' end.'), ownWarning(name), passwordFields()],
    action: 'Change',
    isDangerous: true,
    run: (values) => change('user/changepw', {name, password: passwordOf(values)}, 'Changed the password.'),
  });
}

export function deleteUser(name) {
  changeDialog({
    title: 'Delete this user?',
    content: [h('p', 'Programs that sign in as ', named(name), ' are refused from then on.'), ownWarning(name)],
    action: 'Delete',
    isDangerous: true,
    run: () => change('user/delete', {name}, 'Deleted the user.'),
  });
}

export function grantRole(user, roles) {
  const options = roles.map((role) => [role, role === 'root' ? 'root (everything, including administration)' : role]);
  changeDialog({
    title: 'Grant a role',
    content: choice(h('span', 'Role for ', named(user)), 'role', [['', 'Choose…'], ...options]),
    action: 'Grant',
    run: ({role}) => change('user/grant', {user, role}, 'Granted the role.'),
  });
}

export function revokeRole(name, role) {
  changeDialog({
    title: 'Revoke this role?',
    content: [h('p', named(name), ' loses the permissions of ', named(role), ' at once.'), ownWarning(name)],
    action: 'Revoke',
    isDangerous: true,
    run: () => change('user/revoke', {name, role}, 'Revoked the role.'),
  });
}

export function addRole() {
  changeDialog({
    title: 'New role',
    content: field('Name', 'name', {required: true}),
    action: 'Add',
    run: ({name}) => change('role/add', {name}, 'Added the role.'),
  });
}

export function deleteRole(role, holders) {
  changeDialog({
    title: 'Delete this role?',
    content: h('p', named(role), ` is taken from ${count(holders.length, 'user')}, and its permissions are lost.`),
    action: 'Delete',
    isDangerous: true,
    run: () => change('role/delete', {role}, 'Deleted the role.'),
  });
}

export function grantPermission(name) {
  changeDialog({
    title: 'Add a permission',
    content: [
      choice(h('span', named(name), ' may'), 'access', Object.entries(ACCESS)),
      choice('Which keys', 'scope', Object.entries(SCOPES)),
      field('Prefix or key', 'key'),
    ],
    action: 'Add',
    run({access, scope, key}) {
      // A forgotten prefix must not open every key.
      if ((key === '') !== (scope === 'all')) throw new Error('Either give a prefix or key, or choose “all keys”.');
      const keys = scope === 'key' ? {key: btoa(parseKey(key))} : toWire(prefixSpan(parseKey(key)));
      return change('role/grant', {name, perm: {permType: access, ...keys}}, 'Added the permission.');
    },
  });
}

export function revokePermission(role, {access, wire}, keysText) {
  changeDialog({
    title: 'Revoke this permission?',
    content: h('p', named(role), ` may no longer ${ACCESS[access]} `, keysText, '.'),
    action: 'Revoke',
    isDangerous: true,
    run: () => change('role/revoke', {role, ...wire}, 'Revoked the permission.'),
  });
}

export function enableAuthentication() {
  changeDialog({
    title: 'Switch authentication on?',
    content: h(
      'p',
      'Every client without a user is refused from then on. The user root must exist and have the role root. Make sure that you know its password.',
    ),
    action: 'Switch on',
    isDangerous: true,
    typed: 'on',
    run: () => change('enable', {}, 'Authentication is on.'),
  });
}

export function disableAuthentication() {
  changeDialog({
    title: 'Switch authentication off?',
    content: h('p', 'Whoever reaches the client port may then read and change everything. Users and roles are kept.'),
    action: 'Switch off',
    isDangerous: true,
    typed: 'off',
    async run() {
      await call('auth/disable', {});
      session.end();
      location.reload();
      return 'Authentication is off.';
    },
  });
}
