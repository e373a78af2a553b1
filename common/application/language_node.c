/* Node.js: npm, pnpm and Yarn; servers, and static sites that a build script creates. */
#include <string.h>

#include "common/alloc.h"
#include "common/application/detection.h"
#include "common/application/version_range.h"
#include "common/cleanup.h"
#include "common/embed.h"
#include "common/json.h"
#include "common/string_match.h"

EMBED_TEXT(node_template, "common/application/templates/node.Dockerfile");

/* The default first, then the other LTS releases. */
static const char *const node_versions[] = {"24", "22", "26", "20", "18", "16", "14", NULL};

enum manager_kind { PNPM, YARN, NPM, YARN_BERRY };

static const struct manager {
  const char *name, *lock_file;
  const char *package; /* that provides the program */
  const char *install, *install_locked;
} managers[] = {
    [PNPM] = {"pnpm", "pnpm-lock.yaml", "pnpm", "pnpm install --prod=false --store-dir /cache/pnpm",
              "pnpm install --frozen-lockfile --prod=false --store-dir /cache/pnpm"},
    [YARN] = {"yarn", "yarn.lock", "yarn", "yarn install --production=false --cache-folder /cache/yarn",
              "yarn install --frozen-lockfile --production=false --cache-folder /cache/yarn"},
    [NPM] = {"npm", "package-lock.json", "npm", "npm install --include=dev --no-audit --cache /cache/npm",
             "npm ci --include=dev --no-audit --cache /cache/npm"},
    [YARN_BERRY] = {"yarn", "yarn.lock", "@yarnpkg/cli-dist", "YARN_GLOBAL_FOLDER=/cache/berry yarn install --no-immutable",
                    "YARN_GLOBAL_FOLDER=/cache/berry yarn install --immutable"},
};

/* Frameworks that need no start script. The first one that is a dependency decides, so those that are built on Vite precede it. */
static const struct framework {
  const char *package;
  const char *command; /* of its server, or NULL */
  const char *site;    /* the directory of its static files, or NULL */
} frameworks[] = {
    {"next", "next start", NULL},
    {"nuxt", "node .output/server/index.mjs", NULL},
    {"@sveltejs/adapter-node", "node build", NULL},
    {"@astrojs/node", "node dist/server/entry.mjs", NULL},
    {"@sveltejs/adapter-static", NULL, "build"},
    {"react-scripts", NULL, "build"},
    {"@docusaurus/core", NULL, "build"},
    {"gatsby", NULL, "public"},
    {"@angular/cli", NULL, "dist/*/browser"},
    {"@vue/cli-service", NULL, "dist"},
    {"astro", NULL, "dist"},
    {"parcel", NULL, "dist"},
    {"vite", NULL, "dist"},
};

static const char *script(const json_t *package, const char *name) {
  return json_text(json_object_get(package, "scripts"), name);
}

static bool depends_on(const json_t *package, const char *const *names) {
  for (; *names; names++)
    if (json_object_get(json_object_get(package, "dependencies"), *names) || json_object_get(json_object_get(package, "devDependencies"), *names))
      return true;
  return false;
}

/* ---- versions ---- */

static int read_version_file(struct detection *d, const char *file, struct err *err) {
  AUTO_FREE char *word = detection_read_word(d, file);
  const char *number = word + (*word == 'v'), *codename = starts_with(word, "lts/") ? word + strlen("lts/") : "";

  if (version_is_plain(number))
    detection_set(d, "version", number);
  else if (strcmp(codename, "*") == 0)
    detection_set(d, "version", node_versions[0]);
  else if (*codename && strlen(codename) < VERSION_TEXT_MAX && !codename[strspn(codename, "abcdefghijklmnopqrstuvwxyz")])
    detection_set(d, "version", codename);
  else if (strcmp(word, "node") == 0 || strcmp(word, "stable") == 0)
    detection_set(d, "version", "current");
  else
    return err_set(err, ERR_UNPROCESSABLE, "%s: unsupported Node.js version: write a version such as %s", file, node_versions[0]);
  return 0;
}

static int detect_version(struct detection *d, const json_t *package, struct err *err) {
  const char *file = detection_find(d, LIST(".nvmrc", ".node-version"));
  if (file)
    return read_version_file(d, file, err);

  char version[VERSION_TEXT_MAX];
  if (!version_range_select(json_text(json_object_get(package, "engines"), "node"), node_versions, version))
    return err_set(err, ERR_UNPROCESSABLE, "package.json: engines.node matches no Node.js version: write a range such as \"%s.x\"", node_versions[0]);

  detection_set(d, "version", version);
  return 0;
}

/* ---- the package manager ---- */

/* Reads "pnpm@10.4.1+sha512.…". */
static int read_declared_manager(const char *declared, enum manager_kind *ret, char version[VERSION_TEXT_MAX], struct err *err) {
  for (enum manager_kind kind = PNPM; kind <= NPM; kind++) {
    size_t len = strlen(managers[kind].name);
    if (!starts_with(declared, managers[kind].name) || declared[len] != '@')
      continue;

    const char *text = declared + len + 1;
    size_t text_len = strcspn(text, "+");
    if (!text_len || text_len >= VERSION_TEXT_MAX || strspn(text, ALPHANUMERIC ".-") != text_len)
      break;

    memcpy(version, text, text_len);
    version[text_len] = '\0';
    *ret = kind == YARN && !starts_with(version, "1.") ? YARN_BERRY : kind;
    return 0;
  }
  return err_set(err, ERR_UNPROCESSABLE, "package.json: unsupported packageManager: use npm, pnpm or yarn with a version, such as \"pnpm@10.4.1\"");
}

static enum manager_kind manager_of_lock_file(struct detection *d) {
  for (enum manager_kind kind = PNPM; kind < NPM; kind++) {
    if (!detection_has(d, managers[kind].lock_file))
      continue;

    if (detection_has(d, managers[NPM].lock_file))
      detection_warn(d, "package-lock.json is ignored in favor of %s: delete one, or set packageManager in package.json", managers[kind].lock_file);
    return kind == YARN && strstr(detection_read(d, "yarn.lock"), "\n__metadata:") ? YARN_BERRY : kind;
  }
  return NPM;
}

/* Returns the releases that read the lock file without rewriting it, the preferred one first. NULL: the image's own program does. */
static const char *const *manager_versions(enum manager_kind kind, const char *lock) {
  static const char *const pnpm_7[] = {"7", NULL}, *const pnpm_8[] = {"8", NULL}, *const pnpm_current[] = {"10", "9", NULL};
  static const char *const yarn_1[] = {"1", NULL}, *const yarn_3[] = {"3", NULL}, *const yarn_current[] = {"4", NULL};

  if (kind == PNPM && starts_with(lock, "lockfileVersion: 5"))
    return pnpm_7;
  if (kind == PNPM)
    return starts_with(lock, "lockfileVersion: '6") ? pnpm_8 : pnpm_current;
  if (kind == YARN_BERRY)
    return strstr(lock, "\n  version: 6\n") ? yarn_3 : yarn_current;
  return kind == YARN ? yarn_1 : NULL;
}

/* With the sources, a change to any file installs the dependencies again. */
static bool install_needs_sources(struct detection *d, const json_t *package) {
  for (const char *const *hook = LIST("preinstall", "install", "postinstall", "prepare"); *hook; hook++)
    if (*script(package, *hook))
      return true;

  return json_object_get(package, "workspaces") || strstr(detection_read(d, "pnpm-workspace.yaml"), "packages:") ||
         text_contains_any(detection_read(d, "package.json"), LIST("\"file:", "\"link:", "\"portal:", "\"workspace:", "\": \"./vendor"));
}

/* The slim image has no compiler, Git or OpenSSL. */
static bool needs_full_image(struct detection *d, const json_t *package, const char *lock) {
  const char *const *signs = LIST("node-gyp", "prebuild-install", "node-pre-gyp", "git+", "github:", "@prisma/");
  return text_contains_any(lock, signs) || depends_on(package, LIST("bcrypt", "sqlite3", "better-sqlite3", "canvas", "prisma")) ||
         strstr(detection_read(d, "package.json"), "\"github:");
}

static const struct manager *detect_manager(struct detection *d, const json_t *package, struct err *err) {
  const char *declared = json_text(package, "packageManager");
  char version[VERSION_TEXT_MAX] = "";
  enum manager_kind kind = NPM;
  if (!*declared)
    kind = manager_of_lock_file(d);
  else if (read_declared_manager(declared, &kind, version, err) < 0)
    return NULL;

  const struct manager *manager = &managers[kind];
  const char *lock = detection_read(d, kind == NPM && detection_has(d, "npm-shrinkwrap.json") ? "npm-shrinkwrap.json" : manager->lock_file);
  const char *const *versions = manager_versions(kind, lock);
  if (!*version && versions && !version_range_select(json_text(json_object_get(package, "engines"), manager->name), versions, version)) {
    (void)err_set(err, ERR_UNPROCESSABLE, "package.json: engines.%s matches no version: correct it, or set packageManager", manager->name);
    return NULL;
  }

  if (*version) {
    AUTO_FREE char *pinned = xasprintf("%s@%s", manager->package, version);
    detection_set(d, "manager_package", pinned);
  }
  detection_set(d, "install", *lock ? manager->install_locked : manager->install);
  detection_set(d, "variant", needs_full_image(d, package, lock) ? "" : "-slim");
  detection_set_flag(d, "yarn_berry", kind == YARN_BERRY);

  if (install_needs_sources(d, package))
    detection_set_flag(d, "install_needs_sources", true);
  else
    detection_set_manifests(d, "--chown=node:node ",
                            LIST("package.json", manager->lock_file, "npm-shrinkwrap.json", ".npmrc", ".yarnrc", ".yarnrc.yml", "pnpm-workspace.yaml",
                                 ".pnpmfile.cjs", ".yarn", "patches", "prisma"));
  return manager;
}

/* ---- the start command ---- */

/* Returns the string after `key` in a JavaScript configuration file, outside `//` comments, or NULL. The caller frees it. */
static char *read_config_string(struct detection *d, const char *const *files, const char *key) {
  const char *file = detection_find(d, files), *cursor = file ? detection_read(d, file) : "";

  for (const char *line; (line = text_next_line(&cursor));) {
    const char *found = memmem(line, (size_t)(cursor - line), key, strlen(key));
    if (!found || memmem(line, (size_t)(found - line), "//", 2))
      continue;

    const char *quote = found + strlen(key) + strspn(found + strlen(key), " ");
    if (*quote == '"' || *quote == '\'')
      return xstrndup(quote + 1, strcspn(quote + 1, "\"'\n"));
  }
  return NULL;
}

static bool starts_development_server(const char *start) {
  for (const char *const *server = LIST("vite", "react-scripts start", "ng serve", "vue-cli-service serve", "astro dev", "astro preview",
                                        "gatsby develop", "docusaurus start", "parcel", "next dev", "nuxt dev");
       *server; server++)
    if (starts_with(start, *server) && strchr(" ", start[strlen(*server)]))
      return true;
  return false;
}

static const struct framework *find_framework(const json_t *package) {
  for (size_t i = 0; i < sizeof frameworks / sizeof *frameworks; i++)
    if (depends_on(package, LIST(frameworks[i].package)))
      return &frameworks[i];
  return NULL;
}

/* Returns the directory of the static site that the build script creates, or NULL. The caller frees it. */
static char *find_site(struct detection *d, const json_t *package) {
  const struct framework *framework = find_framework(package);
  const char *start = script(package, "start");
  if (!framework)
    return NULL;

  /* `next start` refuses to serve an export. */
  AUTO_FREE char *output = read_config_string(d, LIST("next.config.js", "next.config.mjs", "next.config.ts"), "output:");
  if (output && strcmp(output, "export") == 0)
    return xstrdup("out");

  if (!framework->site || (*start && !starts_development_server(start)) || (!*start && detection_has(d, "server.js")))
    return NULL;

  AUTO_FREE char *custom = read_config_string(d, LIST("vite.config.js", "vite.config.mjs", "vite.config.ts", "vite.config.mts"), "outDir:");
  return xstrdup(custom && text_is_plain_path(custom) ? custom : framework->site);
}

/* Returns NULL if there is none. The caller frees it. */
static char *find_command(struct detection *d, const json_t *package, const struct manager *manager) {
  const char *name = starts_with(script(package, "start"), "nest start") && *script(package, "start:prod") ? "start:prod" : "start";
  const char *start = script(package, name);
  const struct framework *framework = find_framework(package);
  if (framework && framework->command && (!*start || starts_development_server(start)))
    return xstrdup(framework->command);

  /* A package manager passes signals only to the script's shell, so the script runs directly where that is equivalent. */
  if (*start && (*script(package, "prestart") || strstr(start, "npm_")))
    return xasprintf("%s run %s", manager->name, name);
  if (*start)
    return xstrdup(start);

  const char *main_file = json_text(package, "main");
  if (!text_is_plain_path(main_file) || (!detection_has(d, main_file) && !*script(package, "build")))
    main_file = detection_find(d, LIST("server.js", "index.js", "app.js"));
  return main_file ? xasprintf("node %s", main_file) : NULL;
}

static void detect_start(struct detection *d, const json_t *package, const struct manager *manager) {
  const char *build = *script(package, "heroku-postbuild") ? "heroku-postbuild" : "build";
  bool builds = *script(package, build) != '\0';
  if (builds) {
    AUTO_FREE char *command = xasprintf("%s run %s", manager->name, build);
    detection_set(d, "build", command);
  }
  if (d->application->command)
    return;

  /* The image of a static site has no Node.js for other commands. */
  AUTO_FREE char *site = builds && !d->procfile.count && !d->settings->has_command ? find_site(d, package) : NULL;
  if (site)
    detection_set(d, "site", site);
  else
    d->application->command = find_command(d, package, manager);
}

static int detect_node(struct detection *d, struct err *err) {
  const char *text = detection_read(d, "package.json");
  if (strlen(text) > MANIFEST_MAX)
    return err_set(err, ERR_TOO_LARGE, "package.json is larger than 1 MiB: add a Dockerfile");

  json_error_t syntax = {.line = 1};
  AUTO_JSON json_t *package = json_loads(text, 0, &syntax);
  if (!json_is_object(package))
    return err_set(err, ERR_UNPROCESSABLE, "package.json:%d: not a valid JSON object: correct the file", package ? 1 : syntax.line);

  if (detect_version(d, package, err) < 0)
    return -1;
  const struct manager *manager = detect_manager(d, package, err);
  if (!manager)
    return -1;
  detect_start(d, package, manager);

  struct application *application = d->application;
  application->summary =
      xasprintf("Node.js %s with %s%s", json_text(d->values, "version"), manager->name, *json_text(d->values, "site") ? ", as a static site" : "");
  application->uses_postgres = depends_on(package, LIST("pg", "postgres", "pg-promise"));
  application->uses_redis = depends_on(package, LIST("redis", "ioredis", "bull", "bullmq"));
  return 0;
}

const struct language language_node = {node_template, "add a `start` script to package.json", detect_node};
