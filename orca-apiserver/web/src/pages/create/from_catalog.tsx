/** An application from a catalog's template. Its request contains the mounted files, so it is deployed directly and never committed. */
import type { VNode } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { parse, stringify } from "smol-toml";
import { ApiError, send } from "../../api/client.js";
import type { Schema, ServiceSpec } from "../../api/types.js";
import type { DeployBody, Draft } from "../../editor/draft.js";
import { Faults } from "../../editor/faults.js";
import { Files, PlanView } from "../../editor/plan_view.js";
import { carryOut } from "../../editor/rollout.js";
import { isSuccess, RolloutView } from "../../editor/rollout_view.js";
import { CodeBlock } from "../../ui/code.js";
import { Words } from "../../ui/links.js";
import { Notice } from "../../ui/notice.js";
import { Loading } from "../../ui/use_live.js";
import { Flow, newAddress, type Proposal, type ReviewControls } from "./flow.js";
import { DomainField, ProjectField, useNames } from "./names.js";
import { KeptVolumes } from "./new_databases.js";
import { nameFrom } from "./proposals.js";
import { useDeploy } from "./use_deploy.js";

type Application = Schema<"CatalogApplication">;

function without(specs: readonly ServiceSpec[] = [], omitted: readonly string[]): ServiceSpec[] {
  const isKept = (name = ""): boolean => !omitted.includes(name);
  return specs.filter(({ name }) => isKept(name)).map((spec) => ({
    ...spec, ...(spec.depends_on && { depends_on: spec.depends_on.filter(isKept) }), ...(spec.starts_after && { starts_after: spec.starts_after.filter(isKept) }),
  }));
}

function requestOf(application: Application, original: Draft, omitted: readonly string[]): { readonly draft: Draft; readonly body: DeployBody } {
  const whole = { ...(application.deploy as DeployBody), initial_secrets: { [original.project]: application.initial_secrets } };
  if (!omitted.length) return { draft: original, body: whole };

  const tables = Object.entries(parse(original.text) as Readonly<Record<string, ServiceSpec[]>>).map(([key, specs]) => [key, without(specs, omitted)] as const);
  return { draft: { ...original, text: stringify(Object.fromEntries(tables)) }, body: { ...whole, services: without(whole.services, omitted), jobs: without(whole.jobs, omitted) } };
}

/** The services that a plan was refused for. None if that would leave no service. */
function refusedServices(error: unknown, { services = [] }: DeployBody): readonly string[] {
  const paths = error instanceof ApiError ? error.details.map(({ path }) => path) : [];
  const refused = services.filter((_, i) => paths.some((path) => path.startsWith(`services[${i}]`))).map(({ name = "" }) => name);
  return refused.length < services.length ? refused : [];
}

function CatalogReview({ application, draft: original, onlyNew, onCancel, onBegin, onEnd }: ReviewControls & { readonly application: Application }): VNode {
  const [omitted, setOmitted] = useState<readonly string[]>([]);
  const [answer, setAnswer] = useState<{ readonly of: DeployBody; readonly plan?: Schema<"Plan">; readonly error?: unknown }>();
  const { rollout, failure, start } = useDeploy();
  const { draft, body } = useMemo(() => requestOf(application, original, omitted), [application, original, omitted]);
  useEffect(() => {
    send("POST", "/deploy", { dry_run: true, edit: true, only_new: onlyNew || undefined }, body).then((plan) => { setAnswer({ of: body, plan }); }, (error: unknown) => { setAnswer({ of: body, error }); });
  }, [body, onlyNew]);

  if (rollout) return <RolloutView rollout={rollout} error={failure} actions={null} />;

  const { plan, error } = answer?.of === body ? answer : {};
  const refused = refusedServices(error, body);
  const deploy = (shown: Schema<"Plan">): void => {
    onBegin(true);
    start((run) => carryOut({ ...run, planned: { draft, onlyNew, body, plan: shown, way: "deploy", reason: "" } }, "deploy"),
      (last) => { onEnd({ ok: isSuccess(last), isStored: last.isStored ?? false, isCommitted: false, services: shown.deployed }); });
  };
  return (
    <div class="stack review">
      <div class="columns">
        <Files draft={draft} />
        <div class="stack" aria-live="polite">
          {plan && <PlanView plan={plan} draft={draft} />}
          {error !== undefined && <Faults error={error} draft={draft} />}
          {!plan && error === undefined && <Loading />}
          {refused.length > 0 && (
            <Notice title="The application may also work without what was refused" actions={<button type="button" class="small" onClick={() => { setOmitted([...omitted, ...refused]); }}>Leave out {refused.join(", ")}</button>} />
          )}
          {error !== undefined && application.policy && <CodeBlock title="Required in cluster.toml" text={application.policy} />}
          {omitted.length > 0 && <Notice tone="warning">Left out: {omitted.join(", ")}.</Notice>}
          {application.notes.length > 0 && (
            <details><summary>Differences from Docker Compose ({application.notes.length})</summary><ul>{application.notes.map((note) => <li key={note}><Words text={note} /></li>)}</ul></details>
          )}
          <Notice>This is a third-party template: review it before you deploy. It is not committed to an infra repository.</Notice>
        </div>
      </div>
      <div class="row form-buttons">
        <button type="button" onClick={onCancel}>Back</button>
        {plan && plan.changes.length > 0 && <button type="button" class="primary" onClick={() => { deploy(plan); }}>Deploy</button>}
      </div>
    </div>
  );
}

export function FromCatalog({ catalog, name }: { readonly catalog: string; readonly name: string }): VNode {
  const names = useNames(nameFrom(name), false);
  const propose = async (): Promise<Proposal> => {
    const { project, domain } = names;
    const application = await send("POST", "/catalogs/render", {}, { repo: catalog, template: name, project, domain });
    return {
      draft: { project, format: "toml", text: application.text, initialSecrets: application.initial_secrets },
      notice: <KeptVolumes project={project} volumes={application.kept_volumes} />,
      review: (controls) => <CatalogReview {...controls} application={application} />,
    };
  };
  return (
    <Flow title={name} description={`From the catalog ${catalog}.`} crumb={{ title: "Templates", href: newAddress("template") }} names={names} propose={propose}>
      <div class="fields"><ProjectField names={names} /><DomainField names={names} required /></div>
    </Flow>
  );
}
