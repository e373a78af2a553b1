/** Databases that are created, or attached, together with an application. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { get, send } from "../../api/client.js";
import type { Texts } from "../../editor/draft.js";
import { CheckField, SelectField } from "../../ui/form.js";
import { Notice } from "../../ui/notice.js";
import { databaseOf, engineOf, hasMembers } from "../data/engines.js";
import type { Names } from "./names.js";
import { firstFree, type Variable } from "./proposals.js";

const OFFERS = [
  { engine: "postgres", title: "PostgreSQL", name: "db", variable: "DATABASE_URL" },
  { engine: "redis", title: "Redis", name: "redis", variable: "REDIS_URL" },
] as const;
/** In place of an existing database's name. */
const NEW = "/";

type Offer = (typeof OFFERS)[number];

export interface NewDatabases {
  readonly services: readonly { readonly name: string; readonly title: string; readonly variable: string; readonly exists: boolean }[];
  /** The new ones' part of service.toml. */
  readonly text: string;
  /** The connection URLs. */
  readonly env: Texts;
  readonly initialSecrets: Texts;
  /** For the review. */
  readonly notice: VNode;
}

export function KeptVolumes({ project, volumes }: { readonly project: string; readonly volumes: readonly string[] }): VNode | null {
  if (!volumes.length) return null;
  return (
    <Notice tone="warning" title="Existing data will be used">
      {volumes.length > 1 ? "These volumes already exist" : "This volume already exists"}: {volumes.map((name) => `${project}/${name}`).join(", ")}. To start empty, choose another project or delete the data under Volumes first.
    </Notice>
  );
}

/** A highly available PostgreSQL has an image of its own. */
function existingOf({ engine, title }: Offer, names: Names): readonly string[] {
  return names.services.filter((one) => engineOf(one)?.startsWith(title) ?? (engine === "postgres" && hasMembers(one))).map(({ name }) => name);
}

interface Part {
  readonly service: NewDatabases["services"][number];
  readonly url: string;
  readonly text?: string;
  readonly initialSecrets?: Texts;
  readonly keptVolumes?: readonly string[];
}

/** A variable that already points to the database keeps its value, which may have another user or options. */
async function existingPart(project: string, { title, variable }: Offer, name: string, current = ""): Promise<Part> {
  const url = databaseOf(variable, current, [name]) ? current : (await get("/services/{name}", { project, name })).connection?.url;
  if (!url) throw new Error(`The connection URL of ${project}/${name} is unknown. Clear ${title}, and add ${variable} as a variable.`);
  return { service: { name, title, variable, exists: true }, url };
}

async function newPart(project: string, { engine, title, variable }: Offer, name: string): Promise<Part> {
  const made = await send("POST", "/templates/databases/{name}", { name: engine }, { project, name });
  return { service: { name, title, variable, exists: false }, url: made.connection_url, text: made.files["service.toml"], initialSecrets: made.initial_secrets, keptVolumes: made.kept_volumes };
}

interface Databases {
  readonly fields: VNode;
  /** `own` has the names of the application's services. With `isOffered` false, no database is proposed. */
  readonly propose: (own: readonly string[], isRetry: boolean, isOffered?: boolean) => Promise<NewDatabases>;
}

export function useDatabases(names: Names, variables: readonly Variable[]): Databases {
  const { project } = names;
  const [engines, setEngines] = useState<readonly string[]>([]);
  const [choices, setChoices] = useState<Texts>({});
  /** The databases that had no volume when they were first proposed. On a retry, their data is this form's own. */
  const [startedEmpty] = useState(() => new Set<string>());

  const rowOf = ({ variable }: Offer): Variable | undefined => variables.find(({ name }) => name === variable);
  const choiceOf = (offer: Offer): string => {
    const existing = existingOf(offer, names);
    return choices[`${project}/${offer.engine}`] ?? databaseOf(offer.variable, rowOf(offer)?.value ?? "", existing) ?? existing[0] ?? NEW;
  };

  const propose: Databases["propose"] = async (own, isRetry, isOffered = true) => {
    const offers = OFFERS.filter(({ engine }) => isOffered && engines.includes(engine));
    const clash = offers.find((offer) => rowOf(offer)?.value !== rowOf(offer)?.stored);
    if (clash) throw new Error(`The ${choiceOf(clash) === NEW ? "new " : ""}database sets ${clash.variable}. Remove that variable, or clear ${clash.title}.`);

    const parts = await Promise.all(offers.map((offer) => (choiceOf(offer) === NEW
      ? newPart(project, offer, firstFree(offer.name, (name) => own.includes(name) || names.isTaken(name)))
      : existingPart(project, offer, choiceOf(offer), rowOf(offer)?.value))));
    for (const { service, keptVolumes } of parts) if (keptVolumes?.length === 0) startedEmpty.add(`${project}/${service.name}`);

    const kept = parts.flatMap(({ service, keptVolumes = [] }) => (isRetry && startedEmpty.has(`${project}/${service.name}`) ? [] : keptVolumes));
    const switched = parts.filter(({ service, url }) => variables.some(({ name, value }) => name === service.variable && value !== url));
    const reused = parts.filter((part) => part.service.exists && !switched.includes(part));
    return {
      services: parts.map(({ service }) => service),
      text: parts.flatMap(({ text }) => text ?? []).join("\n"),
      env: Object.fromEntries(parts.map(({ service, url }) => [service.variable, url])),
      initialSecrets: Object.fromEntries(parts.flatMap(({ initialSecrets = {} }) => Object.entries(initialSecrets))),
      notice: (
        <>
          <KeptVolumes project={project} volumes={kept} />
          {switched.map(({ service: { name, variable, exists } }) => (
            <Notice key={name} tone="warning" title="The application will use another database">{variable} will point to the {exists ? "existing" : "new"} database {name}. No data is copied to it.</Notice>
          ))}
          {reused.map(({ service: { name, variable } }) => <Notice key={name}>{variable} points to the existing database {project}/{name}, with its data.</Notice>)}
        </>
      ),
    };
  };

  const field = (offer: Offer): VNode => {
    const { engine, title, variable } = offer;
    const existing = existingOf(offer, names);
    const choice = choiceOf(offer);
    return (
      <div key={engine} class="stack tight">
        <CheckField name={engine} label={title} hint={`${choice === NEW ? "Creates the database" : `Uses the existing database ${choice}`} and sets ${variable}.`} value={engines.includes(engine)}
          onChange={(is) => { setEngines(is ? [...engines, engine] : engines.filter((one) => one !== engine)); }} />
        {engines.includes(engine) && existing.length > 0 && (
          <SelectField id={`${engine}-database`} label={`${title} database`} value={choice} onChange={(name) => { setChoices({ ...choices, [`${project}/${engine}`]: name }); }} options={[...existing, [NEW, "New, empty database"]]} />
        )}
      </div>
    );
  };
  return { propose, fields: <fieldset class="variables"><legend>Databases</legend><div class="fields">{OFFERS.map(field)}</div></fieldset> };
}
