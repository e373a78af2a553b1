/** Databases that are created together with an application. */
import type { VNode } from "preact";
import { send } from "../../api/client.js";
import type { Texts } from "../../editor/draft.js";
import { CheckField } from "../../ui/form.js";
import { Notice } from "../../ui/notice.js";
import type { Names } from "./names.js";
import { firstFree, type Variable } from "./proposals.js";

const OFFERS = [
  { engine: "postgres", title: "PostgreSQL", name: "db", variable: "DATABASE_URL" },
  { engine: "redis", title: "Redis", name: "redis", variable: "REDIS_URL" },
] as const;

export interface NewDatabases {
  readonly services: readonly { readonly name: string; readonly title: string; readonly variable: string }[];
  /** Their part of service.toml. */
  readonly text: string;
  /** The connection URLs. */
  readonly env: Texts;
  readonly initialSecrets: Texts;
  readonly keptVolumes: readonly string[];
}

export function DatabaseBoxes({ value, onChange }: { readonly value: readonly string[]; readonly onChange: (engines: readonly string[]) => void }): VNode {
  return (
    <fieldset class="variables">
      <legend>Databases</legend>
      <div class="fields">
        {OFFERS.map(({ engine, title, variable }) => (
          <CheckField key={engine} name={engine} label={title} hint={`Creates the database and sets ${variable}.`} value={value.includes(engine)}
            onChange={(is) => { onChange(is ? [...value, engine] : value.filter((one) => one !== engine)); }} />
        ))}
      </div>
    </fieldset>
  );
}

/** `own` has the names of the application's services. */
export async function proposeDatabases(engines: readonly string[], names: Names, own: readonly string[], variables: readonly Variable[]): Promise<NewDatabases> {
  const services = OFFERS.filter(({ engine }) => engines.includes(engine)).map((offer) => ({ ...offer, name: firstFree(offer.name, (name) => own.includes(name) || names.isTaken(name)) }));
  const clash = services.find(({ variable }) => variables.some(({ name }) => name === variable));
  if (clash) throw new Error(`The new database sets ${clash.variable}. Remove that variable, or clear ${clash.title}.`);

  const made = await Promise.all(services.map(({ engine, name }) => send("POST", "/templates/databases/{name}", { name: engine }, { project: names.project, name })));
  return {
    services,
    text: made.map(({ files }) => files["service.toml"]).join("\n"),
    env: Object.fromEntries(made.map((one) => [one.connection_variable, one.connection_url])),
    initialSecrets: Object.fromEntries(made.flatMap((one) => Object.entries(one.initial_secrets))),
    keptVolumes: made.flatMap((one) => one.kept_volumes),
  };
}

export function KeptVolumes({ project, volumes }: { readonly project: string; readonly volumes: readonly string[] }): VNode | null {
  if (!volumes.length) return null;
  return (
    <Notice tone="warning" title="Existing data will be used">
      {volumes.length > 1 ? "These volumes already exist" : "This volume already exists"}: {volumes.map((name) => `${project}/${name}`).join(", ")}. To start empty, choose another project or delete the data under Volumes first.
    </Notice>
  );
}
