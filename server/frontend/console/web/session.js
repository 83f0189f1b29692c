// Holds the signed-in user. The token lasts as long as the tab, and the password is not kept.

export const session = {
  get user() {
    return sessionStorage.getItem('keel.user');
  },
  get token() {
    return sessionStorage.getItem('keel.token');
  },
  begin(user, token) {
    sessionStorage.setItem('keel.user', user);
    sessionStorage.setItem('keel.token', token);
  },
  end() {
    sessionStorage.removeItem('keel.user');
    sessionStorage.removeItem('keel.token');
  },
  // Asks the person to sign in, and resolves when that is done. Set by app.js.
  renew: null,
};
