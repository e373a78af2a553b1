/** Tokens: making one, which is shown once, and revoking one. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { send } from "../../api/client.js";
import type { Schema } from "../../api/types.js";
import { ActionButton } from "../../ui/action.js";
import { Badge } from "../../ui/badge.js";
import { Command } from "../../ui/code.js";
import { Dialog } from "../../ui/dialog.js";
import { Form, SelectField, TextField } from "../../ui/form.js";
import { Time } from "../../ui/format.js";
import { Icon } from "../../ui/icon.js";
import { PageHeader } from "../../ui/layout.js";
import { Notice } from "../../ui/notice.js";
import { Table, type Column } from "../../ui/table.js";
import { Loaded, useLive } from "../../ui/use_live.js";
import { usePermissions } from "./permissions.js";

type Token = Schema<"Token">;

function Revoke({ token: { name, yours, role } }: { readonly token: Token }): VNode {
  const text = yours ? "This is your current token. You will be logged out and will need another token to log in."
    : role === "node" ? "Servers can no longer join with this token. Existing nodes are not affected." : "The token stops working immediately. Its sessions, log streams and shells are closed.";
  return (
    <ActionButton role="admin" class="small danger" label={`Revoke ${name}`} run={() => send("DELETE", "/tokens/{name}", { name })} done={`${name} revoked.`}
      question={{ title: `Revoke token ${name}?`, text, button: "Revoke token", danger: true, typedName: yours ? name : undefined }}>Revoke</ActionButton>
  );
}

const COLUMNS: readonly Column<Token>[] = [
  { title: "Name", cell: (t) => <div><strong>{t.name}</strong> {t.owner && <span class="tag">personal: {t.owner}</span>} {t.yours && <span class="tag">yours</span>}</div> },
  { title: "Role", cell: (t) => (t.role !== "node" ? t.role : t.uses ? "join token" : "join token (used)") },
  { title: "Projects", cell: (t) => <span>{t.projects.join(", ") || (t.role === "node" ? "–" : "all")}</span> },
  { title: "Last used", cell: (t) => <Time of={t.last_used} none="never" /> },
  { title: "Expires", cell: (t) => (t.expired ? <Badge state="expired" /> : <Time of={t.expires} none="never" />) },
  { title: "Created", minor: true, cell: (t) => <span><Time of={t.created} />{t.created_by && ` by ${t.created_by}`}</span> },
  { title: "", cell: (t) => (t.declared ? <span class="dim">in cluster.toml</span> : <Revoke token={t} />) },
];

function NewToken({ onClose }: { readonly onClose: () => void }): VNode {
  const [name, setName] = useState("");
  const permissions = usePermissions();
  const [expires, setExpires] = useState("");
  const [value, setValue] = useState("");
  const create = async (): Promise<void> => {
    setValue((await send("POST", "/tokens", {}, { name: name.trim(), ...permissions.value, expires: expires || undefined })).value);
  };
  return (
    <Dialog title={value ? `Token ${name}` : "New token"} onClose={onClose}>
      {value ? (
        <Form key="done" submit="Done" onSubmit={() => { onClose(); return undefined; }}>
          <Notice tone="warning" title="This token is shown only once">Copy it now. Use it with the web UI, <code>orcactl login</code> or the API.</Notice>
          <Command text={value} what="the token" />
        </Form>
      ) : (
        <Form key="new" submit="Create token" onSubmit={create} onCancel={onClose}>
          <TextField label="Name" name="name" required placeholder="ci" value={name} onChange={setName} hint="Identifies the token in the audit log." />
          {permissions.fields}
          <SelectField label="Expires" name="expires" value={expires} onChange={setExpires} options={[["", "never"], ["24h", "in a day"], ["720h", "in 30 days"], ["2160h", "in 90 days"], ["8760h", "in a year"]]} />
        </Form>
      )}
    </Dialog>
  );
}

export function Tokens(): VNode {
  const live = useLive("/tokens", {});
  const [adding, setAdding] = useState(false);
  return (
    <>
      <PageHeader title="Tokens" description="Create a separate API token for each CI job and script. Invite people as users.">
        <button type="button" class="primary" onClick={() => { setAdding(true); }}><Icon name="plus" />New token</button>
      </PageHeader>
      <Loaded of={live}>{({ tokens }) => <Table label="Tokens" columns={COLUMNS} rows={tokens} rowKey={(t) => t.name} empty="There are no tokens." />}</Loaded>
      {adding && <NewToken onClose={() => { setAdding(false); }} />}
    </>
  );
}
