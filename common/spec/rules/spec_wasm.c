#include "common/spec/rules/spec_wasm.h"

#include <stdlib.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/image_ref.h"
#include "common/spec/keys/spec_keys.h"

/* ---- triggers ---- */

static const char http[] = "http:";

const char *spec_check_trigger(const char *text) {
  if (strncmp(text, http, sizeof http - 1) == 0)
    return spec_check_route(text + sizeof http - 1);
  if (strncmp(text, "cron:", 5) == 0)
    return spec_check_schedule(text + 5);
  if (strncmp(text, "queue:", 6) == 0)
    return spec_check_name(text + 6);
  if (strncmp(text, "event:", 6) == 0)
    return text[6] && strspn(text + 6, "abcdefghijklmnopqrstuvwxyz_.") == strlen(text + 6) ? NULL : "must be event:KIND, like event:rollout.failed";
  return "must be http:/PATH, cron:SCHEDULE, queue:NAME or event:KIND";
}

static bool same_routes(char *const *routes, size_t count, const Model__ServiceSpec *spec) {
  bool same = count == spec->n_routes;
  for (size_t i = 0; same && i < count; i++)
    same = strcmp(routes[i], spec->routes[i]) == 0;
  return same;
}

/* The paths of http triggers become the service's routes. */
static void routes_of_triggers(struct spec_reader *r, const struct toml_value *table, Model__ServiceSpec *spec) {
  char **routes = xcalloc(spec->n_triggers + 1, sizeof *routes);
  size_t count = 0;
  for (size_t i = 0; i < spec->n_triggers; i++)
    if (strncmp(spec->triggers[i], http, sizeof http - 1) == 0)
      routes[count++] = xstrdup(spec->triggers[i] + sizeof http - 1);
  if (!count || spec->n_routes || !spec->n_domains) {
    if (count && spec->n_routes && !same_routes(routes, count, spec))
      KEY_FAULT(r, table, "routes", "must match the http: triggers: set the paths only in `triggers`");
    for (size_t i = 0; i < count; i++)
      free(routes[i]);
    free(routes);
  } else {
    spec->routes = routes;
    spec->n_routes = count;
  }
  if (count && !spec->n_domains && !r->partial)
    KEY_FAULT(r, table, "triggers", "an http: trigger requires a `domain`");
  else if (!count && spec->n_triggers && spec->n_domains)
    KEY_FAULT(r, table, "domains", "requires an http: trigger");
}

/* Modules see files by their folder, and the root folder is not for them. */
static void files_in_folders(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec) {
  for (size_t i = 0; i < spec->n_mounts; i++)
    if (spec->mounts[i]->target && spec->mounts[i]->n_files == 1 && !spec->mounts[i]->files[0]->path &&
        strrchr(spec->mounts[i]->target, '/') == spec->mounts[i]->target)
      KEY_FAULT(r, table, "mounts", "a module accesses files through their directory: use a target like /files/NAME");
}

/* ---- the module ---- */

static bool is_url(const char *module) {
  return strncmp(module, "https://", 8) == 0;
}

static const char *check_image(const char *image) {
  struct image_ref ref;
  size_t host = strcspn(image, "/");
  /* Without a host it would be an image of Docker Hub, but in a URL the first part is always the host. */
  return image_ref_parse(image, &ref) == 0 && image[host] && (strcspn(image, ".:") < host || strncmp(image, "localhost/", 10) == 0)
             ? NULL
             : "must be oci://REGISTRY/NAME:TAG, such as oci://ghcr.io/acme/hello:1";
}

const char *spec_check_module(const char *text) {
  if (is_url(text))
    return spec_check_https_url(text);
  if (spec_wasm_image(text))
    return check_image(spec_wasm_image(text));
  return strstr(text, "://") ? "must be a file in the infra directory, an https URL, or oci://REGISTRY/NAME:TAG" : spec_check_infra_file(text);
}

/* It travels as a mount, so that it is stored, sent to nodes and removed like other files of the infra directory. */
static void mount_module(struct spec_reader *r, const struct toml_value *table, Model__ServiceSpec *spec) {
  Model__Mount *mount = pb_new(&model__mount__descriptor);
  mount->source = xstrdup(spec->module);
  mount->target = xstrdup(SPEC_WASM_TARGET);
  size_t mark = spec_path_push(r, ".module");
  const struct toml_value *at = toml_get(table, "module");
  r->collect(r, at ? at : table, &mount->base);
  spec_path_pop(r, mark);
  spec_repeated_add(&spec->base, "mounts", mount);
}

static const struct {
  const char *key, *why;
} without_effect[] = {
    {"image", "has no effect with runtime = \"wasm\": use `module`"},
    {"entrypoint", "has no effect with runtime = \"wasm\": pass arguments in `command`"},
    {"user", "has no effect with runtime = \"wasm\""},
    {"workdir", "has no effect with runtime = \"wasm\""},
    {"pull", "has no effect with runtime = \"wasm\""},
    {"update", "has no effect with runtime = \"wasm\": it applies only to images"},
    {"build", "has no effect with runtime = \"wasm\": it applies only to images"},
    {"release", "is not supported with runtime = \"wasm\""},
    {"privileged", "is not supported with runtime = \"wasm\""},
    {"devices", "is not supported with runtime = \"wasm\""},
    {"caps", "is not supported with runtime = \"wasm\""},
};

static void finish_module(struct spec_reader *r, const struct toml_value *table, Model__ServiceSpec *spec) {
  for (size_t i = 0; i < COUNT(without_effect); i++)
    if (toml_get(table, without_effect[i].key))
      KEY_FAULT(r, table, without_effect[i].key, "%s", without_effect[i].why);
  if (spec->has_port && spec->port != SPEC_WASM_PORT)
    KEY_FAULT(r, table, "port", "is always 8080 with runtime = \"wasm\": remove it");
  PB_SET(spec, port, SPEC_WASM_PORT);
  routes_of_triggers(r, table, spec);
  files_in_folders(r, table, spec);
  if (!toml_get(table, "module"))
    spec_fault(r, table, "`module` is missing: set it to a file in the infra directory, like module = \"./hello.wasm\"");
  else if (spec->module && r->collect && !strstr(spec->module, "://"))
    mount_module(r, table, spec);
  if (spec->module && is_url(spec->module) && !spec->module_sha256)
    KEY_FAULT(r, table, "module", "an https URL requires `module_sha256` to verify the download: compute it with `sha256sum FILE`");
  else if (spec->module && !strstr(spec->module, "://") && spec->module_sha256)
    KEY_FAULT(r, table, "module_sha256", "applies only to remote modules");
}

static void finish_inherit(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec) {
  static const char *const inherited[] = {"image", "build", "update", "pull"};
  for (size_t i = 0; i < COUNT(inherited); i++)
    if (toml_get(table, inherited[i]))
      KEY_FAULT(r, table, inherited[i], "cannot be combined with `inherit`, which provides the image: remove one of them");

  if (spec->inherit && spec->name && strcmp(spec->inherit, spec->name) == 0)
    KEY_FAULT(r, table, "inherit", "must name another service");
}

void spec_finish_wasm(struct spec_reader *r, const struct toml_value *table, Model__ServiceSpec *spec) {
  static const char *const keys[] = {"module", "module_sha256", "triggers", "wasm"};
  if (r->partial)
    return;
  if (spec_is_wasm(spec) && toml_get(table, "inherit"))
    KEY_FAULT(r, table, "inherit", "is not supported with runtime = \"wasm\"");
  if (spec_is_wasm(spec) && !spec->job) {
    finish_module(r, table, spec);
    return;
  }
  if (spec_is_wasm(spec))
    KEY_FAULT(r, table, "runtime", "\"wasm\" is not supported for jobs");
  else if (toml_get(table, "inherit"))
    finish_inherit(r, table, spec);
  else
    spec_finish_build(r, table, spec);
  for (size_t i = 0; i < COUNT(keys) && !spec->job; i++)
    if (toml_get(table, keys[i]))
      KEY_FAULT(r, table, keys[i], "requires runtime = \"wasm\"");
}
