/** An application that the cluster builds from a repository: all processes of its Procfile, service.toml or Compose file, or one service. */
import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import { send } from "../../api/client.js";
import { SelectField, TextField } from "../../ui/form.js";
import { Words } from "../../ui/links.js";
import { ErrorNotice, formError, Notice } from "../../ui/notice.js";
import { checkedContents, inspect } from "./connect.js";
import { ConnectReview } from "./connect_review.js";
import { checkPortVariable, formMessages, PROCFILE, publicService, variablesOf, withMissingSecrets, type Contents, type Process, type Settings } from "./connection.js";
import { Flow, type Proposal } from "./flow.js";
import { DeployKey, WebhookOffer } from "./git_access.js";
import { Findings, type Outline } from "./git_findings.js";
import { DomainField, NameField, PortField, ProjectField, useNames } from "./names.js";
import { useDatabases } from "./new_databases.js";
import { environmentOf, nameFrom, repoFrom, serviceText, type Variable } from "./proposals.js";
import { useReplacedService } from "./replaced_service.js";
import { useAnswer } from "./use_answer.js";
import { Variables } from "./variables.js";

const USUAL_PORT = 8080;
const TYPING_MS = 600;
/** In place of a file or a service. */
const NONE = "/";

const PORT_SOURCES: Readonly<Partial<Record<Outline["builder"], string>>> = {
  dockerfile: "From EXPOSE in the Dockerfile.",
  generated: "From the start command.",
};

function portHint({ builder, port }: Outline): string | undefined {
  if (port) return PORT_SOURCES[builder];
  return `${builder === "dockerfile" ? "The Dockerfile has no EXPOSE. This port is passed" : "Passed"} to your application as the PORT environment variable.`;
}

function fileHint(outline: Outline, file: string | undefined, contents: Contents | undefined): string {
  if (!file) return `${outline.files.join(" and ")} will not be deployed.`;
  if (!contents?.services.length) return "Each push deploys everything in this file.";
  return `Each push deploys ${contents.services.map(({ name }) => name).join(", ")}${contents.services.some(({ release }) => release) ? ", after the release command" : ""}.`;
}

function variablesHint(file: string | undefined): string {
  if (!file || file === PROCFILE) return "Secrets are stored encrypted, and cannot be read again.";
  return file.endsWith(".toml") ? "Values for ${env.NAME} and ${secrets.NAME} in the file." : "Values for ${NAME} in the file.";
}

export function FromGit(): VNode {
  const [typedRepo, setRepo] = useState("");
  const [branch, setBranch] = useState("");
  const [folder, setFolder] = useState("");
  const [chosenFile, setFile] = useState<string>();
  const [chosenFront, setFront] = useState<string>();
  const [typedPort, setPort] = useState<string>();
  const [rows, setVariables] = useState<readonly Variable[]>([]);
  const replacing = useReplacedService(setVariables);
  const [inspected, setInspected] = useState<{ readonly of: string; readonly project?: string; readonly contents?: Contents; readonly error?: unknown }>();

  const repo = repoFrom(typedRepo);
  const context = folder.trim().replace(/^\.?\/+|\/+$/g, "");
  const build = { repo, branch: branch.trim() || undefined, context: context || undefined };
  const reading = useAnswer(JSON.stringify(build), (): Promise<Outline> => send("POST", "/git/outline", {}, { project: names.project, build }));
  const outline = reading.answer;
  const fileOf = ({ files }: Outline): string | undefined => (chosenFile === NONE ? undefined : files.find((one) => one === chosenFile) ?? files[0]);
  const file = outline && fileOf(outline);
  const proposed = useNames(nameFrom(repo), !file);
  const { project } = proposed;
  const takesEnvironment = !file || file === PROCFILE;

  /* The settings of a replaced service apply only to its own project. */
  const replaced = file && replacing.replaced?.project === project ? replacing.replaced : undefined;
  const variables = replaced ? rows : rows.filter(({ value, stored }) => value !== stored);
  const names = replaced && !proposed.isDomainEdited ? { ...proposed, domain: replaced.domain, typedDomain: replaced.domain, domainHint: `The current domain of ${replaced.name}.` } : proposed;
  const setShownVariables = (shown: readonly Variable[]): void => { setVariables([...rows.filter((row) => !variables.includes(row)), ...shown]); };
  const databases = useDatabases(names, variables);
  const frontOf = (found: Contents): Process | undefined => (chosenFront === NONE ? undefined : found.services.find(({ name }) => name === chosenFront) ?? publicService(found));

  /* ---- the services in the file ---- */

  const settingsOf = (found: Outline, name: string): Settings => ({ repo, branch: found.branch, directory: context, file: name, ...variablesOf(name, variables, names) });
  const source = JSON.stringify([build, file]);
  const { contents, error: inspectError } = inspected?.of === source ? inspected : {};
  /* A variable can repair a file that requires it. */
  const input = JSON.stringify([source, project, chosenFront, takesEnvironment || variables.filter(({ value }) => value).map(({ name }) => name)]);
  useEffect(() => {
    if (!outline || !file || !project) return undefined;

    let isCurrent = true;
    const look = async (): Promise<void> => {
      const found = await inspect(project, { ...settingsOf(outline, file), secrets: {}, ...(takesEnvironment && { variables: {} }) });
      if (!isCurrent) return;
      setInspected({ of: source, project, contents: found });
      setVariables((old) => withMissingSecrets(old, found.missing_secrets));
      await replacing.adopt(project, found, frontOf(found));
    };
    const timer = setTimeout(() => { look().catch((error: unknown) => { if (isCurrent) setInspected({ of: source, error: formError(error) }); }); }, TYPING_MS);
    return () => { isCurrent = false; clearTimeout(timer); };
    // eslint-disable-next-line react-hooks/exhaustive-deps -- each run fetches the repository, and `input` has all that changes the result
  }, [input]);

  const front = contents && frontOf(contents);
  const isPublic = !contents?.services.length || front !== undefined;
  const portOf = (found: Outline | undefined, service?: Process): string => typedPort ?? String(replaced?.port || service?.port || found?.port || USUAL_PORT);

  /* ---- the proposals ---- */

  const proposeService = async (found: Outline, onlyNew: boolean): Promise<Proposal> => {
    const { name, domain } = names;
    const port = Number(portOf(found));
    checkPortVariable(variables, port);
    const attached = await databases.propose([name], !onlyNew);
    const { env, secrets } = environmentOf(variables, names);
    /* A generated image gets PORT from the agent, and a Dockerfile with EXPOSE has a fixed port. */
    const portVariable = found.builder === "generated" || found.port || !port ? {} : { PORT: String(port) };
    const dependencies = attached.services.length ? attached.services.map((one) => one.name) : undefined;
    const text = serviceText({ name, port, domain, depends_on: dependencies, build: { ...build, branch: found.branch }, env: { ...portVariable, ...attached.env, ...env } });
    return {
      draft: { project, format: "toml", text: [text, attached.text].filter(Boolean).join("\n"), secrets, initialSecrets: attached.initialSecrets },
      notice: attached.notice,
      next: <WebhookOffer repo={repo} branch={found.branch} project={project} name={name} />,
    };
  };

  const proposeConnection = async (found: Outline, name: string, onlyNew: boolean): Promise<Proposal> => {
    const given = settingsOf(found, name);
    const declared = contents?.services.length && inspected?.project === project ? contents : await checkedContents(project, given, onlyNew);
    const service = frontOf(declared);
    const existing = await replacing.adopt(project, declared, service);
    if (existing && existing !== replaced) throw new Error(`${project}/${existing.name} already exists, so the form now shows its settings. Check them, then select Review again.`);

    const port = Number(portOf(found, service));
    if (name === PROCFILE && service) checkPortVariable(variables, port);
    /* Without a port of its own, the connection follows later changes of the file. */
    const published = service && { service: service.name, domain: names.domain, port: port === service.port ? 0 : port };
    const attached = await databases.propose(declared.services.map((one) => one.name), !onlyNew, name === PROCFILE);
    const settings = { ...given, ...published, variables: { ...given.variables, ...attached.env } };
    const result = await checkedContents(project, settings, onlyNew);
    return {
      draft: { project, format: "toml", text: attached.text, initialSecrets: attached.initialSecrets },
      notice: attached.notice,
      review: (controls) => <ConnectReview {...controls} settings={settings} contents={result} databases={attached.services} />,
      next: <WebhookOffer repo={repo} branch={found.branch} project={project} />,
    };
  };

  const propose = async (onlyNew: boolean): Promise<Proposal> => {
    const found = await reading.ask().catch(() => { throw new Error("Failed to read the repository. See the error above."); });
    const name = fileOf(found);
    return name ? proposeConnection(found, name, onlyNew) : proposeService(found, onlyNew);
  };

  return (
    <Flow title="From a git repository" description="The cluster builds and deploys the application, now and after each push." names={names} propose={propose}>
      <div class="stack" onFocusOut={() => { if (repo && project && !reading.isAsked) reading.start(); }}>
        <TextField id="repo" label="Repository" required placeholder="https://github.com/acme/shop.git" value={typedRepo} onChange={setRepo}
          hint={<>For a private repository, use the SSH URL: <code>git@github.com:acme/shop.git</code></>} />
        <div class="fields">
          <TextField id="branch" label="Branch (optional)" placeholder={outline?.branch ?? "the default branch"} value={branch} onChange={setBranch} />
          <TextField id="folder" label="Directory (optional)" placeholder="the repository root" value={folder} onChange={setFolder} />
        </div>
      </div>
      <div class="stack findings" role="status">
        <Findings repo={repo} reading={reading} isBuilt={takesEnvironment} onRepo={setRepo} />
        {contents && formMessages(contents.errors).map((text) => <Notice key={text} tone="bad"><Words text={text} /></Notice>)}
        <ErrorNotice error={inspectError} />
      </div>
      {/^(ssh:\/\/|[\w.-]+@)/.test(repo) && !outline && <DeployKey key={project} project={project} exists={names.projects.includes(project)} />}
      <div class="fields">
        {outline && outline.files.length > 0 && (
          <SelectField key="file" id="file" label="Deploy" value={file ?? NONE} onChange={(name) => { setFile(name); setFront(undefined); }} hint={fileHint(outline, file, contents)}
            options={[...outline.files.map((name) => [name, `Everything in ${name}`] as const), [NONE, "One service only"]]} />
        )}
        {!file && <NameField key="name" names={names} />}
        <ProjectField key="project" names={names} />
        {!takesEnvironment && contents && contents.services.length > 0 && (
          <SelectField key="front" id="front" label="Public service" value={front?.name ?? NONE} onChange={(name) => { setFront(name); setPort(undefined); }}
            options={[...contents.services.filter(({ job }) => !job).map(({ name }) => name), [NONE, "None"]]}
            hint={contents.services.filter(({ domains }) => domains.length).map(({ name, domains }) => `${name} has ${domains.join(", ")} in the file.`).join(" ")} />
        )}
        {isPublic && <DomainField key="domain" names={names} />}
        {isPublic && <PortField key="port" value={portOf(outline, front)} onChange={setPort} required={Boolean(names.domain)} hint={outline && takesEnvironment && !replaced && typedPort === undefined ? portHint(outline) : undefined} />}
      </div>
      {replaced && <Notice>{project}/{replaced.name} already exists. The form starts from its {takesEnvironment ? "domain, port and variables" : "domain and port"}.</Notice>}
      {takesEnvironment && databases.fields}
      <Variables value={variables} onChange={setShownVariables} hint={variablesHint(file)} />
    </Flow>
  );
}
