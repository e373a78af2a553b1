/* Services that can still be restored, as by `orcactl undelete`. */
import type { VNode } from "preact";
import { send } from "../../api/client.js";
import type { Schema, ServiceSpec } from "../../api/types.js";
import { ActionButton } from "../../ui/action.js";
import { Time } from "../../ui/format.js";
import { Card } from "../../ui/layout.js";
import { Table, type Column } from "../../ui/table.js";
import { ON_EVENTS, useLive } from "../../ui/use_live.js";
import { idOf } from "./service_table.js";

type Deleted = Schema<"RemovedServices">["removed"][number];

function Restore({ service }: { readonly service: Deleted }): VNode {
  const id = idOf(service);
  const { inherit }: ServiceSpec = service.spec;
  const isParentDeleted = useLive("/removed", {}, ON_EVENTS).data?.removed.some(({ project, name }) => project === service.project && name === inherit);
  if (isParentDeleted) return <span class="dim">Restore {inherit} first</span>;

  return (
    <ActionButton role="deployer" class="small" icon="undo" label={`Restore ${id}`} run={() => send("POST", "/deploy", { only_new: true, undelete: true }, { services: [service.spec] })} done={`Restoring ${id}.`}
      question={{ title: `Restore ${id}?`, text: "The service is deployed again with its previous settings, domains, volumes, logs and metrics.", button: "Restore" }}>Restore</ActionButton>
  );
}

const COLUMNS: readonly Column<Deleted>[] = [
  { title: "Service", cell: (service) => <strong>{idOf(service)}</strong> },
  { title: "Deleted", cell: (service) => <Time of={service.removed} /> },
  { title: "", cell: (service) => <Restore service={service} /> },
];

/* Without a project, for all projects. */
export function DeletedServices({ project }: { readonly project?: string }): VNode | null {
  const all = useLive("/removed", {}, ON_EVENTS).data?.removed ?? [];
  const rows = all.filter((service) => !project || service.project === project);
  if (!rows.length) return null;

  return <Card title="Recently deleted" description="Deleted services can be restored for 7 days." flush><Table label="Recently deleted" columns={COLUMNS} rows={rows} rowKey={idOf} empty="" /></Card>;
}
