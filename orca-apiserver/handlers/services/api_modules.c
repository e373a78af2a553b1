/* WebAssembly modules on their way to a deploy. GET /modules fetches one from a registry, by the cluster's login, which orcactl then deploys like a
 * file. POST /modules/parts takes one that is too large for the deploy's request. */
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/crypto/crypto.h"
#include "common/image_ref.h"
#include "common/json.h"
#include "common/spec/rules/spec_wasm.h"
#include "orca-apiserver/access/sealed_files.h"
#include "orca-apiserver/deploy/module_uploads.h"
#include "orca-apiserver/deploy/stored_files.h"
#include "orca-apiserver/git/git_task.h"
#include "orca-apiserver/git/registry_login.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/rest/routes.h"

/* ---- from a registry ---- */

static void reply_module(struct api_request *r, const char *base64) {
  struct api_json json = api_reply_json(r, 200);
  r->out.cap = CRYPTO_BASE64_LEN(SPEC_WASM_MODULE_MAX) + 1024;
  api_json_str(&json, "module", base64);
  api_reply_end(r);
}

static void on_fetched(void *arg, json_t *answer, const struct err *err) {
  struct api_request *r = arg;
  const char *error = json_string_value(json_object_get(answer, "error")), *module = json_string_value(json_object_get(answer, "module"));
  if (err) {
    api_fail(r, err);
  } else if (module) {
    reply_module(r, module);
  } else {
    api_fail_with(r, ERR_UNPROCESSABLE, "%s", error ? error : "orca-git returned no module");
  }
  api_request_unref(r);
}

void api_get_module(struct api_request *r) {
  const char *image = api_request_query(r, "image");
  char project[64];
  struct image_ref ref;
  struct err err;
  if (!api_find_scope(r, project))
    return;
  if (!image || image_ref_parse(image, &ref) < 0) {
    api_fail_with(r, ERR_INVALID, "image: must be REGISTRY/NAME:TAG");
    return;
  }
  json_t *task = registry_login_for(&r->api->cache, &r->api->keyring, project, ref.registry, &err);
  if (task) {
    json_object_set_new(task, "image", json_string(image));
    task = json_pack("{s:o}", "module", task);
    err_set(&err, ERR_MEMORY, "not enough memory for a module");
  }
  if (task && git_task_start(r->api->loop, task, on_fetched, r, &err))
    api_request_ref(r);
  else
    api_fail(r, &err);
}

/* ---- parts ---- */

struct upload {
  char project[64];
  json_t *wanted;        /* hashes */
  struct spec_file part; /* without content: the request only asks */
};

static void upload_free(void *ctx) {
  struct upload *u = ctx;
  json_decref(u->wanted);
  free(u->part.content);
  free(u);
}

static int read_upload(const json_t *body, struct upload *u, struct err *err) {
  json_t *wanted = json_object_get(body, "parts"), *content = json_object_get(body, "content");
  uint8_t hash[32];
  if (!json_is_array(wanted) || json_array_size(wanted) > API_UPLOADS_MAX || json_object_size(body) != (content ? 2u : 1u))
    return err_set(err, ERR_INVALID, "body: must have `parts`, a list of at most %u hashes, and may have `content`", API_UPLOADS_MAX);
  json_each(one, wanted) if (strlen(json_as_text(one)) != 64 || strspn(json_as_text(one), "0123456789abcdef") != 64) {
    return err_set(err, ERR_INVALID, "parts: each must be a SHA-256 of 64 hex digits");
  }
  u->wanted = json_incref(wanted);
  if (!content)
    return 0;
  u->part.content = xmalloc(SPEC_FILE_MAX + 3);
  if (!json_is_string(content) ||
      crypto_from_base64(json_string_value(content), json_string_length(content), u->part.content, SPEC_FILE_MAX + 3, &u->part.len) < 0 ||
      u->part.len > SPEC_FILE_MAX)
    return err_set(err, ERR_INVALID, "content: must be base64 of at most %d bytes", SPEC_FILE_MAX);
  crypto_sha256(u->part.content, u->part.len, hash);
  crypto_hex(hash, sizeof hash, u->part.sha256);
  json_each(one, wanted) if (strcmp(json_as_text(one), u->part.sha256) == 0) return 0;
  return err_set(err, ERR_INVALID, "content: its SHA-256 is not listed in `parts`");
}

static int build_upload(struct api_write *w, struct storec_txn *txn, struct err *err) {
  const struct upload *u = w->ctx;
  const struct api_cache *cache = &w->api->cache;
  if (api_uploads_release(cache, NULL, api_now_ms(w->api), txn)) {
    api_serialize_spec_change(w->api, txn); /* no deploy may begin to use what is deleted here */
    api_files_sweep(cache, NULL, txn);
    return 2;
  }
  if (!u->part.content || api_part_is_known(cache, u->project, u->part.sha256))
    return 1;

  /* An upload has no name yet, so it may be a file with credentials. */
  const struct keyring *ring = u->part.len && sealed_files_are_supported(cache) ? &w->api->keyring : NULL;
  int adds_key = ring ? sealed_files_prepare(cache, ring, api_now_ms(w->api), txn, err) : 0;
  if (adds_key)
    return adds_key < 0 ? -1 : 2;

  api_serialize_spec_change(w->api, txn); /* counts for the limit, and no deploy deletes the part without having seen its record */
  return api_upload_put(cache, ring, u->project, &u->part, api_now_ms(w->api), txn, err);
}

static void answer_upload(struct api_write *w) {
  const struct upload *u = w->ctx;
  struct api_json json = api_reply_json(w->request, 200);
  api_json_array(&json, "missing");
  json_each(one, u->wanted) if (!api_part_is_known(&w->api->cache, u->project, json_as_text(one))) api_json_str(&json, NULL, json_as_text(one));
  api_json_array_end(&json);
  api_reply_end(w->request);
}

void api_post_module_parts(struct api_request *r) {
  struct upload *u = xcalloc(1, sizeof *u);
  struct err err;
  if (!api_find_scope(r, u->project)) {
    /* answered */
  } else if (!*u->project) {
    api_fail_with(r, ERR_INVALID, "project: is required");
  } else if (read_upload(r->json, u, &err) < 0) {
    api_fail(r, &err);
  } else {
    api_audit_target(r, u->project, "module chunk for %s", u->project);
    api_write_start(r, build_upload, answer_upload, u, upload_free);
    return;
  }
  upload_free(u);
}
