/** The version of a service that an edit starts from. */
import { stringify } from "smol-toml";
import { get, isConflict, send } from "../api/client.js";
import type { Schema, Spec } from "../api/types.js";
import { deployBody, withoutBuiltImage } from "./draft.js";
import { withPreferredNames } from "./spellings.js";

export interface ServiceName {
  readonly project: string;
  readonly name: string;
  readonly isJob?: boolean;
}

export interface EditBase {
  readonly spec: Spec;
  readonly etag: string;
}

/** Bypasses the cache of live data, which may be seconds old. */
export async function loadBase({ project, name, isJob }: ServiceName): Promise<EditBase> {
  const { spec, etag } = isJob ? await get("/jobs/{name}", { project, name }) as Schema<"JobDetail"> : await get("/services/{name}", { project, name });
  return { spec: withoutBuiltImage(spec ?? {}), etag };
}

export function specText(spec: Spec, isJob = false): string {
  return stringify({ [isJob ? "job" : "service"]: [withPreferredNames(spec)] });
}

/** The service's current tag, if its configuration is still what `text` deployed. */
export async function tagIfUnchanged(service: ServiceName, text: string): Promise<string | undefined> {
  const { etag } = await loadBase(service);
  const id = `${service.project}/${service.name}`;

  try {
    const plan = await send("POST", "/deploy", { dry_run: true }, deployBody({ project: service.project, text, format: "toml" }), etag);
    const change = plan.changes.find((one) => one.service === id);
    return plan.unchanged.includes(id) || change?.action === "retry" ? etag : undefined;
  } catch (error) {
    if (isConflict(error)) return undefined;
    throw error;
  }
}
