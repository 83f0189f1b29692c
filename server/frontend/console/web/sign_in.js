// The sign-in form. It covers the view without replacing it, so an edit survives an expired token.

import {signIn} from './api.js';
import {fill, h} from './dom.js';
import {session} from './session.js';
import {errorArea, problem} from './widgets.js';

let pending = null;

// Resolves when somebody has signed in.
export function askToSignIn() {
  pending ??= new Promise((resolve) => {
    const earlier = session.user;
    const name = h('input', {name: 'user', required: true, autocomplete: 'username', value: earlier ?? ''});
    const password = h('input', {name: 'password', type: 'password', autocomplete: 'current-password'});
    const button = h('button.primary', 'Sign in');
    const errors = errorArea();
    const submit = async (event) => {
      event.preventDefault();
      button.disabled = true;
      try {
        await signIn(name.value, password.value);
      } catch (error) {
        if (!error.message.includes('authentication is not enabled')) {
          fill(errors, problem(error));
          button.disabled = false;
          return password.select();
        }
        session.end();
      }
      pending = null;
      dialog.remove();
      resolve();
    };
    // Reopens the dialog if Escape closes it, because the page is unusable without a sign-in.
    const dialog = h(
      'dialog.sign-in',
      {'aria-label': 'Sign in', onclose: () => dialog.isConnected && dialog.showModal()},
      h(
        'form',
        {onsubmit: submit},
        h('h2', 'Sign in'),
        h('p.muted', earlier ? 'Your session has ended.' : 'This cluster needs one of its own users.'),
        h('label', 'User', name),
        h('label', 'Password', password),
        errors,
        button,
      ),
    );
    document.body.append(dialog);
    dialog.showModal();
    (earlier ? password : name).focus();
  });
  return pending;
}
