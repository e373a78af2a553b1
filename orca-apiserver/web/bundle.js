/** Bundles src/ into the folder that is named: one script for the first view, others for what is opened later, each with a compressed copy. */
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { gzipSync } from "node:zlib";
import { build } from "esbuild";

const out = process.argv[2];
rmSync(out, { recursive: true, force: true });
mkdirSync(out, { recursive: true });
const { metafile } = await build({
  entryPoints: ["src/main.tsx", "src/style.css", "src/icon.svg"],
  outdir: out,
  entryNames: "[name]-[hash]",
  chunkNames: "[name]-[hash]",
  loader: { ".svg": "copy" },
  bundle: true,
  splitting: true,
  format: "esm",
  target: ["es2022"],
  minify: true,
  legalComments: "none",
  metafile: true,
});
let page = readFileSync("src/index.html", "utf8");
for (const [path, { entryPoint, imports }] of Object.entries(metafile.outputs)) {
  if (entryPoint) page = page.replace(`@${basename(entryPoint)}@`, `/web/${basename(path)}`);
  if (entryPoint !== "src/main.tsx") continue;
  const early = imports.filter(({ kind }) => kind === "import-statement").map((one) => `<link rel="modulepreload" href="/web/${basename(one.path)}">\n`);
  page = page.replace("</head>", `${early.join("")}</head>`);
}
/* The licenses of what is bundled ask for their text in every copy. */
const packages = new Set(Object.keys(metafile.inputs).flatMap((path) => /^node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(path)?.[1] ?? []));
const licenses = [...packages].sort().map((name) => {
  const folder = join("node_modules", name);
  const file = readdirSync(folder).find((one) => /^licen[cs]e/i.test(one));
  if (!file) throw new Error(`${name} has no license file`);
  return `${name}\n\n${readFileSync(join(folder, file), "utf8")}\n`;
});
writeFileSync(join(out, "licenses.txt"), licenses.join("\n"));
/* For the release's software bill of materials. The list is not served. */
const manifests = [...packages].sort().map((name) => JSON.parse(readFileSync(join("node_modules", name, "package.json"), "utf8")));
writeFileSync(join(out, "..", "web-packages.json"), JSON.stringify(manifests.map(({ name, version, license }) => ({ name, version, license }))));
/* Written last: the apiserver has no page before. */
for (const name of readdirSync(out)) writeFileSync(join(out, `${name}.gz`), gzipSync(readFileSync(join(out, name)), { level: 9 }));
writeFileSync(join(out, "index.html.gz"), gzipSync(page, { level: 9 }));
writeFileSync(join(out, "index.html"), page);
