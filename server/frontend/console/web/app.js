// Builds the frame of the page and routes each address to its view.
//
// A view is a function({root, parameters, signal}) that fills `root` and works until `signal` aborts.

import {address, currentAddress} from './address.js';
import {showKey} from './bytes.js';
import {monitorConnection} from './connection.js';
import {fill, h} from './dom.js';
import {hasDraft, mayDiscard} from './drafts.js';
import {restartable} from './scope.js';
import {session} from './session.js';
import {askToSignIn} from './sign_in.js';
import {empty, problem} from './widgets.js';

// Each section is [title, {route: [module in views/, function]}]. The navigation links to its first route.
const SECTIONS = [
  ['Overview', {'': ['overview', 'overviewView']}],
  ['Keys', {keys: ['keys', 'keysView'], key: ['key', 'keyView'], 'new-key': ['key', 'newKeyView']}],
  ['Releases', {releases: ['releases', 'releasesView'], release: ['releases', 'releaseView'],
    'release-copy': ['releases', 'releaseCopyView'], 'release-edit': ['release_edit', 'releaseEditView']}],
  ['Live', {live: ['live', 'liveView']}],
  ['Services', {services: ['services', 'servicesView']}],
  ['Locks', {locks: ['locks', 'locksView']}],
  ['Leases', {leases: ['leases', 'leasesView'], lease: ['leases', 'leaseView']}],
  ['Access', {access: ['access', 'accessView']}],
  ['Namespaces', {namespaces: ['namespaces', 'namespacesView']}],
  ['Members', {members: ['members', 'membersView']}],
  ['Undo', {undo: ['undo', 'undoView']}],
  ['ZooKeeper', {zookeeper: ['zookeeper', 'zookeeperView']}],
];
const PRELOAD_AFTER_MS = 500;

async function loadView([module, name]) {
  try {
    return (await import(`./views/${module}.js`))[name];
  } catch (cause) {
    // Asks for a reload, because browsers do not retry a module that failed to load.
    throw new Error('This view could not be loaded. Reload the page when the member answers.', {cause});
  }
}

// Loads all views in the background, so that they still open if the member becomes unreachable.
function preloadViews() {
  return Promise.allSettled(SECTIONS.flatMap(([, views]) => Object.values(views).map(loadView)));
}

const main = document.getElementById('view');
const restartView = restartable(new AbortController().signal);
const memberLabel = h('span.member', {title: 'The member that serves this page'});
const userControls = h('span.user');

const links = SECTIONS.map(([title, views]) => h('a', {href: address(Object.keys(views)[0])}, title));

const zookeeperLink = links.find((link) => link.text === 'ZooKeeper');
zookeeperLink.hidden = true;

async function offerZookeeper() {
  try {
    zookeeperLink.hidden &&= !(await (await import('./zookeeper_tree.js')).treeExists());
  } catch {
    // The next change of view tries again.
  }
}

async function showView() {
  const {view, parameters} = currentAddress();
  const signal = restartView();
  const section = SECTIONS.findIndex(([, views]) => Object.hasOwn(views, view));
  links.forEach((link, i) =>
    i === section ? link.setAttribute('aria-current', 'page') : link.removeAttribute('aria-current'),
  );
  const subject = parameters.key ?? parameters.prefix ?? parameters.name ?? parameters.path;
  document.title = [subject && showKey(subject), SECTIONS[section]?.[0], 'Keel'].filter(Boolean).join(' · ');
  // A question about the view that is left must not be answered on the next one.
  document.querySelectorAll('dialog:not(.sign-in)').forEach((dialog) => dialog.close(''));
  const root = h('div');
  fill(main, root);
  // The store refuses writes to the keys of the ZooKeeper tree.
  root.classList.toggle('closed', subject?.startsWith('/keel/zookeeper/') ?? false);
  if (section === -1) return fill(root, empty('There is no such view.', h('a', {href: '#/'}, 'Go to the overview')));
  try {
    const show = await loadView(SECTIONS[section][1][view]);
    offerZookeeper();
    if (!signal.aborted) await show({root, parameters, signal});
  } catch (error) {
    if (!signal.aborted) root.append(h('div', {role: 'alert'}, problem(error)));
  }
}

// Builds the switch for edit mode. Controls with the class "edit" are hidden until it is on.
function editSwitch() {
  const button = h(
    'button.switch',
    {
      role: 'switch',
      'aria-checked': 'false',
      title: 'The console is read-only until you switch this on',
      onclick: () => button.setAttribute('aria-checked', String(document.body.classList.toggle('editing'))),
    },
    'Allow edits',
  );
  return button;
}

function themeButton() {
  const apply = (theme) => (document.documentElement.dataset.theme = theme);
  const isDark = () =>
    (document.documentElement.dataset.theme ?? '') === 'dark' ||
    (!document.documentElement.dataset.theme && matchMedia('(prefers-color-scheme: dark)').matches);
  apply(localStorage.getItem('keel.theme') ?? '');
  const label = 'Switch between light and dark';
  return h('button.theme', {
    title: label,
    'aria-label': label,
    onclick: () => localStorage.setItem('keel.theme', apply(isDark() ? 'light' : 'dark')),
  });
}

function showUser() {
  const signOut = async () => {
    if (!(await mayDiscard())) return;
    fill(main);
    session.end();
    location.reload();
  };
  fill(userControls, session.user && [h('bdi', session.user), h('button', {onclick: signOut}, 'Sign out')]);
}

session.renew = async () => {
  const earlier = session.user;
  await askToSignIn();
  showUser();
  // Redraws the view for a new user, whose rights may differ. A view with a draft stays.
  if (session.user !== earlier && !hasDraft()) showView();
};

document.addEventListener('keydown', (event) => {
  const search = main.querySelector('input.search');
  if (event.key !== '/' || search === null || event.target.matches('input, textarea, select')) return;
  event.preventDefault();
  search.select();
  search.focus();
});

let isAskingToLeave = false;
addEventListener('hashchange', async ({oldURL}) => {
  if (isAskingToLeave) return;
  isAskingToLeave = true;
  const leaves = await mayDiscard();
  isAskingToLeave = false;
  if (!leaves) return history.pushState(null, '', oldURL);
  main.focus({preventScroll: true});
  scrollTo(0, 0);
  showView();
});

fill(document.getElementById('sections'), links);
fill(document.getElementById('controls'), memberLabel, editSwitch(), themeButton(), userControls);
showUser();
showView();
setTimeout(preloadViews, PRELOAD_AFTER_MS);
monitorConnection(document.getElementById('connection'), memberLabel);
