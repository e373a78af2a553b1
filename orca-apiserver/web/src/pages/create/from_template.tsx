/** The built-in templates, and an application from one of them. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { send } from "../../api/client.js";
import type { Schema } from "../../api/types.js";
import type { Draft } from "../../editor/draft.js";
import { Filter, matches } from "../../ui/form.js";
import { Empty, PageHeader } from "../../ui/layout.js";
import { Loaded, ONCE, useLive } from "../../ui/use_live.js";
import { catalogAddress, Catalogs, DOKPLOY } from "./catalogs.js";
import { Flow, newAddress, type Proposal } from "./flow.js";
import { DomainField, ProjectField, useNames } from "./names.js";
import { KeptVolumes } from "./new_databases.js";
import { Tile } from "./tile.js";

const SUPABASE = "PostgreSQL with authentication, storage and APIs, from Dokploy's catalog";

export function draftOf(project: string, { files: { "service.toml": text = "", ...files }, initial_secrets: initialSecrets }: Schema<"TemplateFiles">): Draft {
  return { project, format: "toml", text, files, initialSecrets };
}

/** A summary reads "Gitea, a git server, with PostgreSQL". */
function partsOfSummary({ name, summary }: Schema<"Template">): { readonly title: string; readonly rest: string } {
  const [, title = "", rest = ""] = /^([^,;]*)[,;]? *(?:which )?(.*)$/.exec(summary) ?? [];
  return { title: title || name, rest: rest.charAt(0).toUpperCase() + rest.slice(1) };
}

export function Templates(): VNode {
  const [filter, setFilter] = useState("");
  const templates = useLive("/templates", {}, ONCE);
  const tile = (template: Schema<"Template">): VNode => {
    const { title, rest } = partsOfSummary(template);
    return <Tile key={template.name} href={newAddress("template", template.name)} title={title} text={rest}>{title.charAt(0).toUpperCase()}</Tile>;
  };
  return (
    <>
      <PageHeader title="Templates" description="Well-known applications with their databases, passwords and backups." crumbs={[{ title: "New application", href: newAddress() }]} />
      <div class="row"><Filter label="Search templates" value={filter} onChange={setFilter} /></div>
      <Loaded of={templates}>{(data) => {
        const found = data.templates.filter(({ name, summary }) => matches(filter, name, summary));
        const supabase = matches(filter, "Supabase", SUPABASE) && <Tile href={catalogAddress(DOKPLOY, "supabase")} title="Supabase" text={SUPABASE}>S</Tile>;
        return found.length || supabase ? <div class="grid">{found.map(tile)}{supabase}</div>
          : <Empty icon="search" title="No matching built-in templates" action={<a class="button" href={newAddress("compose")}>Use a Compose file</a>}>Select a catalog below to search it.</Empty>;
      }}</Loaded>
      <Catalogs filter={filter} />
    </>
  );
}

function TemplateForm({ template }: { readonly template: Schema<"Template"> }): VNode {
  const names = useNames(template.name, false);
  const { title, rest } = partsOfSummary(template);
  const propose = async (): Promise<Proposal> => {
    const { project, domain } = names;
    const files = await send("POST", "/templates/{name}", { name: template.name }, { project, domain });
    return { draft: draftOf(project, files), notice: <KeptVolumes project={project} volumes={files.kept_volumes} /> };
  };
  return (
    <Flow title={title} description={rest} crumb={{ title: "Templates", href: newAddress("template") }} names={names} propose={propose}>
      <div class="fields"><ProjectField names={names} /><DomainField names={names} required /></div>
    </Flow>
  );
}

export function FromTemplate({ name }: { readonly name: string }): VNode {
  const templates = useLive("/templates", {}, ONCE);
  const template = templates.data?.templates.find((one) => one.name === name);
  if (template) return <TemplateForm template={template} />;
  return (
    <>
      <PageHeader title="Template" />
      <Loaded of={templates}>{() => <Empty icon="search" title={`Template ${name} not found`} action={<a class="button" href={newAddress("template")}>See all templates</a>} />}</Loaded>
    </>
  );
}
