/** The keys that may stand somewhere, with their help: from the JSON schemas of the API, and the usual ones of Compose. */
import type { Format } from "./draft.js";
import { parentsOf } from "./key_paths.js";

export interface KeySchema {
  readonly description?: string;
  readonly type?: string | readonly string[];
  readonly default?: unknown;
  readonly enum?: readonly unknown[];
  readonly properties?: Keys;
  readonly items?: KeySchema;
  readonly anyOf?: readonly KeySchema[];
  readonly oneOf?: readonly KeySchema[];
  readonly additionalProperties?: KeySchema | boolean;
}

export type Keys = Readonly<Record<string, KeySchema>>;

function described(keys: Readonly<Record<string, string>>): Keys {
  return Object.fromEntries(Object.entries(keys).map(([key, description]) => [key, { description }]));
}

const COMPOSE_SERVICE = described({
  image: "The image to run.",
  command: "Overrides the image's command.",
  entrypoint: "Overrides the image's entrypoint.",
  environment: "Environment variables. Values that look like credentials are stored as project secrets.",
  expose: "Ports for other services. Domains route to the first port.",
  ports: "Ports to publish on every node, such as \"8080:80\". Not required for domains.",
  volumes: "Persistent storage, such as data:/var/lib/app. Also declare each volume in the top-level `volumes`.",
  depends_on: "Services that start before this one.",
  healthcheck: "An instance receives traffic only while this check passes.",
  restart: "The container's restart policy.",
  user: "The user that the program runs as.",
  working_dir: "The container's working directory.",
  labels: "Container labels. Domains are read from Traefik labels.",
  networks: "The networks that the service joins.",
  deploy: "`replicas`, `resources` and `update_config`.",
  mem_limit: "The memory limit per instance, such as 512m.",
  stop_grace_period: "How long to wait for the container to stop before killing it.",
});

/** The keys of the file's top. `schemas` are those of openapi.json. */
export function rootSchema(format: Format, schemas: Keys): KeySchema {
  const service = schemas["ServiceSpec"] ?? {};
  if (format === "toml") return { properties: { service: { ...service, description: "A service." }, job: { ...schemas["JobSpec"], description: "A job." } } };
  const own = { ...service, description: "Any service.toml keys, such as `domain` and `replicas`." };
  return { properties: {
    services: { description: "The project's services, by name.", additionalProperties: { properties: { ...COMPOSE_SERVICE, "x-orca": own } } },
    ...described({ volumes: "Named volumes.", networks: "Networks.", configs: "Files with their `content`.", secrets: "Secrets to mount as files." }),
  } };
}

export function keysOf(schema: KeySchema | undefined): Keys | undefined {
  return schema && (schema.properties ?? [schema.items, ...(schema.anyOf ?? schema.oneOf ?? [])].map(keysOf).find(Boolean));
}

export function schemaAt(root: KeySchema, path: readonly string[]): KeySchema | undefined {
  return path.reduce<KeySchema | undefined>((schema, key) => {
    const keys = keysOf(schema);
    return keys && Object.hasOwn(keys, key) ? keys[key] : typeof schema?.additionalProperties === "object" ? schema.additionalProperties : undefined;
  }, root);
}

/** The path of the key or table on the last line of a text; of the table around it, if the line has none. */
export function pathAtEnd(text: string, format: Format): readonly string[] {
  const line = text.slice(text.lastIndexOf("\n") + 1);
  const header = format === "toml" ? /^\s*\[\[?([\w.-]+)\]/.exec(line)?.[1] : undefined;
  const key = (format === "toml" ? /^\s*([\w.-]+)\s*=/ : /^[ -]*([\w-]+):/).exec(line)?.[1];
  return header?.split(".") ?? [...parentsOf(text, format === "yaml"), ...(key?.split(".") ?? [])];
}

export function helpOf(schema: KeySchema): string {
  return [schema.description, schema.enum && `One of ${schema.enum.map(String).join(", ")}.`, schema.default !== undefined && `Default: ${JSON.stringify(schema.default)}.`].filter(Boolean).join(" ");
}
