/** All backups, their targets and the recovery key. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { errorText, send } from "../../api/client.js";
import { may } from "../../api/session.js";
import { ActionButton, notify } from "../../ui/action.js";
import { Dialog } from "../../ui/dialog.js";
import { Filter, Form, matches, SelectField } from "../../ui/form.js";
import { count } from "../../ui/format.js";
import { Icon } from "../../ui/icon.js";
import { Card, Empty, Facts, PageHeader } from "../../ui/layout.js";
import { Notice } from "../../ui/notice.js";
import { Loaded, useLive } from "../../ui/use_live.js";
import { showOperation } from "../cluster/operations.js";
import { backUp, BackupTable, subjectOf } from "./backup_table.js";
import { NewTargetDialog, targetName, type Section } from "./new_target.js";
import { RecoveryKey } from "./recovery_key.js";
import { backedUpWith, isClusterAdmin } from "./volume.js";

function BackUpForm({ subjects, onClose }: { readonly subjects: readonly string[]; readonly onClose: () => void }): VNode {
  const [chosen, choose] = useState("");
  const run = async (): Promise<void> => {
    const wanted = chosen ? [chosen] : subjects;
    const refusals: string[] = [];
    for (const id of wanted) {
      const [project = "", name = ""] = id.split("/");
      await backUp(project, name).catch((error: unknown) => refusals.push(`${id}: ${errorText(error)}`));
    }
    if (refusals.length) throw new Error(`${wanted.length - refusals.length} of ${wanted.length} backups requested. ${refusals.join(". ")}`);
    notify(`${count(wanted.length, "backup")} requested.`);
    onClose();
  };
  return (
    <Form submit="Back up" onSubmit={run} onCancel={onClose} disabled={!subjects.length}>
      {subjects.length ? <SelectField label="Service" name="service" value={chosen} onChange={choose} options={[["", `All services with volumes (${subjects.length})`], ...subjects]} /> : <p>No service has a volume yet.</p>}
    </Form>
  );
}

function BackUpDialog({ onClose }: { readonly onClose: () => void }): VNode {
  const live = useLive("/volumes", {});
  return (
    <Dialog title="Back up now" onClose={onClose}>
      <Loaded of={live}>{({ volumes }) => <BackUpForm subjects={[...new Set(volumes.flatMap((v) => backedUpWith(v).map((name) => `${v.project}/${name}`)))]} onClose={onClose} />}</Loaded>
    </Dialog>
  );
}

function scheduleOf({ enabled = true, schedule = "0 0 3 * * *" }: Section): string {
  const [, minute = "", hour] = /^(?:0 )?(\d+) (\d+) \* \* \*$/.exec(schedule) ?? [];
  return !enabled ? "manual only" : hour ? `daily at ${hour}:${minute.padStart(2, "0")} UTC` : `${schedule} (UTC)`;
}

function keptOf({ retention_days: days = 14, keep_daily: daily, keep_weekly: weekly, keep_monthly: monthly }: Section): string {
  return [count(days, "day"), daily && `${daily} daily`, weekly && `${weekly} weekly`, monthly && `${monthly} monthly`].filter(Boolean).join(", ");
}

function Settings({ section, hasKey, onAdd, onKey }: { readonly section: Section; readonly hasKey: boolean; readonly onAdd: () => void; readonly onKey: () => void }): VNode {
  const actions = (
    <>
      {hasKey && <button type="button" class="small quiet" onClick={onKey}>Replace recovery key</button>}
      <button type="button" class="small" onClick={onAdd}><Icon name="plus" />Add a target</button>
    </>
  );
  return (
    <>
      {!hasKey && (
        <Notice tone="warning" title="No recovery key" actions={<button type="button" class="small" onClick={onKey}>Create key</button>}>Without a recovery key, backups cannot be decrypted if all masters are lost.</Notice>
      )}
      <Card title="Targets" actions={actions}>
        <div class="stack tight">{section.targets?.map((target) => <div key={targetName(target)}><Icon name={target.type === "s3" ? "globe" : "folder"} /> <code>{targetName(target)}</code></div>)}</div>
        <Facts of={{ Schedule: scheduleOf(section), Retention: keptOf(section), Verification: section.verify ?? "weekly" }} />
      </Card>
    </>
  );
}

export function Backups(): VNode {
  const live = useLive("/backups", {});
  const settings = useLive("/backup-settings", isClusterAdmin() && live.data?.has_targets ? {} : null).data;
  const [dialog, setDialog] = useState<"target" | "key" | "new key" | "backup">();
  const [filter, setFilter] = useState("");
  const open = (name: typeof dialog) => () => { setDialog(name); };
  const setUp = isClusterAdmin() && <button type="button" class="primary" onClick={open("target")}>Set up backups</button>;
  const why = `Add a directory or an S3 bucket to back up all volumes every night${isClusterAdmin() ? "" : ". This requires an admin with access to all projects"}.`;
  return (
    <>
      <PageHeader title="Backups" description="Encrypted backups of volumes and cluster state.">
        {Boolean(live.data?.backups.length) && <ActionButton role="admin" run={() => send("POST", "/backup-drill", {}).then(showOperation)}>Run restore drill</ActionButton>}
        {may("deployer") && live.data?.has_targets && <button type="button" class="primary" onClick={open("backup")}><Icon name="archive" />Back up now</button>}
      </PageHeader>
      {settings && <Settings section={settings.backup} hasKey={settings.has_key} onAdd={open("target")} onKey={open(settings.has_key ? "new key" : "key")} />}
      <Loaded of={live}>{({ backups, has_targets: hasTargets }) => (backups.length ? (
        <>
          {!hasTargets && <Notice tone="warning" title="No backup target" actions={setUp}>Only services with their own backup command are being backed up.</Notice>}
          <div class="row"><Filter label="Filter backups" value={filter} onChange={setFilter} /></div>
          <BackupTable named backups={backups.filter((b) => matches(filter, subjectOf(b), b.id, b.state, b.node))} empty="No backup matches the filter." />
        </>
      ) : hasTargets
        ? <Empty icon="archive" title="No backups yet">Run a backup now to test the target.</Empty>
        : <Empty icon="archive" title="Backups are not set up" action={setUp}>{why}</Empty>)}</Loaded>
      {dialog === "target" && <NewTargetDialog onClose={open(undefined)} />}
      {dialog === "backup" && <BackUpDialog onClose={open(undefined)} />}
      {(dialog === "key" || dialog === "new key") && <Dialog title="Recovery key" onClose={open(undefined)}><RecoveryKey replaces={dialog === "new key"} onClose={open(undefined)} /></Dialog>}
    </>
  );
}
