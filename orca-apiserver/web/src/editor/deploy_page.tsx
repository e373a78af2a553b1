/** Edits a service.toml or a Compose file, or a service that runs, and deploys it. */
import type { VNode } from "preact";
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { parse } from "smol-toml";
import { session } from "../api/session.js";
import { ActionButton } from "../ui/action.js";
import { address, type PageProps } from "../ui/address.js";
import { Choice, TextField } from "../ui/form.js";
import { Card, PageHeader } from "../ui/layout.js";
import { ErrorNotice, Notice } from "../ui/notice.js";
import { useUnsavedWarning } from "../ui/unsaved.js";
import { Loading } from "../ui/use_live.js";
import { ChangeReview } from "./change_review.js";
import { CodeEditor } from "./code_editor.js";
import type { Format } from "./draft.js";
import { loadBase, specText, tagIfUnchanged, type EditBase, type ServiceName } from "./edit_base.js";
import { Faults, faultsOf } from "./faults.js";

const EXAMPLES: Readonly<Record<Format, string>> = {
  toml: '[[service]]\nname = "web"\nimage = "nginx:alpine"\nport = 80\n',
  yaml: "services:\n  web:\n    image: nginx:alpine\n    expose: [80]\n",
};

function syntaxError(text: string): unknown {
  try {
    parse(text);
    return undefined;
  } catch (error) {
    return error;
  }
}

interface Existing extends EditBase {
  readonly service: ServiceName;
  readonly reload: () => void;
}

function Editing({ project: given, own }: { readonly project: string; readonly own?: Existing }): VNode {
  const [project, setProject] = useState(given);
  const [format, setFormat] = useState<Format>("toml");
  const [texts, setTexts] = useState({ ...EXAMPLES, toml: own ? specText(own.spec, own.service.isJob) : EXAMPLES.toml });
  const text = texts[format];
  const [saved, setSaved] = useState(texts);
  useUnsavedWarning(texts.toml !== saved.toml || texts.yaml !== saved.yaml);
  /** Each press of Plan has another number; any edit ends it. */
  const [review, setReview] = useState(0);
  const [refusal, setRefusal] = useState<unknown>();
  const [etag, setEtag] = useState(own?.etag);
  const [conflict, setConflict] = useState<string>();
  const [failure, setFailure] = useState<unknown>();
  const deployedText = useRef<string>(undefined);
  const result = useRef<HTMLDivElement>(null);
  const wrong = useMemo(() => (format === "toml" ? syntaxError(text) : undefined), [format, text]);
  const faults = useMemo(() => ((wrong ?? refusal) === undefined ? [] : faultsOf(wrong ?? refusal, { text, format })), [wrong, refusal, text, format]);
  const edited = (): void => { setReview(0); setRefusal(undefined); };
  const plan = (): void => { if (wrong === undefined) { setReview(review + 1); setRefusal(undefined); setConflict(undefined); setFailure(undefined); } };
  const planAgainst = (tag: string): void => { setEtag(tag); plan(); };

  /* An earlier deploy from this editor also changes the tag, and is not a conflict. */
  const handleConflict = async (message: string): Promise<void> => {
    setReview(0);
    const tag = own && deployedText.current && await tagIfUnchanged(own.service, deployedText.current);
    if (tag && tag !== etag) planAgainst(tag);
    else setConflict(message);
  };
  const conflictActions = own && (
    <>
      <button type="button" class="small" onClick={own.reload}>Discard my edits and reload</button>
      <ActionButton role="deployer" class="small" run={async () => { planAgainst((await loadBase(own.service)).etag); }}>Review and overwrite</ActionButton>
    </>
  );

  useLayoutEffect(() => { if (review) result.current?.scrollIntoView({ block: "nearest" }); }, [review]);
  return (
    <>
      {own === undefined && (
        <div class="row editor-settings">
          <TextField id="project" label="Project" value={project} onChange={(next) => { setProject(next.trim()); edited(); }} />
          <Choice label="Format" value={format} onChange={(next) => { setFormat(next); edited(); }} options={[["toml", "service.toml"], ["yaml", "compose.yaml"]]} />
        </div>
      )}
      <CodeEditor key={format} format={format} value={text} faults={faults} onSubmit={plan} onChange={(next) => { setTexts({ ...texts, [format]: next }); edited(); }} />
      {wrong !== undefined && <Faults error={wrong} draft={{ text, format }} />}
      <div class="row"><button type="button" class={review ? undefined : "primary"} title="Ctrl+Enter" disabled={wrong !== undefined} onClick={plan}>Plan</button></div>
      {conflict && <Notice tone="warning" alert title="Nothing was deployed" actions={conflictActions}>{conflict}</Notice>}
      <ErrorNotice error={failure} />
      {review > 0 && (
        <div ref={result} class="editor-plan">
          <Card>
            <ChangeReview key={review} project={project} text={text} format={format} etag={etag} hideFiles onRefused={setRefusal}
              onBegin={(hasBegun) => { deployedText.current = text; setSaved({ ...saved, [format]: hasBegun ? text : "" }); }}
              onConflict={(message) => { handleConflict(message).catch((error: unknown) => { setConflict(message); setFailure(error); }); }} />
          </Card>
        </div>
      )}
    </>
  );
}

function EditService({ project, name, isJob }: ServiceName): VNode {
  const [base, setBase] = useState<EditBase>();
  const [error, setError] = useState<unknown>();
  const [attempt, setAttempt] = useState(0);
  useLayoutEffect(() => { loadBase({ project, name, isJob }).then(setBase, setError); }, [project, name, isJob, attempt]);

  const reload = (): void => {
    setBase(undefined);
    setError(undefined);
    setAttempt(attempt + 1);
  };

  if (error !== undefined) return <ErrorNotice error={error} onRetry={reload} />;
  return base ? <Editing project={project} own={{ ...base, service: { project, name, isJob }, reload }} /> : <Loading />;
}

export function DeployPage({ parts: [project, name], query }: PageProps): VNode {
  if (!project || !name) {
    return (
      <>
        <PageHeader title="Deploy a file" description="Write a service.toml or a Compose file. The plan shows what it would change." />
        <Editing project={project ?? session()?.projects[0] ?? "default"} />
      </>
    );
  }

  const isJob = query.get("kind") === "job";
  const list = isJob ? { title: "Jobs", href: address("jobs") } : { title: "Services", href: address("services") };
  return (
    <>
      <PageHeader title={`Edit ${project}/${name}`} crumbs={[list, { title: name, href: address(isJob ? "job" : "service", project, name) }]} />
      <EditService key={`${project}/${name}`} project={project} name={name} isJob={isJob} />
    </>
  );
}
