/** Recognizes databases in lists of services. Pure functions. */
import type { Schema } from "../../api/types.js";

export type Service = Schema<"Service" | "InspectedService">;

const ENGINES: readonly (readonly [RegExp, string])[] = [
  [/^(postgres(ql)?|postgis|pgvector|timescaledb(-ha)?)$/, "PostgreSQL"], [/^mysql$/, "MySQL"], [/^mariadb$/, "MariaDB"], [/^mongo(db)?$/, "MongoDB"], [/^redis$/, "Redis"],
  [/^valkey$/, "Valkey"], [/^clickhouse(-server)?$/, "ClickHouse"],
];

/** By the last part of the image's name, with its tag: "PostgreSQL 17". */
export function engineOf({ image }: Service): string | undefined {
  const [name = "", tag = ""] = image.split("@")[0]?.split("/").pop()?.split(":") ?? [];
  const engine = ENGINES.find(([pattern]) => pattern.test(name))?.[1];
  return engine && `${engine} ${tag}`;
}

export function hasMembers({ members }: Service): boolean {
  return Boolean(members?.length);
}

export function isDatabase(service: Service): boolean {
  return hasMembers(service) || engineOf(service) !== undefined;
}

/** The one of `databases` that a variable points to, as the host of a URL or as a hostname. */
export function databaseOf(variable: string, value: string, databases: readonly string[]): string | undefined {
  const host = /:\/\/(?:.*@)?([\w.-]+)/.exec(value)?.[1] ?? (/HOST|ADDR|SERVER/i.test(variable) ? value.split(":")[0] : undefined);
  return databases.find((name) => name === host || value.includes(`@${name}:`));
}

/** The services that a database can be attached to, those with a domain first. A process with `inherit` gets the variable from its parent. */
export function applicationsOf<T extends Service>(services: readonly T[]): readonly T[] {
  return services.filter((one) => !isDatabase(one) && !one.inherit).sort((a, b) => Number(Boolean(b.domain)) - Number(Boolean(a.domain)));
}
