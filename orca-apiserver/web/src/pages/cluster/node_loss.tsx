/** What the loss of a node would cost, as `orcactl whatif node-down` says it. */
import type { VNode } from "preact";
import type { Schema, Sparse } from "../../api/types.js";
import { count } from "../../ui/format.js";
import { Card } from "../../ui/layout.js";
import { ServiceLink } from "../../ui/links.js";
import { Notice } from "../../ui/notice.js";
import { Table, type Column } from "../../ui/table.js";
import { Loaded, SLOWLY, useLive } from "../../ui/use_live.js";

type Impact = NonNullable<Schema<"WhatIf">["impact"]>[number];

function lossOf({ loses_ms: ms }: Impact): number {
  return ms ?? Number.MAX_SAFE_INTEGER;
}

const COLUMNS: readonly Column<Impact>[] = [
  { title: "Service", cell: (i) => <ServiceLink id={i.service} /> },
  { title: "Downtime", cell: (i) => i.away },
  { title: "Data loss", cell: (i) => <div class={i.loses_ms === null ? "bad-text" : i.loses_ms ? "warning-text" : "dim"}>{i.loses}</div> },
];
const WAY_BACK: Column<Impact> = { title: "Recovery", cell: (i) => i.command && <code>{i.command}</code> };

function Steps({ answer: { steps, steps_missing: missing } }: { readonly answer: Sparse<Schema<"WhatIf">> }): VNode | null {
  const stuck = steps?.filter(({ action }) => action === "wait" || action === "blocked") ?? [];
  if (missing) return <Notice tone="warning" title="Capacity on the other nodes is unknown">{missing}</Notice>;
  return stuck.length ? (
    <Notice tone="warning" title={`${count(stuck.length, "instance")} could not start elsewhere`}>
      <details><summary>Details</summary><ul>{stuck.map(({ instance, reason }, i) => <li key={i}>{instance}: {reason}</li>)}</ul></details>
    </Notice>
  ) : null;
}

export function NodeLoss({ name }: { readonly name: string }): VNode {
  const live = useLive("/whatif", { node_down: name }, SLOWLY);
  return (
    <Card title="If this node were lost" description="Expected downtime and data loss for each service." flush>
      <Loaded of={live}>{(answer) => (
        <>
          {answer.impact_note && <Notice tone="warning">{answer.impact_note}</Notice>}
          <Steps answer={answer} />
          <Table label="Impact of a node failure" columns={answer.impact?.some(({ command }) => command) ? [...COLUMNS, WAY_BACK] : COLUMNS} rows={(answer.impact ?? []).filter(({ kind }) => kind !== "unaffected").sort((a, b) => lossOf(b) - lossOf(a))} rowKey={(i) => i.service}
            empty="No service has an instance or data on this node." />
        </>
      )}</Loaded>
    </Card>
  );
}
