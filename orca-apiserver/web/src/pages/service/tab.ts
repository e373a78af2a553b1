/** What the tabs of a service get. */
import type { Schema, ServiceSpec } from "../../api/types.js";

export interface TabProps {
  /** "project/name". */
  readonly id: string;
  /** The parameters of the service's routes. */
  readonly at: { readonly name: string; readonly project: string };
  readonly detail: Schema<"ServiceDetail">;
  /** Of the revision that runs. */
  readonly spec: ServiceSpec;
  readonly query: URLSearchParams;
}

/** "3" of the instance shop/web.3. */
export function numberOf(instance: { readonly id: string }): string {
  return instance.id.slice(instance.id.lastIndexOf(".") + 1);
}
