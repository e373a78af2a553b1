/** The text of a change, and the requests that it becomes. */
import { parse, stringify } from "smol-toml";
import type { Body, ServiceSpec } from "../api/types.js";

export type Format = "toml" | "yaml";
export type Texts = Readonly<Record<string, string>>;

export interface Draft {
  /** Of the services that name none. */
  readonly project: string;
  /** A service.toml, or a compose.yaml. */
  readonly text: string;
  readonly format: Format;
  /** Further files of the project's folder, by their paths. */
  readonly files?: Texts;
  /** Values of the secrets that the text names; for a Compose file, of its variables that are secret. They are never committed. */
  readonly secrets?: Texts;
  /** For a service.toml: values that count only while the project has no secret of that name. */
  readonly initialSecrets?: Texts;
  /** The ETag of the service that the text was derived from. */
  readonly etag?: string;
}

export type DeployBody = Body<"POST", "/deploy">;
export const FILE_NAMES: Readonly<Record<Format, string>> = { toml: "service.toml", yaml: "compose.yaml" };

export function filesOf(draft: Draft): Texts {
  return { [FILE_NAMES[draft.format]]: draft.text, ...draft.files };
}

/** The cluster chooses the image of a service that it builds from a repository. Sending one back would deploy old code. */
export function withoutBuiltImage(spec: ServiceSpec): ServiceSpec {
  const copy = { ...spec };
  if (copy.build?.repo) delete copy.image;
  return copy;
}

function tablesOf(value: unknown, key: string, project: string): ServiceSpec[] {
  if (!Array.isArray(value)) throw new Error(`Write [[${key}]], with two brackets on each side.`);
  return (value as ServiceSpec[]).map((one) => withoutBuiltImage({ project, ...one }));
}

/** Throws what is wrong with the text; the API checks the keys. */
export function deployBody(draft: Draft): DeployBody {
  const { project, secrets = {}, initialSecrets = {} } = draft;
  if (draft.format === "yaml") return { compose: { project, files: filesOf(draft), environment: secrets } };
  const { service = [], job = [], ...other } = parse(draft.text);
  const [unknown] = Object.keys(other);
  if (unknown) throw new Error(`${unknown}: only [[service]] and [[job]] can be deployed here.`);
  return { services: tablesOf(service, "service", project), jobs: tablesOf(job, "job", project), secrets: { [project]: secrets }, initial_secrets: { [project]: initialSecrets } };
}

/** The body of POST /git/projects/{name}. */
export function additionBody(draft: Draft): Body<"POST", "/git/projects/{name}"> {
  const files = filesOf(draft);
  return draft.format === "yaml" ? { files, environment: draft.secrets } : { files, secrets: draft.secrets, initial_secrets: draft.initialSecrets };
}

interface FilledIn {
  image?: string;
  build?: object;
  mounts?: unknown[];
  containers?: { mounts?: unknown[] }[];
}

/** The text as it belongs into a repository: without what deploys and builds fill in. One that has none of it stays as it is. */
export function writtenText(text: string): string {
  const file = parse(text) as { service?: FilledIn[] };
  const before = stringify(file);
  for (const one of file.service ?? []) {
    if (one.build) delete one.image;
    for (const { mounts = [] } of [one, ...(one.containers ?? [])])
      for (const mount of mounts) if (typeof mount === "object" && mount !== null) for (const key of ["files", "template_secrets"]) Reflect.deleteProperty(mount, key);
  }
  return stringify(file) === before ? text : stringify(file);
}

export function randomHex(bytes: number): string {
  return [...crypto.getRandomValues(new Uint8Array(bytes))].map((byte) => byte.toString(16).padStart(2, "0")).join("");
}
