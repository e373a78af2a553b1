/** Logs a user in with a passkey, a password or a recovery code. */
import type { VNode } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { send } from "../api/client.js";
import { deviceToken, finishLogin } from "../api/session.js";
import type { Schema } from "../api/types.js";
import { address, navigate } from "../ui/address.js";
import { Form, TextField } from "../ui/form.js";
import { Notice } from "../ui/notice.js";
import { CodeField, useTotpSetup } from "./fields.js";
import { passkeysAvailable, signWithPasskey } from "./passkeys.js";

type Step = "password" | "recovery" | "code_required" | "totp_setup_required";

export function UserLogin({ user = "" }: { readonly user?: string }): VNode {
  const [step, setStep] = useState<Step>("password");
  const [typedName, setName] = useState(user);
  const [password, setPassword] = useState("");
  const [code, setCode] = useState("");
  const name = typedName.trim().toLowerCase();
  const setup = useTotpSetup(name);
  useLayoutEffect(() => {
    setCode("");
    document.querySelector<HTMLElement>("#username, #code")?.focus();
  }, [step]);

  const sendPassword = async (factor: Partial<Schema<"NewTotp">> = {}): Promise<void> => {
    const login = await send("POST", "/session/password", {}, { name, password: password.normalize(), device: deviceToken(name), ...factor });
    if (login.status === "ok") await finishLogin(login);
    else setStep(login.status);
  };
  const sendPasskey = async (): Promise<void> => {
    await finishLogin(await send("POST", "/session/passkey", {}, await signWithPasskey()));
  };
  const recover = async (): Promise<void> => {
    const login = await send("POST", "/session/recovery", {}, { name, recovery_code: code });
    navigate(address("account"));
    await finishLogin(login);
  };

  const back = { cancel: "Back", onCancel: (): void => { setStep("password"); } };
  const nameField = <TextField id="username" label="Username" autocomplete="username" required value={typedName} onChange={setName} />;
  const recoveryButton = <button type="button" class="quiet small" onClick={() => { setStep("recovery"); }}>Use a recovery code</button>;
  switch (step) {
    case "password":
      return (
        <>
          {passkeysAvailable() && <Form key="passkey" submit="Log in with a passkey" onSubmit={sendPasskey} />}
          <Form key={step} submit="Log in" onSubmit={() => sendPassword()}>
            {nameField}
            <TextField id="password" label="Password" type="password" autocomplete="current-password" required value={password} onChange={setPassword} />
          </Form>
          {recoveryButton}
        </>
      );
    case "code_required":
      return <><Form key={step} submit="Verify" onSubmit={() => sendPassword({ code })} {...back}><CodeField value={code} onChange={setCode} /></Form>{recoveryButton}</>;
    case "totp_setup_required":
      return <Form key={step} submit="Verify" onSubmit={() => sendPassword(setup.read())} {...back}><Notice>Your account requires a second factor.</Notice>{setup.fields}</Form>;
    case "recovery":
      return (
        <Form key={step} submit="Log in" onSubmit={recover} {...back}>
          {nameField}
          <TextField id="recovery-code" label="Recovery code" required hint="If you have no codes, ask an admin to reset your account." value={code} onChange={setCode} />
        </Form>
      );
  }
}
