/** The review and first deploy of a repository that is deployed as a whole. */
import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { Texts } from "../../editor/draft.js";
import { Faults } from "../../editor/faults.js";
import { makePlan, type Planned } from "../../editor/plan.js";
import { Files } from "../../editor/plan_view.js";
import { isSuccess, RolloutView } from "../../editor/rollout_view.js";
import { Badge } from "../../ui/badge.js";
import { Facts } from "../../ui/layout.js";
import { Words } from "../../ui/links.js";
import { Notice } from "../../ui/notice.js";
import { SetSecretLink } from "../../ui/remedy.js";
import { Table, type Column } from "../../ui/table.js";
import { useUnsavedWarning } from "../../ui/unsaved.js";
import { useLive } from "../../ui/use_live.js";
import { AWAITS_SECRETS, connect, createDatabases } from "./connect.js";
import { formMessages, type Contents, type Process, type Settings } from "./connection.js";
import type { ReviewControls } from "./flow.js";
import type { NewDatabases } from "./new_databases.js";
import { useDeploy } from "./use_deploy.js";

interface ConnectReviewProps extends ReviewControls {
  readonly settings: Settings;
  readonly contents: Contents;
  /** The new ones are declared in `draft`. */
  readonly databases: NewDatabases["services"];
}

interface Row {
  readonly name: string;
  readonly replaces: boolean;
  readonly source: string;
  readonly details: string;
}

const COLUMNS: readonly Column<Row>[] = [
  { title: "Service", cell: (row) => <span class="row"><strong>{row.name}</strong>{row.replaces && <Badge tone="warning">replaces</Badge>}</span> },
  { title: "Image", cell: (row) => row.source },
  { title: "Details", cell: (row) => row.details },
];

function sourceOf({ inherit, build, image }: Process): string {
  if (inherit) return `Same as ${inherit}`;
  if (build === null) return image ?? "";
  return `Built from ${build === "." || !build ? "the repository" : build}`;
}

function rowOf(process: Process): Row {
  const { name, replaces, job, domains, port, release } = process;
  return { name, replaces, source: sourceOf(process), details: [job && "job", ...domains, port && `port ${port}`, release && "release command"].filter(Boolean).join(", ") };
}

interface SummaryProps {
  readonly project: string;
  readonly settings: Settings;
  readonly contents: Contents;
  readonly databases?: NewDatabases["services"];
  /** The secrets of the new databases. */
  readonly initialSecrets?: Texts;
}

/** The warnings come first: the notes list what a replacement removes. */
export function ContentsSummary({ project, settings, contents, databases = [], initialSecrets }: SummaryProps): VNode {
  const secrets = Object.keys({ ...initialSecrets, ...settings.secrets });
  const missing = contents.missing_secrets.filter((name) => !secrets.includes(name));
  const replaced = contents.services.filter(({ replaces }) => replaces).map(({ name }) => `${project}/${name}`);
  const databaseRows = databases.map(({ name, title, variable, exists }) => ({ name, replaces: false, source: title, details: `${exists ? "existing" : "new"} database, sets ${variable}` }));
  return (
    <>
      {replaced.length > 0 && <Notice tone="warning" title="Existing services will be replaced">The file's settings replace those of {replaced.join(", ")}. To keep them, go back.</Notice>}
      {formMessages(contents.notes).map((note) => <Notice key={note} tone="warning"><Words text={note} /></Notice>)}
      {missing.length > 0 && <Notice tone="warning" title="Secrets are missing">The deploy will wait for {missing.join(", ")}. Go back to enter the values.</Notice>}
      <Facts of={{
        Project: project, Repository: settings.repo, Branch: contents.branch, File: [settings.directory, contents.file].filter(Boolean).join("/"),
        Commit: <><code>{contents.commit.slice(0, 10)}</code> {contents.subject}</>, Variables: Object.keys(settings.variables ?? {}).join(", "), Secrets: secrets.join(", "),
      }} />
      <Table label="Services" columns={COLUMNS} rows={[...contents.services.map(rowOf), ...databaseRows]} rowKey={(row) => row.name} empty="" />
      <p class="dim">Anyone who can push to {contents.branch} can deploy to this project.</p>
    </>
  );
}

function AwaitedSecrets({ project }: { readonly project: string }): VNode {
  const missing = useLive("/projects/{name}/repository", { name: project }).data?.missing_secrets ?? [];
  return <div class="row">{missing.map((name) => <SetSecretLink key={name} name={name} project={project} />)}</div>;
}

export function ConnectReview({ draft, onlyNew, settings, contents, databases, onCancel, onBegin, onEnd }: ConnectReviewProps): VNode {
  const [plan, setPlan] = useState<{ readonly planned?: Planned; readonly error?: unknown }>({});
  const { rollout, failure, start } = useDeploy();
  const isRunning = rollout !== undefined && !rollout.result && failure === undefined;
  useUnsavedWarning(isRunning && !rollout.isStored, "The repository is not connected yet. If you leave now, the application is not deployed.");
  useEffect(() => {
    if (draft.text) makePlan(draft, onlyNew).then((planned) => { setPlan({ planned }); }, (error: unknown) => { setPlan({ error }); });
  }, [draft, onlyNew]);

  const { planned, error } = plan;
  const replaces = contents.services.some((one) => one.replaces);
  const deploy = (): void => {
    let hasDatabases = false;
    const services = [...contents.services, ...databases].map(({ name }) => `${draft.project}/${name}`);
    onBegin(true);
    start(async (run) => {
      const created = planned?.plan.changes.length ? await createDatabases(run, planned) : undefined;
      hasDatabases = created !== undefined;
      if (created?.ok === false) return created;

      const own = await connect(run, draft.project, settings, { only_new: onlyNew, confirm: replaces ? contents.commit : undefined });
      return { ok: own.ok, services: [...(created?.services ?? []), ...own.services], notes: [...(created?.notes ?? []), ...own.notes] };
    }, (last) => { onEnd({ ok: isSuccess(last), isStored: hasDatabases || (last.isStored ?? false), isCommitted: false, services }); });
  };

  if (rollout) return <><RolloutView rollout={rollout} error={failure} actions={null} />{isRunning && rollout.step === AWAITS_SECRETS && <AwaitedSecrets project={draft.project} />}</>;
  const mayStart = !draft.text || (planned !== undefined && planned.way !== "none");
  return (
    <div class="stack review">
      <ContentsSummary project={draft.project} settings={settings} contents={contents} databases={databases} initialSecrets={draft.initialSecrets} />
      {draft.text && <details><summary>Database configuration</summary><Files draft={draft} /></details>}
      {planned && planned.way !== "deploy" && <Notice title="Databases"><Words text={planned.reason} /></Notice>}
      {error !== undefined && <Faults error={error} draft={draft} />}
      <div class="row form-buttons">
        <button type="button" onClick={onCancel}>Back</button>
        <button type="button" class={replaces ? "primary danger" : "primary"} disabled={!mayStart} onClick={deploy}>{replaces ? "Replace and deploy" : "Deploy"}</button>
      </div>
    </div>
  );
}
