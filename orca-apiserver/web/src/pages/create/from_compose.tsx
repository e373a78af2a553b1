/** A project from a Compose file. The file stays as it is: the domain goes into compose.override.yaml, and variables into .env. */
import type { VNode } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { send } from "../../api/client.js";
import type { Schema } from "../../api/types.js";
import { CodeEditor } from "../../editor/code_editor.js";
import type { Texts } from "../../editor/draft.js";
import { Faults, faultsOf } from "../../editor/faults.js";
import { SelectField } from "../../ui/form.js";
import { Icon } from "../../ui/icon.js";
import { Notice } from "../../ui/notice.js";
import { Flow, type Proposal } from "./flow.js";
import { DomainField, PortField, ProjectField, useNames } from "./names.js";
import { envFile, isStore, named, nameFrom, type Variable } from "./proposals.js";
import { Variables } from "./variables.js";

type Outline = Schema<"ComposeOutline">;
type Service = Outline["services"][number];

const TYPING_MS = 400;
const FILE_MAX = 1 << 20;
const NONE = "/";

function outlineOf(text: string, environment: Texts): Promise<Outline> {
  return send("POST", "/compose/outline", {}, { project: "new", files: { "compose.yaml": text }, environment });
}

/** The service that people most likely open; none if the file has domains of its own. */
function frontOf(services: readonly Service[]): Service | undefined {
  const others = services.filter(({ image }) => !isStore(image));
  return services.some(({ domain }) => domain) ? undefined : others.find(({ port }) => port) ?? others[0];
}

function withAsked(rows: readonly Variable[], { unset, secrets }: Outline): readonly Variable[] {
  const kept = rows.filter((row) => !row.asked || row.value || unset.some(({ name }) => name === row.name));
  const added = unset.filter(({ name }) => !kept.some((row) => row.name === name)).map(({ name, required }): Variable => ({ name, value: "", asked: required ? "required" : "optional" }));
  return [...kept, ...added].map((row) => ({ ...row, isSecret: secrets.includes(row.name) || unset.some(({ name, secret }) => secret && name === row.name) }));
}

function cannotBuild({ services }: Outline): string {
  const built = services.filter((service) => service.builds_folder).map(({ key }) => key);
  return built.length ? `${built.join(", ")}: the web UI cannot access a local build context. Go back and choose Git repository, which builds and deploys the Compose file on each push, or specify an image.` : "";
}

export function FromCompose(): VNode {
  const [text, setText] = useState("");
  const [variables, setVariables] = useState<readonly Variable[]>([]);
  const [outline, setOutline] = useState<Outline>();
  const [error, setError] = useState<unknown>();
  const [chosen, choose] = useState<string>();
  const [typedPort, setPort] = useState<string>();
  const values = JSON.stringify(Object.fromEntries(variables.filter(({ name, value }) => name && value).map(({ name, value }) => [name, value])));
  useEffect(() => {
    let isCurrent = true;
    const timer = setTimeout(() => {
      if (!text.trim()) return;
      outlineOf(text, JSON.parse(values) as Texts).then((answer) => {
        if (!isCurrent) return;
        setOutline(answer);
        setError(undefined);
        setVariables((rows) => withAsked(rows, answer));
      }, (cause: unknown) => { if (isCurrent) setError(cause); });
    }, TYPING_MS);
    return () => { isCurrent = false; clearTimeout(timer); };
  }, [text, values]);
  const faults = useMemo(() => (error === undefined ? [] : faultsOf(error, { text: "", format: "yaml" })), [error]);
  const services = outline?.services ?? [];
  const front = chosen === NONE ? undefined : services.find(({ key }) => key === chosen) ?? frontOf(services);
  const names = useNames(nameFrom(/^name: *["']?([\w-]+)/m.exec(text)?.[1] ?? (frontOf(services) ?? services[0])?.name ?? ""), false);
  const port = typedPort ?? String(front?.port || "");

  const propose = async (): Promise<Proposal> => {
    if (!text.trim()) throw new Error("Paste a Compose file, or choose one.");
    const given = named(variables).filter(({ value }) => value).map(({ name, value }) => [name, value] as const);
    const now = await outlineOf(text, Object.fromEntries(given));
    if (cannotBuild(now)) throw new Error(cannotBuild(now));
    if (front && !now.services.some(({ key }) => key === front.key)) throw new Error("The file has changed: choose the service for the domain again.");
    const plain = given.filter(([name]) => !now.secrets.includes(name));
    const override = front && names.domain && `services:\n  ${JSON.stringify(front.key)}:\n    x-orca:\n      domain: ${JSON.stringify(names.domain)}\n      port: ${Number(port)}\n`;
    const files = { ...(override ? { "compose.override.yaml": override } : {}), ...(plain.length ? { ".env": envFile(Object.fromEntries(plain)) } : {}) };
    return { draft: { project: names.project, format: "yaml", text, files, secrets: Object.fromEntries(given.filter(([name]) => now.secrets.includes(name))) } };
  };
  const open = (file: File | undefined): void => {
    if (file && file.size > FILE_MAX) setError(new Error(`${file.name} is larger than 1 MiB.`));
    else file?.text().then(setText, setError);
  };

  return (
    <Flow title="From a Compose file" description="Deploy an existing Compose file. The review step lists any differences from Docker Compose." names={names} propose={propose}>
      <div class="stack tight">
        <div class="row spread">
          <strong>compose.yaml</strong>
          <label class="button small file-choice"><Icon name="folder" />Choose a file<input id="file" class="unseen" type="file" accept=".yaml,.yml" onChange={(event) => { open(event.currentTarget.files?.[0]); }} /></label>
        </div>
        <CodeEditor format="yaml" value={text} onChange={setText} faults={faults} placeholder="Paste your Compose file here." />
      </div>
      {error !== undefined && text.trim() !== "" && <Faults error={error} draft={{ text, format: "yaml" }} />}
      {outline && cannotBuild(outline) && <Notice tone="warning">{cannotBuild(outline)}</Notice>}
      <div class="fields">
        <ProjectField names={names} />
        {outline && (
          <SelectField id="front" label="Public service" value={front?.key ?? NONE} onChange={(key) => { choose(key); setPort(undefined); }}
            options={[...services.map(({ key }) => key), [NONE, "None"]]} hint={services.filter(({ domain }) => domain).map(({ key, domain }) => `${key} has ${domain} in the file.`).join(" ")} />
        )}
        {front && <DomainField names={names} required />}
        {front && <PortField value={port} onChange={setPort} required />}
      </div>
      <Variables value={variables} onChange={setVariables} fixedSecrets hint="Values for ${NAME} in the file. Passwords and keys are stored as secrets." />
    </Flow>
  );
}
