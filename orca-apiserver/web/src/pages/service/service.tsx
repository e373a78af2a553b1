/** One service: its header and its tabs. */
import type { ComponentType, VNode } from "preact";
import { send } from "../../api/client.js";
import { may } from "../../api/session.js";
import type { Role } from "../../api/types.js";
import { ActionButton } from "../../ui/action.js";
import { address, serviceAddress, type PageProps } from "../../ui/address.js";
import { Badge, shownState } from "../../ui/badge.js";
import { readyCount } from "../../ui/format.js";
import { Icon } from "../../ui/icon.js";
import { Empty, PageHeader, Tabs } from "../../ui/layout.js";
import { SiteLink } from "../../ui/links.js";
import { Loaded, useLive } from "../../ui/use_live.js";
import { ServiceData } from "../data/service_data.js";
import { DeploymentsTab } from "./deployments.js";
import { DomainsTab } from "./domains.js";
import { GraphsTab } from "./graphs.js";
import { LogsTab } from "./logs.js";
import { OverviewTab } from "./overview.js";
import { Settings } from "./settings.js";
import { Console, ShellTab } from "./shell.js";
import type { TabProps } from "./tab.js";
import { VariablesTab } from "./variables.js";

const LINKS_MAX = 2;
const TABS: readonly { readonly name: string; readonly title: string; readonly Content: ComponentType<TabProps>; readonly role?: Role }[] = [
  { name: "", title: "Overview", Content: OverviewTab },
  { name: "deployments", title: "Deployments", Content: DeploymentsTab },
  { name: "logs", title: "Logs", Content: LogsTab },
  { name: "graphs", title: "Metrics", Content: GraphsTab },
  { name: "variables", title: "Variables", Content: VariablesTab },
  { name: "domains", title: "Domains", Content: DomainsTab },
  { name: "volumes", title: "Volumes", Content: ({ at }) => <ServiceData project={at.project} service={at.name} /> },
  { name: "settings", title: "Settings", Content: ({ at, spec, detail }) => <Settings at={at} spec={spec} replicas={detail.service.replicas} /> },
  { name: "shell", title: "Shell", Content: ShellTab, role: "deployer" },
  { name: "console", title: "Console", Content: Console, role: "deployer" },
];

function Actions({ id, at, detail: { service }, spec }: TabProps): VNode {
  const running = (
    <>
      <ActionButton role="deployer" run={() => send("POST", "/services/{name}/stop", at)} done={`Stopping ${id}.`}
        question={{ title: `Stop ${id}?`, text: "The service will be unavailable until you start it again. Volumes are kept.", button: "Stop", danger: true }}>Stop</ActionButton>
      <ActionButton role="deployer" run={() => send("POST", "/services/{name}/restart", at)} done={`Restarting ${id}.`}
        question={{ title: `Restart ${id}?`, text: "All instances will be replaced, using the service's rollout settings.", button: "Restart" }}>Restart</ActionButton>
      {spec.build?.repo ? <ActionButton role="deployer" run={() => send("POST", "/services/{name}/build", at)} done={`Building the latest commit for ${id}.`}>Build and deploy</ActionButton> : !spec.build && !spec.inherit && (
        <ActionButton role="deployer" run={() => send("POST", "/services/{name}/redeploy", at)} done={`Redeploying ${id}.`}
          question={{ title: `Redeploy ${id}?`, text: `This pulls ${service.image} again and replaces all instances.`, button: "Redeploy" }}>Redeploy</ActionButton>
      )}
    </>
  );
  return (
    <>
      {service.status === "paused" ? <ActionButton role="deployer" icon="play" run={() => send("POST", "/services/{name}/resume", at)} done={`Resuming ${id}.`}>Resume</ActionButton>
        : service.stopped ? <ActionButton role="deployer" icon="play" run={() => send("POST", "/services/{name}/start", at)} done={`Starting ${id}.`}>Start</ActionButton> : running}
      <a class="button primary" href={address("deploy", at.project, at.name)}><Icon name="edit" />Edit</a>
    </>
  );
}

export function Service({ parts: [project = "", name = "", tabName = ""], query }: PageProps): VNode {
  const id = `${project}/${name}`;
  const at = { name, project };
  const live = useLive("/services/{name}", at);
  const detail = live.data;
  const props: TabProps | undefined = detail && { id, at, detail, spec: detail.spec ?? {}, query };
  const tabs = TABS.filter((tab) => may(tab.role ?? "viewer")).map((tab) => ({ ...tab, href: tab.name ? serviceAddress(id, tab.name) : serviceAddress(id) }));
  const tab = tabs.find((one) => one.name === tabName) ?? tabs[0];
  const description = detail && (
    <div class="row summary">
      <span>{readyCount(detail.service.ready_replicas, detail.service.replicas)}</span>
      {detail.addresses.slice(0, LINKS_MAX).map((url) => <SiteLink key={url} url={url} />)}
    </div>
  );
  return (
    <>
      <PageHeader title={id} crumbs={[{ title: "Projects", href: address("projects") }, { title: project, href: address("project", project) }]}
        badge={detail && <Badge state={shownState(detail.service.status, detail.service.last_error)} />} description={description}>
        {props && may("deployer") && <Actions {...props} />}
      </PageHeader>
      {live.error?.status === 404
        ? <Empty icon="box" title="Service not found" action={<a class="button" href={address("services")}>All services</a>}>{live.error.message}</Empty>
        : <Loaded of={live}>{() => props && tab && <><Tabs label="Service" tabs={tabs} current={tab.href} /><tab.Content {...props} /></>}</Loaded>}
    </>
  );
}

/** #/shell/PROJECT/NAME opens a shell at once. */
export function ShellPage({ parts, query }: PageProps): VNode {
  return <Service parts={[...parts, "shell"]} query={new URLSearchParams({ instance: query.get("instance") ?? "" })} />;
}
