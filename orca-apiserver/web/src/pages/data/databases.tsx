/** Databases. Of PostgreSQL with members, everybody sees what orca knows; lag and archive come from a command in a member, as for `orcactl db status`. */
import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import { errorText } from "../../api/client.js";
import { may } from "../../api/session.js";
import type { Schema, ServiceSpec } from "../../api/types.js";
import { ActionButton } from "../../ui/action.js";
import { address } from "../../ui/address.js";
import { Badge } from "../../ui/badge.js";
import { count, size, Time } from "../../ui/format.js";
import { Icon } from "../../ui/icon.js";
import { Card, Empty, Facts, PageHeader } from "../../ui/layout.js";
import { ErrorNotice, Notice } from "../../ui/notice.js";
import { Table, type Column } from "../../ui/table.js";
import { Loaded, useLive } from "../../ui/use_live.js";
import { AttachButton } from "./attach.js";
import { engineOf, hasMembers, type Service } from "./engines.js";
import { runCommand } from "./run_command.js";
import { UpgradeButton } from "./upgrade.js";

type Member = NonNullable<Service["members"]>[number];

/** What `orca-postgres status` prints. */
interface Report {
  readonly members: readonly { readonly name: string; readonly role: string | null; readonly lag_bytes: number | null; readonly ready: boolean; readonly problem: string }[];
  readonly archive: { readonly problem: string; readonly backups: readonly { readonly ended: string }[] } | null;
}

function LastBackup({ service: { backup } }: { readonly service: Service }): VNode {
  const error = backup?.error || backup?.proof_error;
  return <div>{backup?.last ? <Time of={backup.last} /> : <span class="warning-text">none</span>}{error && <div class="remark bad-text">{error}</div>}</div>;
}

interface Asked {
  readonly report?: Report;
  readonly time?: string;
  readonly error?: string;
}

/** Asks once, and again when `occasion` changes: each time is an entry of the audit log. */
function useReport({ project, name }: Service, instance: string | undefined, occasion: string): Asked {
  const [asked, setAsked] = useState<Asked>({});
  useEffect(() => {
    let isCurrent = true;
    const take = (next: Asked): void => { if (isCurrent) setAsked(next); };
    take({});
    if (instance && may("deployer")) {
      runCommand(project, name, instance, ["orca-postgres", "status"]).then((text) => {
        const report = JSON.parse(text) as Report;
        if (!Array.isArray(report.members) || (report.archive && !Array.isArray(report.archive.backups))) throw new Error("The response contains no member list.");
        take({ report, time: new Date().toISOString() });
      }).catch((error: unknown) => { take({ error: errorText(error) }); });
    }
    return () => { isCurrent = false; };
  }, [project, name, instance, occasion]);
  return asked;
}

function Replicated({ detail }: { readonly detail: Schema<"ServiceDetail"> }): VNode {
  const { service } = detail;
  const { project, name, members = [] } = service;
  const spec: ServiceSpec = detail.spec ?? {};
  const running = detail.instances.filter(({ state }) => state === "running");
  const primary = running.find((one) => (spec.roles?.length ? one.roles.includes(name) : one.ready));
  const [round, setRound] = useState(0);
  const { report, time, error } = useReport(service, (primary ?? running.find(({ ready }) => ready) ?? running[0])?.id, `${round} ${members.map(({ ready }) => ready).join()}`);
  const reportOf = (member: Member): Report["members"][number] | undefined => report?.members.find((one) => one.name === member.name);
  const roleOf = (member: Member): string => (member.member === primary?.member ? "primary" : reportOf(member)?.role ?? (member.ready ? "replica" : "–"));
  const checks = detail.instances.flatMap((one) => one.failed_checks ?? []);
  const archiveProblem = checks.find((check) => check.name === "archive")?.reason ?? report?.archive?.problem;
  const archived = report?.archive?.backups;
  const columns: Column<Member>[] = [
    { title: "Member", cell: (m) => <strong>{m.name}</strong> },
    { title: "Role", cell: roleOf },
    { title: "State", cell: (m) => <div>{m.ready ? <Badge state="ready" /> : <Badge tone={service.stopped ? "neutral" : "bad"}>{m.state === "running" ? "not ready" : m.state}</Badge>}{reportOf(m)?.ready === false && <div class="remark bad-text">{reportOf(m)?.problem}</div>}</div> },
    { title: "Node", cell: (m) => (m.node ? <a href={address("node", m.node)}>{m.node}</a> : "–") },
    ...may("deployer") ? [{ title: "Lag", numeric: true, cell: (m: Member) => size(reportOf(m)?.lag_bytes ?? null) }] : [],
    { title: "", cell: (m) => primary && m.ready && m.member !== primary.member && (
      <ActionButton role="deployer" class="small" label={`Make primary: ${m.name}`} run={() => runCommand(project, name, primary.id, ["orca-postgres", "switchover", m.name])} done={`${project}/${name} has switched over.`}
        question={{ title: `Make ${m.name} the primary of ${project}/${name}?`, text: "Writes pause for a few seconds, and clients must reconnect. No committed data is lost.", button: "Switch over" }}>Make primary</ActionButton>
    ) },
  ];
  const refresh = may("deployer") && running.length > 0 && <button type="button" class="small quiet" onClick={() => { setRound(round + 1); }}>Refresh</button>;
  return (
    <Card title={<span class="row"><a class="name" href={address("service", project, name)}>{project}/{name}</a><Badge state={service.status} /></span>}
      description={<>PostgreSQL with {count(members.length, "member")}{time && <>; lag and archive as of <Time of={time} /></>}</>} actions={<>{refresh}<AttachButton project={project} database={name} /></>} flush>
      {!primary && !service.stopped && <Notice tone="bad">The database has no primary and cannot accept writes.</Notice>}
      {archiveProblem && <Notice tone="bad" title="Archiving is failing">{archiveProblem}</Notice>}
      {error && <Notice tone="warning" title="Replication lag and archive status are unavailable">{error}</Notice>}
      <Table label={`Members of ${project}/${name}`} columns={columns} rows={members} rowKey={(m) => m.member} empty="No members." />
      <div class="card-foot">
        <Facts of={{
          Archive: !spec.backup?.command ? "none" : archived ? count(archived.length, "backup") : "configured",
          "Earliest recovery point": archived?.[0] && <Time of={archived[0].ended} />, "Last backup": <LastBackup service={service} />,
        }} />
      </div>
    </Card>
  );
}

/** A service with members of another program is one row. */
function WithMembers({ service: { project, name } }: { readonly service: Service }): VNode | null {
  const live = useLive("/services/{name}", { name, project });
  const spec: ServiceSpec | undefined = live.data?.spec ?? undefined;
  if (!live.data) return <ErrorNotice error={live.error} onRetry={live.reload} />;
  return spec?.env && "POSTGRES_MEMBERS" in spec.env && hasMembers(live.data.service) ? <Replicated detail={live.data} /> : <Plain services={[live.data.service]} />;
}

function Plain({ services }: { readonly services: readonly Service[] }): VNode {
  const columns: Column<Service>[] = [
    { title: "Database", cell: (s) => <a class="name" href={address("service", s.project, s.name)}>{s.project}/{s.name}</a> },
    { title: "State", cell: (s) => <div><Badge state={s.status} />{s.last_error && <div class="remark bad-text">{s.last_error}</div>}</div> },
    { title: "Engine", cell: (s) => engineOf(s) ?? <span class="clipped">{s.image}</span> },
    { title: "Node", minor: true, cell: (s) => s.nodes.join(", ") },
    { title: "Memory", numeric: true, minor: true, cell: (s) => size(s.memory) },
    { title: "Last backup", cell: (s) => <LastBackup service={s} /> },
    { title: "", cell: (s) => <span class="row">{engineOf(s) && <AttachButton project={s.project} database={s.name} />}{engineOf(s)?.startsWith("PostgreSQL") && <UpgradeButton project={s.project} name={s.name} />}</span> },
  ];
  return <Table label="Databases" columns={columns} rows={services} rowKey={(s) => `${s.project}/${s.name}`} empty={null} />;
}

export function Databases(): VNode {
  const live = useLive("/status", {});
  const replicated = live.data?.services.filter(hasMembers) ?? [];
  const single = live.data?.services.filter((service) => !hasMembers(service) && engineOf(service)) ?? [];
  const isEmpty = !replicated.length && !single.length;
  const create = may("deployer") && <a class="button primary" href={address("new", "database")}><Icon name="plus" />New database</a>;
  return (
    <>
      <PageHeader title="Databases" description="Databases and other stateful services.">{!isEmpty && create}</PageHeader>
      <Loaded of={live}>{() => (isEmpty ? (
        <Empty icon="database" title="No databases yet" action={create}>PostgreSQL, MySQL, MariaDB, MongoDB or Redis, each with its own volume and password.</Empty>
      ) : (
        <>
          {replicated.map((service) => <WithMembers key={`${service.project}/${service.name}`} service={service} />)}
          <Plain services={single} />
        </>
      ))}</Loaded>
    </>
  );
}
