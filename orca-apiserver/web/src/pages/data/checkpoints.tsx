/** The checkpoints that include a service. */
import type { VNode } from "preact";
import { send } from "../../api/client.js";
import type { Schema } from "../../api/types.js";
import { ActionButton } from "../../ui/action.js";
import { Badge } from "../../ui/badge.js";
import { size, Time } from "../../ui/format.js";
import { Card } from "../../ui/layout.js";
import { ErrorNotice } from "../../ui/notice.js";
import { Table, type Column } from "../../ui/table.js";
import { useLive } from "../../ui/use_live.js";
import type { TabProps } from "../service/tab.js";
import { DataRollback } from "./data_rollback.js";

type Checkpoint = Schema<"Checkpoint">;

function occasionOf({ kind, services }: Checkpoint): string {
  if (kind === "undo") return "Before a rollback with data";

  const deployed = services.filter((one) => one.next_revision && one.next_revision !== one.revision).map((one) => `revision ${one.next_revision} of ${one.service}`);
  return `Before ${deployed.join(", ") || "a deploy"}${kind === "retry" ? ", after a failed or reverted deploy" : ""}`;
}

function Actions({ service, checkpoint: { id, project, kind, state } }: { readonly service: string; readonly checkpoint: Checkpoint }): VNode | null {
  if (state === "copying") return null;

  const title = kind === "undo" ? "Undo rollback" : "Roll back with data";
  return (
    <div class="row">
      {state === "ready" && <DataRollback service={service} checkpoint={id} label={`${title}: checkpoint ${id}`}>{title}</DataRollback>}
      <ActionButton role="admin" class="small danger" label={`Delete checkpoint ${id}`} run={() => send("DELETE", "/checkpoints/{name}", { project, name: id })} done="Checkpoint deleted."
        question={{ title: `Delete checkpoint ${id}?`, text: "Its data cannot be restored afterwards. The current data is not affected.", button: "Delete checkpoint", typedName: id }}>Delete</ActionButton>
    </div>
  );
}

export function Checkpoints({ id, at, spec }: TabProps): VNode {
  const { data, error } = useLive("/checkpoints", { project: at.project, service: at.name });
  if (!data || (!data.checkpoints.length && !spec.deploy?.checkpoint)) return <ErrorNotice error={data ? undefined : error} />;

  const columns: Column<Checkpoint>[] = [
    { title: "Checkpoint", cell: (one) => <div><strong>{one.id}</strong><div class="remark dim">{occasionOf(one)}</div></div> },
    { title: "State", cell: (one) => <div><Badge state={one.state} />{one.state === "unavailable" && <div class="remark bad-text">{one.error}</div>}</div> },
    { title: "Taken", cell: (one) => <Time of={one.time} /> },
    { title: "Volumes", minor: true, cell: (one) => `${one.volumes.join(", ")}${one.bytes ? ` (${size(one.bytes)})` : ""}` },
    { title: "Expires", minor: true, cell: (one) => <Time of={one.expires} /> },
    { title: "", cell: (one) => <Actions service={id} checkpoint={one} /> },
  ];
  return (
    <Card title="Checkpoints" description="An admin can restore a checkpoint's code and data together." flush>
      <Table label="Checkpoints" columns={columns} rows={data.checkpoints} rowKey={(one) => one.id} empty="No checkpoints yet. The next deploy takes one." />
    </Card>
  );
}
