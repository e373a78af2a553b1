/** Tokens: making one, which is shown once, and revoking one. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { send } from "../../api/client.js";
import { hasAllProjects, session } from "../../api/session.js";
import type { Role, Schema } from "../../api/types.js";
import { ActionButton } from "../../ui/action.js";
import { Badge } from "../../ui/badge.js";
import { Command } from "../../ui/code.js";
import { Dialog } from "../../ui/dialog.js";
import { Form, SelectField, TextField } from "../../ui/form.js";
import { Time } from "../../ui/format.js";
import { Icon } from "../../ui/icon.js";
import { PageHeader } from "../../ui/layout.js";
import { NameField } from "../../ui/name_field.js";
import { Notice } from "../../ui/notice.js";
import { Table, type Column } from "../../ui/table.js";
import { Loaded, useLive } from "../../ui/use_live.js";

type Token = Schema<"Token">;

const ROLES: Readonly<Record<Role, string>> = {
  viewer: "Reads states, events and logs.",
  deployer: "Also deploys, restarts and opens shells.",
  admin: "Also manages secrets, tokens and restores; for all projects, the nodes too.",
};

function Revoke({ token: { name, yours, role } }: { readonly token: Token }): VNode {
  const text = yours ? "This is your own token: you are logged out, and need another one to come back."
    : role === "node" ? "No machine can join with it any more. Those that have joined stay." : "Its logins, logs and shells end at once, and whatever uses it is refused.";
  return (
    <ActionButton role="admin" class="small danger" label={`Revoke ${name}`} run={() => send("DELETE", "/tokens/{name}", { name })} done={`${name} is revoked.`}
      question={{ title: `Revoke the token ${name}?`, text, button: "Revoke the token", danger: true, typedName: yours ? name : undefined }}>Revoke</ActionButton>
  );
}

const COLUMNS: readonly Column<Token>[] = [
  { title: "Name", cell: (t) => <div><strong>{t.name}</strong> {t.yours && <span class="tag">yours</span>}</div> },
  { title: "Role", cell: (t) => (t.role !== "node" ? t.role : t.uses ? "joins a node" : "has joined a node") },
  { title: "Projects", cell: (t) => <span>{t.projects.join(", ") || (t.role === "node" ? "–" : "all")}</span> },
  { title: "Last used", cell: (t) => <Time of={t.last_used} none="never" /> },
  { title: "Expires", cell: (t) => (t.expired ? <Badge state="expired" /> : <Time of={t.expires} none="never" />) },
  { title: "Made", minor: true, cell: (t) => <span><Time of={t.created} />{t.created_by && ` by ${t.created_by}`}</span> },
  { title: "", cell: (t) => (t.declared ? <span class="dim">in cluster.toml</span> : <Revoke token={t} />) },
];

function NewToken({ onClose }: { readonly onClose: () => void }): VNode {
  const [name, setName] = useState("");
  const [role, setRole] = useState<Role>("viewer");
  const [projects, setProjects] = useState(session()?.projects.join(", ") ?? "");
  const [expires, setExpires] = useState("");
  const [value, setValue] = useState("");
  const create = async (): Promise<void> => {
    setValue((await send("POST", "/tokens", {}, { name: name.trim(), role, projects: projects.split(/[\s,]+/).filter(Boolean), expires: expires || undefined })).value);
  };
  return (
    <Dialog title={value ? `The token ${name}` : "New token"} onClose={onClose}>
      {value ? (
        <Form key="done" submit="Done" onSubmit={() => { onClose(); return undefined; }}>
          <Notice tone="warning" title="It is shown only once">It logs in to this page, to <code>orcactl login</code> and to the API.</Notice>
          <Command text={value} what="the token" />
        </Form>
      ) : (
        <Form key="new" submit="Make the token" onSubmit={create} onCancel={onClose}>
          <TextField label="Name" name="name" required placeholder="ci" value={name} onChange={setName} hint="Who or what uses it; the audit log has this name." />
          <SelectField label="Role" name="role" value={role} onChange={setRole} options={["viewer", "deployer", "admin"]} hint={ROLES[role]} />
          <NameField of="projects" label="Projects" name="projects" required={!hasAllProjects()} value={projects} onChange={setProjects} hint={`Separated by commas.${hasAllProjects() ? " Empty: all of them." : ""}`} />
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
      <PageHeader title="Tokens" description="One for each person and each CI job.">
        <button type="button" class="primary" onClick={() => { setAdding(true); }}><Icon name="plus" />New token</button>
      </PageHeader>
      <Loaded of={live}>{({ tokens }) => <Table label="Tokens" columns={COLUMNS} rows={tokens} rowKey={(t) => t.name} empty="There are no tokens." />}</Loaded>
      {adding && <NewToken onClose={() => { setAdding(false); }} />}
    </>
  );
}
