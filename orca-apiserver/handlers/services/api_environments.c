/* Previews: GET, POST and DELETE /environments. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/spec.h"
#include "orca-apiserver/deploy/preview_request.h"
#include "orca-apiserver/deploy/previews/preview_spec.h"
#include "orca-apiserver/handlers/operations/operation_start.h"
#include "orca-apiserver/masking/masking.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/views/preview_view.h"

/* The output may quote unmasked data, so it requires the permission to run commands in production's containers. */
static void add_masking_output(const struct api_request *r, const Model__Preview *preview, struct api_json *json) {
  if (!preview->data || !api_auth_allows(&r->who, API_PERM_OPERATE))
    return;

  const Model__Operation *operation = api_record(&r->api->cache, API_OPERATIONS, PB_STR(preview->data->operation), NULL);
  if (operation && operation->masking && *PB_STR(operation->masking->output))
    api_json_str(json, "masking_output", operation->masking->output);
}

void api_get_environments(struct api_request *r) {
  struct api_records all = api_records(&r->api->cache, API_PREVIEWS);
  struct api_json json = api_reply_json(r, 200);
  api_json_array(&json, "environments");
  for (const Model__Preview *preview; (preview = api_next(&all));) {
    if (!api_auth_sees(&r->api->cache, &r->who, preview->from))
      continue;
    api_json_object(&json, NULL);
    preview_json(&r->api->cache, &r->api->stats, r->api->config, preview, &json);
    add_masking_output(r, preview, &json);
    api_json_object_end(&json);
  }
  api_json_array_end(&json);
  api_reply_end(r);
}

/* ---- a new one ---- */

struct making {
  char name[64], from[64], branch[256];
  int64_t ttl_ms;
  bool with_data;
};

static int build(struct api_write *w, struct storec_txn *txn, struct err *err) {
  const struct making *m = w->ctx;
  const struct preview_wish wish = {
      .name = m->name, .from = m->from, .by = w->request->who.name, .branch = m->branch[0] ? m->branch : NULL, .ttl_ms = m->ttl_ms};
  if (!api_auth_sees(&w->api->cache, &w->request->who, m->from))
    return err_set(err, ERR_NOT_FOUND, "project not found: %s", m->from);
  if (!m->with_data)
    return preview_request(&w->api->writer, &wish, txn, err);

  AUTO_PB Model__Operation *operation = operation_new(&w->api->cache, OPERATION_PREVIEW_DATA, wish.by, api_now_ms(w->api));
  if (masking_begin(&w->api->writer, &w->api->keyring, &wish, operation, txn, err) < 0)
    return -1;
  return operation_store_new(w->request, operation, txn, err);
}

static void answer(struct api_write *w) {
  const Model__Preview *preview = preview_get(&w->api->cache, ((const struct making *)w->ctx)->name, NULL);
  struct api_json json = api_reply_json(w->request, 200);
  if (preview)
    preview_json(&w->api->cache, &w->api->stats, w->api->config, preview, &json);
  api_reply_end(w->request);
}

/* The project that is copied: the only one, unless the request names it. */
static int find_from(const struct api_request *r, struct making *m, struct err *err) {
  struct api_records all = api_records(&r->api->cache, API_SERVICES);
  for (const Model__Service *service; (service = api_next(&all));) {
    const char *project = service->project;
    if (!api_auth_sees(&r->api->cache, &r->who, project) || preview_get(&r->api->cache, project, NULL) || strcmp(project, m->from) == 0)
      continue;
    if (m->from[0])
      return err_set(err, ERR_INVALID, "from: there are several projects: specify the one to copy");
    snprintf(m->from, sizeof m->from, "%s", project);
  }
  return m->from[0] ? 0 : err_set(err, ERR_NOT_FOUND, "there is no project to copy");
}

static int read_body(const struct api_request *r, struct making *m, struct err *err) {
  const char *key;
  json_t *value;
  json_object_foreach(r->json, key, value) {
    const char *text = json_string_value(value);
    uint64_t ms;
    struct err unused;
    if (strcmp(key, "with_data") == 0) {
      if (!json_is_boolean(value))
        return err_set(err, ERR_INVALID, "with_data: must be true or false");
      m->with_data = json_is_true(value);
      continue;
    }
    if (!text)
      return err_set(err, ERR_INVALID, "%.60s: must be a string", key);
    if (strcmp(key, "name") == 0 && strlen(text) < sizeof m->name)
      snprintf(m->name, sizeof m->name, "%s", text);
    else if (strcmp(key, "from") == 0 && strlen(text) < sizeof m->from)
      snprintf(m->from, sizeof m->from, "%s", text);
    else if (strcmp(key, "branch") == 0 && strlen(text) < sizeof m->branch)
      snprintf(m->branch, sizeof m->branch, "%s", text);
    else if (strcmp(key, "ttl") == 0 && spec_parse_duration(text, &ms, &unused) == 0 && ms >= 60000)
      m->ttl_ms = (int64_t)ms;
    else
      return err_set(err, ERR_INVALID, "%.60s: expected name, from, branch, with_data or ttl (a duration such as 3d)", key);
  }
  return m->name[0] ? 0 : err_set(err, ERR_INVALID, "name: is missing");
}

void api_post_environment(struct api_request *r) {
  struct err err;
  struct making *m = xcalloc(1, sizeof *m);
  if (read_body(r, m, &err) < 0 || (!m->from[0] && find_from(r, m, &err) < 0)) {
    api_fail(r, &err);
    free(m);
    return;
  }
  api_audit_target(r, m->from, "preview %s%s", m->name, m->with_data ? " with data" : "");
  api_write_start(r, build, answer, m, free);
}

/* ---- its end ---- */

static int build_end(struct api_write *w, struct storec_txn *txn, struct err *err) {
  const Model__Preview *preview = preview_get(&w->api->cache, w->request->param, NULL);
  if (!preview || !api_auth_sees(&w->api->cache, &w->request->who, preview->from))
    return err_set(err, ERR_NOT_FOUND, "preview not found: %.63s", w->request->param);
  api_audit_target(w->request, preview->from, "preview %s", preview->name);
  return preview_end(&w->api->writer, preview->name, txn, err);
}

void api_delete_environment(struct api_request *r) {
  api_write_start(r, build_end, api_answer_removed, NULL, NULL);
}
