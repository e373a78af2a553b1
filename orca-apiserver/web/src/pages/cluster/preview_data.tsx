/** Previews with data: a project's setting, and what a preview has received. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { send } from "../../api/client.js";
import { may } from "../../api/session.js";
import type { Schema } from "../../api/types.js";
import { address } from "../../ui/address.js";
import { CodeBlock } from "../../ui/code.js";
import { Dialog } from "../../ui/dialog.js";
import { Form, SelectField } from "../../ui/form.js";
import { Time } from "../../ui/format.js";
import { Card, Facts } from "../../ui/layout.js";
import { Notice } from "../../ui/notice.js";
import { SLOWLY, useLive } from "../../ui/use_live.js";
import { plain } from "../service/stream.js";

type Access = Schema<"PreviewDataAccess">["access"];

const TITLES: Readonly<Record<Access, string>> = { off: "Disabled", team: "Enabled, with the team login", public: "Enabled, without the team login" };

function EditAccess({ project, current, onClose }: { readonly project: string; readonly current: Access; readonly onClose: () => void }): VNode {
  const [access, setAccess] = useState(current);
  return (
    <Dialog title={`Previews with data of ${project}`} onClose={onClose}>
      <Form submit="Save" onSubmit={() => send("PUT", "/projects/{name}/preview-data", { name: project }, { access }).then(onClose)} onCancel={onClose}>
        <SelectField label="Previews with data" name="access" value={access} onChange={setAccess} options={Object.entries(TITLES) as [Access, string][]}
          hint="They also need a masking command in a service's settings. Forks never get data." />
        {access === "public" && <Notice tone="warning">Anyone who knows a preview's URL can open it, including the data that masking has left.</Notice>}
      </Form>
    </Dialog>
  );
}

/** Renders nothing for a project that is itself a preview. */
export function PreviewDataCard({ project }: { readonly project: string }): VNode | null {
  const [isEditing, setEditing] = useState(false);
  const isOrdinary = useLive("/environments", {}, SLOWLY).data?.environments.every(({ name }) => name !== project);
  const access = useLive("/projects/{name}/preview-data", isOrdinary ? { name: project } : null, SLOWLY).data?.access;
  if (!access) return null;

  const edit = may("admin") && <button type="button" class="small" aria-label="Configure previews with data" onClick={() => { setEditing(true); }}>Configure</button>;
  return (
    <Card title="Previews with data" description="Deployers can start a preview from a masked copy of the latest backups." actions={edit}>
      {TITLES[access]}
      {isEditing && <EditAccess project={project} current={access} onClose={() => { setEditing(false); }} />}
    </Card>
  );
}

export function PreviewData({ preview: { name, state, message, data, masking_output: output } }: { readonly preview: Schema<"Environment"> }): VNode {
  const [isOpen, setOpen] = useState(false);
  if (!data) return <>–</>;

  return (
    <div>
      {data.ready && <div>Masked, from <Time of={data.time} /></div>}
      <button type="button" class="small" aria-label={`Details of the data of ${name}`} onClick={() => { setOpen(true); }}>Details</button>
      {isOpen && (
        <Dialog title={`Data of ${name}`} wide onClose={() => { setOpen(false); }}>
          {!data.ready && <Notice tone={state === "failed" ? "bad" : "busy"} title="The preview has not started">{message}</Notice>}
          {output && <CodeBlock title="Output" text={plain(output)} />}
          <Facts of={{
            "Data from": data.time && new Date(data.time).toLocaleString(),
            "Copied volumes": data.ready && data.volumes.join(", "),
            "Not copied": data.empty_volumes.map((one) => `${one.name} (${one.reason})`).join(", "),
            Operation: <a href={address("operations", data.operation)}>{data.operation}</a>,
          }} />
        </Dialog>
      )}
    </div>
  );
}
