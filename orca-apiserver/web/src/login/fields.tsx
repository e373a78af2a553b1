/** Form parts for passwords, authenticator apps and recovery codes. */
import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import { CodeBlock, Command } from "../ui/code.js";
import { Form, TextField } from "../ui/form.js";
import { Notice } from "../ui/notice.js";

const BASE32 = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";

/** `read` returns the values for the request, or throws if they are inconsistent. */
interface Part<T> {
  readonly fields: VNode;
  readonly read: () => T;
}

export function useNewPassword(user: string): Part<{ password: string }> {
  const [password, setPassword] = useState("");
  const [repeated, setRepeated] = useState("");
  const read = (): { password: string } => {
    if (password !== repeated) throw new Error("The passwords do not match.");
    return { password: password.normalize() };
  };

  /* Password managers save the hidden username with the password. */
  const fields = (
    <>
      <input type="text" hidden readOnly autocomplete="username" value={user} />
      <TextField id="new-password" label="New password" type="password" autocomplete="new-password" required hint="At least 12 characters." value={password} onChange={setPassword} />
      <TextField id="repeat-password" label="Repeat the password" type="password" autocomplete="new-password" required value={repeated} onChange={setRepeated} />
    </>
  );
  return { fields, read };
}

function QrCode({ text }: { readonly text: string }): VNode {
  const [rows, setRows] = useState<boolean[][]>([]);
  useEffect(() => {
    void import("uqr").then(({ encode }) => { setRows(encode(text, { border: 4 }).data); });
  }, [text]);

  const path = rows.flatMap((row, y) => row.map((dark, x) => (dark ? `M${x} ${y}h1v1h-1z` : ""))).join("");
  return <svg class="qr-code" role="img" aria-label="QR code of the setup key" viewBox={`0 0 ${rows.length} ${rows.length}`}><path d={path} /></svg>;
}

export function CodeField({ value, onChange }: { readonly value: string; readonly onChange: (value: string) => void }): VNode {
  return <TextField id="code" label="Authentication code" autocomplete="one-time-code" required hint="The six digits from your authenticator app." value={value} onChange={onChange} />;
}

export function useTotpSetup(user: string): Part<{ totp_key: string; code: string }> {
  const [key] = useState(() => Array.from(crypto.getRandomValues(new Uint8Array(32)), (byte) => BASE32[byte % BASE32.length]).join(""));
  const [code, setCode] = useState("");

  const fields = (
    <>
      <p>Scan this QR code with an authenticator app, or enter the setup key in the app.</p>
      <QrCode text={`otpauth://totp/orca:${encodeURIComponent(`${user}@${location.hostname}`)}?secret=${key}&issuer=orca`} />
      <Command text={key} what="the setup key" />
      <CodeField value={code} onChange={setCode} />
    </>
  );
  return { fields, read: () => ({ totp_key: key, code }) };
}

export function RecoveryCodes({ codes, onDone }: { readonly codes: readonly string[]; readonly onDone: () => void }): VNode {
  return (
    <Form submit="I have saved the codes" onSubmit={() => { onDone(); return undefined; }}>
      <Notice tone="warning" title="These codes are shown only once">Each code logs you in once, without a password or second factor. Keep them in a safe place.</Notice>
      <CodeBlock title="Recovery codes" text={codes.join("\n")} />
    </Form>
  );
}
