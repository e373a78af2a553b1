/** The services and jobs that need a service. */
import { get } from "../../api/client.js";
import type { Schema, Spec } from "../../api/types.js";
import { databaseOf, isDatabase } from "../data/engines.js";

type Status = Schema<"Status">;

function processesOf({ services, jobs }: Status): readonly (Schema<"Service"> | Schema<"Job">)[] {
  return [...services, ...jobs.filter(({ task }) => !task)];
}

/** The processes that inherit from `parent`. */
export function childrenOf(status: Status, parent: string): readonly string[] {
  return processesOf(status).filter(({ inherit }) => inherit === parent).map(({ name }) => name);
}

async function hasVariableFor(process: Schema<"Service"> | Schema<"Job">, database: string): Promise<boolean> {
  const at = { project: process.project, name: process.name };
  const detail = "runs" in process ? await get("/jobs/{name}", at) as Schema<"JobDetail"> : await get("/services/{name}", at);
  const spec: Spec = detail.spec ?? {};
  return Object.entries(spec.env ?? {}).some(([variable, value = ""]) => databaseOf(variable, value, [database]));
}

/** By `depends_on`, and for a database also by the variables that point to it. `status` is that of the service's project. */
export async function dependentsOf(status: Status, name: string): Promise<readonly string[]> {
  const others = processesOf(status).filter((one) => one.name !== name);
  const readsVariables = status.services.some((one) => one.name === name && isDatabase(one));
  const uses = await Promise.all(others.map(async (one) => ("depends_on" in one && one.depends_on.includes(name)) || (readsVariables && await hasVariableFor(one, name))));

  const direct = others.filter((_, i) => uses[i]).map((one) => one.name);
  return [...new Set(direct.flatMap((one) => [one, ...childrenOf(status, one)]))];
}
