/** The login page, for users, API tokens and single sign-on. */
import type { VNode } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { logIn, sessionWasRevoked } from "../api/session.js";
import { Logo } from "../frame/logo.js";
import { Command } from "../ui/code.js";
import { Form, TextField } from "../ui/form.js";
import { ErrorNotice, Notice } from "../ui/notice.js";
import { ONCE, useLive } from "../ui/use_live.js";
import { UserLogin } from "./user_login.js";

function TokenLogin(): VNode {
  const [token, setToken] = useState("");
  useLayoutEffect(() => { document.getElementById("token")?.focus(); }, []);
  return (
    <Form submit="Log in" onSubmit={() => logIn(token.trim())}>
      <TextField id="token" label="Token" type="password" autocomplete="current-password" required value={token} onChange={setToken} />
    </Form>
  );
}

export function Login({ error }: { readonly error: unknown }): VNode | null {
  const [chosenToken, chooseToken] = useState<boolean>();
  const health = useLive("/health", {}, ONCE);
  useLayoutEffect(() => { document.title = "Log in · orca"; }, []);
  if (!health.data && !health.error) return null;

  const withToken = chosenToken ?? !health.data?.users;
  return (
    <main class="login">
      <Logo />
      <h1>Log in to orca</h1>
      <div class="card card-body">
        <ErrorNotice error={error} />
        {!error && sessionWasRevoked() && <Notice title="You were logged out">Your session expired, your credentials changed, or an admin revoked your access.</Notice>}
        {withToken ? <TokenLogin /> : <UserLogin />}
        {health.data?.single_sign_on && <a class="button" href="/api/v1/session/login">Single sign-on</a>}
        <button type="button" class="quiet small" onClick={() => { chooseToken(!withToken); }}>{withToken ? "Use a user account" : "Use an API token"}</button>
      </div>
      {withToken && <><p class="dim">No token? Run this command to get a login link:</p><Command text="orcactl web" /></>}
    </main>
  );
}
