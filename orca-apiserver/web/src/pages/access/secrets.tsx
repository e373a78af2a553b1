/** The names of secrets and who uses them. Values can be set, and never read. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { send } from "../../api/client.js";
import { hasAllProjects } from "../../api/session.js";
import type { Schema } from "../../api/types.js";
import { ActionButton, notify } from "../../ui/action.js";
import { Dialog } from "../../ui/dialog.js";
import { CheckField, Field, Filter, Form, matches, SelectField, TextField } from "../../ui/form.js";
import { Time } from "../../ui/format.js";
import { Icon } from "../../ui/icon.js";
import { Empty, PageHeader } from "../../ui/layout.js";
import { NameField } from "../../ui/name_field.js";
import { Table, type Column } from "../../ui/table.js";
import { Loaded, useLive } from "../../ui/use_live.js";

type Secret = Schema<"Secret">;
type Place = Pick<Secret, "name" | "project" | "cluster">;

const SCOPES = {
  project: "Services of this project can name it.",
  all: "Everyone who may deploy to any project can read it.",
  cluster: "Only cluster.toml can name it, as for the keys of backups.",
} as const;

function ownerOf({ project, cluster }: Place): string {
  return cluster ? "the cluster" : project ?? "all projects";
}

function routeOf({ name, project, cluster }: Place): { name: string; project?: string; cluster?: boolean } {
  return cluster ? { name, cluster } : { name, project: project ?? undefined };
}

function SecretDialog({ secret, all, onClose }: { readonly secret: Secret | undefined; readonly all: readonly Secret[]; readonly onClose: () => void }): VNode {
  const [scope, setScope] = useState<keyof typeof SCOPES>("project");
  const [project, setProject] = useState("");
  const [name, setName] = useState("");
  const [value, setValue] = useState("");
  const [hasLines, setHasLines] = useState(false);
  const place: Place = secret ?? { name: name.trim(), project: scope === "project" ? project.trim() : null, cluster: scope === "cluster" };
  const exists = !secret && all.some((one) => one.name === place.name && ownerOf(one) === ownerOf(place));
  const set = async (): Promise<void> => {
    const { outdated } = await send("PUT", "/secrets/{name}", routeOf(place), { value });
    notify(`${place.name} is set.${outdated.length ? ` Restart ${outdated.join(", ")} to use the new value.` : ""}`);
    onClose();
  };
  return (
    <Dialog title={secret ? `Replace ${secret.name} of ${ownerOf(secret)}` : "New secret"} onClose={onClose}>
      <Form submit={secret ? "Replace the value" : "Set the secret"} disabled={exists || place.project === ""} onSubmit={set} onCancel={onClose}>
        {!secret && (
          <>
            <TextField label="Name" name="name" required placeholder="DB_PASSWORD" value={name} onChange={setName} error={exists ? "This secret exists. Replace its value from the list." : undefined}
              hint={<>Files name it as <code>{`\${secrets.${place.name || "NAME"}}`}</code>.</>} />
            {hasAllProjects() && <SelectField label="For" name="scope" value={scope} onChange={setScope} options={[["project", "one project"], ["all", "all projects"], ["cluster", "the cluster"]]} hint={SCOPES[scope]} />}
            {scope === "project" && <NameField of="projects" label="Project" name="project" required value={project} onChange={setProject} />}
          </>
        )}
        {hasLines
          ? <Field label="Value">{(control) => <textarea {...control} name="value" rows={6} required spellcheck={false} autocomplete="off" value={value} onInput={(event) => { setValue(event.currentTarget.value); }} />}</Field>
          : <TextField label="Value" name="value" type="password" autocomplete="new-password" required value={value} onChange={setValue} hint={secret && "The present value can't be brought back."} />}
        <CheckField label="It has several lines" value={hasLines} onChange={setHasLines} />
      </Form>
    </Dialog>
  );
}

function Delete({ secret }: { readonly secret: Secret }): VNode {
  const { name, used_by: users } = secret;
  const text = `Its value can't be brought back. ${users.length ? `${users.join(", ")} can't start new containers without it.` : secret.project ? "No service uses it." : "No service uses it; cluster.toml may."}`;
  return (
    <ActionButton role="admin" class="small danger" label={`Delete ${name}`} run={() => send("DELETE", "/secrets/{name}", routeOf(secret))} done={`${name} is deleted.`}
      question={{ title: `Delete the secret ${name} of ${ownerOf(secret)}?`, text, button: "Delete the secret", typedName: name }}>Delete</ActionButton>
  );
}

export function Secrets(): VNode {
  const live = useLive("/secrets", {});
  const [filter, setFilter] = useState("");
  const [open, setOpen] = useState<{ readonly secret?: Secret }>();
  const add = <button type="button" class="primary" onClick={() => { setOpen({}); }}><Icon name="plus" />New secret</button>;
  const columns: Column<Secret>[] = [
    { title: "Name", cell: (s) => <strong class="mono">{s.name}</strong> },
    { title: "For", cell: (s) => <span>{ownerOf(s)}</span> },
    { title: "Used by", minor: true, cell: (s) => <span class={s.used_by.length ? undefined : "dim"}>{s.used_by.join(", ") || (s.cluster ? "–" : "no service")}</span> },
    { title: "Set", cell: (s) => <span><Time of={s.updated} /> by {s.updated_by}</span> },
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
      ) : <Empty icon="lock" title="No secrets yet" action={add}>A service names one as <code>{"${secrets.NAME}"}</code>, so its file has no password in it.</Empty>)}</Loaded>
      {open && <SecretDialog secret={open.secret} all={live.data?.secrets ?? []} onClose={() => { setOpen(undefined); }} />}
    </>
  );
}
