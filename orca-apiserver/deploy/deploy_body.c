#include "orca-apiserver/deploy/deploy_body.h"

#include <string.h>

#include "common/alloc.h"
#include "common/json.h"
#include "common/memory_source.h"
#include "common/spec/formats/mount_files.h"
#include "common/spec/import/import.h"
#include "common/spec/import/outline.h"

#define LIST_MAX 32 /* of files on top of each other, and of profiles */

static int read_list(const json_t *request, const char *key, const char *list[LIST_MAX + 1], struct err *err) {
  const json_t *texts = json_object_get(request, key);
  bool good = !texts || (json_is_array(texts) && json_array_size(texts) <= LIST_MAX);
  for (size_t i = 0; good && i < json_array_size(texts); i++)
    good = (list[i] = json_string_value(json_array_get(texts, i))) != NULL;
  return good ? 0 : err_set(err, ERR_INVALID, "`%s`: expected an array of at most %d strings", key, LIST_MAX);
}

static int check_keys(json_t *request, struct err *err) {
  static const char *const keys[] = {"project", "files", "compose_files", "environment", "profiles"};
  json_t *environment = json_object_get(request, "environment"), *value;
  const char *name;
  size_t known = 0;
  for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
    known += json_object_get(request, keys[i]) != NULL;
  if (known != json_object_size(request) || !json_object_size(json_object_get(request, "files")))
    return err_set(err, ERR_INVALID, "expected an object with `project` and `files`, and optionally `compose_files`, `environment` and `profiles`");
  if (!spec_name_valid(json_text(request, "project")))
    return err_set(err, ERR_INVALID, "`project`: expected 1 to 63 lowercase letters, digits and hyphens");
  bool good = !environment || json_is_object(environment);
  json_object_foreach(environment, name, value) good &= json_is_string(value);
  return good ? 0 : err_set(err, ERR_INVALID, "`environment`: expected an object of strings");
}

struct project {
  const char *files[LIST_MAX + 1], *profiles[LIST_MAX + 1];
  struct memory_source memory; /* to be closed, also after a failure */
  struct compose_input input;
};

static int open_project(json_t *request, struct project *p, struct err *err) {
  *p = (struct project){.input = {.source = &p->memory.source,
                                  .name = json_text(request, "project"),
                                  .environment = json_object_get(request, "environment"),
                                  .files = p->files,
                                  .profiles = p->profiles}};
  if (check_keys(request, err) < 0 || read_list(request, "compose_files", p->files, err) < 0 || read_list(request, "profiles", p->profiles, err) < 0)
    return -1;
  return memory_source_open(&p->memory, json_object_get(request, "files"), err);
}

static void read_project(json_t *request, struct spec_set *set, struct spec_faults *faults) {
  struct project p;
  struct err err;
  if (open_project(request, &p, &err) < 0)
    spec_fault_add(faults, "", 0, 0, "compose", "%s", err.msg);
  else
    import_compose_into_set(&p.input, true, &(struct mount_files){.set = set}, NULL, faults);
  memory_source_close(&p.memory);
}

json_t *deploy_body_outline(json_t *compose, struct err *err) {
  struct project p;
  json_t *outline = open_project(compose, &p, err) < 0 ? NULL : import_outline(&p.input, err);
  memory_source_close(&p.memory);
  return outline;
}

int deploy_body_read(const json_t *body, struct spec_set *ret, struct spec_faults *faults) {
  json_t *compose = json_object_get(body, "compose");
  if (!compose)
    return spec_set_from_json(body, ret, faults);
  json_t *specs = allocated(json_copy((json_t *)(uintptr_t)body));
  json_object_del(specs, "compose");
  if (spec_set_from_json(specs, ret, faults) == 0)
    read_project(compose, ret, faults);
  json_decref(specs);
  return faults->count ? -1 : 0;
}
