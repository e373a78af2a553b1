/** The audit log: who changed what, from where, and the result. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { Schema } from "../../api/types.js";
import { Badge } from "../../ui/badge.js";
import { Choice, Filter, matches } from "../../ui/form.js";
import { Time } from "../../ui/format.js";
import { PageHeader } from "../../ui/layout.js";
import { Table, type Column } from "../../ui/table.js";
import { Loaded, SLOWLY, useLive } from "../../ui/use_live.js";

type Entry = Schema<"AuditEntry">;

const NEWEST = 200;
const KEPT = 10000;

const COLUMNS: readonly Column<Entry>[] = [
  { title: "Action", cell: (e) => <div>{e.target}<div class="remark dim mono">{e.method} {e.path.replace(/^\/api\/v1/, "")}</div></div> },
  { title: "User", cell: (e) => <span>{e.actor || "anonymous"}</span> },
  { title: "From", minor: true, cell: (e) => e.from },
  { title: "Time", cell: (e) => <Time of={e.time} /> },
  { title: "Result", cell: (e) => <div><Badge tone={e.status >= 400 ? "bad" : "neutral"}>{e.result.split(":")[0]}</Badge>{e.count > 1 && <span class="dim nowrap"> {e.count} times</span>}<div class="remark dim">{e.reason || e.result.split(": ").slice(1).join(": ")}</div></div> },
];

export function Audit(): VNode {
  const [limit, setLimit] = useState(NEWEST);
  const live = useLive("/audit", { limit }, limit > NEWEST ? SLOWLY : undefined);
  const [filter, setFilter] = useState("");
  const [only, setOnly] = useState<"all" | "refused">("all");
  return (
    <>
      <PageHeader title="Audit log" description="All changes and refused requests." />
      <div class="row">
        <Filter label="Filter entries" value={filter} onChange={setFilter} />
        <Choice label="Entry type" value={only} onChange={setOnly} options={[["all", "All"], ["refused", "Refused"]]} />
      </div>
      <Loaded of={live}>{({ entries }) => (
        <>
          <Table label="Audit log" columns={COLUMNS} rowKey={(e) => e.id} empty={entries.length ? "No entry matches the filter." : "No entries yet."}
            rows={entries.filter((e) => (only === "all" || e.status >= 400) && matches(filter, e.actor, e.target, e.method, e.path, e.from, e.result)).reverse()} />
          {entries.length === NEWEST && limit === NEWEST && (
            <div class="row"><span class="dim">The filter searches only the latest {NEWEST} entries.</span><button type="button" class="small" onClick={() => { setLimit(KEPT); }}>Load all</button></div>
          )}
        </>
      )}</Loaded>
    </>
  );
}
