/** The templates of third-party catalogs. The cluster fetches a catalog only when the user asks for it. */
import type { VNode } from "preact";
import { useCallback, useEffect, useState } from "preact/hooks";
import { send } from "../../api/client.js";
import type { Schema } from "../../api/types.js";
import { address, parseAddress, withQuery } from "../../ui/address.js";
import { Choice, Form, matches, TextField } from "../../ui/form.js";
import { count } from "../../ui/format.js";
import { ErrorNotice, Notice } from "../../ui/notice.js";
import { repoFrom } from "./proposals.js";
import { Tile } from "./tile.js";

type Template = Schema<"CatalogTemplates">["templates"][number];

export const DOKPLOY = "https://github.com/Dokploy/templates";
const OTHER = "other";
const CATALOGS = [[DOKPLOY, "Dokploy"], ["https://github.com/coollabsio/coolify", "Coolify"], [OTHER, "Other"]] as const;
const SHOWN_MAX = 60;

/** By repository, until the page is reloaded. */
const lists = new Map<string, Promise<readonly Template[]>>();

/** The catalog that is shown again after going back from one of its templates. */
let lastShown = "";

function listOf(repo: string): Promise<readonly Template[]> {
  const list = lists.get(repo) ?? send("POST", "/catalogs/list", {}, { repo }).then(({ templates }) => templates);
  lists.set(repo, list);
  list.catch(() => lists.delete(repo));
  return list;
}

export function catalogAddress(catalog: string, name: string): string {
  return withQuery(address("new", "template", name), { project: parseAddress(location.hash).query.get("project") ?? undefined, catalog });
}

function Found({ repo, templates, filter }: { readonly repo: string; readonly templates: readonly Template[]; readonly filter: string }): VNode {
  const found = templates.filter(({ name, summary, tags }) => matches(filter, name, summary, tags));
  return (
    <>
      <p class="dim" role="status">{count(found.length, "template")}{found.length > SHOWN_MAX && `; the first ${SHOWN_MAX} are shown. Search to find others.`}</p>
      <div class="grid catalog">{found.slice(0, SHOWN_MAX).map(({ name, summary }) => <Tile key={name} href={catalogAddress(repo, name)} title={name} text={summary}>{name.charAt(0).toUpperCase()}</Tile>)}</div>
    </>
  );
}

export function Catalogs({ filter }: { readonly filter: string }): VNode {
  const [choice, setChoice] = useState("");
  const [typedRepo, setRepo] = useState("");
  const [repo, setShown] = useState("");
  const [results, setResults] = useState<Readonly<Record<string, { readonly templates?: readonly Template[]; readonly error?: unknown }>>>({});

  const load = useCallback((url: string): void => {
    const store = (result: (typeof results)[string]): void => { setResults((old) => ({ ...old, [url]: result })); };
    lastShown = url;
    setShown(url);
    store({});
    listOf(url).then((templates) => { store({ templates }); }, (error: unknown) => { store({ error }); });
  }, []);
  const choose = (next: string): void => {
    setChoice(next);
    if (next === OTHER) setShown("");
    else load(next);
  };

  useEffect(() => {
    if (!lists.has(lastShown)) return;

    const isListed = CATALOGS.some(([url]) => url === lastShown);
    setChoice(isListed ? lastShown : OTHER);
    if (!isListed) setRepo(lastShown);
    load(lastShown);
  }, [load]);

  const { templates, error } = results[repo] ?? {};
  return (
    <section class="stack">
      <div><h2>Catalogs</h2><p class="dim">Hundreds of third-party templates. The cluster fetches the catalog that you select.</p></div>
      <div><Choice<string> label="Catalog" value={choice} onChange={choose} options={CATALOGS} /></div>
      {choice === OTHER && (
        <div class="more-templates">
          <Form submit="Load" onSubmit={() => { load(repoFrom(typedRepo)); return undefined; }}>
            <TextField id="catalog" label="Repository" required value={typedRepo} onChange={setRepo} hint="A public Git repository in Dokploy's or Coolify's format." />
          </Form>
        </div>
      )}
      {repo && !templates && error === undefined && <Notice tone="busy" title={`Fetching ${repo} …`} />}
      <ErrorNotice error={error} onRetry={() => { load(repo); }} />
      {templates && <Found repo={repo} templates={templates} filter={filter} />}
    </section>
  );
}
