/** The review and first deploy of a repository that is deployed as a whole. */
import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import { Faults } from "../../editor/faults.js";
import { makePlan, type Planned } from "../../editor/plan.js";
import { Files } from "../../editor/plan_view.js";
import { isSuccess, RolloutView } from "../../editor/rollout_view.js";
import { Badge } from "../../ui/badge.js";
import { Facts } from "../../ui/layout.js";
import { Words } from "../../ui/links.js";
import { Notice } from "../../ui/notice.js";
import { Table, type Column } from "../../ui/table.js";
import { connect, createDatabases } from "./connect.js";
import { formMessages, type Contents, type Process, type Settings } from "./connection.js";
import type { ReviewControls } from "./flow.js";
import type { NewDatabases } from "./new_databases.js";
import { useDeploy } from "./use_deploy.js";

interface ConnectReviewProps extends ReviewControls {
  readonly settings: Settings;
  readonly contents: Contents;
  /** They are declared in `draft`. */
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

function Summary({ draft, settings, contents, databases }: ConnectReviewProps): VNode {
  const secrets = Object.keys({ ...draft.initialSecrets, ...settings.secrets });
  const missing = contents.missing_secrets.filter((name) => !secrets.includes(name));
  const replaced = contents.services.filter(({ replaces }) => replaces).map(({ name }) => `${draft.project}/${name}`);
  const rows = [...contents.services.map(rowOf), ...databases.map(({ name, title, variable }) => ({ name, replaces: false, source: title, details: `sets ${variable}` }))];
  return (
    <>
      <Facts of={{
        Project: draft.project, Repository: settings.repo, Branch: contents.branch, File: [settings.directory, contents.file].filter(Boolean).join("/"),
        Commit: <><code>{contents.commit.slice(0, 10)}</code> {contents.subject}</>, Variables: Object.keys(settings.variables ?? {}).join(", "), Secrets: secrets.join(", "),
      }} />
      <Table label="Services" columns={COLUMNS} rows={rows} rowKey={(row) => row.name} empty="" />
      {replaced.length > 0 && <Notice tone="warning" title="Existing services will be replaced">The file's settings replace those of {replaced.join(", ")}. To keep them, go back and choose another project.</Notice>}
      {missing.length > 0 && <Notice tone="warning" title="Secrets are missing">The deploy will wait for {missing.join(", ")}. Go back to enter the values.</Notice>}
      {formMessages(contents.notes).map((note) => <Notice key={note} tone="warning"><Words text={note} /></Notice>)}
      {databases.length > 0 && <details><summary>Database configuration</summary><Files draft={draft} /></details>}
      <p class="dim">Anyone who can push to {contents.branch} can deploy to this project.</p>
    </>
  );
}

export function ConnectReview(props: ConnectReviewProps): VNode {
  const { draft, onlyNew, settings, contents, databases, onCancel, onBegin, onEnd } = props;
  const [plan, setPlan] = useState<{ readonly planned?: Planned; readonly error?: unknown }>({});
  const { rollout, failure, start } = useDeploy();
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

  if (rollout) return <RolloutView rollout={rollout} error={failure} actions={null} />;
  const mayStart = !draft.text || (planned !== undefined && planned.way !== "none");
  return (
    <div class="stack review">
      <Summary {...props} />
      {planned && planned.way !== "deploy" && <Notice title="Databases"><Words text={planned.reason} /></Notice>}
      {error !== undefined && <Faults error={error} draft={draft} />}
      <div class="row form-buttons">
        <button type="button" onClick={onCancel}>Back</button>
        <button type="button" class={replaces ? "primary danger" : "primary"} disabled={!mayStart} onClick={deploy}>{replaces ? "Replace and deploy" : "Deploy"}</button>
      </div>
    </div>
  );
}
