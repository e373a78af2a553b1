/** Admins invite, edit, reset and remove users. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { send } from "../../api/client.js";
import type { Schema } from "../../api/types.js";
import { ActionButton, notify, warn } from "../../ui/action.js";
import { Badge } from "../../ui/badge.js";
import { Command } from "../../ui/code.js";
import { Dialog } from "../../ui/dialog.js";
import { CheckField, Form, TextField } from "../../ui/form.js";
import { Time } from "../../ui/format.js";
import { Icon } from "../../ui/icon.js";
import { Empty, PageHeader } from "../../ui/layout.js";
import { Notice } from "../../ui/notice.js";
import { Table, type Column } from "../../ui/table.js";
import { Loaded, useLive } from "../../ui/use_live.js";
import { usePermissions } from "./permissions.js";

type User = Schema<"User">;
type Invited = Schema<"InvitedUser">;

interface EditorProps {
  /** Undefined for a new user. */
  readonly user: User | undefined;
  readonly onInvited: (invited: Invited) => void;
  readonly onClose: () => void;
}

function UserEditor({ user, onInvited, onClose }: EditorProps): VNode {
  const [name, setName] = useState("");
  const [required, setRequired] = useState(user?.require_second_factor ?? false);
  const permissions = usePermissions(user);

  /* Only edited fields are sent, so that a stale dialog does not revert another admin's change. */
  const save = async (): Promise<void> => {
    const settings = { ...permissions.value, require_second_factor: required };
    const edited = Object.entries(settings).filter(([key, value]) => JSON.stringify(value) !== JSON.stringify(user?.[key as keyof User]));
    if (user) await send("PUT", "/users/{name}", { name: user.name }, Object.fromEntries(edited));
    else onInvited(await send("POST", "/users", {}, { name: name.trim().toLowerCase(), ...settings }));
    onClose();
  };
  return (
    <Dialog title={user ? `Edit ${user.name}` : "Invite a user"} onClose={onClose}>
      <Form submit={user ? "Save" : "Create invitation"} onSubmit={save} onCancel={onClose}>
        {!user && <TextField label="Username" name="name" required value={name} onChange={setName} hint="Letters, digits and hyphens. Shown in deploys and the audit log." />}
        {permissions.fields}
        <CheckField name="second-factor" label="Require a second factor" hint="A passkey, or a password with an authenticator app." value={required} onChange={setRequired} />
      </Form>
    </Dialog>
  );
}

function InvitationLink({ invited: { user, url, invitation, remaining_tokens: tokens }, onClose }: { readonly invited: Invited; readonly onClose: () => void }): VNode {
  return (
    <Dialog title={`Invitation for ${user.name}`} onClose={onClose}>
      <Form submit="Done" onSubmit={() => { onClose(); return undefined; }}>
        <Notice tone="warning" title="This link is shown only once">Send it to {user.name} over a private channel. It works once, and expires <Time of={user.invitation_expires} />.</Notice>
        <Command text={`${url || location.origin}/#invite=${invitation}`} what="the link" />
        {tokens.length > 0 && <Notice tone="warning">These tokens that {user.name} created are still valid: {tokens.join(", ")}.</Notice>}
      </Form>
    </Dialog>
  );
}

function LoginMethods({ user }: { readonly user: User }): VNode {
  if (user.state === "invited") return <Badge tone="neutral">invited</Badge>;
  if (user.state === "expired") return <Badge tone="warning">invitation expired</Badge>;

  const methods = [user.passkeys.length > 0 && "passkey", user.password && "password", user.totp && "authenticator app"];
  return <span>{methods.filter(Boolean).join(", ")}</span>;
}

function Reset({ user: { name, state, yours }, onInvited }: { readonly user: User; readonly onInvited: (invited: Invited) => void }): VNode | null {
  const isActive = state === "active";
  if (yours && isActive) return null;

  const reset = async (): Promise<void> => { onInvited(await send("POST", "/users/{name}/reset", { name }, {})); };
  const text = "Any password, passkeys, recovery codes, sessions, personal tokens and earlier links stop working. You get a new invitation link.";
  return <ActionButton role="admin" class="small" label={`Reset ${name}`} run={reset} question={{ title: `Reset ${name}?`, text, button: "Reset user", danger: isActive }}>Reset</ActionButton>;
}

function Remove({ name }: { readonly name: string }): VNode {
  const remove = async (): Promise<void> => {
    const tokens = (await send("DELETE", "/users/{name}", { name })).remaining_tokens;
    if (tokens.length) warn(`${name} removed. These tokens that ${name} created are still valid: ${tokens.join(", ")}.`);
    else notify(`${name} removed.`);
  };
  const text = "The user's sessions and personal tokens stop working immediately. Their log streams and shells are closed.";
  return <ActionButton role="admin" class="small danger" label={`Remove ${name}`} run={remove} question={{ title: `Remove ${name}?`, text, button: "Remove user", danger: true }}>Remove</ActionButton>;
}

export function Users(): VNode {
  const live = useLive("/users", {});
  const [editing, edit] = useState<{ readonly user?: User }>();
  const [invited, setInvited] = useState<Invited>();

  const columns: readonly Column<User>[] = [
    { title: "Name", cell: (user) => <div><strong>{user.name}</strong> {user.yours && <span class="tag">you</span>}</div> },
    { title: "Role", cell: (user) => user.role },
    { title: "Projects", cell: (user) => <span>{user.projects.join(", ") || "all"}</span> },
    { title: "Login", cell: (user) => <LoginMethods user={user} /> },
    { title: "Second factor", minor: true, cell: (user) => (user.require_second_factor ? "required" : "optional") },
    { title: "Last login", minor: true, cell: (user) => <Time of={user.last_login} none="never" /> },
    { title: "", cell: (user) => (
      <div class="row">
        <button type="button" class="small" aria-label={`Edit ${user.name}`} onClick={() => { edit({ user }); }}>Edit</button>
        <Reset user={user} onInvited={setInvited} />
        {!user.yours && <Remove name={user.name} />}
      </div>
    ) },
  ];
  const empty = <Empty icon="user" title="No users">Invite yourself and your colleagues.</Empty>;
  return (
    <>
      <PageHeader title="Users" description="People log in with a passkey or a password.">
        <button type="button" class="primary" onClick={() => { edit({}); }}><Icon name="plus" />Invite user</button>
      </PageHeader>
      <Loaded of={live}>{({ users }) => <Table label="Users" columns={columns} rows={users} rowKey={(user) => user.name} empty={empty} />}</Loaded>
      {editing && <UserEditor user={editing.user} onInvited={setInvited} onClose={() => { edit(undefined); }} />}
      {invited && <InvitationLink invited={invited} onClose={() => { setInvited(undefined); }} />}
    </>
  );
}
