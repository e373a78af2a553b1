/** The builds of all services and jobs. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { Schema } from "../../api/types.js";
import { address, navigate, withQuery, type PageProps } from "../../ui/address.js";
import { Badge } from "../../ui/badge.js";
import { Dialog } from "../../ui/dialog.js";
import { Filter, matches } from "../../ui/form.js";
import { between, Time } from "../../ui/format.js";
import { Empty, PageHeader } from "../../ui/layout.js";
import { Table, type Column } from "../../ui/table.js";
import { Loaded, useLive } from "../../ui/use_live.js";
import { BuildOutput, buildState } from "../service/build_output.js";
import { NewApplication } from "./service_table.js";

type Build = Schema<"AllBuilds">["builds"][number];

function titleOf({ project, service, number }: Pick<Build, "project" | "service" | "number">): string {
  return `Build ${number} of ${project}/${service}`;
}

export function Builds({ query }: PageProps): VNode {
  const builds = useLive("/builds", {});
  const [filter, setFilter] = useState("");
  const [project = "", service = ""] = query.get("service")?.split("/") ?? [];
  const open = { project, service, number: Number(query.get("build")) };
  const columns: readonly Column<Build>[] = [
    { title: "Build", cell: (b) => (
      <>
        <a class="name" href={address("project", b.project)}>{b.project}/{b.service}</a> <span class="dim">#{b.number}</span>
        <div class="second dim">{b.commit ? <><code>{b.commit.slice(0, 7)}</code> {b.subject}</> : b.ended && !b.error && "from uploaded files"}</div>
        {b.error && <div class="second bad-text">{b.error}</div>}
      </>
    ) },
    { title: "State", cell: (b) => <Badge state={buildState(b.state)} /> },
    { title: "Started", cell: (b) => <Time of={b.started ?? b.created} /> },
    { title: "Duration", numeric: true, cell: (b) => between(b.started, b.ended) },
    { title: "By", minor: true, cell: (b) => <span class="clipped nodes">{b.by}</span> },
    { title: "", cell: (b) => <button type="button" class="small" aria-label={`Log: ${titleOf(b)}`} onClick={() => { navigate(withQuery(address("builds"), { service: `${b.project}/${b.service}`, build: b.number })); }}>Log</button> },
  ];
  return (
    <>
      <PageHeader title="Builds" />
      <Loaded of={builds}>
        {(data) => (data.builds.length ? (
          <>
            <div class="row"><Filter label="Filter builds" value={filter} onChange={setFilter} /></div>
            <Table label="Builds" columns={columns} rows={data.builds.filter((b) => matches(filter, titleOf(b), b.state, b.commit, b.subject))} rowKey={titleOf} empty="No build matches." />
          </>
        ) : <Empty icon="tool" title="No builds yet" action={<NewApplication />}>orca builds a service's image from its git repository, with or without a Dockerfile.</Empty>)}
      </Loaded>
      {service && open.number > 0 && <Dialog wide title={titleOf(open)} onClose={() => { navigate(address("builds")); }}><BuildOutput project={open.project} name={open.service} build={open.number} /></Dialog>}
    </>
  );
}
