/** The button that restores a checkpoint's code and data, and the effects that it shows first. */
import type { ComponentChildren, VNode } from "preact";
import { send } from "../../api/client.js";
import type { Schema } from "../../api/types.js";
import { ActionButton, confirm } from "../../ui/action.js";
import { address, navigate } from "../../ui/address.js";
import { Time } from "../../ui/format.js";
import { Words } from "../../ui/links.js";
import { Notice } from "../../ui/notice.js";

type Plan = Schema<"DataRollbackPlan">;

function effectOf({ from, to, starts }: Plan["affected"][number]): string {
  if (!to) return "stays stopped, because none of its revisions matches the restored data";

  const revision = from === to ? `keeps revision ${to}` : `returns from revision ${from} to ${to}`;
  return starts ? revision : `${revision}, and stays stopped`;
}

function Effects({ plan: { checkpoint, affected, uncovered, notes } }: { readonly plan: Plan }): VNode {
  return (
    <div class="stack">
      <Notice tone="warning" title={<>All writes to these volumes since {new Date(checkpoint.time ?? "").toLocaleString()} (<Time of={checkpoint.time} />) will be lost</>}>
        <ul>{checkpoint.volumes.map((name) => <li key={name}>{checkpoint.project}/{name}</li>)}</ul>
      </Notice>
      <Notice title="These services and jobs will be stopped for the switch">
        <ul>{affected.map((one) => <li key={one.service}>{one.service}{one.job && " (job)"} {effectOf(one)}</li>)}</ul>
      </Notice>
      {uncovered.length > 0 && <Notice tone="warning" title="Not rolled back"><ul>{uncovered.map((text) => <li key={text}><Words text={text} /></li>)}</ul></Notice>}
      {notes.map((note) => <Notice key={note}><Words text={note} /></Notice>)}
      <p>The current code and data are kept for 7 days as a new checkpoint, so you can undo this.</p>
    </div>
  );
}

interface DataRollbackProps {
  /** "project/name". */
  readonly service: string;
  readonly checkpoint: string;
  readonly label?: string;
  readonly children: ComponentChildren;
}

export function DataRollback({ service, checkpoint, label, children }: DataRollbackProps): VNode {
  const [project = "", name = ""] = service.split("/");
  const rollBack = async (): Promise<void> => {
    const { id } = await send("POST", "/services/{name}/data-rollback", { project, name, checkpoint }) as Schema<"Operation">;
    navigate(address("operations", id));
  };
  const ask = async (): Promise<void> => {
    const plan = await send("POST", "/services/{name}/data-rollback", { project, name, checkpoint, dry_run: true }) as Plan;
    confirm({ title: `Return ${service} to checkpoint ${checkpoint}?`, text: <Effects plan={plan} />, button: "Restore code and data", typedName: name, wide: true }, rollBack);
  };
  return <ActionButton role="admin" class="small" icon="undo" label={label} run={ask}>{children}</ActionButton>;
}

/** For the page of a rollback's operation. */
export function DataRollbackResult({ operation: { subject, ended, data_rollback: work } }: { readonly operation: Schema<"Operation"> }): VNode | null {
  if (!work?.undo) return null;

  return (
    <Notice title={`The data of checkpoint ${work.checkpoint} was restored`} actions={ended && <DataRollback service={subject} checkpoint={work.undo}>Undo rollback</DataRollback>}>
      <p>Checkpoint {work.undo} has the replaced code and data.</p>
      {work.notes.map((note) => <p key={note}><Words text={note} /></p>)}
    </Notice>
  );
}
