/** #/new: where an application comes from. */
import type { VNode } from "preact";
import { address, type PageProps } from "../../ui/address.js";
import { Icon, type IconName } from "../../ui/icon.js";
import { PageHeader } from "../../ui/layout.js";
import { newAddress } from "./flow.js";
import { FromCatalog } from "./from_catalog.js";
import { FromCompose } from "./from_compose.js";
import { FromDatabase } from "./from_database.js";
import { FromGit } from "./from_git.js";
import { FromImage } from "./from_image.js";
import { FromTemplate, Templates } from "./from_template.js";
import { Tile } from "./tile.js";

interface Source {
  readonly name: string;
  readonly title: string;
  readonly text: string;
  readonly icon: IconName;
  readonly Page: () => VNode;
}

const SOURCES: readonly Source[] = [
  { name: "git", title: "Git repository", text: "Deployed on each push, with its Procfile, Compose file or Dockerfile. Node.js, Python and Go need none.", icon: "branch", Page: FromGit },
  { name: "image", title: "Image", text: "From Docker Hub or any other registry.", icon: "box", Page: FromImage },
  { name: "compose", title: "Compose file", text: "One or more services from an existing compose.yaml.", icon: "layers", Page: FromCompose },
  { name: "template", title: "Template", text: "WordPress, Supabase, n8n and hundreds more, with their databases.", icon: "globe", Page: Templates },
  { name: "database", title: "Database", text: "PostgreSQL, MySQL, MariaDB, Redis or MongoDB.", icon: "database", Page: FromDatabase },
];

export function NewApplication({ parts: [kind, template], query }: PageProps): VNode {
  const source = SOURCES.find(({ name }) => name === kind);
  const catalog = query.get("catalog");
  if (kind === "template" && template && catalog) return <FromCatalog key={catalog} catalog={catalog} name={template} />;
  if (kind === "template" && template) return <FromTemplate name={template} />;
  if (source) return <source.Page />;
  const project = query.get("project");
  return (
    <>
      <PageHeader title="New application" description={`${project ? `Project: ${project}. ` : ""}Choose a source. You can review the configuration before you deploy.`} />
      <div class="grid">
        {SOURCES.map(({ name, title, text, icon }) => <Tile key={name} href={newAddress(name)} title={title} text={text}><Icon name={icon} /></Tile>)}
        <Tile href={project ? address("deploy", project) : address("deploy")} title="service.toml" text="Write the file yourself, with help for every key."><Icon name="file" /></Tile>
      </div>
    </>
  );
}
