/** Previews: copies of a project for a branch or a pull request. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { send } from "../../api/client.js";
import { may } from "../../api/session.js";
import type { Schema } from "../../api/types.js";
import { ActionButton, notify } from "../../ui/action.js";
import { address, withQuery } from "../../ui/address.js";
import { Badge } from "../../ui/badge.js";
import { Dialog } from "../../ui/dialog.js";
import { CheckField, Form, SelectField, TextField } from "../../ui/form.js";
import { Time } from "../../ui/format.js";
import { Icon } from "../../ui/icon.js";
import { Empty, PageHeader } from "../../ui/layout.js";
import { SiteLink } from "../../ui/links.js";
import { NameField } from "../../ui/name_field.js";
import { Table, type Column } from "../../ui/table.js";
import { Loaded, useLive } from "../../ui/use_live.js";
import { PreviewData } from "./preview_data.js";

type Preview = Schema<"Environment">;

const COLUMNS: readonly Column<Preview>[] = [
  { title: "Preview", cell: (p) => <div><strong>{p.name}</strong> {p.fork && <span class="tag">fork</span>}<div class="remark dim">{[`from ${p.from}`, p.pull_request > 0 && `pull request ${p.pull_request}`, p.branch, p.commit.slice(0, 7)].filter(Boolean).join(" · ")}</div></div> },
  { title: "State", cell: (p) => <div><Badge state={p.state} />{p.state !== "running" && <div class={p.state === "failed" ? "remark bad-text" : "remark dim"}>{p.message}</div>}</div> },
  { title: "URL", cell: (p) => (p.address ? <SiteLink url={p.address} /> : "–") },
  { title: "Data", cell: (p) => <PreviewData preview={p} /> },
  { title: "Created", minor: true, cell: (p) => <span><Time of={p.created} /> by {p.created_by}</span> },
  { title: "Expires", cell: (p) => <Time of={p.expires} /> },
  { title: "", cell: ({ name, from }) => (
    <ActionButton role="deployer" class="small danger" label={`Remove ${name}`} run={() => send("DELETE", "/environments/{name}", { name })} done={`${name} is being removed.`}
      question={{ title: `Remove preview ${name}?`, text: `This deletes the preview's services, secrets and volumes. Project ${from} is not affected.`, button: "Remove preview", typedName: name }}>Remove</ActionButton>
  ) },
];

function NewPreview({ onClose }: { readonly onClose: () => void }): VNode {
  const [from, setFrom] = useState("");
  const [name, setName] = useState("");
  const [branch, setBranch] = useState("");
  const [ttl, setTtl] = useState("72h");
  const [withData, setWithData] = useState(false);
  const create = async (): Promise<void> => {
    await send("POST", "/environments", {}, { name, from, branch: branch || undefined, ttl: ttl || undefined, with_data: withData || undefined });
    notify(`Creating ${name}.`);
    onClose();
  };
  return (
    <Dialog title="New preview" onClose={onClose}>
      <Form submit="Create preview" onSubmit={create} onCancel={onClose}>
        <NameField of="projects" label="Source project" name="from" required value={from} onChange={setFrom} />
        <TextField label="Name" name="name" required placeholder="new-checkout" value={name} onChange={setName} hint="Used as a prefix for the project's domains." />
        <TextField label="Branch" name="branch" value={branch} onChange={setBranch} hint="Leave empty to use the project's current images." />
        <SelectField label="Expires" value={ttl} onChange={setTtl} options={[["24h", "after a day"], ["72h", "after 3 days"], ["168h", "after a week"], ["", "never"]]} />
        <CheckField label="Start with masked data" name="with_data" value={withData} onChange={setWithData} hint="Restores the latest backups, and runs the project's masking commands before the preview starts." />
      </Form>
    </Dialog>
  );
}

export function Previews(): VNode {
  const live = useLive("/environments", {});
  const [adding, setAdding] = useState(false);
  const actions = may("deployer") && (
    <>
      {may("admin") && <a class="button" href={withQuery(address("webhooks"), { add: "previews" })}>Set up pull request previews</a>}
      <button type="button" class="primary" onClick={() => { setAdding(true); }}><Icon name="plus" />New preview</button>
    </>
  );
  return (
    <>
      <PageHeader title="Previews" description="Copies of a project for a branch or a pull request.">{Boolean(live.data?.environments.length) && actions}</PageHeader>
      <Loaded of={live}>{({ environments }) => (
        <Table label="Previews" columns={COLUMNS} rows={environments} rowKey={(p) => p.name}
          empty={<Empty icon="branch" title="No previews" action={actions}>Each preview has its own domains, secrets and data.</Empty>} />
      )}</Loaded>
      {adding && <NewPreview onClose={() => { setAdding(false); }} />}
    </>
  );
}
