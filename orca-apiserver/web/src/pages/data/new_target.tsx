/** Adds a target of backups to cluster.toml: the form, its plan, the deploy or commit, and then the recovery key. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { stringify } from "smol-toml";
import { get, send } from "../../api/client.js";
import type { Schema, Sparse } from "../../api/types.js";
import { CodeBlock, Diff } from "../../ui/code.js";
import { Dialog } from "../../ui/dialog.js";
import { Choice, Form, TextField } from "../../ui/form.js";
import { ErrorNotice, Notice } from "../../ui/notice.js";
import { Loaded, ONCE, useLive } from "../../ui/use_live.js";
import { RecoveryKey } from "./recovery_key.js";

export type Target = Sparse<Schema<"BackupTarget">>;
export type Section = Sparse<Schema<"BackupSettings">["backup"]>;

interface Planned {
  readonly target: Target;
  readonly secrets: Readonly<Record<string, string>>;
  /** [backup] as the plan has found it. */
  readonly before: Section;
  readonly plan: Sparse<Schema<"Plan">>;
  readonly repo: string | null;
}

export function targetName({ type, path = "", endpoint = "", bucket = "" }: Target): string {
  return type === "s3" ? `${endpoint}/${bucket}` : path;
}

function linesOf(target: Target): string {
  return `[[backup.targets]]\n${stringify(target).trim()}\n`;
}

/** A section replaces the deployed one, so it is sent whole; the other sections stay. */
function deploy(before: Section, target: Target, dryRun: boolean): Promise<Schema<"Plan">> {
  const backup = { ...before, targets: [...before.targets ?? [], target] };
  return send("POST", "/deploy", dryRun ? { dry_run: true } : {}, { services: [], cluster: { backup } });
}

/** Names that no secret has: another target may need those. */
function secretNames(taken: readonly string[]): readonly [string, string] {
  for (let n = 1; ; n++) {
    const suffix = n > 1 ? `_${n}` : "";
    const names = [`S3_ACCESS_KEY${suffix}`, `S3_SECRET_KEY${suffix}`] as const;
    if (!names.some((name) => taken.includes(name))) return names;
  }
}

function TargetForm({ taken, onPlan, onClose }: { readonly taken: readonly string[]; readonly onPlan: (planned: Planned) => void; readonly onClose: () => void }): VNode {
  const [type, setType] = useState<"local" | "s3">("local");
  const [values, setValues] = useState({ path: "", endpoint: "", bucket: "", region: "", access: "", secret: "" });
  const field = (name: keyof typeof values): { name: string; value: string; onChange: (value: string) => void } => (
    { name, value: values[name], onChange: (value) => { setValues((old) => ({ ...old, [name]: value })); } });
  const [accessName, secretName] = secretNames(taken);
  const target: Target = type === "local" ? { type, path: values.path.trim().replace(/(.)\/+$/, "$1") } : {
    type, endpoint: values.endpoint.trim().replace(/\/+$/, ""), bucket: values.bucket.trim(), ...(values.region.trim() ? { region: values.region.trim() } : {}),
    access_key: `\${secrets.${accessName}}`, secret_key: `\${secrets.${secretName}}`,
  };
  const plan = async (): Promise<void> => {
    const [settings, git] = await Promise.all([get("/backup-settings", {}), get("/git", {})]);
    const before: Section = settings.backup;
    if (before.targets?.some((one) => targetName(one) === targetName(target))) throw new Error(`${targetName(target)} is already a backup target.`);
    const secrets: Record<string, string> = type === "s3" ? { [accessName]: values.access.trim(), [secretName]: values.secret.trim() } : {};
    onPlan({ target, secrets, before, repo: git.repo, plan: await deploy(before, target, true) });
  };
  return (
    <Form submit="Review" onSubmit={plan} onCancel={onClose}>
      <div><Choice label="Target type" value={type} onChange={setType} options={[["local", "Directory"], ["s3", "S3 bucket"]]} /></div>
      {type === "local" ? (
        <TextField label="Directory" required placeholder="/mnt/backups" {...field("path")} hint="Used on every node that has volumes. Mount remote storage here, or a disk failure can destroy both a volume and its backups." />
      ) : (
        <div class="columns">
          <TextField label="Endpoint" required placeholder="https://s3.example.com" {...field("endpoint")} />
          <TextField label="Bucket" required placeholder="my-backups" {...field("bucket")} />
          <TextField label="Access key" required {...field("access")} hint={`Stored as the cluster secret ${accessName}.`} />
          <TextField label="Secret key" type="password" required {...field("secret")} hint={`Stored as ${secretName}.`} />
          <TextField label="Region" {...field("region")} hint="Required by some providers." />
        </div>
      )}
      <CodeBlock title="cluster.toml" text={linesOf(target)} />
    </Form>
  );
}

interface ReviewProps {
  readonly planned: Planned;
  readonly onBack: () => void;
  readonly onClose: () => void;
  /** It gets the commit, or "" after a deploy. */
  readonly onDone: (commit: string) => void;
}

function Review({ planned: { target, secrets, before, plan, repo }, onBack, onClose, onDone }: ReviewProps): VNode {
  const names = Object.keys(secrets);
  const warnings = plan.warnings?.filter((text) => !names.some((name) => text.includes(`secret ${name} `))) ?? [];
  const apply = async (): Promise<void> => {
    if (JSON.stringify((await get("/backup-settings", {})).backup) !== JSON.stringify(before)) throw new Error("[backup] has changed during your review. Select Edit target, then review the plan again.");
    if (names.length) await send("POST", "/secrets", { cluster: true }, { secrets });
    if (repo) {
      onDone((await send("POST", "/git/backup-targets", {}, target)).commit);
    } else {
      await deploy(before, target, false);
      onDone("");
    }
  };
  return (
    <Form submit={repo ? "Commit" : "Deploy"} onSubmit={apply} onCancel={onClose}>
      <div class="row spread"><strong>Plan</strong><button type="button" class="small" onClick={onBack}>Edit target</button></div>
      <Diff text={plan.cluster_diff ?? ""} />
      {warnings.map((text) => <Notice key={text} tone="warning">{text}</Notice>)}
      <p>
        {names.length > 0 && `The secrets ${names.join(" and ")} will be created. `}
        {repo ? <>These lines will be committed to <code>cluster.toml</code> in {repo} and deployed.</> : "Other settings are not affected."}
      </p>
    </Form>
  );
}

function Result({ target, commit, onClose }: { readonly target: Target; readonly commit: string; readonly onClose: () => void }): VNode {
  const settings = useLive("/backup-settings", {});
  const git = useLive("/git", commit ? {} : null).data;
  const [hadKey, setHadKey] = useState<boolean>();
  const section: Section | undefined = settings.data?.backup;
  if (!settings.data || !section?.targets?.some((one) => targetName(one) === targetName(target))) {
    const failure = git?.fetch_error || (git?.commit === commit && (git.result === "failed" || git.result === "held") && git.message);
    if (failure) return <Notice tone="bad" alert title={`Commit ${commit.slice(0, 7)} is not deployed`}>{failure}</Notice>;
    return settings.error ? <ErrorNotice error={settings.error} /> : <Notice tone="busy">{commit ? `Commit ${commit.slice(0, 7)} is being deployed.` : "The target is being deployed."}</Notice>;
  }
  if (hadKey === undefined) setHadKey(settings.data.has_key);
  return (
    <>
      <Notice tone="good" title={`Added backup target ${targetName(target)}`}>
        Run a backup to test the target. <code>restic</code> must be installed on the nodes.
        {!commit && <> If your own <code>cluster.toml</code> has a <code>[backup]</code> section, add these lines, or the next deploy will remove the target:<CodeBlock title="cluster.toml" text={linesOf(target)} /></>}
      </Notice>
      {hadKey ?? settings.data.has_key ? <Form submit="Done" onSubmit={() => { onClose(); return undefined; }} /> : <RecoveryKey replaces={false} onClose={onClose} />}
    </>
  );
}

export function NewTargetDialog({ onClose }: { readonly onClose: () => void }): VNode {
  const secrets = useLive("/secrets", {}, ONCE);
  const [planned, setPlanned] = useState<Planned>();
  const [commit, setCommit] = useState<string>();
  return (
    <Dialog title="Add a backup target" wide onClose={onClose}>
      <div hidden={planned !== undefined}>
        <Loaded of={secrets}>{(data) => <TargetForm taken={data.secrets.map(({ name }) => name)} onPlan={setPlanned} onClose={onClose} />}</Loaded>
      </div>
      {planned && (commit === undefined ? <Review planned={planned} onBack={() => { setPlanned(undefined); }} onClose={onClose} onDone={setCommit} /> : <Result target={planned.target} commit={commit} onClose={onClose} />)}
    </Dialog>
  );
}
