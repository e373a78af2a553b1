/* Links to the web UI's equivalent of a command that a server message recommends. */
import type { VNode } from "preact";
import { hasAllProjects, may } from "../api/session.js";
import { address, withQuery } from "./address.js";

/* Opens a new tab, so that a form or a running deploy stays on screen. Without a project, the secret is the cluster's. */
export function SetSecretLink({ name, project }: { readonly name: string; readonly project?: string }): VNode {
  return <a class="button small" href={withQuery(address("secrets"), { add: name, project })} target="_blank" rel="noreferrer">Set secret {name}</a>;
}

export function Remedy({ text }: { readonly text: string }): VNode | null {
  if (!may("admin")) return null;

  const [, name, project] = /orcactl secrets set (?!NAME )(\w+) (?:--project ([\w-]+)|--cluster)/.exec(text) ?? [];
  if (name && (project || hasAllProjects())) return <> <SetSecretLink name={name} project={project} /></>;

  if (text.includes("`orcactl backup key`") && hasAllProjects()) return <> <a class="button small" href={address("backups")}>Go to backups</a></>;

  return null;
}
