/** The Git form starts from the settings of an existing service that the repository would replace. */
import { useRef, useState } from "preact/hooks";
import { get } from "../../api/client.js";
import type { ServiceSpec } from "../../api/types.js";
import { storedRows, type Contents, type Process } from "./connection.js";
import type { Variable } from "./proposals.js";

export interface Replaced {
  readonly project: string;
  readonly name: string;
  readonly domain: string;
  readonly port: number | undefined;
}

interface Replacing {
  readonly replaced: Replaced | undefined;
  /** Fills in the form, once per service. `front` is the public service. Returns the service that the form now starts from. */
  readonly adopt: (project: string, contents: Contents, front: Process | undefined) => Promise<Replaced | undefined>;
}

/** Rows that the user has entered take precedence. Unchanged rows of the previous service are dropped. */
function withRows(rows: readonly Variable[], added: readonly Variable[]): readonly Variable[] {
  const own = rows.filter(({ value, stored }) => value !== stored);
  return [...added.filter(({ name }) => !own.some((row) => row.name === name)), ...own];
}

export function useReplacedService(setVariables: (change: (rows: readonly Variable[]) => readonly Variable[]) => void): Replacing {
  const [replaced, setReplaced] = useState<Replaced>();
  const latest = useRef<{ readonly of: string; readonly result: Promise<Replaced | undefined> }>(undefined);

  const adopt: Replacing["adopt"] = (project, { format, services }, front) => {
    const isProcfile = format === "procfile";
    const process = isProcfile ? services.find(({ inherit }) => !inherit) : front;
    const keyOf = (service: string | undefined): string => JSON.stringify([project, service, isProcfile]);
    /* After this form's own failed deploy, the service belongs to the repository, and the form must keep its settings. */
    const isKnown = latest.current?.of === keyOf(process?.name);
    const name = process && (process.replaces || isKnown) && !process.job ? process.name : undefined;
    const of = keyOf(name);
    if (latest.current?.of === of) return latest.current.result;

    const load = async (): Promise<Replaced | undefined> => {
      const spec: ServiceSpec = (await (name ? get("/services/{name}", { project, name }) : Promise.resolve(undefined)))?.spec ?? {};
      const found = name ? { project, name, domain: [spec.domain, spec.domains].flat().find(Boolean) ?? "", port: spec.port } : undefined;
      if (latest.current?.of !== of) return found;

      /* The Port field sets PORT. The variables of other files cannot be derived from the environment. */
      const rows = isProcfile ? storedRows(spec.env ?? {}).filter((row) => row.name !== "PORT") : [];
      setVariables((old) => withRows(old, rows));
      setReplaced(found);
      return found;
    };
    const result = load();
    latest.current = { of, result };
    result.catch(() => { if (latest.current?.result === result) latest.current = undefined; });
    return result;
  };
  return { replaced, adopt };
}
