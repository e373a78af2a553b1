/** The steps that every new application takes: its form, the review of its files, the deploy. */
import type { ComponentChildren, VNode } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { ChangeReview, type Outcome } from "../../editor/change_review.js";
import type { Draft, Texts } from "../../editor/draft.js";
import { address, parseAddress, serviceAddress, withQuery } from "../../ui/address.js";
import { Command } from "../../ui/code.js";
import { Form } from "../../ui/form.js";
import { Card, PageHeader, type Link } from "../../ui/layout.js";
import { useUnsavedWarning } from "../../ui/unsaved.js";
import type { Names } from "./names.js";

export interface ReviewControls {
  readonly draft: Draft;
  readonly onlyNew: boolean;
  readonly onCancel: () => void;
  readonly onBegin: (hasBegun: boolean) => void;
  readonly onEnd: (outcome: Outcome) => void;
}

export interface Proposal {
  readonly draft: Draft;
  /** Shown above the review, until the deploy has ended. */
  readonly notice?: ComponentChildren;
  /** Replaces the review and deploy of `draft`. */
  readonly review?: (controls: ReviewControls) => VNode;
  /** What is lost if the user leaves during the deploy, because `next` has yet to do it. */
  readonly unfinished?: string;
  /** Shown when it runs. */
  readonly next?: ComponentChildren;
}

interface FlowProps {
  readonly title: string;
  readonly description: string;
  readonly crumb?: Link;
  readonly names: Names;
  /** What it throws is shown in the form. `onlyNew` is false when this form's own failed deploy is corrected. */
  readonly propose: (onlyNew: boolean) => Promise<Proposal> | Proposal;
  readonly children: ComponentChildren;
}

const STEPS = ["Settings", "Review", "Deploy"];

/** An address below #/new, for the same project as the present one. */
export function newAddress(...parts: readonly string[]): string {
  return withQuery(address("new", ...parts), { project: parseAddress(location.hash).query.get("project") ?? undefined });
}

function Passwords({ values }: { readonly values: Texts }): VNode {
  return (
    <Card title="Generated passwords" description="These are stored as secrets and will not be shown again. Copy any that you need to log in.">
      <details>
        <summary>Show {Object.keys(values).join(", ")}</summary>
        <div class="stack tight">{Object.entries(values).map(([name, value]) => <div key={name}><div class="mono">{name}</div><Command text={value} what={name} /></div>)}</div>
      </details>
    </Card>
  );
}

export function Flow({ title, description, crumb, names, propose, children }: FlowProps): VNode {
  const [proposal, setProposal] = useState<Proposal & { readonly onlyNew: boolean }>();
  const [hasBegun, setBegun] = useState(false);
  const [outcome, setOutcome] = useState<Outcome>();
  /** The project and name of a deploy of this form that has failed. The next one may change its services. */
  const [failed, setFailed] = useState<string>();
  /** Of earlier attempts, by project. The cluster may have stored them although the deploy was refused. */
  const [sent, setSent] = useState<Readonly<Record<string, Texts>>>({});
  const [isEdited, setEdited] = useState(false);
  const place = `${names.project}/${names.name}`;
  const step = !proposal ? 0 : hasBegun ? 2 : 1;
  useUnsavedWarning(isEdited && (!hasBegun || outcome?.isStored === false), "The settings in this form have not been deployed.");
  useUnsavedWarning(hasBegun && !outcome && proposal?.unfinished !== undefined, proposal?.unfinished);
  useLayoutEffect(() => {
    scrollTo(0, 0);
    document.querySelector<HTMLElement>("main h1")?.focus({ preventScroll: true });
  }, [step]);
  const earlier = Object.entries(sent[names.project] ?? {}).filter(([name]) => proposal?.draft.text.includes(`\${secrets.${name}}`));
  const passwords = { ...Object.fromEntries(earlier), ...proposal?.draft.initialSecrets };
  const begin = (is: boolean): void => {
    setBegun(is);
    setOutcome(undefined);
    setSent({ ...sent, [names.project]: passwords });
  };
  const back = (): void => {
    if (outcome?.isStored) setFailed(place);
    setProposal(undefined);
    setOutcome(undefined);
    setBegun(false);
  };
  const [first = ""] = outcome?.services ?? [];
  return (
    <div class="stack flow">
      <PageHeader title={title} description={description} crumbs={[{ title: "New application", href: newAddress() }, ...(crumb ? [crumb] : [])]} />
      <ol class="steps" aria-label="Steps">{STEPS.map((name, i) => <li key={name} aria-current={i === step ? "step" : undefined} class={i < step ? "past" : undefined}>{name}</li>)}</ol>
      <div hidden={step > 0} onInput={() => { setEdited(true); }}>
        <Card><Form submit="Review" disabled={names.isLoading} onSubmit={async () => { setProposal({ ...(await propose(failed !== place)), onlyNew: failed !== place }); }}>{children}</Form></Card>
      </div>
      {proposal && (
        <Card>
          {!outcome && proposal.notice}
          {proposal.review ? proposal.review({ draft: proposal.draft, onlyNew: proposal.onlyNew, onCancel: back, onBegin: begin, onEnd: setOutcome })
            : <ChangeReview {...proposal.draft} onlyNew={proposal.onlyNew} onCancel={back} cancelTitle="Back" onBegin={begin} onEnd={setOutcome} />}
          {outcome && (
            <div class="row">
              {!outcome.ok && !outcome.isCommitted && <button type="button" class="primary" onClick={back}>Edit settings</button>}
              {!outcome.ok && outcome.isCommitted && proposal.draft.format === "toml" && <a class="button primary" href={address("deploy", ...first.split("/"))}>Edit {first}</a>}
              {outcome.isStored && (outcome.services.length > 1 || proposal.review
                ? <a class="button" href={address("project", proposal.draft.project)}>View project</a>
                : <a class="button" href={serviceAddress(first)}>View service</a>)}
            </div>
          )}
        </Card>
      )}
      {step > 0 && Object.keys(passwords).length > 0 && <Passwords values={passwords} />}
      {outcome?.ok && proposal?.next}
    </div>
  );
}
