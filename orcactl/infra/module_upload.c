#include "orcactl/infra/module_upload.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/json.h"
#include "common/spec/rules/spec_files.h"
#include "common/spec/rules/spec_wasm.h"
#include "orcactl/core/api.h"
#include "orcactl/infra/infra.h"

static int smaller_first(const void *a, const void *b) {
  const struct spec_file *x = a, *y = b;
  return x->len != y->len ? (x->len > y->len) - (x->len < y->len) : strcmp(x->sha256, y->sha256);
}

/* All files stay in the request if they fit, which masters of earlier versions understand too. Else the smallest stay, and no parts. */
json_t *module_upload_body(const struct spec_set *set) {
  struct spec_set sent = *set;
  size_t bytes = 0, parts_ahead = 0;
  for (size_t i = 0; i < set->file_count; i++)
    bytes += set->files[i].len;
  if (bytes <= SPEC_FILES_MAX)
    return spec_set_to_json(set);
  json_t *parts = spec_set_parts(set);
  sent.files = xmemdup(set->files, set->file_count * sizeof *set->files);
  qsort(sent.files, set->file_count, sizeof *sent.files, smaller_first);
  sent.file_count = bytes = 0;
  for (size_t i = 0; i < set->file_count; i++)
    if (json_object_get(parts, sent.files[i].sha256))
      parts_ahead++;
    else if ((bytes += sent.files[i].len) <= SPEC_FILES_MAX)
      sent.files[sent.file_count++] = sent.files[i];
  json_t *body = spec_set_to_json(&sent);
  if (sent.file_count + parts_ahead < set->file_count)
    json_object_set_new(body, "files_ahead", json_true());
  free(sent.files);
  json_decref(parts);
  return body;
}

static int send_part(struct ctl *ctl, const char *path, const struct spec_file *part, struct err *err) {
  char *text = xmalloc(CRYPTO_BASE64_LEN(part->len) + 1);
  crypto_base64(part->content, part->len, text);
  json_t *request = json_pack("{s:[s], s:s}", "parts", part->sha256, "content", text);
  int rc = request ? api_call(ctl, "POST", path, request, NULL, err) : err_set(err, ERR_MEMORY, "out of memory");
  json_decref(request);
  free(text);
  return rc;
}

/* The hashes of the service's files that are not in the body, each once. */
static json_t *hashes_ahead(const Model__ServiceSpec *spec, const json_t *body) {
  struct spec_file_list list;
  json_t *hashes = allocated(json_array()), *seen = allocated(json_object());
  for (size_t n = 0; spec_file_list(spec, n, &list); n++)
    for (size_t i = 0; i < list.count; i++) {
      const char *sha256 = list.files[i]->sha256;
      if (!sha256 || json_object_get(json_object_get(body, "files"), sha256) || json_object_get(seen, sha256))
        continue;
      json_object_set_new(seen, sha256, json_true());
      json_array_append_new(hashes, json_string(sha256));
    }
  json_decref(seen);
  return hashes;
}

static int send_missing(struct ctl *ctl, const struct spec_set *set, const Model__ServiceSpec *spec, json_t *hashes, struct err *err) {
  json_t *request = allocated(json_pack("{s:O}", "parts", hashes)), *answer = NULL;
  char path[INFRA_PATH_MAX];
  snprintf(path, sizeof path, "/api/v1/modules/parts?project=%.63s", spec->project);
  int rc = api_call(ctl, "POST", path, request, &answer, err);
  const json_t *missing = json_object_get(answer, "missing");
  if (json_array_size(missing) && ctl->output != CTL_JSON)
    ctl_say(ctl, "%s/%s: sending %zu of %s %zu parts\n", spec->project, spec->name, json_array_size(missing),
            spec_is_wasm(spec) ? "the module's" : "its files'", json_array_size(hashes));
  json_each(one, missing) {
    for (size_t i = 0; rc == 0 && i < set->file_count; i++)
      if (strcmp(set->files[i].sha256, json_as_text(one)) == 0)
        rc = send_part(ctl, path, &set->files[i], err);
  }
  json_decref(request);
  json_decref(answer);
  return rc;
}

static int send_ahead(struct ctl *ctl, const struct spec_set *set, const Model__ServiceSpec *spec, const json_t *body, struct err *err) {
  json_t *hashes = hashes_ahead(spec, body);
  int rc = 0;
  if (json_array_size(hashes) > SPEC_UPLOADS_MAX)
    rc = err_set(err, ERR_TOO_LARGE,
                 "%zu files and parts exceed the request limit of %d MiB, and only %u can be uploaded separately: move some to a volume with `seed` "
                 "in [[service.volumes]]",
                 json_array_size(hashes), SPEC_FILES_MAX >> 20, SPEC_UPLOADS_MAX);
  else if (json_array_size(hashes))
    rc = send_missing(ctl, set, spec, hashes, err);
  json_decref(hashes);
  return rc < 0 ? err_context(err, "%s/%s: %s", spec->project, spec->name, spec_is_wasm(spec) ? "module" : "mounts") : 0;
}

int module_upload(struct ctl *ctl, const struct spec_set *set, const json_t *body) {
  struct err err;
  char path[INFRA_PATH_MAX];
  if (json_object_size(json_object_get(body, "files")) == set->file_count)
    return CTL_OK;
  infra_deploy_path(ctl, "dry_run=true", path);
  if (api_call(ctl, "POST", path, body, NULL, &err) < 0)
    return infra_refused(ctl, set, &err);
  for (size_t i = 0; i < set->service_count; i++)
    if (send_ahead(ctl, set, set->services[i], body, &err) < 0)
      return ctl_fail(ctl, &err);
  return CTL_OK;
}
