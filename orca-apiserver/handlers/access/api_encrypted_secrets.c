/* POST /secrets/encrypted: a secrets.enc.toml from an infra directory. orca-git decrypts it; the values are then set like others. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/json.h"
#include "orca-apiserver/access/former_secrets.h"
#include "orca-apiserver/access/secret_history.h"
#include "orca-apiserver/git/encrypted_file.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/rest/own_request.h"
#include "orca-apiserver/rest/routes.h"

struct decrypting {
  struct api_request *request; /* referenced */
  struct own_request *change;
  char project[64];
};

static void finish(struct decrypting *d) {
  own_request_free(d->change);
  api_request_unref(d->request);
  free(d);
}

static void on_changed(void *arg, int status, const json_t *answer) {
  struct decrypting *d = arg;
  char *text = answer ? json_dumps(answer, JSON_COMPACT) : NULL;
  api_audit_skip(d->request); /* the change has its own entry */
  if (text) {
    buf_reset(&d->request->out);
    buf_add_str(&d->request->out, text);
    api_reply_text(d->request, status, "application/json");
  } else {
    api_fail_with(d->request, ERR_INTERNAL, "failed to set the secrets");
  }
  free(text);
  finish(d);
}

static int set_values(struct decrypting *d, json_t *secrets, struct err *err) {
  char project[80];
  snprintf(project, sizeof project, "project=%s", d->project);
  /* With the admin role, an unchanged value gets no new version. */
  const struct api_principal who = api_principal_of_project(d->request->who.name, API_ROLE_ADMIN, d->project);
  d->change = own_request_new(d->request->api, &who, "POST", "/api/v1/secrets", json_pack("{s:O}", "secrets", secrets),
                              (const char *const[]){project, NULL}, on_changed, d, err);
  if (!d->change)
    return -1;

  own_request_of(d->change)->from_encrypted_file = true;
  return 0;
}

static void write_names(const struct decrypting *d, json_t *secrets, bool changed, struct api_json *json) {
  const struct api *api = d->request->api;
  const char *name;
  json_t *value;
  api_json_array(json, changed ? "changed" : "unchanged");
  json_object_foreach(secrets, name, value) {
    if (encrypted_file_changes(api, d->project, name, value) == changed)
      api_json_str(json, NULL, name);
  }
  api_json_array_end(json);
}

static void answer_dry_run(struct decrypting *d, json_t *secrets) {
  struct api_json json = api_reply_json(d->request, 200);
  write_names(d, secrets, true, &json);
  write_names(d, secrets, false, &json);
  api_json_str(&json, "project", d->project);
  api_audit_skip(d->request);
  api_reply_end(d->request);
  finish(d);
}

/* A file that was deployed before repairs what other deploys have replaced, but reverts neither `secrets set` nor `secrets rm`. */
static bool needs_repair(const struct api *api, const char *project, const char *name, const json_t *value) {
  if (!spec_secret_name_valid(name, strlen(name)))
    return false;

  const Model__Secret *stored = secrets_get(&api->cache, project, name, NULL);
  if (!stored)
    return secret_history_was_withdrawn(&api->cache, project, name);

  const char *text = json_as_text(value);
  size_t len = json_string_length(value);
  return !secrets_has_value(&api->keyring, stored, text, len) && !former_secret_predates_rotation(&api->cache, &api->keyring, stored, text, len);
}

static void keep_repairs(const struct decrypting *d, json_t *secrets) {
  const char *name;
  json_t *value;
  void *next;
  json_object_foreach_safe(secrets, next, name, value) {
    if (!needs_repair(d->request->api, d->project, name, value))
      json_object_del(secrets, name);
  }
}

static void on_decrypted(struct api_request *r, void *arg, json_t *secrets, struct err *why) {
  struct decrypting *d = arg;
  if (why) {
    api_fail(r, why);
    finish(d);
    return;
  }

  bool repairs = api_request_flag(r, "repair");
  if (repairs)
    keep_repairs(d, secrets);

  if (api_request_flag(r, "dry_run") || (repairs && !json_object_size(secrets))) {
    answer_dry_run(d, secrets);
    return;
  }

  struct err err;
  if (set_values(d, secrets, &err) < 0) {
    api_fail(r, &err);
    finish(d);
  }
}

/* ---- reverting the values of a deploy that has failed before it was sent ---- */

struct revert {
  char project[64];
  json_t *versions; /* {NAME: the version that the deploy has set} */
  json_t *results;  /* {NAME: whether it is restored} */
};

static void revert_free(void *arg) {
  struct revert *revert = arg;
  json_decref(revert->versions);
  json_decref(revert->results);
  free(revert);
}

/* Returns 1 if the previous value is restored, and 0 if the current one must stay. */
static int revert_secret(const struct secret_edit *edit, const Model__Secret *secret, struct err *err) {
  if (!secret_history_is_staged(edit->writer->cache, secret, writer_now_ms(edit->writer)))
    return 0;

  const Model__Secret *former = former_secret_last(edit->writer->cache, secret);
  if (!former && secret->link->former)
    return 0;

  int rc = former ? secret_history_restore(edit, secret, former, NULL, err) : secret_history_remove(edit, secret, err);
  return rc < 0 ? -1 : 1;
}

static int build_revert(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct revert *revert = w->ctx;
  const struct secret_edit edit = {&w->api->writer, &w->api->keyring, w->request->who.name, txn};
  json_object_clear(revert->results);

  bool changed = false;
  struct api_records all = api_records_of_project(&w->api->cache, API_SECRETS, revert->project);
  for (const Model__Secret *secret; (secret = api_next(&all));) {
    if (!secret->link || secret->version != (uint64_t)json_integer_value(json_object_get(revert->versions, secret->name)))
      continue;

    int restored = revert_secret(&edit, secret, err);
    if (restored < 0)
      return -1;

    json_object_set_new(revert->results, secret->name, json_boolean(restored));
    changed |= restored > 0;
  }
  return changed ? 0 : 1;
}

static void write_results(const struct revert *revert, bool restored, struct api_json *json) {
  const char *name;
  json_t *result;
  api_json_array(json, restored ? "changed" : "unchanged");
  json_object_foreach(revert->results, name, result) {
    if (json_is_true(result) == restored)
      api_json_str(json, NULL, name);
  }
  api_json_array_end(json);
}

static void answer_revert(struct api_write *w) {
  const struct revert *revert = w->ctx;
  struct api_json json = api_reply_json(w->request, 200);
  write_results(revert, true, &json);
  write_results(revert, false, &json);
  api_json_str(&json, "project", revert->project);
  api_reply_end(w->request);
}

static void start_revert(struct api_request *r, const char *project, json_t *versions) {
  if (!json_is_object(versions) || json_object_size(r->json) != 1 || api_request_flag(r, "dry_run")) {
    api_fail_with(r, ERR_INVALID, "revert: expected {NAME: VERSION}, without other keys or dry_run");
    return;
  }

  struct revert *revert = xmalloc(sizeof *revert);
  *revert = (struct revert){.versions = allocated(json_deep_copy(versions)), .results = allocated(json_object())};
  snprintf(revert->project, sizeof revert->project, "%s", project);
  api_audit_target(r, project, "secrets of %s", project);
  api_write_start(r, build_revert, answer_revert, revert, revert_free);
}

/* ---- the request ---- */

void api_post_encrypted_secrets(struct api_request *r) {
  char project[64];
  const char *file = json_string_value(json_object_get(r->json, "file"));
  if (!api_find_scope(r, project))
    return;
  if (*project && json_object_get(r->json, "revert")) {
    start_revert(r, project, json_object_get(r->json, "revert"));
    return;
  }
  if (!*project || !file || json_object_size(r->json) != 1) {
    api_fail_with(r, ERR_INVALID, *project ? "expected only `file`, the contents of a secrets.enc.toml" : "project: is required");
    return;
  }
  struct decrypting *d = xmalloc(sizeof *d);
  *d = (struct decrypting){.request = api_request_ref(r)};
  memcpy(d->project, project, sizeof project);
  encrypted_file_decrypt(r, project, file, on_decrypted, d);
}
