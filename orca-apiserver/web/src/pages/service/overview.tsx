/** The first tab of a service: what is wrong, its instances and its use of resources. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { may } from "../../api/session.js";
import type { Schema, Sparse } from "../../api/types.js";
import { address, serviceAddress, withQuery } from "../../ui/address.js";
import { Badge } from "../../ui/badge.js";
import { cores, size, Time } from "../../ui/format.js";
import { Card, Facts } from "../../ui/layout.js";
import { crashLogAddress } from "../../ui/log_address.js";
import { Table, type Column } from "../../ui/table.js";
import { ON_EVENTS, useLive } from "../../ui/use_live.js";
import { Commit, shortImage } from "../../ui/version.js";
import { RecentCrashes } from "./crashes.js";
import { ServiceDatabases } from "../data/attach.js";
import { DeleteService } from "./delete_service.js";
import { Graphs } from "./graphs.js";
import { Processes } from "./processes.js";
import { EditReplicas } from "./setting_forms.js";
import { useOwner } from "./settings.js";
import { numberOf, type TabProps } from "./tab.js";
import { FailedBuild, Trouble } from "./trouble.js";

type Instance = Schema<"Instance">;

function InstanceState({ instance }: { readonly instance: Instance }): VNode {
  const { state, ready, reason, progress } = instance;
  const { failed_checks: checks = [], containers = [] } = instance as Sparse<Instance>;
  const notes = [reason || progress, ...checks.map((check) => `${check.name ?? ""}: ${check.reason ?? ""}`), ...containers.map((c) => c.state !== "running" && `sidecar ${c.name ?? ""}: ${c.reason || (c.state ?? "")}`)];
  return <>{state === "running" && !ready ? <Badge tone="warning">not ready</Badge> : <Badge state={state} />}{notes.filter(Boolean).map((note) => <div key={note} class="second dim">{note}</div>)}</>;
}

function Restarts({ id, at, instance }: Pick<TabProps, "id" | "at"> & { readonly instance: Instance }): VNode {
  const explanation = useLive("/services/{name}/explain", instance.restarts ? at : null, ON_EVENTS).data;
  const time = explanation?.instances.find((one) => one.id === instance.id)?.last_end?.time;
  if (!time) return <>{instance.restarts}</>;

  return <a href={crashLogAddress({ service: id, instance: instance.id, time, reason: "" })} title="Logs at the last restart">{instance.restarts}</a>;
}

function instanceColumns({ id, at }: TabProps): readonly Column<Instance>[] {
  const link = (tab: string, title: string, i: Instance): VNode => <a class="button small quiet" href={withQuery(serviceAddress(id, tab), { instance: numberOf(i) })} aria-label={`${title} of ${i.id}`}>{title}</a>;
  return [
    { title: "Instance", cell: (i) => <span class="row"><strong>{i.id.slice(i.id.indexOf("/") + 1)}</strong>{i.member !== undefined && <span class="tag">member {i.member}</span>}{i.roles.map((role) => <span key={role} class="tag">{role}</span>)}</span> },
    { title: "State", cell: (i) => <InstanceState instance={i} /> },
    { title: "Node", cell: (i) => (i.node ? <a class="clipped nodes" href={address("node", i.node)} title={i.node}>{i.node}</a> : "–") },
    { title: "Revision", minor: true, numeric: true, cell: (i) => i.revision },
    { title: "Restarts", minor: true, numeric: true, cell: (i) => <Restarts id={id} at={at} instance={i} /> },
    { title: "CPU", minor: true, numeric: true, cell: (i) => (i.state === "running" ? cores(i.cpu) : "–") },
    { title: "Memory", numeric: true, cell: (i) => (i.state === "running" ? size(i.memory) : "–") },
    { title: "Started", minor: true, numeric: true, cell: (i) => <Time of={i.started} /> },
    { title: "", cell: (i) => i.node && <>{link("logs", "Log", i)}{i.state === "running" && may("deployer") && link("shell", "Shell", i)}</> },
  ];
}

const MEMBER_COLUMNS: readonly Column<NonNullable<Schema<"Service">["members"]>[number] & { readonly roles: string }>[] = [
  { title: "Member", cell: (m) => <strong>{m.name}</strong> },
  { title: "State", cell: (m) => (m.state === "running" && !m.ready ? <Badge tone="warning">not ready</Badge> : <Badge state={m.state} />) },
  { title: "Roles", cell: (m) => m.roles || "–" },
  { title: "Node", cell: (m) => m.node || "–" },
];

function Members({ detail: { service, instances } }: TabProps): VNode | null {
  if (!service.members) return null;
  const rows = service.members.map((m) => ({ ...m, roles: instances.filter((i) => i.member === m.member).flatMap((i) => i.roles).join(", ") }));
  return <Card title="Members" description="Each member keeps its hostname and volumes when its instance is replaced." flush><Table label="Members" columns={MEMBER_COLUMNS} rows={rows} rowKey={(m) => m.member} empty="" /></Card>;
}

function Details({ id, at, detail: { service }, spec }: TabProps): VNode {
  const source = useOwner(at) ?? spec.build;
  const actions = (
    <>
      <a class="button small" href={withQuery(address("events"), { project: at.project, service: at.name })}>Events</a>
      <DeleteService id={id} at={at} />
    </>
  );
  return (
    <Card title="Details" actions={actions}>
      <Facts of={{
        Commit: service.commit && <Commit commit={service.commit} subject={service.subject} />, Image: !service.commit && <span title={service.image}>{shortImage(service.image)}</span>,
        "Inherits from": spec.inherit && <a href={address("service", at.project, spec.inherit)}>{spec.inherit}</a>,
        Repository: source?.repo, Branch: source?.branch, Revision: <a href={serviceAddress(id, "deployments")}>Revision {service.revision}</a>, Port: spec.port,
        "Depends on": spec.depends_on?.join(", "), "Memory limit": spec.resources?.memory, "CPU limit": spec.resources?.cpu, Changed: <Time of={service.updated} />, Created: <Time of={service.created} />,
      }} />
    </Card>
  );
}

export function OverviewTab(props: TabProps): VNode {
  const { at, detail, spec } = props;
  const [isScaling, setScaling] = useState(false);
  const scale = may("deployer") && typeof spec.replicas !== "string" && <button type="button" class="small" onClick={() => { setScaling(true); }}>Scale</button>;
  return (
    <>
      {detail.service.failed_build && <FailedBuild build={detail.service.failed_build} />}
      <Trouble {...props} />
      <RecentCrashes at={at} />
      <Members {...props} />
      <Card title="Instances" flush actions={scale}><Table label="Instances" columns={instanceColumns(props)} rows={detail.instances} rowKey={(i) => i.id} empty="No running instances." /></Card>
      <Processes {...props} />
      <Graphs {...props} since="1h" metrics={detail.addresses.length ? ["requests_rate", "cpu", "memory"] : ["cpu", "memory"]} />
      <ServiceDatabases {...props} />
      <Details {...props} />
      {isScaling && <EditReplicas at={at} spec={spec} current={detail.service.replicas} onClose={() => { setScaling(false); }} />}
    </>
  );
}
