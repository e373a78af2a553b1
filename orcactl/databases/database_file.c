#include "orcactl/databases/database_file.h"

#include <stdlib.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orcactl/commands/services/deploy_build.h"
#include "orcactl/infra/infra.h"
#include "orcactl/infra/module_upload.h"

int database_file_load(struct database_file *file, struct ctl *ctl, const char *name) {
  char *names[] = {xstrdup(name)}, **argv = ctl->argv;
  int argc = ctl->argc;
  *file = (struct database_file){0};
  ctl->argv = names;
  ctl->argc = 1;
  int code = infra_load(ctl, &file->set, &file->body);
  *ctl->source = 0; /* restores and upgrades must run exactly the specs that they send */
  ctl->argv = argv;
  ctl->argc = argc;
  free(names[0]);
  if (code == CTL_OK && (file->set.service_count != 1 || file->set.services[0]->job))
    return ctl_usage(ctl, "%s: specify a single service as PROJECT/NAME", name);
  file->spec = code == CTL_OK ? file->set.services[0] : NULL;
  return code;
}

void database_file_free(struct database_file *file) {
  spec_set_free(&file->set);
  json_decref(file->body);
  *file = (struct database_file){0};
}

json_t *database_file_json(const struct database_file *file) {
  return allocated(spec_service_to_json(file->spec));
}

/* Returns an exit code. */
static int make_deploy(const struct database_file *file, struct ctl *ctl, json_t *service, struct spec_set *ret_set, json_t **ret_body) {
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  AUTO_JSON json_t *body = allocated(json_copy(file->body));
  json_object_set_new(body, "services", json_pack("[O]", service));

  struct err err;
  if (spec_set_from_json(body, ret_set, &faults) < 0) {
    spec_faults_err(&faults, &err);
    return ctl_fail(ctl, &err);
  }

  *ret_body = TAKE(body);
  return CTL_OK;
}

int database_file_upload(const struct database_file *file, struct ctl *ctl, json_t *service) {
  AUTO(spec_set_free) struct spec_set set = {0};
  AUTO_JSON json_t *body = NULL;
  int code = make_deploy(file, ctl, service, &set, &body);
  if (code != CTL_OK)
    return code;

  json_object_del(body, "files");
  json_object_set_new(body, "files_ahead", json_true());
  return module_upload(ctl, &set, body);
}

int database_file_prepare(const struct database_file *file, struct ctl *ctl, json_t *service) {
  AUTO(spec_set_free) struct spec_set set = {0};
  AUTO_JSON json_t *body = NULL;
  int code = make_deploy(file, ctl, service, &set, &body);
  if (code != CTL_OK)
    return code;

  if (file->set.place_count && file->set.places[0].build_folder && set.place_count)
    set.places[0].build_folder = xstrdup(file->set.places[0].build_folder);
  return deploy_build(ctl, &set, body, NULL);
}
