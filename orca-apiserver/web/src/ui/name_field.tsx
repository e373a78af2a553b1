/** A text field that proposes the names of projects, or of services as PROJECT/NAME. */
import type { ComponentProps, VNode } from "preact";
import { useId } from "preact/hooks";
import { TextField } from "./form.js";
import { SLOWLY, useLive } from "./use_live.js";

export function NameField({ of, ...field }: ComponentProps<typeof TextField> & { readonly of: "projects" | "services" }): VNode {
  const list = useId();
  const status = useLive("/status", {}, SLOWLY).data;
  const names = of === "services" ? status?.services.map(({ project, name }) => `${project}/${name}`) : [...status?.services ?? [], ...status?.jobs ?? []].map(({ project }) => project);
  return <><TextField {...field} list={list} /><datalist id={list}>{[...new Set(names)].map((name) => <option key={name} value={name} />)}</datalist></>;
}
