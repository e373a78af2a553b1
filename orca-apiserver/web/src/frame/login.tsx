/** The form that turns a token into a session. */
import type { VNode } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { logIn } from "../api/session.js";
import { Command } from "../ui/code.js";
import { Form, TextField } from "../ui/form.js";
import { ErrorNotice } from "../ui/notice.js";
import { ONCE, useLive } from "../ui/use_live.js";
import { Logo } from "./logo.js";

export function Login({ error }: { readonly error: unknown }): VNode {
  const [token, setToken] = useState("");
  const health = useLive("/health", {}, ONCE);
  useLayoutEffect(() => {
    document.title = "Log in · orca";
    document.getElementById("token")?.focus();
  }, []);
  return (
    <main class="login">
      <Logo />
      <h1>Log in to orca</h1>
      <div class="card card-body">
        <ErrorNotice error={error} />
        <Form submit="Log in" onSubmit={() => logIn(token.trim())}>
          <TextField id="token" label="Token" type="password" autocomplete="current-password" required value={token} onChange={setToken} />
        </Form>
        {health.data?.single_sign_on && <a class="button" href="/api/v1/session/login">Single sign-on</a>}
      </div>
      <p class="dim">No token? Run this command to get a login link:</p>
      <Command text="orcactl web" />
    </main>
  );
}
