/* orcactl launch: deploys the application in a source directory, and writes its service.toml if it has no configuration yet. */
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/application/application.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/compose/compose.h"
#include "common/context/context_plan.h"
#include "common/context/dockerfile.h"
#include "common/context/ignore.h"
#include "common/context/private_files.h"
#include "common/file.h"
#include "common/json.h"
#include "common/spec/application/app_files.h"
#include "common/spec/spec_table.h"
#include "orcactl/commands/services/cmd_deploy.h"
#include "orcactl/commands/services/launch_file.h"
#include "orcactl/core/api.h"
#include "orcactl/infra/infra.h"
#include "orcactl/terminal/text.h"
#include "common/spec/ids.h"

#define SERVICE_FILE "service.toml"
#define SERVICE_FILE_MAX ((size_t)1 << 20)

struct launch {
  struct ctl *ctl;
  struct folder_source folder;
  const char *compose_file; /* NULL unless it is deployed */
  bool is_new;              /* service.toml is to be written */
  char project[64];
  struct buf service_file;
  struct procfile procfile;
  enum launch_builder builder;
  struct application application; /* empty unless a Dockerfile was generated here */
  struct spec_set set;
  json_t *body;
  json_t *files; /* {NAME: TEXT} to write */
  json_t *link;  /* the project's repository; NULL: none */
};

static void launch_fini(struct launch *l) {
  folder_source_close(&l->folder);
  buf_free(&l->service_file);
  procfile_free(&l->procfile);
  application_free(&l->application);
  spec_set_free(&l->set);
  json_decref(l->body);
  json_decref(l->files);
  json_decref(l->link);
}

static bool has_file(const struct launch *l, const char *name) {
  return file_source_kind(&l->folder.source, name) != FILE_KIND_ABSENT;
}

static const char *find_dockerfile(const struct launch *l) {
  if (has_file(l, "Dockerfile"))
    return "Dockerfile";
  return has_file(l, "dockerfile") ? "dockerfile" : NULL;
}

/* ---- the directory ---- */

/* "My_Shop.v2" becomes "my-shop-v2". */
static void name_from_directory(const char *path, char out[64]) {
  size_t len = 0;
  for (const char *c = strrchr(path, '/') + 1; *c && len < 63; c++)
    if (isalnum((unsigned char)*c))
      out[len++] = (char)tolower((unsigned char)*c);
    else if (len && out[len - 1] != '-')
      out[len++] = '-';

  if (len && out[len - 1] == '-')
    len--;
  out[len] = '\0';
}

static int choose_project(struct launch *l, struct err *err) {
  const char *given = ctl_value(l->ctl, "project");
  if (given && !spec_name_valid(given))
    return err_set(err, ERR_INVALID, "--project %.100s: use 1 to 63 lowercase letters, digits and hyphens", given);

  if (given)
    snprintf(l->project, sizeof l->project, "%s", given);
  else
    name_from_directory(l->folder.path, l->project);
  if (!spec_name_valid(l->project))
    return err_set(err, ERR_INVALID, "the directory's name is not a valid project name: specify one with -p PROJECT");
  return 0;
}

static int open_directory(struct launch *l, struct err *err) {
  struct ctl *ctl = l->ctl;
  if (ctl->argc && chdir(ctl->argv[0]) < 0)
    return err_errno(err, errno, "%s", ctl->argv[0]);
  ctl->argc = 0; /* a deploy takes its arguments for service names */

  if (folder_source_open(&l->folder, ".", true, err) < 0 || choose_project(l, err) < 0)
    return -1;
  if (has_file(l, "cluster.toml") || (has_file(l, SERVICE_FILE) && access("../../cluster.toml", F_OK) == 0))
    return err_set(err, ERR_INVALID, "this directory belongs to an infra directory: use `orcactl deploy` here, or `orcactl launch` in the sources");

  if (has_file(l, SERVICE_FILE))
    return file_source_read_text(&l->folder.source, SERVICE_FILE, &l->service_file, err);

  l->compose_file = ctl_flag(ctl, "ignore-compose") ? NULL : compose_default_file(&l->folder.source);
  l->is_new = !l->compose_file;
  return 0;
}

/* ---- a new service.toml ---- */

/* A directory without any of these, such as a home directory, is never uploaded. */
static bool may_suit_nixpacks(const struct launch *l) {
  static const char *const manifests[] = {APPLICATION_NIXPACKS_FILE, "Procfile",   "package.json", "Pipfile",   "Gemfile",
                                          "composer.json",           "index.php",  "mix.exs",      "pom.xml",   "build.gradle",
                                          "build.gradle.kts",        "Cargo.toml", "deno.json",    "deno.jsonc"};
  for (size_t i = 0; i < sizeof manifests / sizeof *manifests; i++)
    if (has_file(l, manifests[i]))
      return true;
  return false;
}

static int choose_builder(struct launch *l, struct err *err) {
  if (find_dockerfile(l))
    l->builder = LAUNCH_DOCKERFILE;
  else if (application_is_supported(&l->folder.source, false))
    l->builder = LAUNCH_GENERATED;
  else if (context_plan_is_static("."))
    l->builder = LAUNCH_STATIC;
  else if (may_suit_nixpacks(l))
    l->builder = LAUNCH_NIXPACKS;
  else
    return err_set(err, ERR_NOT_FOUND,
                   "no Dockerfile, Compose file, package.json, requirements.txt, pyproject.toml, go.mod or index.html was found in %.200s: run the "
                   "command in the application's directory, or add a Dockerfile",
                   l->folder.path);
  return 0;
}

static int read_port_option(const struct launch *l, unsigned *ret, struct err *err) {
  const char *given = ctl_value(l->ctl, "port");
  *ret = 0;
  if (!given)
    return 0;

  char *end;
  unsigned long port = strtoul(given, &end, 10);
  if (!isdigit((unsigned char)*given) || *end || !port || port > 65535)
    return err_set(err, ERR_INVALID, "--port %.100s: expected a number from 1 to 65535", given);
  if (l->builder == LAUNCH_STATIC && port != APPLICATION_PORT)
    return err_set(err, ERR_INVALID, "a static site always listens on port %u: omit --port", APPLICATION_PORT);

  *ret = (unsigned)port;
  return 0;
}

static int detect_port(const struct launch *l, unsigned *ret, struct err *err) {
  const struct procfile_process *web = procfile_find(&l->procfile, "web");
  unsigned port = web ? application_command_port(web->command) : l->application.port;

  if (!port && l->builder == LAUNCH_DOCKERFILE) {
    AUTO_BUF struct buf dockerfile = BUF_INIT(DOCKERFILE_MAX);
    if (file_read(find_dockerfile(l), 0, &dockerfile, err) < 0)
      return -1;
    port = dockerfile_exposed_port(buf_str(&dockerfile));
  }

  *ret = port && l->builder != LAUNCH_STATIC ? port : APPLICATION_PORT;
  return 0;
}

/* Returns NULL on failure. The caller frees the result. */
static char *choose_domain(struct launch *l, struct err *err) {
  const char *given = ctl_value(l->ctl, "domain");
  if (given && spec_check_host(given)) {
    (void)err_set(err, ERR_INVALID, "--domain %.100s: expected a hostname such as shop.example.com", given);
    return NULL;
  }
  if (given)
    return xstrdup(given);

  AUTO_JSON json_t *cluster = NULL;
  if (api_call(l->ctl, "GET", "/api/v1/cluster/info", NULL, &cluster, err) < 0)
    return NULL;
  if (*json_text(cluster, "domain"))
    return xasprintf("%s.%s", l->project, json_text(cluster, "domain"));

  fprintf(stderr, "note: the cluster has no domain, and %s.localhost works only on a node: specify another one with --domain\n", l->project);
  return xasprintf("%s.localhost", l->project);
}

static int draft_service_file(struct launch *l, struct err *err) {
  struct launch_file file = {.project = l->project, .procfile = &l->procfile};
  if (application_read_procfile(&l->folder.source, &l->procfile, err) < 0 || choose_builder(l, err) < 0 || read_port_option(l, &file.port, err) < 0)
    return -1;

  bool has_web = !launch_file_main_worker(&l->procfile);
  const struct application_settings settings = {.port = file.port, .has_command = !has_web};
  if (l->builder == LAUNCH_GENERATED && application_generate(&l->folder.source, &settings, &l->application, err) < 0)
    return -1;
  if (!file.port && detect_port(l, &file.port, err) < 0)
    return -1;

  AUTO_FREE char *domain = has_web ? choose_domain(l, err) : xstrdup("");
  if (!domain)
    return -1;

  file.domain = domain;
  file.builder = l->builder;
  file.pins_builder = l->builder == LAUNCH_GENERATED && has_file(l, APPLICATION_NIXPACKS_FILE);
  launch_file_write(&file, &l->service_file);
  if (buf_failed(&l->service_file) || json_object_set_new(l->files, SERVICE_FILE, json_string(buf_str(&l->service_file))) < 0)
    return err_set(err, ERR_MEMORY, "out of memory for " SERVICE_FILE);
  return 0;
}

/* ---- checks of the loaded services ---- */

static bool has_service(const struct launch *l, const char *name) {
  for (size_t i = 0; i < l->set.service_count; i++)
    if (strcmp(l->set.services[i]->name, name) == 0)
      return true;
  return false;
}

/* The directory's name is only a guess, which must not replace another application. */
static int check_names_are_free(struct launch *l, struct err *err) {
  AUTO_FREE char *path = xasprintf("/api/v1/status?project=%s", l->project);
  AUTO_JSON json_t *status = NULL;
  if (api_call(l->ctl, "GET", path, NULL, &status, err) < 0)
    return -1;

  json_each(service, json_object_get(status, "services")) {
    if (has_service(l, json_text(service, "name")))
      return err_set(err, ERR_CONFLICT, "service %s/%.64s already exists: choose another project with -p PROJECT, or replace it with `-p %s`",
                     l->project, json_text(service, "name"), l->project);
  }
  return 0;
}

static int check_project(struct launch *l, struct err *err) {
  const char *given = ctl_value(l->ctl, "project");
  if (!l->set.service_count)
    return err_set(err, ERR_INVALID, "%s defines no services: add one, or delete the file", l->compose_file ? l->compose_file : SERVICE_FILE);

  for (size_t i = 0; given && i < l->set.service_count; i++)
    if (strcmp(l->set.services[i]->project, given) != 0)
      return err_set(err, ERR_INVALID, SERVICE_FILE " sets `project = \"%s\"`: change it there, or omit -p", l->set.services[i]->project);

  snprintf(l->project, sizeof l->project, "%s", l->set.services[0]->project);
  return l->is_new && !given ? check_names_are_free(l, err) : 0;
}

/* Returns the service that is built from this directory, or NULL. */
static const Model__ServiceSpec *find_built_service(const struct launch *l) {
  for (size_t i = 0; i < l->set.service_count; i++) {
    const Model__ServiceBuild *build = l->set.services[i]->build;
    AUTO_FREE char *context = build ? path_join(".", PB_STR(build->context)) : NULL;
    if (build && strcmp(context, ".") == 0)
      return l->set.services[i];
  }
  return NULL;
}

static int draft_dockerfile(struct launch *l, struct err *err) {
  const Model__ServiceSpec *spec = find_built_service(l);
  if (find_dockerfile(l))
    return 0;
  if (!spec || !application_is_supported(&l->folder.source, true))
    return err_set(err, ERR_INVALID, "--dockerfile requires a Node.js, Python or Go service that is built from this directory: omit the option");

  AUTO_JSON json_t *args = allocated(json_array());
  AUTO_JSON json_t *secrets = allocated(json_strings(spec->build->secrets, spec->build->n_secrets));
  for (size_t i = 0; i < spec->build->n_args; i++)
    json_array_append_new(args, json_string(spec->build->args[i]->key));

  const struct application_settings settings = {
      .port = PB_GET(spec, port, 0), .has_command = spec->n_command || spec->n_entrypoint, .args = args, .secrets = secrets};
  application_free(&l->application);
  if (application_generate(&l->folder.source, &settings, &l->application, err) < 0)
    return -1;

  json_object_set_new(l->files, "Dockerfile", allocated(json_string(l->application.dockerfile)));
  if (!has_file(l, IGNORE_FILE))
    json_object_set_new(l->files, IGNORE_FILE, allocated(json_string(private_files_rules("."))));
  return 0;
}

/* ---- the domain ---- */

static void publish(struct launch *l, Model__ServiceSpec *spec, const char *domain, uint32_t port) {
  if (port)
    PB_SET(spec, port, port);
  if (*domain && spec->has_port && !names_contain(spec->domains, spec->n_domains, domain))
    spec_repeated_add(&spec->base, "domains", xstrdup(domain));

  AUTO_JSON json_t *changed = allocated(spec_service_to_json(spec));
  json_t *services = json_object_get(l->body, "services");
  for (size_t i = 0; i < json_array_size(services); i++)
    if (strcmp(json_text(json_array_get(services, i), "name"), spec->name) == 0)
      json_array_set(services, i, changed);
}

/* A connected repository's domain and port are settings of the project, which its files lack. */
static int apply_repository_settings(struct launch *l, struct err *err) {
  AUTO_FREE char *path = xasprintf("/api/v1/projects/%s/repository", l->project);
  if (api_call(l->ctl, "GET", path, NULL, &l->link, err) < 0) {
    json_decref(TAKE(l->link));
    return err->code == ERR_NOT_FOUND ? 0 : -1;
  }

  const json_t *settings = json_object_get(l->link, "settings");
  Model__ServiceSpec *spec = app_files_public_service(&l->set, json_text(settings, "service"));
  if (spec)
    publish(l, spec, json_text(settings, "domain"), l->is_new ? 0 : (uint32_t)json_int(settings, "port"));
  return 0;
}

/* An existing file is never changed, so the next launch would remove a domain from the option. */
static int check_domain_option(const struct launch *l, struct err *err) {
  const char *domain = ctl_value(l->ctl, "domain");
  if (!domain || l->is_new)
    return 0;

  for (size_t i = 0; i < l->set.service_count; i++)
    if (names_contain(l->set.services[i]->domains, l->set.services[i]->n_domains, domain))
      return 0;

  if (l->compose_file)
    return err_set(err, ERR_INVALID, "--domain does not apply to %s: add `x-orca: {domain: %.100s}` to the service there", l->compose_file, domain);
  return err_set(err, ERR_INVALID, "--domain does not apply to an existing " SERVICE_FILE ": set `domain = \"%.100s\"` there", domain);
}

/* ---- output ---- */

static void print_source(const struct launch *l) {
  static const char *const builders[] = {[LAUNCH_DOCKERFILE] = "a Dockerfile",
                                         [LAUNCH_STATIC] = "a static site",
                                         [LAUNCH_NIXPACKS] = "a language that needs the orca-nixpacks package on the build node"};
  if (!l->is_new)
    ctl_say(l->ctl, "Using %s.\n", l->compose_file ? l->compose_file : SERVICE_FILE);
  else
    ctl_say(l->ctl, "Detected %s.\n", l->builder == LAUNCH_GENERATED ? l->application.summary : builders[l->builder]);

  if (l->application.command && !launch_file_main_worker(&l->procfile))
    ctl_say(l->ctl, "Start command: %s\n", CLEAN(l->application.command));
}

static void print_files(const struct launch *l) {
  const char *name;
  json_t *text;
  json_object_foreach(l->files, name, text) {
    ctl_say(l->ctl, "%s will be created.\n", name);
    if (ctl_flag(l->ctl, "dry-run") && l->ctl->output != CTL_JSON) {
      putchar('\n');
      text_print_lines(json_as_text(text));
      putchar('\n');
    }
  }
}

/* An existing service.toml is never changed, so it does not follow the Procfile. */
static void warn_of_new_processes(const struct launch *l) {
  AUTO(procfile_free) struct procfile procfile = {0};
  const Model__ServiceSpec *built = find_built_service(l);
  struct err err;
  if (!built || application_read_procfile(&l->folder.source, &procfile, &err) < 0)
    return; /* a build that needs the Procfile reports its errors */

  for (size_t i = 0; i < procfile.count; i++) {
    const struct procfile_process *process = &procfile.processes[i];
    bool is_deployed = strcmp(process->name, "release") == 0 ? built->release != NULL : has_service(l, process->name);
    if (!is_deployed && strcmp(process->name, "web") != 0)
      fprintf(stderr, "warning: Procfile:%u: process %s is not deployed: add it to " SERVICE_FILE "\n", process->line, process->name);
  }
}

static void print_warnings(const struct launch *l) {
  fflush(stdout);
  json_each(warning, l->application.warnings) {
    fprintf(stderr, "warning: %s\n", CLEAN(json_as_text(warning)));
  }

  if (l->link)
    fprintf(stderr,
            "warning: project %s is connected to %s: this deploys the local files without the variables from `repo connect`, until the next push\n",
            l->project, CLEAN(json_text(json_object_get(l->link, "settings"), "repo")));
  if (!l->is_new && ctl_flag(l->ctl, "port"))
    fprintf(stderr, "note: --port applies only to a new " SERVICE_FILE "\n");
  if (!l->is_new && !l->compose_file)
    warn_of_new_processes(l);
  if (l->compose_file && !find_built_service(l) && application_is_supported(&l->folder.source, false))
    fprintf(stderr, "warning: %s does not build this directory: to deploy its application instead, use --ignore-compose\n", l->compose_file);
  if (l->is_new && has_file(l, ".env"))
    fprintf(stderr, "note: .env is not uploaded: store its values with `orcactl secrets import -f .env -p %s`, and list them in [service.env]\n",
            l->project);
}

static void suggest_database(const struct launch *l, const char *title, const char *engine, const char *name) {
  ctl_say(l->ctl, "The application uses %s. To create and attach it, run these commands in the infra directory:\n", title);
  ctl_say(l->ctl, "  orcactl db create %s %s -p %s\n", engine, name, l->project);
  ctl_say(l->ctl, "  orcactl secrets import -f services/%s/.env -p %s\n", l->project, l->project);
  ctl_say(l->ctl, "  orcactl deploy %s/%s\n", l->project, name);
  ctl_say(l->ctl, "  orcactl db attach %s/%s %s/%s\n", l->project, name, l->project, l->set.services[0]->name);
}

/* A missing database is also the usual cause of a failed first deploy. */
static void print_next_steps(const struct launch *l, bool deployed) {
  if (l->application.uses_postgres)
    suggest_database(l, "PostgreSQL", "postgres", "db");
  if (l->application.uses_redis)
    suggest_database(l, "Redis", "redis", "cache");
  if (deployed)
    ctl_say(l->ctl, "To deploy every push, commit " SERVICE_FILE " and run `orcactl repo connect URL -p %s`.\n", l->project);
}

/* ---- the command ---- */

static int create_file(const char *name, const json_t *text, struct err *err) {
  int fd = open(name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);
  if (fd < 0)
    return err_errno(err, errno, "failed to create %s", name);

  int failure = file_write_all(fd, json_string_value(text), json_string_length(text)) < 0 ? errno : 0;
  if (close(fd) < 0 && !failure)
    failure = errno;
  if (!failure)
    return 0;

  unlink(name);
  return err_errno(err, failure, "failed to write %s", name);
}

static int create_files(const struct launch *l, struct err *err) {
  const char *name;
  json_t *text;
  json_object_foreach(l->files, name, text) {
    if (create_file(name, text, err) < 0)
      return -1;
    ctl_say(l->ctl, "Created %s\n", name);
  }
  return 0;
}

static int prepare(struct launch *l) {
  struct ctl *ctl = l->ctl;
  struct err err;
  if (open_directory(l, &err) < 0 || (l->is_new && draft_service_file(l, &err) < 0))
    return ctl_fail(ctl, &err);

  int rc = infra_load_application(ctl, l->compose_file ? NULL : &l->service_file, l->project, &l->set, &l->body);
  if (rc != CTL_OK)
    return rc;

  AUTO_FREE char *source = xstrndup(ctl->source, sizeof ctl->source - sizeof APP_FILES_LAUNCH_SUFFIX);
  snprintf(ctl->source, sizeof ctl->source, "%s" APP_FILES_LAUNCH_SUFFIX, source);

  if (check_project(l, &err) < 0 || (ctl_flag(ctl, "dockerfile") && draft_dockerfile(l, &err) < 0))
    return ctl_fail(ctl, &err);

  bool has_plan = !ctl_flag(ctl, "no-deploy") || ctl_flag(ctl, "dry-run");
  if ((has_plan && apply_repository_settings(l, &err) < 0) || check_domain_option(l, &err) < 0)
    return ctl_fail(ctl, &err);
  return CTL_OK;
}

static int write_files_only(struct launch *l) {
  struct err err;
  if (create_files(l, &err) < 0)
    return ctl_fail(l->ctl, &err);

  ctl_print_done(l->ctl, "files", json_incref(l->files));
  return CTL_OK;
}

static int deploy(struct launch *l) {
  struct ctl *ctl = l->ctl;
  struct err err;
  AUTO_FREE char *question = xasprintf("Deploy project %s?", l->project);
  fflush(stdout);
  int rc = ctl_confirm(ctl, question);
  if (rc != CTL_OK)
    return rc;
  if (create_files(l, &err) < 0)
    return ctl_fail(ctl, &err);

  rc = deploy_set(ctl, &l->set, l->body);
  if (l->is_new)
    print_next_steps(l, rc == CTL_OK);
  return rc;
}

int cmd_launch(struct ctl *ctl) {
  AUTO(launch_fini)
  struct launch l = {.ctl = ctl, .folder.fd = -1, .service_file = BUF_INIT(SERVICE_FILE_MAX), .files = allocated(json_object())};
  bool dry_run = ctl_flag(ctl, "dry-run");
  ctl->omits_private_files = true;

  int rc = prepare(&l);
  if (rc != CTL_OK)
    return rc;

  print_source(&l);
  print_warnings(&l);
  if (ctl_flag(ctl, "no-deploy") && !dry_run)
    return write_files_only(&l);

  /* With -o json, a deploy prints one document. */
  print_files(&l);
  if (dry_run || ctl->output != CTL_JSON)
    rc = deploy_show_plan(ctl, &l.set, l.body);
  return rc != CTL_OK || dry_run ? rc : deploy(&l);
}
