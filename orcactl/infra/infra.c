#include "orcactl/infra/infra.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/download.h"
#include "common/json.h"
#include "common/spec/formats/command_file.h"
#include "common/spec/formats/misplaced_files.h"
#include "common/spec/formats/mount_files.h"
#include "common/spec/rules/spec_wasm.h"
#include "orcactl/core/api.h"
#include "orcactl/infra/compose_files.h"
#include "orcactl/infra/key_location.h"
#include "orcactl/terminal/text.h"
#include "orcactl/infra/module_upload.h"

static bool is_requested(const Model__ServiceSpec *s, const char *name) {
  const char *slash = strchr(name, '/');
  if (!slash)
    return strcmp(PB_STR(s->name), name) == 0;
  const char *project = PB_STR(s->project);
  return strcmp(PB_STR(s->name), slash + 1) == 0 && strlen(project) == (size_t)(slash - name) && strncmp(project, name, strlen(project)) == 0;
}

static const char *service_name(const void *list, size_t i) {
  const struct spec_set *set = list;
  return i < set->service_count ? PB_STR(set->services[i]->name) : NULL;
}

bool infra_is_mounted(const struct spec_set *set, const char *sha256) {
  for (size_t i = 0; i < set->service_count; i++)
    if (spec_mounts_file(set->services[i], sha256))
      return true;
  return false;
}

/* Whether an argument names the service or, without arguments, whether --project matches. */
static bool is_wanted(const Model__ServiceSpec *s, const char *project, const char *const *names, int count) {
  for (int k = 0; k < count; k++)
    if (is_requested(s, names[k]))
      return true;
  return !count && strcmp(PB_STR(s->project), project) == 0;
}

static void move_unwanted_services(struct spec_set *set, const char *project, const char *const *names, int count, struct spec_set *omitted) {
  bool placed = set->place_count == set->service_count;
  size_t all = set->service_count;
  omitted->services = xcalloc(all + 1, sizeof *omitted->services);
  omitted->places = xcalloc(all + 1, sizeof *omitted->places);
  set->service_count = 0;
  if (placed)
    set->place_count = 0;

  for (size_t i = 0; i < all; i++) {
    struct spec_set *to = is_wanted(set->services[i], project, names, count) ? set : omitted;
    to->services[to->service_count++] = set->services[i];
    if (placed)
      to->places[to->place_count++] = set->places[i];
  }
}

static void move_unmounted_files(struct spec_set *set, struct spec_set *omitted) {
  size_t all = set->file_count;
  omitted->files = xcalloc(all + 1, sizeof *omitted->files);
  set->file_count = 0;

  for (size_t i = 0; i < all; i++) {
    struct spec_set *to = infra_is_mounted(set, set->files[i].sha256) ? set : omitted;
    to->files[to->file_count++] = set->files[i];
  }
}

static void keep_wanted(struct spec_set *set, const char *project, const char *const *names, int count, struct spec_set *omitted) {
  move_unwanted_services(set, project, names, count, omitted);
  move_unmounted_files(set, omitted);

  pb_free(TAKE(set->cluster));
  if (set->commands) /* a deploy of named services has no project, and keeps none */
    command_file_keep_project(set->commands, project);
  if (set->commands && !set->commands->n_commands) /* the cluster would take it for the whole file */
    pb_free(TAKE(set->commands));
}

int infra_keep(struct spec_set *set, const char *const *names, int count, struct spec_set *omitted, struct err *err) {
  for (int k = 0; k < count; k++) {
    bool found = false;
    for (size_t i = 0; i < set->service_count && !found; i++)
      found = is_requested(set->services[i], names[k]);
    if (!found) {
      const char *near = ctl_nearest(names[k], service_name, set);
      return near ? err_set(err, ERR_NOT_FOUND, "the infra directory has no service %s: did you mean %s?", names[k], near)
                  : err_set(err, ERR_NOT_FOUND, "the infra directory has no service %s", names[k]);
    }
  }
  keep_wanted(set, "", names, count, omitted);
  json_decref(set->inactive); /* the other services are not orphans */
  set->inactive = NULL;
  return 0;
}

/* Keeps the services of a project. -1: no service belongs to it. */
static int infra_keep_project(struct spec_set *set, const char *project, struct spec_set *omitted, struct err *err) {
  for (size_t i = 0; i < set->service_count; i++)
    if (strcmp(PB_STR(set->services[i]->project), project) == 0) {
      keep_wanted(set, project, NULL, 0, omitted);
      return 0;
    }
  return err_set(err, ERR_NOT_FOUND, "the infra directory has no services or jobs in project %s", project);
}

/* Resolves --file to the infra directory, and to the project if it is a service.toml (else ""). -1: ERR_NOT_FOUND. */
static int locate(const char *file, char **ret_dir, char project[64], struct err *err) {
  struct stat st;
  char *path = realpath(file, NULL), *slash = path ? strrchr(path, '/') : NULL;
  *project = 0;
  *ret_dir = NULL;
  if (!path || stat(path, &st) < 0) {
    err_errno(err, errno, "%s", file);
  } else if (S_ISDIR(st.st_mode)) {
    *ret_dir = xstrdup(path);
  } else {
    bool is_service = strcmp(slash, "/service.toml") == 0 || strstr(slash, "compose.y");
    *slash = 0;
    const char *folder = strrchr(path, '/');
    if (is_service && folder)
      snprintf(project, 64, "%s", folder + 1);
    *ret_dir = spec_find_infra(path);
    if (!*ret_dir)
      err_set(err, ERR_NOT_FOUND, "%s is not in an infra directory: no parent directory contains cluster.toml", file);
  }
  free(path);
  return *ret_dir ? 0 : -1;
}

/* Keeps only the services that the arguments and --project (or --file) select. */
static int keep_requested(const struct ctl *ctl, const char *project_of_file, struct spec_set *set, struct spec_set *omitted, struct err *err) {
  const char *project = ctl_value(ctl, "project");
  if (!project && *project_of_file)
    project = project_of_file;
  if (ctl->argc)
    return infra_keep(set, (const char *const *)ctl->argv, ctl->argc, omitted, err);
  return project ? infra_keep_project(set, project, omitted, err) : 0;
}

/* The spec of entry n in the body's "services" or "jobs". */
static size_t in_body(const struct spec_set *set, bool jobs, unsigned long n) {
  for (size_t i = 0; i < set->service_count; i++)
    if ((set->services[i]->job != NULL) == jobs && n-- == 0)
      return i;
  return SIZE_MAX;
}

void infra_name_faults(const char *dir, const struct spec_set *set, json_t *details, struct err *err) {
  size_t i;
  json_t *one;
  json_array_foreach(details, i, one) {
    const char *path = json_text(one, "path");
    char *end;
    bool jobs = strncmp(path, "jobs[", 5) == 0;
    if (!jobs && strncmp(path, "services[", 9) != 0)
      continue;
    size_t of = in_body(set, jobs, strtoul(path + (jobs ? 5 : 9), &end, 10));
    if (*end != ']' || of == SIZE_MAX)
      continue;
    const char *key = end[1] == '.' ? end + 2 : end + 1;
    struct spec_place none = {0}, place = dir && set->place_count == set->service_count ? set->places[of] : none;
    char where[200] = "";
    AUTO_FREE char *spelled = NULL;
    const json_t *of_compose = set->place_count == set->service_count ? spec_key_place(set->places[of].keys, key) : NULL;
    if (of_compose) {
      snprintf(where, sizeof where, "%.160s:%u: ", json_text(of_compose, "file"), (unsigned)json_int(of_compose, "line"));
    } else if (place.file && *place.file) {
      spelled = key_location_spelling(dir, &place, key);
      key = spelled;
      key_location_find(dir, &set->places[of], key, &place.line, &place.column);
      snprintf(where, sizeof where, "%.160s:%u:%u: ", place.file, place.line, place.column);
    }
    json_t *named = json_sprintf("%s%s/%s%s%s", where, PB_STR(set->services[of]->project), PB_STR(set->services[of]->name), *key ? ": " : "", key);
    json_object_set_new(one, "path", named);
  }
  one = json_array_size(details) == 1 ? json_array_get(details, 0) : NULL;
  if (one && err)
    err_set(err, err->code, "%s: %s", json_text(one, "path"), json_text(one, "message"));
}

int infra_refused(struct ctl *ctl, const struct spec_set *set, struct err *err) {
  struct err none;
  char *dir = ctl_infra_dir(ctl, &none);
  infra_name_faults(dir, set, ctl->details, err);
  free(dir);
  return ctl_fail(ctl, err);
}

static void print_faults(const struct spec_faults *faults) {
  for (size_t i = 0; i < faults->count; i++) {
    struct buf raw = BUF_INIT((size_t)1 << 20), text = BUF_INIT((size_t)1 << 20);
    spec_fault_print(&faults->list[i], &raw);
    text_clean(buf_str(&raw), &text);
    fprintf(stderr, "%s\n", buf_str(&text));
    buf_free(&raw);
    buf_free(&text);
  }
}

/* Prints each error with file, line and column, then their number. */
static int report_conflict(struct ctl *ctl, const char *dir, const struct spec_faults *faults, struct err *err) {
  print_faults(faults);
  if (faults->count)
    err_set(err, ERR_INVALID, "%zu error%s in %s: nothing was changed", faults->count, faults->count == 1 ? "" : "s", dir);
  return ctl_fail(ctl, err);
}

/* Refuses --prune if files were not read: their services would be removed. */
static int check_prune(struct ctl *ctl, const struct spec_set *set, size_t unread) {
  const char *prune = ctl_value(ctl, "prune");
  struct err err;
  if (!prune || strcmp(prune, "all") == 0)
    return CTL_OK;
  if (*prune)
    return ctl_usage(ctl, "--prune=%s: expected --prune or --prune=all", prune);
  if (!set->service_count)
    err_set(&err, ERR_UNPROCESSABLE,
            "the infra directory has no services or jobs, so --prune would remove everything: nothing was changed; to confirm, use --prune=all");
  else if (unread)
    err_set(&err, ERR_UNPROCESSABLE,
            "--prune would remove the services of a file that was not read: nothing was changed; rename the file, or use --prune=all");
  else
    return CTL_OK;
  return ctl_fail(ctl, &err);
}

static size_t warn_of_unread_files(const char *dir, const struct spec_set *set) {
  struct buf lines = BUF_INIT((size_t)1 << 20);
  size_t count = misplaced_files_find(dir, set, &lines);
  for (char *line = (char *)lines.data, *end; line && (end = strchr(line, '\n')); line = end + 1) {
    *end = 0;
    fprintf(stderr, "warning: %s\n", CLEAN(line));
  }
  buf_free(&lines);
  return count;
}

const char *infra_variable(const char *name) {
  return getenv(name);
}

/* Modules of registries come through the master, which has the logins. */
static int get_module(void *arg, const char *project, const char *module, struct buf *to, struct err *err) {
  struct ctl *ctl = arg;
  struct buf path = BUF_INIT(2048);
  const char *image = spec_wasm_image(module);
  json_t *answer = NULL;
  if (!image)
    return download(module, to, err);
  buf_printf(&path, "/api/v1/modules?project=%s", project);
  int rc = api_add_query(&path, "image", image) == 0 ? 0 : err_set(err, ERR_INVALID, "%.300s is too long", module);
  if (rc == 0)
    rc = api_call(ctl, "GET", buf_str(&path), NULL, &answer, err);
  const char *text = json_text(answer, "module");
  size_t len = strlen(text), size;
  if (rc == 0 && buf_reserve(to, len / 4 * 3) < 0)
    rc = err_set(err, ERR_TOO_LARGE, "%.300s: larger than %zu MiB", module, to->cap >> 20);
  if (rc == 0 && crypto_from_base64(text, len, to->data + to->len, len / 4 * 3, &size) < 0)
    rc = err_set(err, ERR_INTERNAL, "the master returned no module");
  if (rc == 0)
    to->len += size;
  json_decref(answer);
  buf_free(&path);
  return rc;
}

void infra_deploy_path(const struct ctl *ctl, const char *more, char out[INFRA_PATH_MAX]) {
  const char *prune = ctl_value(ctl, "prune");
  const char *const parts[] = {more, prune ? "prune=true" : "", prune && *prune ? "allow_empty=true" : "",
                               ctl->applies_secrets ? "apply_secrets=true" : "", ctl_flag(ctl, "overwrite") ? "overwrite=true" : ""};
  size_t start = (size_t)snprintf(out, INFRA_PATH_MAX, "/api/v1/deploy"), used = start;
  for (size_t i = 0; i < sizeof parts / sizeof *parts && used < INFRA_PATH_MAX; i++)
    if (*parts[i])
      used += (size_t)snprintf(out + used, INFRA_PATH_MAX - used, "%c%s", used == start ? '?' : '&', parts[i]);
}

/* A master of an earlier release refuses the parameter, and has no "outdated" in its plans. What else it refuses, the request that follows reports.
 */
void infra_choose_secrets(struct ctl *ctl, const struct spec_set *set, const json_t *body) {
  bool any = false;
  struct err err;
  json_t *plan;
  for (size_t i = 0; ctl->argc && i < set->service_count; i++)
    any |= spec_names_secrets(set->services[i]);
  char path[INFRA_PATH_MAX];
  infra_deploy_path(ctl, "dry_run=true", path);
  if (!any || ctl->applies_secrets || api_call(ctl, "POST", path, body, &plan, &err) < 0)
    return;
  ctl->applies_secrets = json_object_get(plan, "outdated") != NULL;
  json_decref(plan);
}

int infra_check(struct ctl *ctl, const char *dir) {
  struct err err;
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  int rc = CTL_OK;
  if (spec_read_infra(dir, &set, &faults, &err) < 0) {
    key_location_refine(dir, &set, &faults);
    rc = report_conflict(ctl, dir, &faults, &err);
  }
  spec_set_free(&set);
  spec_faults_free(&faults);
  return rc;
}

/* Reads the infra directory, and keeps what the arguments select. Returns an exit code; the caller frees the results also after a failure. */
static int read_infra(struct ctl *ctl, struct spec_set *set, struct spec_set *omitted, char **ret_dir, size_t *ret_unread) {
  struct err err;
  struct spec_faults faults = {0};
  const char *file = ctl_value(ctl, "file"), *environment = ctl_value(ctl, "env");
  static char *located; /* ctl->dir points to it until the program ends */
  char project[64] = "";
  int rc = CTL_OK;
  if (ctl_value(ctl, "profile") || ctl_value(ctl, "env-file") || ctl_value(ctl, "volumes"))
    return ctl_usage(
        ctl, "--profile, --env-file and --volumes apply only to a standalone Compose file; in an infra directory, set COMPOSE_PROFILES in .env");
  if (file && locate(file, &located, project, &err) < 0)
    return ctl_fail(ctl, &err);
  if (file)
    ctl->dir = located;
  if (!(*ret_dir = ctl_infra_dir(ctl, &err))) {
    ctl_fail(ctl, &err);
    return CTL_USAGE;
  }
  json_t *variables = spec_own_variables();
  int read = spec_read_environment(*ret_dir, environment ? environment : "", variables, set, &faults, &err);
  json_decref(variables);
  *ret_unread = warn_of_unread_files(*ret_dir, set);
  if (read < 0 || keep_requested(ctl, project, set, omitted, &err) < 0) {
    key_location_refine(*ret_dir, set, &faults);
    rc = report_conflict(ctl, *ret_dir, &faults, &err);
  }
  spec_faults_free(&faults);
  return rc;
}

static int read_compose(struct ctl *ctl, struct spec_set *set, struct spec_set *omitted, char **ret_dir) {
  struct err err;
  struct spec_faults faults = {0};
  const char *file = ctl_value_at(ctl, "file", 0);
  *ret_dir = xstrdup(file ? file : "the Compose file");
  ctl->without_infra = true;
  bool read = compose_files_read(ctl, set, &faults, &err) == 0 &&
              (!ctl->argc || infra_keep(set, (const char *const *)ctl->argv, ctl->argc, omitted, &err) == 0);
  int rc = read ? CTL_OK : report_conflict(ctl, *ret_dir, &faults, &err);
  spec_faults_free(&faults);
  return rc;
}

void infra_set_source(struct ctl *ctl, const char *path) {
  char host[65] = "";
  if (gethostname(host, sizeof host - 1) < 0)
    *host = 0;

  struct stat status;
  AUTO_FREE char *dir = realpath(path, NULL);
  if (dir && stat(dir, &status) == 0 && !S_ISDIR(status.st_mode))
    *strrchr(dir, '/') = 0;

  /* Checkouts differ at the end of a long path. */
  const char *shown = dir ? dir : path;
  size_t room = sizeof ctl->source - sizeof host - 1, length = strlen(shown);
  snprintf(ctl->source, sizeof ctl->source, "%s:%.*s", host, (int)room, length > room ? shown + length - room : shown);

  for (char *c = ctl->source; *c; c++)
    if (*c < ' ' || *c > '~') /* it is sent in a header */
      *c = '?';
}

/* Moves `set`, which was read from `dir`, to *ret on success. */
static int finish_loading(struct ctl *ctl, const char *dir, size_t unread, struct spec_set *set, struct spec_set *ret, json_t **body) {
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  struct err err;
  infra_set_source(ctl, ctl->without_infra && !ctl_flag(ctl, "file") ? "." : dir);
  compose_files_print_notes(set);
  if (spec_resolve_env(set, infra_variable, &faults) < 0 || faults.count)
    return report_conflict(ctl, dir, &faults, &err);

  int rc = check_prune(ctl, set, unread);
  if (rc != CTL_OK)
    return rc;

  compose_files_fit_master(ctl, set);
  if (spec_get_modules(set, get_module, ctl, &err) < 0)
    return ctl_fail(ctl, &err);
  if (!(*body = module_upload_body(set)))
    return ctl_error(ctl, ERR_MEMORY, "out of memory");

  *ret = *set;
  *set = (struct spec_set){0};
  return CTL_OK;
}

int infra_load_selection(struct ctl *ctl, struct spec_set *ret, json_t **body, struct spec_set *omitted) {
  AUTO(spec_set_free) struct spec_set set = {0};
  AUTO_FREE char *dir = NULL;
  size_t unread = 0;
  *body = NULL;

  int rc = compose_files_are_meant(ctl) ? read_compose(ctl, &set, omitted, &dir) : read_infra(ctl, &set, omitted, &dir, &unread);
  if (rc != CTL_OK)
    return rc;

  assert(dir);
  return finish_loading(ctl, dir, unread, &set, ret, body);
}

int infra_load(struct ctl *ctl, struct spec_set *ret, json_t **body) {
  AUTO(spec_set_free) struct spec_set omitted = {0};
  return infra_load_selection(ctl, ret, body, &omitted);
}

/* The current directory stands for the infra directory: mounts and builds start there. */
static int read_service_file(struct ctl *ctl, const struct buf *text, const char *project, struct spec_set *set, char **ret_dir) {
  AUTO(folder_source_close) struct folder_source folder = {.fd = -1};
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  struct err err = {0};
  *ret_dir = xstrdup("service.toml");
  ctl->without_infra = true;
  if (folder_source_open(&folder, ".", true, &err) < 0)
    return ctl_fail(ctl, &err);

  struct mount_files files = {.source = &folder.source, .set = set};
  struct spec_reader reader = {.faults = &faults, .file = "service.toml", .project = project};
  mount_files_attach(&files, &reader);
  if (spec_parse_file(&reader, text->len ? (const char *)text->data : "", text->len, &spec_service_file, set) == 0)
    spec_check_names(set, &faults);
  if (faults.count)
    return report_conflict(ctl, *ret_dir, &faults, &err);

  for (size_t i = 0; i < set->place_count; i++)
    set->places[i].build_folder = xstrdup(folder.path);
  return CTL_OK;
}

int infra_load_application(struct ctl *ctl, const struct buf *service_file, const char *project, struct spec_set *ret, json_t **body) {
  AUTO(spec_set_free) struct spec_set set = {0};
  AUTO(spec_set_free) struct spec_set omitted = {0};
  AUTO_FREE char *dir = NULL;
  *body = NULL;

  int rc = service_file ? read_service_file(ctl, service_file, project, &set, &dir) : read_compose(ctl, &set, &omitted, &dir);
  return rc == CTL_OK ? finish_loading(ctl, dir, 0, &set, ret, body) : rc;
}
