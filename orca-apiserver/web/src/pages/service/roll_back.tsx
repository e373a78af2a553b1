/** The Roll back button, and the plan that it shows first. */
import type { VNode } from "preact";
import { get, send } from "../../api/client.js";
import type { ServiceSpec } from "../../api/types.js";
import { ActionButton, confirm, notify, warn } from "../../ui/action.js";
import { serviceAddress } from "../../ui/address.js";
import { Diff } from "../../ui/code.js";
import { Notice } from "../../ui/notice.js";
import { ON_EVENTS, useLive } from "../../ui/use_live.js";
import { databaseOf, isDatabase } from "../data/engines.js";
import { childrenOf } from "./dependents.js";
import { mountOf } from "./setting_forms.js";
import type { TabProps } from "./tab.js";

function unmountedVolumes(from: ServiceSpec, to: ServiceSpec): readonly string[] {
  const kept = (to.volumes ?? []).map(mountOf);
  const lost = (from.volumes ?? []).map(mountOf).filter(({ source, target }) => !kept.some((one) => one.source === source && one.target === target));
  return lost.map(({ source, target }) => `The volume ${source} will be unmounted from ${target}. It keeps its data, but new files there are not saved to it.`);
}

function changedDatabases(from: ServiceSpec, to: ServiceSpec, databases: readonly string[]): readonly string[] {
  return Object.entries(from.env ?? {}).flatMap(([variable, value = ""]) => {
    const next = to.env?.[variable];
    const before = databaseOf(variable, value, databases);
    if (!before || next === value) return [];
    if (next === undefined) return [`${variable} will be removed. It points to the database ${before}.`];

    const after = databaseOf(variable, next, databases);
    return [after === before ? `${variable} will change. It points to the database ${before}.` : `${variable} will point to ${after ?? "another database"} instead of ${before}.`];
  });
}

/** After an automatic rollback, the current revision is not the one that runs. */
function runningRevision({ service, revisions, rollout }: TabProps["detail"]): number {
  if (rollout?.state === "rolled_back" && rollout.stable_revision) return rollout.stable_revision;
  return revisions.find(({ current }) => current)?.number ?? service.revision;
}

async function planOf(at: TabProps["at"], to: number): Promise<VNode> {
  const from = runningRevision(await get("/services/{name}", at));
  const [target, running, status] = await Promise.all([
    get("/services/{name}/history", { ...at, revision: to, compare: from }), get("/services/{name}/history", { ...at, revision: from }), get("/status", { project: at.project }),
  ]);

  const [before, after]: readonly [ServiceSpec, ServiceSpec] = [running.revision?.spec ?? {}, target.revision?.spec ?? {}];
  const warnings = [...unmountedVolumes(before, after), ...changedDatabases(before, after, status.services.filter(isDatabase).map(({ name }) => name))];
  const children = childrenOf(status, at.name);
  const diff = target.revision?.diff.replace(/^--- .*\n\+\+\+ .*\n/, "");
  return (
    <div class="stack">
      {warnings.map((text) => <Notice key={text} tone="warning">{text}</Notice>)}
      <p>This restores the revision's image and settings. Volume data and the service file are not changed.</p>
      {children.length > 0 && <p>These processes roll back too: {children.join(", ")}.</p>}
      {diff ? <><strong>Changes from revision {from}</strong><Diff text={diff} /></> : <p class="dim">The configuration is the same as the one that is running.</p>}
    </div>
  );
}

/** A process can return only to a revision with its parent's current image and environment. Those created since the parent last changed have both. */
function useMayRollBack({ at, spec, detail }: TabProps, to: number): boolean | undefined {
  const parent = useLive("/services/{name}", spec.inherit ? { project: at.project, name: spec.inherit } : null, ON_EVENTS).data;
  if (!spec.inherit) return true;
  if (!parent) return undefined;

  const [newest] = parent.revisions.toSorted((a, b) => b.number - a.number);
  const created = detail.revisions.find(({ number }) => number === to)?.created;
  return newest !== undefined && newest.current && newest.stable && Date.parse(created ?? "") >= Date.parse(newest.created ?? "");
}

export function RollBack(props: TabProps & { readonly to: number }): VNode | null {
  const { id, at, spec: { inherit = "" }, to } = props;
  const mayRollBack = useMayRollBack(props, to);
  if (mayRollBack === undefined) return null;
  if (!mayRollBack) return <a href={serviceAddress(`${at.project}/${inherit}`, "deployments")}>Rolls back with {inherit}</a>;

  const rollBack = async (): Promise<void> => {
    const { note } = await send("POST", "/services/{name}/rollback", { ...at, to });
    const text = `Rolling back ${id} to revision ${to}`;
    if (note) warn(`${text}: ${note}`);
    else notify(`${text}.`);
  };
  const ask = async (): Promise<void> => { confirm({ title: `Roll back ${id} to revision ${to}?`, text: await planOf(at, to), button: "Roll back", wide: true }, rollBack); };
  return <ActionButton role="deployer" class="small" icon="undo" label={`Roll back to revision ${to}`} run={ask}>Roll back</ActionButton>;
}
