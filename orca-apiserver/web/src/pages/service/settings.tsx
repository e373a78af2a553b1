/* The common settings of a service or job, each with its form. */
import type { ComponentChildren, ComponentType, VNode } from "preact";
import { useState } from "preact/hooks";
import { may } from "../../api/session.js";
import type { Schema, Spec } from "../../api/types.js";
import type { ServiceName } from "../../editor/edit_base.js";
import { address } from "../../ui/address.js";
import { Icon } from "../../ui/icon.js";
import { Card } from "../../ui/layout.js";
import { ON_EVENTS, useLive } from "../../ui/use_live.js";
import { commandText } from "./command_line.js";
import { EditMask, EditSafety, safetyText } from "./data_forms.js";
import { accessText, AddVolume, EditAccess, EditBranch, EditCommand, EditReplicas, EditResources, EditSchedule, mountOf, RemoveVolume, type SettingProps } from "./setting_forms.js";

interface SettingsProps {
  readonly at: ServiceName;
  readonly spec: Spec;
  /* Of a service. */
  readonly replicas?: number;
}

function Setting({ title, action, children }: { readonly title: string; readonly action?: ComponentChildren; readonly children: ComponentChildren }): VNode {
  return <li class="setting"><strong>{title}</strong><div>{children}</div>{action}</li>;
}

/* The connected repository that deploys this service or job, if there is one. */
export function useOwner({ project, name }: ServiceName): Schema<"AppRepository">["settings"] | undefined {
  const repositories = useLive("/repositories", {}, ON_EVENTS).data?.repositories;
  return repositories?.find((one) => one.project === project && one.services.includes(name))?.settings;
}

export function Settings({ at, spec, replicas }: SettingsProps): VNode {
  const [Dialog, setDialog] = useState<ComponentType<SettingProps>>();
  const owner = useOwner(at);
  const button = (label: string, text: ComponentChildren, form: ComponentType<SettingProps>): ComponentChildren => (
    may("deployer") && <button type="button" class="small" aria-label={label} onClick={() => { setDialog(() => form); }}>{text}</button>
  );

  const isContainer = !spec.module;
  const mounts = (spec.volumes ?? []).map(mountOf);
  const { memory, cpu } = spec.resources ?? {};
  const defaultCommand = owner?.file === "Procfile" && spec.build?.builder === "generated" && at.name === "web" ? "The web command of the Procfile" : "The image's command";
  const description = owner && `Deployed from ${owner.repo}. Pushes keep your changes, until a commit changes the same setting.`;
  return (
    <>
      <Card title="Settings" description={description} flush>
        <ul class="items">
          {at.isJob && <Setting title="Schedule" action={button("Edit schedule", "Edit", EditSchedule)}>{spec.schedule ? <><code>{spec.schedule}</code> {spec.tz ?? "UTC"}</> : "Manual"}</Setting>}
          {isContainer && <Setting title="Command" action={button("Edit command", "Edit", EditCommand)}>{spec.command ? <code>{commandText(spec)}</code> : defaultCommand}</Setting>}
          {replicas !== undefined && (typeof spec.replicas === "string"
            ? <Setting title="Replicas">{spec.replicas}</Setting>
            : <Setting title="Replicas" action={button("Edit replicas", "Edit", (props) => <EditReplicas {...props} current={replicas} />)}>{replicas}</Setting>)}
          {isContainer && <Setting title="Resource limits" action={button("Edit resource limits", "Edit", EditResources)}>Memory: {memory ?? "no limit"}, CPU: {cpu ?? "no limit"}</Setting>}
          {Boolean(spec.domains?.length) && <Setting title="Access" action={button("Edit access", "Edit", EditAccess)}>{accessText(spec)}</Setting>}
          {isContainer && !at.isJob && (
            <>
              <Setting title="Deploy safety" action={button("Edit deploy safety", "Edit", EditSafety)}>{safetyText(spec)}</Setting>
              <Setting title="Preview masking" action={button("Edit preview masking", "Edit", EditMask)}>{spec.preview?.mask ? <code>{commandText({ command: spec.preview.mask })}</code> : "No masking command"}</Setting>
            </>
          )}
          {spec.build?.repo && <Setting title="Branch" action={button("Edit branch", "Edit", EditBranch)}><code>{spec.build.branch ?? "main"}</code> of {spec.build.repo}</Setting>}
          {owner && <Setting title="Branch"><code>{owner.branch}</code>, set for the whole project. Edit it on the <a href={address("project", at.project)}>project's page</a>.</Setting>}
        </ul>
      </Card>
      {isContainer && (
        <Card title="Volumes" flush actions={button("Add a volume", <><Icon name="plus" />Add a volume</>, AddVolume)}>
          <ul class="items">
            {mounts.map((mount) => (
              <Setting key={mount.target} title={mount.source} action={button(`Unmount ${mount.source}`, "Unmount", (props) => <RemoveVolume {...props} mount={mount} />)}><code>{mount.target}</code></Setting>
            ))}
            {!mounts.length && <li class="dim">No volumes. Files that a container writes are lost when it is replaced.</li>}
          </ul>
        </Card>
      )}
      {Dialog && <Dialog at={at} spec={spec} onClose={() => { setDialog(undefined); }} />}
    </>
  );
}
