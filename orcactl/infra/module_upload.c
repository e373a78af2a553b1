#include "orcactl/infra/module_upload.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/json.h"
#include "common/spec/rules/spec_wasm.h"
#include "orcactl/core/api.h"
#include "orcactl/infra/infra.h"

/* Small modules stay in the request, which masters of earlier versions understand too. */
static bool fits_one_request(const struct spec_set *set) {
  size_t bytes = 0;
  for (size_t i = 0; i < set->file_count; i++)
    bytes += set->files[i].len;
  return bytes <= SPEC_FILES_MAX;
}

json_t *module_upload_body(const struct spec_set *set) {
  struct spec_set sent = *set;
  bool all = fits_one_request(set);
  sent.files = xcalloc(set->file_count + 1, sizeof *sent.files);
  sent.file_count = 0;
  for (size_t i = 0; i < set->file_count; i++)
    if (all || !spec_wasm_is_only_part(set, set->files[i].sha256))
      sent.files[sent.file_count++] = set->files[i];
  json_t *body = spec_set_to_json(&sent);
  free(sent.files);
  return body;
}

static int send_part(struct ctl *ctl, const char *path, const struct spec_file *part, struct err *err) {
  char *text = xmalloc(CRYPTO_BASE64_LEN(part->len) + 1);
  crypto_base64(part->content, part->len, text);
  json_t *request = json_pack("{s:[s], s:s}", "parts", part->sha256, "content", text);
  int rc = request ? api_call(ctl, "POST", path, request, NULL, err) : err_set(err, ERR_MEMORY, "no memory for a part of it");
  json_decref(request);
  free(text);
  return rc;
}

static int send_module(struct ctl *ctl, const struct spec_set *set, const Model__ServiceSpec *spec, struct err *err) {
  const Model__Mount *module = spec_wasm_mount(spec);
  json_t *parts = json_array(), *request = json_pack("{s:o}", "parts", parts), *answer = NULL;
  char path[128];
  for (size_t i = 0; request && i < module->n_files; i++)
    json_array_append_new(parts, json_string(PB_STR(module->files[i]->sha256)));
  snprintf(path, sizeof path, "/api/v1/modules/parts?project=%.63s", spec->project);
  int rc = request ? api_call(ctl, "POST", path, request, &answer, err) : err_set(err, ERR_MEMORY, "no memory for its parts");
  const json_t *missing = json_object_get(answer, "missing");
  if (json_array_size(missing) && ctl->output != CTL_JSON)
    ctl_say(ctl, "%s/%s: sending %zu of the module's %zu parts\n", spec->project, spec->name, json_array_size(missing), module->n_files);
  json_each(one, missing) {
    for (size_t i = 0; rc == 0 && i < set->file_count; i++)
      if (strcmp(set->files[i].sha256, json_as_text(one)) == 0)
        rc = send_part(ctl, path, &set->files[i], err);
  }
  json_decref(request);
  json_decref(answer);
  return rc < 0 ? err_context(err, "%s/%s: module", spec->project, spec->name) : 0;
}

int module_upload(struct ctl *ctl, const struct spec_set *set, const json_t *body) {
  struct err err;
  char path[128];
  if (fits_one_request(set))
    return CTL_OK;
  infra_deploy_path(ctl, "dry_run=true", path);
  if (api_call(ctl, "POST", path, body, NULL, &err) < 0)
    return infra_refused(ctl, set, &err);
  for (size_t i = 0; i < set->service_count; i++)
    if (spec_wasm_mount(set->services[i]) && send_module(ctl, set, set->services[i], &err) < 0)
      return ctl_fail(ctl, &err);
  return CTL_OK;
}
