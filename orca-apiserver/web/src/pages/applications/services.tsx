/** All services, with a filter. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { PageProps } from "../../ui/address.js";
import { Choice, Filter, matches } from "../../ui/form.js";
import { count } from "../../ui/format.js";
import { Empty, PageHeader } from "../../ui/layout.js";
import { Loaded, useLive } from "../../ui/use_live.js";
import { DeletedServices } from "./deleted_services.js";
import { idOf, NewApplication, ServiceTable, trouble, type ServiceSummary } from "./service_table.js";

const KINDS = {
  All: () => true,
  Problems: (s: ServiceSummary) => trouble(s) > 0 || Boolean(s.failed_build),
  Stopped: (s: ServiceSummary) => s.status === "stopped" || s.status === "paused",
} as const;

function FilteredServices({ services }: { readonly services: readonly ServiceSummary[] }): VNode {
  const [filter, setFilter] = useState("");
  const [kind, setKind] = useState<keyof typeof KINDS>("All");
  const shown = services.filter((s) => KINDS[kind](s) && matches(filter, idOf(s), s.status, s.image, s.commit ?? "", ...s.urls, ...s.nodes));
  return (
    <>
      <div class="row">
        <Filter label="Filter services" value={filter} onChange={setFilter} />
        <Choice label="Service status" value={kind} onChange={setKind} options={["All", "Problems", "Stopped"]} />
        <span class="dim total" role="status">{shown.length < services.length && `${shown.length} of `}{count(services.length, "service")}</span>
      </div>
      <ServiceTable services={shown} empty="No service matches." />
    </>
  );
}

export function Services({ query }: PageProps): VNode {
  const project = query.get("project") ?? undefined;
  const status = useLive("/status", { project });
  return (
    <>
      <PageHeader title={project ? `Services in ${project}` : "Services"}>{Boolean(status.data?.services.length) && <NewApplication project={project} />}</PageHeader>
      <Loaded of={status}>
        {({ services }) => (services.length ? <FilteredServices services={services} /> : (
          <Empty icon="box" title="No services yet" action={<NewApplication project={project} />}>A service is a container that orca keeps running. Create one from a git repository, an image, a Compose file or a template.</Empty>
        ))}
      </Loaded>
      <DeletedServices project={project} />
    </>
  );
}
