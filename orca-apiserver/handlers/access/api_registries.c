/* GET, POST, DELETE /registries: logins of image registries. Their passwords are never returned. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "orca-apiserver/access/registries.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/handlers/access/expires_field.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/rest/routes.h"

static void registry_json(const Model__Registry *registry, const char *key, struct api_json *json) {
  api_json_object(json, key);
  api_json_str(json, "host", PB_STR(registry->host));
  api_json_str(json, "project", *PB_STR(registry->project) ? registry->project : NULL);
  api_json_str(json, "username", PB_STR(registry->username));
  api_json_time(json, "updated", registry->updated_ms);
  api_json_str(json, "updated_by", PB_STR(registry->updated_by));
  api_json_time(json, "expires", registry->expires_ms);
  api_json_object_end(json);
}

void api_get_registries(struct api_request *r) {
  const struct api_cache *cache = &r->api->cache;
  struct api_records all = api_records(cache, API_REGISTRIES);
  bool limited = api_auth_is_limited(cache, &r->who);
  struct api_json json = api_reply_json(r, 200);
  api_json_array(&json, "registries");
  for (const Model__Registry *one; (one = api_next(&all));)
    if (*PB_STR(one->project) ? api_auth_sees(cache, &r->who, one->project) : !limited)
      registry_json(one, NULL, &json);
  api_json_array_end(&json);
  api_reply_end(r);
}

/* ---- setting one ---- */

struct login {
  struct keyring *ring;
  char project[64], host[REGISTRY_HOST_MAX], username[REGISTRY_USER_MAX];
  struct buf password;
  int64_t expires_ms;       /* 0: not specified */
  Model__Registry registry; /* borrows the above */
};

static void login_free(void *ctx) {
  struct login *l = ctx;
  l->ring->sealing--;
  buf_wipe(&l->password);
  free(l);
}

static void read_body(const struct api_request *r, struct login *l, struct spec_faults *faults) {
  const char *key;
  json_t *value;
  json_object_foreach((json_t *)(uintptr_t)r->json, key, value) {
    const char *text = json_string_value(value);
    if (strcmp(key, "expires") == 0) {
      api_read_expires(r, value, faults, &l->expires_ms);
    } else if (!text || !*text) {
      api_fault(faults, pb_utf8_valid(key, strlen(key)) ? key : "?", "must be a string");
    } else if (strcmp(key, "host") == 0) {
      if (!image_ref_registry_host(text, l->host))
        api_fault(faults, key, "must be the registry host as it appears in image names, such as registry.example.com or localhost:5000");
    } else if (strcmp(key, "username") == 0) {
      if ((size_t)snprintf(l->username, sizeof l->username, "%s", text) >= sizeof l->username)
        api_fault(faults, key, "is too long");
    } else if (strcmp(key, "password") == 0) {
      if (strlen(text) > REGISTRY_PASSWORD_MAX)
        api_fault(faults, key, "is too long");
      buf_add_str(&l->password, text);
    } else {
      api_fault(faults, pb_utf8_valid(key, strlen(key)) ? key : "?", "unknown key: expected host, username, password or expires");
    }
  }
  if (!faults->count && !l->host[0])
    api_fault(faults, "host", "is missing");
  if (!faults->count && !l->username[0])
    api_fault(faults, "username", "is missing");
  if (!faults->count && !l->password.len)
    api_fault(faults, "password", "is missing");
}

static int build_login(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct login *l = w->ctx;
  uint64_t mod;
  char id[KEY_MAX];
  const Model__Registry *old = registry_get(&w->api->cache, l->project, l->host, &mod);
  if (!old && api_records(&w->api->cache, API_REGISTRIES).count >= REGISTRIES_MAX)
    return err_set(err, ERR_TOO_LARGE, "the limit of %u registry credentials has been reached", REGISTRIES_MAX);
  PB_SET(&l->registry, updated_ms, api_now_ms(w->api));
  int64_t lifetime_ms = registry_lifetime_ms(l->host, l->username);
  if (l->expires_ms)
    PB_SET(&l->registry, expires_ms, l->expires_ms);
  else if (lifetime_ms)
    PB_SET(&l->registry, expires_ms, l->registry.updated_ms + lifetime_ms);

  registry_id(l->project, l->host, id);
  if (secrets_put_internal(&w->api->cache, l->ring, SECRETS_OF_REGISTRIES, id, &l->password, l->registry.updated_ms, txn, err) < 0)
    return -1;
  api_put(txn, API_REGISTRIES, id, mod, &l->registry.base);
  api_service_event(w->api, txn, w->request, "registry.login", l->project, "", "credentials for %s set (user %s)", l->host, l->username);
  return 0;
}

static void answer_login(struct api_write *w) {
  const struct login *l = w->ctx;
  struct api_json json = api_reply_json(w->request, 200);
  registry_json(&l->registry, "registry", &json);
  api_reply_end(w->request);
}

void api_post_registry(struct api_request *r) {
  char project[64];
  struct spec_faults faults = {0};
  if (!api_find_scope(r, project))
    return;
  struct login *l = xcalloc(1, sizeof *l);
  l->ring = &r->api->keyring;
  l->ring->sealing++;
  l->password = BUF_INIT(SECRETS_VALUE_MAX);
  memcpy(l->project, project, sizeof project);
  read_body(r, l, &faults);
  model__registry__init(&l->registry);
  l->registry.host = l->host;
  l->registry.project = l->project;
  l->registry.username = l->username;
  l->registry.updated_by = r->who.name;
  api_audit_target(r, project, "registry %s", l->host);
  if (faults.count) {
    api_fail_faults(r, ERR_INVALID, &faults);
    login_free(l);
  } else {
    api_write_start(r, build_login, answer_login, l, login_free);
  }
  spec_faults_free(&faults);
}

/* ---- deleting one ---- */

static int build_logout(struct api_write *w, struct storec_txn *txn, struct err *err) {
  const char *asked = api_request_query(w->request, "project"), *project = asked ? asked : "";
  char host[REGISTRY_HOST_MAX], id[KEY_MAX];
  uint64_t mod;
  if (!image_ref_registry_host(w->request->param, host) || !registry_get(&w->api->cache, project, host, &mod))
    return err_set(err, ERR_NOT_FOUND, "no %.100s credentials found for %s", w->request->param, *project ? project : "all projects");
  registry_id(project, host, id);
  api_put(txn, API_REGISTRIES, id, mod, NULL);
  secrets_delete_internal(SECRETS_OF_REGISTRIES, id, txn);
  api_service_event(w->api, txn, w->request, "registry.logout", project, "", "credentials for %s were deleted", host);
  return 0;
}

void api_delete_registry(struct api_request *r) {
  char project[64];
  if (!api_find_scope(r, project))
    return;
  api_audit_target(r, project, "registry %s", r->param);
  api_write_start(r, build_logout, api_answer_removed, NULL, NULL);
}
