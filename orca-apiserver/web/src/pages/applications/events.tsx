/** What happened in the cluster, newest first. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { Schema } from "../../api/types.js";
import { address, withQuery, type PageProps } from "../../ui/address.js";
import { Badge } from "../../ui/badge.js";
import { Choice, Filter, matches } from "../../ui/form.js";
import { Time } from "../../ui/format.js";
import { Empty, PageHeader } from "../../ui/layout.js";
import { Words } from "../../ui/links.js";
import { eventLogAddress } from "../../ui/log_address.js";
import { Table, type Column } from "../../ui/table.js";
import { Loaded, ON_EVENTS, useLive } from "../../ui/use_live.js";

type Event = Schema<"Event">;

const LIMIT = 500;

function isProblem({ severity }: Event): boolean {
  return severity === "error" || severity === "warn";
}

/** A link to the other events of the same service or job, which may be gone by now. */
function Subject({ event: { project, service, instance, node } }: { readonly event: Event }): VNode {
  return service ? <a href={withQuery(address("events"), { project, service })}>{instance || `${project}/${service}`}</a> : <>{node || project}</>;
}

function LogLink({ event }: { readonly event: Event }): VNode | null {
  const { project, service, instance, time, message, kind } = event;
  if (!instance || !(isProblem(event) || kind === "instance.exited")) return null;
  return <a class="button small quiet" href={eventLogAddress({ service: `${project}/${service}`, instance, time, reason: message })} aria-label={`Logs of ${instance} at this event`}>Logs</a>;
}

const COLUMNS: readonly Column<Event>[] = [
  { title: "Event", cell: (e) => (
    <>
      {isProblem(e) ? <Badge tone={e.severity === "error" ? "bad" : "warning"}>{e.kind}</Badge> : <strong>{e.kind}</strong>}
      {e.message && <div class="second dim"><Words text={e.message} /></div>}
    </>
  ) },
  { title: "Resource", cell: (e) => <span class="clipped"><Subject event={e} /></span> },
  { title: "By", minor: true, cell: (e) => <span class="clipped nodes" title={e.actor}>{e.actor}</span> },
  { title: "Time", numeric: true, cell: (e) => <Time of={e.time} /> },
  { title: "", cell: (e) => <LogLink event={e} /> },
];

/** `events` are oldest first, as the API gives them. */
export function EventTable({ events, empty }: { readonly events: readonly Event[]; readonly empty: string }): VNode {
  const rows = events.map((event, index) => ({ ...event, index })).reverse();
  return <Table<Event & { readonly index: number }> label="Events" columns={COLUMNS} rows={rows} rowKey={(e) => e.index} empty={empty} />;
}

export function Events({ query }: PageProps): VNode {
  const project = query.get("project") ?? undefined;
  const service = query.get("service") ?? undefined;
  const events = useLive("/events", { project, service, limit: LIMIT }, ON_EVENTS);
  const [filter, setFilter] = useState("");
  const [kind, setKind] = useState<"All" | "Problems">("All");
  const subject = [project, service].filter(Boolean).join("/");
  const isShown = (e: Event): boolean => (kind === "All" || isProblem(e)) && matches(filter, e.kind, e.message, `${e.project}/${e.service}`, e.instance, e.node, e.actor);
  return (
    <>
      <PageHeader title={subject ? `Events for ${subject}` : "Events"} crumbs={subject ? [{ title: "Events", href: address("events") }, ...(project ? [{ title: project, href: address("project", project) }] : [])] : undefined} />
      <Loaded of={events}>
        {(data) => (data.events.length ? (
          <>
            <div class="row">
              <Filter label="Filter events" value={filter} onChange={setFilter} />
              <Choice label="Event type" value={kind} onChange={setKind} options={["All", "Problems"]} />
              {data.events.length === LIMIT && <span class="dim total">Showing the latest {LIMIT}</span>}
            </div>
            <EventTable events={data.events.filter(isShown)} empty="No event matches." />
          </>
        ) : <Empty icon="pulse" title="No events yet">Deploys, restarts and failures are listed here as they happen.</Empty>)}
      </Loaded>
    </>
  );
}
