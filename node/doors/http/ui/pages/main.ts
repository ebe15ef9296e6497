// The entry point: asks the node who is signed in, then shows the login page or the frame with its pages.

import { render } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { Dialogs } from './dialogs.ts';
import { Frame } from './frame.ts';
import { html } from './html.ts';
import { Login } from './login.ts';
import { loadSession, session } from './requests.ts';
import { useStore } from './store.ts';

const retryMilliseconds = 2000;

let wasSignedIn = false;
// Many modules cache what the user has seen. A reload discards all of it before the next user signs in.
session.subscribe(() => {
  if (session.value?.user != null) wasSignedIn = true;
  else if (wasSignedIn) location.reload();
});

function App() {
  const current = useStore(session);
  const [isLost, setLost] = useState(false);
  useEffect(() => {
    if (current !== null) return;
    const load = () => loadSession().catch(() => setLost(true));
    load();
    const timer = setInterval(load, retryMilliseconds);
    return () => clearInterval(timer);
  }, [current === null]);
  if (current === null || (current.user === null && wasSignedIn))
    return html`<main id="main"><p role="status" class="muted">${isLost ? 'The node is not responding. Retrying…' : 'Loading…'}</p></main>`;
  if (current.user === null) return html`<${Login} session=${current} />`;
  return html`<${Frame} session=${current} /><${Dialogs} />`;
}

render(html`<${App} />`, document.body);
