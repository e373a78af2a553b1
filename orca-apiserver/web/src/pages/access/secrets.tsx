/** The names of secrets and who uses them. Values can be set, and never read. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { send } from "../../api/client.js";
import { session } from "../../api/session.js";
import type { Schema } from "../../api/types.js";
import { ActionButton, notify } from "../../ui/action.js";
import { setQuery, type PageProps } from "../../ui/address.js";
import { Dialog } from "../../ui/dialog.js";
import { CheckField, Field, Filter, Form, matches, SelectField, TextField } from "../../ui/form.js";
import { Time } from "../../ui/format.js";
import { Icon } from "../../ui/icon.js";
import { Empty, PageHeader } from "../../ui/layout.js";
import { NameField } from "../../ui/name_field.js";
import { Table, type Column } from "../../ui/table.js";
import { Loaded, useLive } from "../../ui/use_live.js";
import { isClusterAdmin } from "../data/volume.js";

type Secret = Schema<"Secret">;
type Place = Pick<Secret, "name" | "project" | "cluster">;

const SCOPES = {
  project: "Available to services in this project.",
  all: "Anyone who can deploy to any project can read this secret.",
  cluster: "Available only in cluster.toml, for example for backup credentials.",
} as const;

function ownerOf({ project, cluster }: Place): string {
  return cluster ? "the cluster" : project ?? "all projects";
}

function routeOf({ name, project, cluster }: Place): { name: string; project?: string; cluster?: boolean } {
  return cluster ? { name, cluster } : { name, project: project ?? undefined };
}

function SecretDialog({ secret, initial, all, onClose }: { readonly secret?: Secret; readonly initial?: Place; readonly all: readonly Secret[]; readonly onClose: () => void }): VNode {
  const [scope, setScope] = useState<keyof typeof SCOPES>(initial?.cluster ? "cluster" : "project");
  const [project, setProject] = useState(initial?.project ?? session()?.projects[0] ?? "");
  const [name, setName] = useState(initial?.name ?? "");
  const [value, setValue] = useState("");
  const [hasLines, setHasLines] = useState(false);
  const place: Place = secret ?? { name: name.trim(), project: scope === "project" ? project.trim() : null, cluster: scope === "cluster" };
  const exists = !secret && all.some((one) => one.name === place.name && ownerOf(one) === ownerOf(place));
  const set = async (): Promise<void> => {
    const { outdated = [] } = await send("PUT", "/secrets/{name}", routeOf(place), { value });
    notify(`${place.name} saved.${outdated.length ? ` Restart ${outdated.join(", ")} to use the new value.` : ""}`);
    onClose();
  };
  return (
    <Dialog title={secret ? `Replace ${secret.name} for ${ownerOf(secret)}` : "New secret"} onClose={onClose}>
      <Form submit={secret ? "Replace value" : "Create secret"} disabled={exists || place.project === ""} onSubmit={set} onCancel={onClose}>
        {!secret && (
          <>
            <TextField label="Name" name="name" required placeholder="DB_PASSWORD" value={name} onChange={setName} error={exists ? "This secret already exists. Replace its value from the list." : undefined}
              hint={<>Reference it as <code>{`\${secrets.${place.name || "NAME"}}`}</code>.</>} />
            {isClusterAdmin() && <SelectField label="Scope" name="scope" value={scope} onChange={setScope} options={[["project", "one project"], ["all", "all projects"], ["cluster", "the cluster"]]} hint={SCOPES[scope]} />}
            {scope === "project" && <NameField of="projects" label="Project" name="project" required value={project} onChange={setProject} />}
          </>
        )}
        {hasLines
          ? <Field label="Value">{(control) => <textarea {...control} name="value" rows={6} required spellcheck={false} autocomplete="off" value={value} onInput={(event) => { setValue(event.currentTarget.value); }} />}</Field>
          : <TextField label="Value" name="value" type="password" autocomplete="new-password" required value={value} onChange={setValue} hint={secret && "The current value cannot be recovered."} />}
        <CheckField label="Multiline value" value={hasLines} onChange={setHasLines} />
      </Form>
    </Dialog>
  );
}

function Delete({ secret }: { readonly secret: Secret }): VNode {
  const { name, used_by: users } = secret;
  const text = `The value cannot be recovered. ${users.length ? `${users.join(", ")} can't start new containers without it.` : secret.project ? "No service uses it." : "No service uses it, but cluster.toml might."}`;
  return (
    <ActionButton role="deployer" class="small danger" label={`Delete ${name}`} run={() => send("DELETE", "/secrets/{name}", routeOf(secret))} done={`${name} deleted.`}
      question={{ title: `Delete secret ${name} for ${ownerOf(secret)}?`, text, button: "Delete secret", typedName: name }}>Delete</ActionButton>
  );
}

export function Secrets({ query }: PageProps): VNode {
  const linked: Place = { name: query.get("add") ?? "", project: query.get("project"), cluster: !query.has("project") && isClusterAdmin() };
  const live = useLive("/secrets", {});
  const [filter, setFilter] = useState("");
  const [open, setOpen] = useState<{ readonly secret?: Secret }>();
  const add = <button type="button" class="primary" onClick={() => { setOpen({}); }}><Icon name="plus" />New secret</button>;
  const columns: Column<Secret>[] = [
    { title: "Name", cell: (s) => <strong class="mono">{s.name}</strong> },
    { title: "Scope", cell: (s) => <span>{ownerOf(s)}</span> },
    { title: "Used by", minor: true, cell: (s) => <span class={s.used_by.length ? undefined : "dim"}>{s.used_by.join(", ") || (s.cluster ? "–" : "no service")}</span> },
    { title: "Updated", cell: (s) => <span><Time of={s.updated} /> by {s.updated_by}</span> },
    { title: "", cell: (s) => <><button type="button" class="small" aria-label={`Replace ${s.name}`} onClick={() => { setOpen({ secret: s }); }}>Replace</button><Delete secret={s} /></> },
  ];
  return (
    <>
      <PageHeader title="Secrets" description="Passwords and keys, stored encrypted. Their values are never shown.">{Boolean(live.data?.secrets.length) && add}</PageHeader>
      <Loaded of={live}>{({ secrets }) => (secrets.length ? (
        <>
          <div class="row"><Filter label="Filter secrets" value={filter} onChange={setFilter} /></div>
          <Table label="Secrets" columns={columns} rows={secrets.filter((s) => matches(filter, s.name, ownerOf(s), ...s.used_by))} rowKey={(s) => `${ownerOf(s)}/${s.name}`} empty="No secret matches the filter." />
        </>
      ) : <Empty icon="lock" title="No secrets yet" action={add}>Reference a secret as <code>{"${secrets.NAME}"}</code> to keep passwords out of your files.</Empty>)}</Loaded>
      {linked.name && live.data && <SecretDialog initial={linked} all={live.data.secrets} onClose={() => { setQuery("add", ""); }} />}
      {open && <SecretDialog secret={open.secret} all={live.data?.secrets ?? []} onClose={() => { setOpen(undefined); }} />}
    </>
  );
}
