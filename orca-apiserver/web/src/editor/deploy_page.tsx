/** Edits a service.toml or a Compose file, or a service that runs, and deploys it. */
import type { VNode } from "preact";
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { parse, stringify } from "smol-toml";
import { session } from "../api/session.js";
import { address, type PageProps } from "../ui/address.js";
import { Choice, TextField } from "../ui/form.js";
import { Card, PageHeader } from "../ui/layout.js";
import { Loaded, ONCE, useLive } from "../ui/use_live.js";
import { ChangeReview } from "./change_review.js";
import { CodeEditor } from "./code_editor.js";
import type { Format } from "./draft.js";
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

/** `own` is the text of a service that runs. */
function Editing({ project: given, own }: { readonly project: string; readonly own?: string }): VNode {
  const [project, setProject] = useState(given);
  const [format, setFormat] = useState<Format>("toml");
  const [texts, setTexts] = useState({ ...EXAMPLES, toml: own ?? EXAMPLES.toml });
  const text = texts[format];
  /** Each press of Plan has another number; any edit ends it. */
  const [review, setReview] = useState(0);
  const [refusal, setRefusal] = useState<unknown>();
  const result = useRef<HTMLDivElement>(null);
  const wrong = useMemo(() => (format === "toml" ? syntaxError(text) : undefined), [format, text]);
  const faults = useMemo(() => ((wrong ?? refusal) === undefined ? [] : faultsOf(wrong ?? refusal, { text, format })), [wrong, refusal, text, format]);
  const edited = (): void => { setReview(0); setRefusal(undefined); };
  const plan = (): void => { if (wrong === undefined) { setReview(review + 1); setRefusal(undefined); } };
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
      {review > 0 && <div ref={result} class="editor-plan"><Card><ChangeReview key={review} project={project} text={text} format={format} hideFiles onRefused={setRefusal} /></Card></div>}
    </>
  );
}

export function DeployPage({ parts: [project, name] }: PageProps): VNode {
  const service = useLive("/services/{name}", project && name ? { project, name } : null, ONCE);
  if (!project || !name) {
    return (
      <>
        <PageHeader title="Deploy a file" description="Write a service.toml or a Compose file. The plan shows what it would change." />
        <Editing project={project ?? session()?.projects[0] ?? "default"} />
      </>
    );
  }
  return (
    <>
      <PageHeader title={`Edit ${project}/${name}`} crumbs={[{ title: "Services", href: address("services") }, { title: name, href: address("service", project, name) }]} />
      <Loaded of={service}>{({ spec }) => <Editing project={project} own={stringify({ service: [spec] })} />}</Loaded>
    </>
  );
}
