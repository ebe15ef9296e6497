// The login page: shows the cluster, the node and whether it is ready, and asks for name and password. The address stays, so the wanted page opens next.

import { useEffect, useState } from 'preact/hooks';
import { html } from './html.ts';
import { loadSession, type Session, signIn } from './requests.ts';

const lookMilliseconds = 3000;

export function Login({ session }: { session: Session }) {
  const [problem, setProblem] = useState<string | null>(null);
  const [isBusy, setBusy] = useState(false);
  useEffect(() => {
    if (session.ready) return;
    const timer = setInterval(() => loadSession().catch(() => {}), lookMilliseconds);
    return () => clearInterval(timer);
  }, [session.ready]);
  const submit = async (event: SubmitEvent) => {
    event.preventDefault();
    const data = new FormData(event.target as HTMLFormElement);
    setBusy(true);
    setProblem(null);
    try {
      await signIn(`${data.get('user')}`, `${data.get('password')}`);
    } catch (error) {
      const { message } = error as Error;
      setProblem(message === 'Login failed' ? refused(`${data.get('user')}`) : message);
      setBusy(false);
    }
  };
  const where =
    session.node === null
      ? 'This node is starting.'
      : `You are connected to node ${session.node}, which is ${session.ready ? 'ready' : 'not ready'}.`;
  return html`<main id="main" class="login">
    <div><h1>Sign in to ${session.cluster === null ? 'Warren' : `cluster ${session.cluster}`}</h1><p class="muted">${where}</p>
      ${!session.ready && session.reasons.map((reason) => html`<p class="small">${reason}</p>`)}</div>
    ${session.provider && html`<a class="btn first" href=${`ui/provider?page=${encodeURIComponent(location.href)}`}>Sign in with your identity provider</a>`}
    ${
      session.passwords &&
      html`<form class="panel pad" onSubmit=${submit}>
      ${problem !== null && html`<p class="small error" role="alert">${problem}</p>`}
      <label>Username <input name="user" autocomplete="username" autofocus required spellcheck=${false} autocapitalize="none" /></label>
      <label>Password <input name="password" type="password" autocomplete="current-password" required /></label>
      <button class="btn first" disabled=${isBusy || !session.ready}>Sign in</button>
    </form>`
    }</main>`;
}

/** Returns the message for a refused login. The node does not say whether the name or the password is wrong. */
const refused = (user: string): string =>
  user === 'guest'
    ? 'Incorrect username or password. If both are correct, you may be connecting remotely: the user guest can sign in only from the machine that runs this node.'
    : 'Incorrect username or password.';
