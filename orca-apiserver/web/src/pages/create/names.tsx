/** The name, project and domain of a new application. Each follows what is typed above it, until it is edited itself. */
import type { VNode } from "preact";
import { useEffect, useId, useState } from "preact/hooks";
import { get } from "../../api/client.js";
import { session } from "../../api/session.js";
import type { Schema } from "../../api/types.js";
import { parseAddress } from "../../ui/address.js";
import { TextField } from "../../ui/form.js";
import { ONCE, useLive } from "../../ui/use_live.js";
import { baseDomain, domainFrom, firstFree, NAME_PATTERN } from "./proposals.js";

type Key = "name" | "project" | "domain";

export interface Names extends Readonly<Record<Key, string>> {
  /** The proposals need two answers of the API. */
  readonly isLoading: boolean;
  readonly typedDomain: string;
  readonly isDomainEdited: boolean;
  readonly domainHint: string;
  readonly projects: readonly string[];
  /** The project's services when the form was opened. */
  readonly services: readonly Schema<"Service">[];
  /** Whether the project has a service or job with this name. */
  readonly isTaken: (name: string) => boolean;
  readonly set: (key: Key) => (value: string) => void;
}

/** With `hasName` false, the files name the services, and a project of their own is proposed. `fixedProject` takes precedence over the field. */
export function useNames(wish: string, hasName = true, fixedProject?: string): Names {
  const [typed, setTyped] = useState<Partial<Record<Key, string>>>({});
  /* Not live: the proposals must not change when this form's own deploy takes the names. Without an answer, the plan finds those that are taken. */
  const [taken, setTaken] = useState<Pick<Schema<"Status">, "services" | "jobs">>();
  useEffect(() => { get("/status", {}).then(setTaken, () => { setTaken({ services: [], jobs: [] }); }); }, []);
  const cluster = useLive("/cluster/info", {}, ONCE);
  const all = [...(taken?.services ?? []), ...(taken?.jobs ?? [])];
  const allowed = session()?.projects ?? [];
  const projects = allowed.length ? allowed : [...new Set(all.map(({ project }) => project))];
  const given = fixedProject ?? typed.project ?? parseAddress(location.hash).query.get("project") ?? allowed[0];
  const name = typed.name ?? firstFree(wish, (one) => (given === undefined ? projects.includes(one) : hasName && all.some((other) => other.project === given && other.name === one)));
  const project = given ?? name;
  const { base, hint } = baseDomain(cluster.data?.domain ?? "", location.hostname, cluster.data?.masters[0]?.address ?? "");
  const label = firstFree(hasName ? name : typed.project ?? name, (one) => one === "orca" || (taken?.services ?? []).some(({ domain }) => domain === `${one}.${base}`));
  const typedDomain = typed.domain ?? (label && `${label}.${base}`);
  return {
    name, project, domain: domainFrom(typedDomain), typedDomain, isDomainEdited: typed.domain !== undefined, projects,
    services: taken?.services.filter((one) => one.project === project) ?? [],
    isLoading: !taken || (!cluster.data && !cluster.error),
    domainHint: domainFrom(typedDomain).endsWith(`.${base}`) ? hint : "Requires a DNS record that points to the cluster.",
    isTaken: (one) => all.some((other) => other.project === project && other.name === one),
    set: (key) => (value) => { setTyped((old) => ({ ...old, [key]: value })); },
  };
}

export function NameField({ names }: { readonly names: Names }): VNode {
  return <TextField id="name" label="Name" required pattern={NAME_PATTERN} value={names.name} onChange={names.set("name")} hint="Use lowercase letters, digits and hyphens." />;
}

export function ProjectField({ names }: { readonly names: Names }): VNode {
  const list = useId();
  const hint = names.projects.includes(names.project) ? "Services in a project can reach each other by name." : "Creates a new project. Use lowercase letters, digits and hyphens.";
  return (
    <div>
      <TextField id="project" label="Project" required pattern={NAME_PATTERN} list={list} value={names.project} onChange={names.set("project")} hint={hint} />
      <datalist id={list}>{names.projects.map((project) => <option key={project} value={project} />)}</datalist>
    </div>
  );
}

export function DomainField({ names, required }: { readonly names: Names; readonly required?: boolean }): VNode {
  const hint = names.domain || !names.project ? names.domainHint : "Without a domain, the service is reachable only within its project.";
  return <TextField id="domain" label="Domain" required={required} value={names.typedDomain} onChange={names.set("domain")} hint={hint} />;
}

export function PortField({ value, onChange, hint, required }: { readonly value: string; readonly onChange: (value: string) => void; readonly hint?: string; readonly required: boolean }): VNode {
  return <TextField id="port" label="Port" type="number" min={1} max={65535} required={required} value={value} onChange={onChange} hint={hint ?? "The port that your application listens on in the container."} />;
}
