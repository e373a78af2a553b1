/* Replaces a command that a server message recommends with the web UI's equivalent. */
import type { VNode } from "preact";
import { hasAllProjects, may } from "../api/session.js";
import { address, serviceAddress, withQuery } from "./address.js";

interface Remedy {
  /* The message without the command. */
  readonly text: string;
  readonly link?: VNode;
}

/* Opens a new tab, so that a form or a running deploy stays on screen. Without a project, the secret is the cluster's. */
export function SetSecretLink({ name, project }: { readonly name: string; readonly project?: string }): VNode {
  return <a class="button small" href={withQuery(address("secrets"), { add: name, project })} target="_blank" rel="noreferrer">Set secret {name}</a>;
}

function button(title: string, href: string): VNode {
  return <a class="button small" href={href}>{title}</a>;
}

/* Each pattern matches the advice, with the punctuation before it. A link is false if this user cannot use it. */
const ADVICE: readonly (readonly [RegExp, (groups: readonly (string | undefined)[]) => VNode | false])[] = [
  [/: (?:run |the deploy continues after )?`?orcactl secrets set (?!NAME )(\w+) (?:(?:--project|-p) ([\w-]+)|--cluster)`?(?!`|[\w-]|, then `)/,
    ([name = "", project]) => (project === undefined ? may("admin") && hasAllProjects() : may("deployer")) && <SetSecretLink name={name} project={project} />],
  [/[:;] run `orcactl backup key`(?: to create one and take the first backup)?/, () => may("admin") && hasAllProjects() && button("Go to backups", address("backups"))],
  [/; see `orcactl build ([\w-]+\/[\w-]+) --logs`(?<=\(build (\d+)[,)].*)/s, ([service, build]) => button("View build log", withQuery(address("builds"), { service, build }))],
  [/; to retry, run `orcactl build ([\w-]+\/[\w-]+)`/, ([id = ""]) => button("View deployments", serviceAddress(id, "deployments"))],
  [/ with `orcactl preview data team -p ([\w-]+)`/, ([project = ""]) => button("Go to the project", address("project", project))],
  [/: see `orcactl logs ([\w-]+\/[\w-]+)`/, ([id = ""]) => button("View logs", address("logs", ...id.split("/")))],
  [/: run `orcactl restart ([\w-]+\/[\w-]+)` to apply the new value/, ([id = ""]) => may("deployer") && button("Go to variables", serviceAddress(id, "variables"))],
];

export function remedyOf(text: string): Remedy {
  for (const [pattern, linkOf] of ADVICE) {
    const found = pattern.exec(text);
    const link = found && linkOf(found.slice(1));
    if (link) return { text: text.replace(pattern, ""), link };
  }
  return { text };
}
