/** What happened in the cluster, newest first. */
import { get } from "./api.js";
import { h, table, type Column } from "./dom.js";
import { age } from "./format.js";
import { address, badge, type Place, type View } from "./page.js";
import type { ClusterEvent } from "./types.js";

const COLUMNS: readonly Column<ClusterEvent>[] = [
  { title: "Time", cell: (e) => age(e.time) },
  { title: "Event", cell: (e) => [e.severity === "error" && [badge("error"), " "], e.kind] },
  { title: "Of", cell: (e) => (e.service ? h("a", { href: address("service", e.project, e.service) }, e.instance || `${e.project}/${e.service}`) : e.node) },
  { title: "Message", cell: (e) => e.message },
  { title: "By", cell: (e) => e.actor, minor: true },
];

export async function eventsPage({ signal, query }: Place): Promise<View> {
  const service = query.get("service");
  const { events } = await get<{ events: readonly ClusterEvent[] }>(`/events?limit=200${service ? `&service=${encodeURIComponent(service)}` : ""}`, signal);
  return { title: service ? `Events of ${service}` : "Events", content: [table("Events", COLUMNS, [...events].reverse(), "Nothing has happened yet.")] };
}
