/** Long-running work of all kinds, with its progress. */
import type { VNode } from "preact";
import { send } from "../../api/client.js";
import type { Schema } from "../../api/types.js";
import { RehearsalReport } from "../../editor/rehearsal_report.js";
import { ActionButton } from "../../ui/action.js";
import { address, navigate, type PageProps } from "../../ui/address.js";
import { Badge } from "../../ui/badge.js";
import { Time } from "../../ui/format.js";
import { Card, Empty, Facts, PageHeader } from "../../ui/layout.js";
import { Words } from "../../ui/links.js";
import { Notice } from "../../ui/notice.js";
import { Table, type Column } from "../../ui/table.js";
import { Loaded, useLive } from "../../ui/use_live.js";
import { DataRollbackResult } from "../data/data_rollback.js";

type Operation = Schema<"Operation">;
type Step = Operation["steps"][number];

const FOLLOW_MS = 1000;
const DEPLOYER_KINDS = ["build", "backup", "db-upgrade", "db-import", "db-restore", "rehearsal", "preview-data"];

/** Opens the page of an operation that a request has started. */
export function showOperation({ id }: { readonly id: string }): void {
  navigate(address("operations", id));
}

function State({ state }: { readonly state: string }): VNode {
  return state === "running" ? <Badge state={state} tone="busy" /> : <Badge state={state} />;
}

function Cancel({ operation: { id, kind, state, cancellable } }: { readonly operation: Operation }): VNode | null {
  if (!cancellable) return null;

  const role = DEPLOYER_KINDS.includes(kind) ? "deployer" : "admin";
  const run = (): Promise<unknown> => send("POST", "/operations/{name}/cancel", { name: id });
  if (state === "failed" && kind !== "restore-cluster") return <ActionButton role={role} class="small" label={`Dismiss ${id}`} run={run}>Dismiss</ActionButton>;

  const question = { title: `Cancel ${id}?`, text: "The remaining steps are skipped, and temporary services, volumes and drains are removed.", button: "Cancel operation", danger: true };
  return <ActionButton role={role} class="small" label={`Cancel ${id}`} run={run} question={question}>Cancel</ActionButton>;
}

function progressOf({ phase, progress: { done, total } }: Operation): string {
  return total > 1 ? `${phase}, ${done} of ${total} steps` : phase;
}

function newestFirst(a: Operation, b: Operation): number {
  return Number(b.state === "running") - Number(a.state === "running") || (b.created ?? "").localeCompare(a.created ?? "");
}

function OperationList(): VNode {
  const live = useLive("/operations", {});
  const columns: Column<Operation>[] = [
    { title: "Operation", cell: ({ id }) => <a class="name" href={address("operations", id)}>{id}</a> },
    { title: "Subject", cell: (one) => one.subject },
    { title: "State", cell: (one) => <div><State state={one.state} />{one.error && <div class="remark bad-text">{one.error}</div>}</div> },
    { title: "Progress", cell: (one) => <div>{progressOf(one)}{one.progress.detail && <div class="remark">{one.progress.detail}</div>}</div> },
    { title: "Started", minor: true, cell: (one) => <><Time of={one.created} /> by {one.by}</> },
    { title: "", cell: (one) => <Cancel operation={one} /> },
  ];
  const empty = <Empty icon="clock" title="No recent operations">They continue in the cluster when you close this page.</Empty>;
  return (
    <>
      <PageHeader title="Operations" description="Running deploys, rehearsals, builds, backups, restores, volume moves, database upgrades and drills." />
      <Loaded of={live}>{({ operations }) => <Table label="Operations" columns={columns} rows={[...operations].sort(newestFirst)} rowKey={(one) => one.id} empty={empty} />}</Loaded>
    </>
  );
}

function OperationDetail({ id }: { readonly id: string }): VNode {
  const live = useLive("/operations/{name}", { name: id }, FOLLOW_MS);
  const columns: Column<Step>[] = [
    { title: "Step", cell: (step) => <strong>{step.kind}</strong> },
    { title: "Subject", cell: (step) => step.subject },
    { title: "State", cell: (step) => (step.state === "running" && !step.detail ? <Badge tone="neutral">waiting</Badge> : <State state={step.state} />) },
    { title: "Detail", cell: (step) => <Words text={step.detail} /> },
  ];
  return (
    <>
      <PageHeader title={id} badge={live.data && <State state={live.data.state} />}>{live.data && <Cancel operation={live.data} />}</PageHeader>
      <Loaded of={live}>{(operation) => (
        <>
          {operation.rehearsal && <RehearsalReport operation={operation} rehearsal={operation.rehearsal} />}
          {operation.error && !operation.rehearsal && <Notice tone="bad"><Words text={operation.error} /></Notice>}
          <DataRollbackResult operation={operation} />
          <Card>
            <Facts of={{ Kind: operation.kind, Subject: operation.subject, Progress: progressOf(operation), By: operation.by, Started: <Time of={operation.created} />, Ended: operation.ended && <Time of={operation.ended} /> }} />
          </Card>
          <Table label="Steps" columns={columns} rows={operation.steps} rowKey={(step) => `${step.kind} ${step.subject}`} empty="No steps yet." />
        </>
      )}</Loaded>
    </>
  );
}

export function Operations({ parts }: PageProps): VNode {
  const [id] = parts;
  return id ? <OperationDetail id={id} /> : <OperationList />;
}
