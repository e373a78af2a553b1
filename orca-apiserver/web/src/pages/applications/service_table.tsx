/** Services in a table, and the way to a new one. */
import type { ComponentChildren, VNode } from "preact";
import { may } from "../../api/session.js";
import type { Schema } from "../../api/types.js";
import { address, withQuery } from "../../ui/address.js";
import { Badge, shownState, toneOf } from "../../ui/badge.js";
import { byName, cores, size } from "../../ui/format.js";
import { Icon } from "../../ui/icon.js";
import { ServiceLink, SiteLink, Words } from "../../ui/links.js";
import { Table, type Column } from "../../ui/table.js";
import { Version } from "../../ui/version.js";

export type ServiceSummary = Schema<"Service">;

export function idOf({ project, name }: { readonly project: string; readonly name: string }): string {
  return `${project}/${name}`;
}

/** 2: it has failed; 1: it waits, or reports an error; 0: neither. */
export function trouble(service: ServiceSummary): number {
  const tone = toneOf(service.status);
  return tone === "bad" ? 2 : Number(tone === "warning" || (tone === "busy" && service.last_error !== ""));
}

export function NewApplication({ project }: { readonly project?: string }): VNode | null {
  return may("deployer") ? <a class="button primary" href={withQuery(address("new"), { project })}><Icon name="plus" />New application</a> : null;
}

function Note({ service }: { readonly service: ServiceSummary }): VNode {
  if (trouble(service) && service.last_error) return <div class="second bad-text"><Words text={service.last_error} /></div>;

  return <><div class="second dim"><Version of={service} /></div>{service.failed_build && <div class="second bad-text">{service.failed_build.summary}</div>}</>;
}

const COLUMNS: readonly Column<ServiceSummary>[] = [
  { title: "Service", cell: (s) => <><ServiceLink id={idOf(s)} /><Note service={s} /></> },
  { title: "Status", cell: (s) => <Badge state={shownState(s.status, s.last_error)} /> },
  { title: "Ready", numeric: true, cell: (s) => `${s.ready_replicas}/${s.replicas}` },
  { title: "Domain", cell: ({ urls }) => urls[0] && <><SiteLink url={urls[0]} />{urls.length > 1 && <div class="second dim">and {urls.length - 1} more</div>}</> },
  { title: "Nodes", minor: true, cell: ({ nodes }) => <span class="clipped nodes" title={nodes.join(", ")}>{nodes.length > 2 ? `${nodes.length} nodes` : nodes.join(", ")}</span> },
  { title: "CPU", minor: true, numeric: true, cell: (s) => (s.running_replicas ? cores(s.cpu) : "–") },
  { title: "Memory", minor: true, numeric: true, cell: (s) => (s.running_replicas ? size(s.memory) : "–") },
];

/** Those with problems first. */
export function ServiceTable({ services, empty }: { readonly services: readonly ServiceSummary[]; readonly empty: ComponentChildren }): VNode {
  return <Table label="Services" columns={COLUMNS} rows={services.toSorted((a, b) => trouble(b) - trouble(a) || byName(a.project, b.project) || byName(a.name, b.name))} rowKey={idOf} empty={empty} />;
}
