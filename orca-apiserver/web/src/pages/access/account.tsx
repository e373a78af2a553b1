/** The user's own credentials and personal tokens. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { send } from "../../api/client.js";
import { may, replacingSession } from "../../api/session.js";
import type { Schema } from "../../api/types.js";
import { RecoveryCodes, useNewPassword, useTotpSetup } from "../../login/fields.js";
import { createPasskey, PASSKEYS_UNAVAILABLE, passkeysAvailable } from "../../login/passkeys.js";
import { UserLogin } from "../../login/user_login.js";
import { ActionButton, notify } from "../../ui/action.js";
import { address } from "../../ui/address.js";
import { Dialog } from "../../ui/dialog.js";
import { Form, TextField } from "../../ui/form.js";
import { count, Time } from "../../ui/format.js";
import { Card, Empty, PageHeader } from "../../ui/layout.js";
import { Notice } from "../../ui/notice.js";
import { Table, type Column } from "../../ui/table.js";
import { Loaded, useLive } from "../../ui/use_live.js";

const ENDS_SESSIONS = "Your other browser sessions are logged out.";

interface Props {
  readonly user: Schema<"User">;
  readonly account: Schema<"Account">;
}

type FormProps = Props & { readonly onClose: () => void };

function PasswordForm({ user, onClose }: FormProps): VNode {
  const password = useNewPassword(user.name);
  const save = async (): Promise<void> => {
    await replacingSession(send("PUT", "/account/password", {}, password.read()));
    notify(`Password saved. ${ENDS_SESSIONS}`);
    onClose();
  };
  return <Form submit="Save password" onSubmit={save} onCancel={onClose}>{password.fields}</Form>;
}

function TotpForm({ user, onClose }: FormProps): VNode {
  const totp = useTotpSetup(user.name);
  const save = async (): Promise<void> => {
    await replacingSession(send("PUT", "/account/totp", {}, totp.read()));
    notify(`Authenticator app saved. ${ENDS_SESSIONS}`);
    onClose();
  };
  return <Form submit="Verify" onSubmit={save} onCancel={onClose}>{totp.fields}</Form>;
}

function PasskeyForm({ user, account, onClose }: FormProps): VNode {
  const [name, setName] = useState("");
  const save = async (): Promise<void> => {
    await send("POST", "/account/passkeys", {}, { passkey: await createPasskey(user, name.trim(), account.credential_ids) });
    onClose();
  };
  return <Form submit="Create a passkey" onSubmit={save} onCancel={onClose}><TextField label="Name" name="name" placeholder="Laptop" value={name} onChange={setName} /></Form>;
}

function RecoveryForm({ onClose }: FormProps): VNode {
  const [codes, setCodes] = useState<readonly string[]>();
  if (codes) return <RecoveryCodes codes={codes} onDone={onClose} />;

  const renew = async (): Promise<void> => { setCodes((await replacingSession(send("POST", "/account/recovery-codes", {}))).recovery_codes); };
  return <Form submit="Create new codes" onSubmit={renew} onCancel={onClose}><p>Your current codes stop working. {ENDS_SESSIONS}</p></Form>;
}

function LoginForm({ user }: FormProps): VNode {
  return <UserLogin user={user.name} />;
}

function DialogButton({ title, form: Content, disabled, ...props }: Props & { readonly title: string; readonly form: (props: FormProps) => VNode; readonly disabled: boolean }): VNode {
  const [isOpen, setOpen] = useState(false);
  const close = (): void => { setOpen(false); };
  return (
    <>
      <button type="button" class="small" disabled={disabled} onClick={() => { setOpen(true); }}>{title}</button>
      {isOpen && <Dialog title={title} onClose={close}><Content {...props} onClose={close} /></Dialog>}
    </>
  );
}

function Remove({ what, run }: { readonly what: string; readonly run: () => Promise<unknown> }): VNode {
  return (
    <ActionButton role="viewer" class="small danger" label={`Remove ${what}`} run={() => replacingSession(run())}
      question={{ title: `Remove ${what}?`, text: ENDS_SESSIONS, button: "Remove", danger: true }}>Remove</ActionButton>
  );
}

function Credentials(props: Props): VNode {
  const { user, account: { recent_login: editable } } = props;
  if (user.state !== "active") return <Notice title="Your account has no passkey or password yet">Open your invitation link. To get a new one, run <code>orcactl user reset {user.name}</code>.</Notice>;

  const columns: readonly Column<Schema<"Passkey">>[] = [
    { title: "Name", cell: (key) => <strong>{key.name}</strong> },
    { title: "Site", minor: true, cell: (key) => key.origin },
    { title: "Created", minor: true, cell: (key) => <Time of={key.created} /> },
    { title: "Last used", cell: (key) => <Time of={key.last_used} none="never" /> },
    { title: "", cell: (key) => editable && <Remove what={`the passkey "${key.name}"`} run={() => send("DELETE", "/account/passkeys/{name}", { name: key.id })} /> },
  ];
  const passwordActions = (
    <>
      <DialogButton {...props} title={user.password ? "Change password" : "Set password"} form={PasswordForm} disabled={!editable} />
      {editable && user.password && <Remove what="your password" run={() => send("DELETE", "/account/password", {})} />}
    </>
  );
  const totpActions = (
    <>
      <DialogButton {...props} title={user.totp ? "Replace app" : "Set up app"} form={TotpForm} disabled={!editable || !user.password} />
      {editable && user.totp && <Remove what="your authenticator app" run={() => send("DELETE", "/account/totp", {})} />}
    </>
  );
  return (
    <>
      {!editable && <Notice actions={<DialogButton {...props} title="Confirm your identity" form={LoginForm} disabled={false} />}>To change your credentials, log in again.</Notice>}
      {user.require_second_factor && user.password && !user.totp && <Notice tone="warning">Your account requires a second factor. To log in with your password, set up an authenticator app.</Notice>}
      <Card title="Passkeys" flush description={passkeysAvailable() ? undefined : PASSKEYS_UNAVAILABLE}
        actions={<DialogButton {...props} title="Add passkey" form={PasskeyForm} disabled={!editable || !passkeysAvailable()} />}>
        <Table label="Passkeys" columns={columns} rows={user.passkeys} rowKey={(key) => key.id} empty="You have no passkeys." />
      </Card>
      <Card title="Password" actions={passwordActions}><p>{user.password ? "A password is set." : "You have no password."}</p></Card>
      <Card title="Authenticator app" actions={totpActions}><p>{user.totp ? "Password logins require a code from your app." : "Not set up. An app adds a second factor to password logins."}</p></Card>
      <Card title="Recovery codes" actions={<DialogButton {...props} title="Replace codes" form={RecoveryForm} disabled={!editable} />}><p>You have {count(user.recovery_codes, "unused code")}.</p></Card>
    </>
  );
}

const TOKEN_COLUMNS: readonly Column<Schema<"Token">>[] = [
  { title: "Name", cell: (token) => <strong>{token.name}</strong> },
  { title: "Created", minor: true, cell: (token) => <Time of={token.created} /> },
  { title: "Last used", cell: (token) => <Time of={token.last_used} none="never" /> },
  { title: "", cell: ({ name }) => (
    <ActionButton role="viewer" class="small danger" label={`Revoke ${name}`} run={() => send("DELETE", "/account/tokens/{name}", { name })} done={`${name} revoked.`}
      question={{ title: `Revoke token ${name}?`, text: "The token and its sessions stop working immediately.", button: "Revoke token", danger: true }}>Revoke</ActionButton>
  ) },
];

function Details({ account }: { readonly account: Schema<"Account"> }): VNode {
  if (!account.user && !account.single_sign_on) {
    const advice = may("admin") ? <><a href={address("users")}>Invite yourself</a> to log in with a passkey or password.</> : "Ask an admin to invite you as a user.";
    return <Empty icon="key" title="You are logged in with an API token">{advice}</Empty>;
  }

  return (
    <>
      {account.user ? <Credentials user={account.user} account={account} /> : <Notice>Your identity provider manages your credentials.</Notice>}
      <Card title="Personal tokens" flush description={<>To create one, run <code>orcactl login --web {location.host}</code>.</>}>
        <Table label="Personal tokens" columns={TOKEN_COLUMNS} rows={account.tokens} rowKey={(token) => token.name} empty="You have no personal tokens." />
      </Card>
    </>
  );
}

export function Account(): VNode {
  const live = useLive("/account", {});
  return <><PageHeader title="Your account" /><Loaded of={live}>{(account) => <Details account={account} />}</Loaded></>;
}
