/** One project: its map, services, jobs and changes. */
import type { VNode } from "preact";
import { send } from "../../api/client.js";
import { may } from "../../api/session.js";
import type { Schema } from "../../api/types.js";
import { ActionButton } from "../../ui/action.js";
import { address, navigate, type PageProps } from "../../ui/address.js";
import { Card, Empty, PageHeader } from "../../ui/layout.js";
import { Loaded, ON_EVENTS, useLive } from "../../ui/use_live.js";
import { PreviewDataCard } from "../cluster/preview_data.js";
import { RepositoryCard } from "../create/repository_card.js";
import { JobTable } from "./jobs.js";
import { ProjectMap } from "./project_map.js";
import { ProjectBadge } from "./projects.js";
import { RecentChanges } from "./recent_changes.js";
import { NewApplication, ServiceTable } from "./service_table.js";

function Removal({ name, status }: { readonly name: string; readonly status: Schema<"Status"> }): VNode {
  const names = [...status.services, ...status.jobs].map((one) => one.name).join(", ");
  const isConnected = useLive("/repositories", {}).data?.repositories.some(({ project }) => project === name);
  const remove = async (): Promise<void> => {
    await send("DELETE", "/projects/{name}", { name, purge: true });
    navigate(address("projects"));
  };
  return (
    <Card title="Stop or delete" description="Volumes, backups and secrets are kept in both cases.">
      <div class="row">
        <ActionButton role="deployer" run={() => send("DELETE", "/projects/{name}", { name })} done={`Stopping ${name}.`}
          question={{ title: `Stop everything in ${name}?`, text: `The following will stop, and their domains will be unavailable: ${names}.`, button: "Stop all", danger: true }}>Stop all</ActionButton>
        <ActionButton role="deployer" class="danger" icon="trash" run={remove} done={`${name} deleted.`}
          question={{ title: `Delete project ${name}?`, text: `The following will be deleted, including their containers and revisions: ${names}.${isConnected ? " The repository will be disconnected." : ""}`, button: "Delete", typedName: name }}>Delete project</ActionButton>
      </div>
    </Card>
  );
}

export function Project({ parts: [project = ""] }: PageProps): VNode {
  const status = useLive("/status", { project });
  const volumes = useLive("/volumes", { project }, ON_EVENTS);
  const exists = status.data !== undefined && status.data.services.length + status.data.jobs.length > 0;
  return (
    <>
      <PageHeader title={project} crumbs={[{ title: "Projects", href: address("projects") }]} badge={exists && <ProjectBadge members={status.data} />}>
        {exists && <NewApplication project={project} />}
      </PageHeader>
      <RepositoryCard project={project} />
      <Loaded of={status}>
        {(data) => (exists ? (
          <>
            <Loaded of={volumes}>{(list) => <ProjectMap status={data} volumes={list.volumes} />}</Loaded>
            {data.services.length > 0 && <Card title="Services" flush><ServiceTable services={data.services} empty="" /></Card>}
            {data.jobs.length > 0 && <Card title="Jobs" flush><JobTable jobs={data.jobs} empty="" /></Card>}
            <div class="columns">
              <RecentChanges project={project} />
              <div class="stack"><PreviewDataCard project={project} />{may("deployer") && <Removal name={project} status={data} />}</div>
            </div>
          </>
        ) : <Empty icon="folder" title={`${project} has no services`} action={<NewApplication project={project} />}>Deploy a service or job to create this project.</Empty>)}
      </Loaded>
    </>
  );
}
