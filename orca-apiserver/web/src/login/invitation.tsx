/** The page of an invitation link, where a new user creates credentials. */
import type { VNode } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { send } from "../api/client.js";
import { finishLogin } from "../api/session.js";
import type { Schema } from "../api/types.js";
import { Logo } from "../frame/logo.js";
import { CheckField, Form } from "../ui/form.js";
import { ErrorNotice } from "../ui/notice.js";
import { Loading } from "../ui/use_live.js";
import { RecoveryCodes, useNewPassword, useTotpSetup } from "./fields.js";
import { createPasskey, passkeysAvailable } from "./passkeys.js";

interface Props {
  readonly invitation: string;
  readonly onDone: () => void;
}

function Credentials({ invitation, user, onDone }: Props & { readonly user: Schema<"User"> }): VNode {
  const [withTotp, setWithTotp] = useState(user.require_second_factor);
  const [codes, setCodes] = useState<readonly string[]>();
  const password = useNewPassword(user.name);
  const totp = useTotpSetup(user.name);
  if (codes) return <RecoveryCodes codes={codes} onDone={onDone} />;

  const accept = async (credentials: Partial<Schema<"InvitationAcceptance">>): Promise<void> => {
    const login = await send("POST", "/session/invitation/accept", {}, { invitation, ...credentials });
    setCodes(login.recovery_codes);
    await finishLogin(login);
  };
  return (
    <>
      <p>Your username is <strong>{user.name}</strong>. You have the {user.role} role for {user.projects.join(", ") || "all projects"}.</p>
      {passkeysAvailable() && <><Form submit="Create a passkey" onSubmit={async () => accept({ passkey: await createPasskey(user) })} /><p class="dim">Or choose a password:</p></>}
      <Form submit="Set password" onSubmit={() => accept({ ...password.read(), ...(withTotp && totp.read()) })}>
        {password.fields}
        {!user.require_second_factor && <CheckField name="totp" label="Also use an authenticator app" value={withTotp} onChange={setWithTotp} />}
        {withTotp && totp.fields}
      </Form>
    </>
  );
}

export function Invitation({ invitation, onDone }: Props): VNode {
  const [user, setUser] = useState<Schema<"User">>();
  const [error, setError] = useState<unknown>();
  useLayoutEffect(() => {
    document.title = "Set up your account · orca";
    send("POST", "/session/invitation", {}, { invitation }).then((response) => { setUser(response.user); }, setError);
  }, [invitation]);

  return (
    <main class="login">
      <Logo />
      <h1>Set up your account</h1>
      <div class="card card-body">
        {user && <Credentials invitation={invitation} user={user} onDone={onDone} />}
        {error !== undefined && <><ErrorNotice error={error} /><button type="button" onClick={onDone}>Continue to orca</button></>}
        {!user && error === undefined && <Loading />}
      </div>
    </main>
  );
}
