/** The logins of registries with private images. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { send } from "../../api/client.js";
import { hasAllProjects } from "../../api/session.js";
import type { Schema } from "../../api/types.js";
import { ActionButton, notify } from "../../ui/action.js";
import { Dialog } from "../../ui/dialog.js";
import { Form, TextField } from "../../ui/form.js";
import { Time } from "../../ui/format.js";
import { Icon } from "../../ui/icon.js";
import { Empty, PageHeader } from "../../ui/layout.js";
import { NameField } from "../../ui/name_field.js";
import { Table, type Column } from "../../ui/table.js";
import { Loaded, useLive } from "../../ui/use_live.js";

type Registry = Schema<"Registry">;

function LoginDialog({ registry, onClose }: { readonly registry: Registry | undefined; readonly onClose: () => void }): VNode {
  const [host, setHost] = useState(registry?.host ?? "");
  const [project, setProject] = useState(registry?.project ?? "");
  const [username, setUsername] = useState(registry?.username ?? "");
  const [password, setPassword] = useState("");
  const save = async (): Promise<void> => {
    const answer = await send("POST", "/registries", { project: project.trim() }, { host: host.trim(), username: username.trim(), password });
    notify(`Saved credentials for ${answer.registry.host}.`);
    onClose();
  };
  return (
    <Dialog title={registry ? `Replace credentials for ${registry.host}` : "Add a registry"} onClose={onClose}>
      <Form submit="Save credentials" onSubmit={save} onCancel={onClose}>
        {!registry && (
          <>
            <TextField label="Host" name="host" required placeholder="registry.example.com" value={host} onChange={setHost} hint="The registry hostname, as it appears in image names." />
            <NameField of="projects" label="Project" name="project" required={!hasAllProjects()} value={project} onChange={setProject} hint={hasAllProjects() && "Leave empty for all projects."} />
          </>
        )}
        <TextField label="Username" name="username" required value={username} onChange={setUsername} />
        <TextField label="Password or token" name="password" type="password" autocomplete="new-password" required value={password} onChange={setPassword} hint="Read-only access is sufficient." />
      </Form>
    </Dialog>
  );
}

export function Registries(): VNode {
  const live = useLive("/registries", {});
  const [open, setOpen] = useState<{ readonly registry?: Registry }>();
  const add = <button type="button" class="primary" onClick={() => { setOpen({}); }}><Icon name="plus" />Add a registry</button>;
  const columns: Column<Registry>[] = [
    { title: "Host", cell: (r) => <strong>{r.host}</strong> },
    { title: "Scope", cell: (r) => <span>{r.project ?? "all projects"}</span> },
    { title: "User", cell: (r) => <span>{r.username}</span> },
    { title: "Updated", minor: true, cell: (r) => <span><Time of={r.updated} /> by {r.updated_by}</span> },
    { title: "", cell: (r) => (r.project !== null || hasAllProjects()) && (
      <>
        <button type="button" class="small" aria-label={`Replace credentials for ${r.host}`} onClick={() => { setOpen({ registry: r }); }}>Replace</button>
        <ActionButton role="admin" class="small danger" label={`Delete credentials for ${r.host}`} run={() => send("DELETE", "/registries/{name}", { name: r.host, project: r.project ?? undefined })} done="Credentials deleted."
          question={{ title: `Delete credentials for ${r.host}?`, text: `Nodes will no longer pull private images for ${r.project ?? "any project"} as ${r.username}.`, button: "Delete credentials", danger: true }}>Delete</ActionButton>
      </>
    ) },
  ];
  return (
    <>
      <PageHeader title="Registries" description="Credentials for private container registries.">{Boolean(live.data?.registries.length) && add}</PageHeader>
      <Loaded of={live}>{({ registries }) => (
        <Table label="Registries" columns={columns} rows={registries} rowKey={(r) => `${r.host} ${r.project ?? ""}`}
          empty={<Empty icon="layers" title="No registry credentials" action={add}>Public images and images built by the cluster do not require credentials.</Empty>} />
      )}</Loaded>
      {open && <LoginDialog registry={open.registry} onClose={() => { setOpen(undefined); }} />}
    </>
  );
}
