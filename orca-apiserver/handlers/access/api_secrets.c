/* Secrets: set, import, list, delete, rotate the key. Values are never returned. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/tls/cert.h"
#include "orca-apiserver/access/former_secrets.h"
#include "orca-apiserver/access/projects.h"
#include "orca-apiserver/access/sealed_files.h"
#include "orca-apiserver/access/secret_history.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/access/site_certs.h"
#include "orca-apiserver/gateway/master_keys.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/rest/routes.h"

#define IMPORT_MAX 1000

static bool name_is_good(struct api_request *r, const char *name) {
  if (spec_secret_name_valid(name, strlen(name)))
    return true;
  api_fail_with(r, ERR_INVALID, "a secret name must start with a letter or _ and contain only letters, digits, _, . and - (at most %d characters)",
                SPEC_SECRET_NAME_MAX);
  return false;
}

static bool is_of_cluster(const char *scope) {
  return strcmp(scope, SECRETS_OF_CLUSTER) == 0;
}

/* The project of a scope, for answers, events and the audit log; "": none. */
static const char *project_of(const char *scope) {
  return is_of_cluster(scope) ? "" : scope;
}

static bool is_admin(const struct api_request *r) {
  return api_auth_allows(&r->who, API_PERM_ADMIN);
}

/* A project, "" for all, or SECRETS_OF_CLUSTER. false: the request was answered. */
static bool find_scope(struct api_request *r, char scope[64]) {
  if (!is_admin(r) && (api_request_flag(r, "cluster") || !*PB_STR(api_request_query(r, "project")))) {
    api_fail_with(r, ERR_DENIED, "global and cluster secrets require the admin role: specify a project with -p PROJECT (API: ?project=)");
    return false;
  }

  if (!api_request_flag(r, "cluster"))
    return api_find_scope(r, scope);
  if (api_request_query(r, "project")) {
    api_fail_with(r, ERR_INVALID, "project and cluster are mutually exclusive");
    return false;
  }
  snprintf(scope, 64, SECRETS_OF_CLUSTER);
  return api_requires_all_projects(r);
}

/* ---- reading ---- */

static void use(const struct api_cache *cache, const Model__Secret *secret, const char *project, const char *name, uint64_t number,
                struct api_json *json) {
  const Model__Revision *revision = api_cache_revision(cache, project, name, number);
  if (!revision || !revision->spec || !secrets_uses(revision->spec, secret->name) || secrets_find(cache, project, secret->name) != secret)
    return;
  api_json_id(json, NULL, project, name);
}

static void used_by(const struct api_cache *cache, const Model__Secret *secret, struct api_json *json) {
  struct api_records services = api_records(cache, API_SERVICES), jobs = api_records(cache, API_JOBS);
  api_json_array(json, "used_by");
  for (const Model__Service *s; (s = api_next(&services));)
    use(cache, secret, PB_STR(s->project), PB_STR(s->name), s->revision, json);
  for (const Model__Job *job; (job = api_next(&jobs));)
    use(cache, secret, PB_STR(job->project), PB_STR(job->name), job->revision, json);
  const Model__ClusterSpec *cluster = api_cache_cluster(cache, NULL);
  if (cluster && secrets_find_for_cluster(cache, secret->name) == secret && secrets_cluster_uses(cluster, secret->name))
    api_json_str(json, NULL, "cluster.toml");
  api_json_array_end(json);
}

static void write_fields(const struct api_cache *cache, const Model__Secret *secret, struct api_json *json) {
  api_json_str(json, "name", secret->name);
  api_json_str(json, "project", *project_of(PB_STR(secret->project)) ? secret->project : NULL);
  api_json_bool(json, "cluster", is_of_cluster(PB_STR(secret->project)));
  api_json_u64(json, "version", secret->version);
  api_json_time(json, "updated", secret->updated_ms);
  api_json_str(json, "updated_by", PB_STR(secret->updated_by));
  used_by(cache, secret, json);
}

void api_get_secrets(struct api_request *r) {
  const struct api_cache *cache = &r->api->cache;
  const char *project = api_request_query(r, "project");
  struct api_records all = api_records(cache, API_SECRETS);
  bool limited = !api_auth_is_cluster_admin(cache, &r->who);
  struct api_json json = api_reply_json(r, 200);
  api_json_array(&json, "secrets");
  for (const Model__Secret *secret; (secret = api_next(&all));) {
    const char *of = project_of(PB_STR(secret->project));
    if (!*PB_STR(secret->name) || (*of && secrets_is_internal(secret)) || (project && strcmp(project, PB_STR(secret->project)) != 0) ||
        (*of ? !api_auth_sees(cache, &r->who, of) : limited))
      continue;
    api_json_object(&json, NULL);
    write_fields(cache, secret, &json);
    api_json_object_end(&json);
  }
  api_json_array_end(&json);
  api_reply_end(r);
}

void api_get_secret(struct api_request *r) {
  char project[64];
  if (!find_scope(r, project) || !name_is_good(r, r->param))
    return;
  const Model__Secret *secret = secrets_get(&r->api->cache, project, r->param, NULL);
  if (!secret) {
    api_fail_with(r, ERR_NOT_FOUND, "secret not found: %s", r->param);
    return;
  }
  struct api_json json = api_reply_json(r, 200);
  write_fields(&r->api->cache, secret, &json);
  api_reply_end(r);
}

/* ---- changes ---- */

struct value {
  char name[SPEC_SECRET_NAME_MAX + 1];
  uint8_t *data;
  size_t len;
  bool changed, keeps_former;
  bool retired; /* ignored, because it would revert a rotation */
};
struct change {
  struct keyring *ring;
  bool remove;
  char project[64];
  struct value *values;
  size_t count;
};

static void change_free(void *arg) {
  struct change *c = arg;
  for (size_t i = 0; i < c->count; i++) {
    if (c->values[i].data)
      crypto_wipe(c->values[i].data, c->values[i].len);
    free(c->values[i].data);
  }
  c->ring->sealing--;
  free(c->values);
  free(c);
}

static struct change *change_new(struct api_request *r, const char *project, size_t size) {
  struct change *c = xcalloc(1, sizeof *c);
  struct value *values = xcalloc(size ? size : 1, sizeof *values);
  *c = (struct change){.ring = &r->api->keyring, .values = values};
  snprintf(c->project, sizeof c->project, "%s", project);
  c->ring->sealing++;
  return c;
}

static int put_one(struct api_write *w, const struct change *c, const struct value *v, const struct keyring_key *key, struct storec_txn *txn,
                   struct err *err) {
  uint64_t mod;
  const Model__Secret *old = secrets_get(&w->api->cache, c->project, v->name, &mod);
  Model__Secret *secret = secrets_new(c->project, v->name, w->request->who.name);
  PB_SET(secret, version, old ? secret_history_next_version(old) : secrets_highest_seen(&w->api->cache, v->name) + 1);
  int64_t now_ms = api_now_ms(w->api); /* the same in both records, for former_secret_last() */
  PB_SET(secret, updated_ms, now_ms);
  if (w->request->from_encrypted_file)
    secret->link = secret_history_stage(&w->api->cache, c->project, v->name, secret->updated_ms);
  PB_SET(secret, rotated, !w->request->from_encrypted_file);

  uint64_t version = secret->version;
  int rc = secrets_seal(key, secret, v->data, v->len, err);
  if (rc == 0) {
    char at[KEY_MAX];
    key_secret(at, c->project, v->name);
    api_put_at(txn, at, mod, &secret->base);
  }
  pb_free(secret);
  if (rc < 0 || (v->keeps_former && former_secret_keep(&w->api->cache, c->ring, key, old, mod, now_ms, txn, err) < 0))
    return -1;
  api_service_event(w->api, txn, w->request, "secret.set", project_of(c->project), "", "secret %s is at version %" PRIu64, v->name, version);
  return 0;
}

/* Finds the values that change, and which former ones stay: those that instances have, and the others as far as they fit. */
static int make_room(struct api_write *w, struct change *c, struct storec_txn *txn, struct err *err) {
  const struct api_cache *cache = &w->api->cache;
  struct secrets_room room = secrets_room_used(cache);
  for (struct value *v = c->values; v < c->values + c->count; v++) {
    const Model__Secret *old = secrets_get(cache, c->project, v->name, NULL);
    v->retired = w->request->from_encrypted_file && former_secret_retired(cache, c->ring, old, v->data, v->len);
    /* For a deployer, "unchanged" would confirm a guess. */
    v->changed = !old || !is_admin(w->request) || (!v->retired && !secrets_has_value(c->ring, old, v->data, v->len));
    v->keeps_former = old && v->changed && former_secret_is_in_use(cache, c->project, v->name, old->version);
    if (!v->changed)
      continue;
    room.count += !old || v->keeps_former;
    room.bytes += secrets_cost(c->project, v->name, v->len) + (v->keeps_former ? former_secret_cost(old) : 0);
    room.bytes -= old ? secrets_cost(c->project, v->name, old->sealed.len) : 0;
  }
  former_secrets_trim(cache, api_now_ms(w->api), &room, txn);
  if (secrets_room_check(&room, err) < 0)
    return -1;
  for (struct value *v = c->values; v < c->values + c->count; v++) {
    const Model__Secret *old = v->changed && !v->keeps_former ? secrets_get(cache, c->project, v->name, NULL) : NULL;
    struct secrets_room with = {room.count + 1, room.bytes + (old ? former_secret_cost(old) : 0)};
    struct err full;
    if (old && secrets_room_check(&with, &full) == 0) {
      v->keeps_former = true;
      room = with;
    }
  }
  return 0;
}

/* The key for a change of values, which the transaction requires to stay. */
static const struct keyring_key *begin_change(struct api_write *w, const struct change *c, struct storec_txn *txn, struct err *err) {
  uint64_t mod;
  const struct keyring_key *key = keyring_current(c->ring, secrets_current_key(&w->api->cache, &mod), err);
  if (key && c->ring->rotating) {
    err_set(err, ERR_BUSY, "the key is being rotated: try again in a moment");
    return NULL;
  }
  if (key)
    secrets_require_current_key(txn, c->ring, key, mod);
  return key;
}

static bool mark_deployed(const struct api_cache *cache, const struct change *c, struct storec_txn *txn) {
  bool marked = false;
  for (const struct value *v = c->values; v < c->values + c->count; v++)
    marked |= secret_history_mark_deployed(cache, c->ring, secrets_get(cache, c->project, v->name, NULL), v->data, v->len, txn);
  return marked;
}

static int build_set(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct change *c = w->ctx;
  if (w->request->from_encrypted_file && mark_deployed(&w->api->cache, c, txn))
    return 2;

  const struct keyring_key *key = begin_change(w, c, txn, err);
  if (!key || make_room(w, c, txn, err) < 0)
    return -1;
  bool changed = false;
  for (size_t i = 0; i < c->count; i++) {
    if (c->values[i].changed && put_one(w, c, &c->values[i], key, txn, err) < 0)
      return -1;
    changed = changed || c->values[i].changed;

    if (c->values[i].retired) {
      api_service_event(w->api, txn, w->request, "deploy.merged", c->project, "", "the deploy keeps the rotated value of secret %s",
                        c->values[i].name);
      changed = true;
    }

    /* Setting the value that a deploy has set also protects it from rollbacks. */
    const Model__Secret *old = secrets_get(&w->api->cache, c->project, c->values[i].name, NULL);
    if (!c->values[i].changed && !w->request->from_encrypted_file && old && (old->link || !old->rotated)) {
      secret_history_confirm(&w->api->cache, old, txn);
      changed = true;
    }
  }
  return changed ? 0 : 1;
}

static int build_remove(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct change *c = w->ctx;
  uint64_t mod;
  char key[KEY_MAX];
  struct value *v = &c->values[0];
  const Model__Secret *old = secrets_get(&w->api->cache, c->project, v->name, &mod);
  if (!old)
    return err_set(err, ERR_NOT_FOUND, "secret not found: %s", v->name);
  if (keyring_find(c->ring, PB_STR(old->key_id))) { /* one whose key is lost can be deleted, too */
    const struct keyring_key *current = begin_change(w, c, txn, err);
    if (!current || former_secret_keep(&w->api->cache, c->ring, current, old, mod, api_now_ms(w->api), txn, err) < 0)
      return -1;
  }
  struct project_edit project = {.cache = &w->api->cache, .by = w->request->who.name, .now_ms = api_now_ms(w->api)};
  project_edit_add_name(&project, c->project); /* or the global secret of that name would pass for one that it always had */
  project_edit_end(&project, txn);
  key_secret(key, c->project, v->name);
  api_put_at(txn, key, mod, NULL);
  v->changed = true;
  api_service_event(w->api, txn, w->request, "secret.removed", project_of(c->project), "", "secret %s was deleted", v->name);
  return 0;
}

static void names(const struct change *c, bool changed, struct api_json *json) {
  for (size_t i = 0; i < c->count; i++)
    if (c->values[i].changed == changed)
      api_json_str(json, NULL, c->values[i].name);
  api_json_array_end(json);
}

static void kept_names(const struct change *c, struct api_json *json) {
  api_json_array(json, "kept");
  for (size_t i = 0; i < c->count; i++)
    if (c->values[i].retired)
      api_json_str(json, NULL, c->values[i].name);
  api_json_array_end(json);
}

static void versions(const struct api_cache *cache, const struct change *c, struct api_json *json) {
  api_json_object(json, "versions");
  for (const struct value *v = c->values; v < c->values + c->count; v++) {
    const Model__Secret *secret = secrets_get(cache, c->project, v->name, NULL);
    if (secret)
      api_json_u64(json, v->name, secret->version);
  }
  api_json_object_end(json);
}

static bool has_older_value(const struct api_cache *cache, const struct change *c, const Model__InstanceStatus *status) {
  for (size_t i = 0; i < status->n_secrets; i++)
    for (const struct value *v = c->values; v < c->values + c->count; v++) {
      const Model__SecretVersion *had = status->secrets[i];
      const Model__Secret *now = strcmp(PB_STR(had->name), v->name) == 0 ? secrets_get(cache, c->project, v->name, NULL) : NULL;
      if (now && had->version && now == secrets_find(cache, PB_STR(status->project), v->name) &&
          (had->version != now->version || !had->global != !!*c->project))
        return true;
    }
  return false;
}

/* The services that have an instance with an older value of one of these secrets. */
static void outdated(const struct api_cache *cache, const struct change *c, struct api_json *json) {
  struct api_records services = api_records(cache, API_SERVICES);
  api_json_array(json, "outdated");
  for (const Model__Service *s; (s = api_next(&services));) {
    struct api_records all = api_records_of(cache, API_INSTANCE_STATUS, s->project, s->name);
    const Model__InstanceStatus *status;
    char id[130];
    while ((status = api_next(&all)) && (status->phase == MODEL__PHASE__PHASE_EXITED || !has_older_value(cache, c, status)))
      ;
    snprintf(id, sizeof id, "%s/%s", s->project, s->name);
    if (status)
      api_json_str(json, NULL, id);
  }
  api_json_array_end(json);
}

static void answer_change(struct api_write *w) {
  const struct change *c = w->ctx;
  struct api_json json = api_reply_json(w->request, 200);
  api_json_array(&json, "changed");
  names(c, true, &json);
  api_json_array(&json, "unchanged");
  names(c, false, &json);
  if (w->request->from_encrypted_file)
    kept_names(c, &json);
  versions(&w->api->cache, c, &json);
  outdated(&w->api->cache, c, &json);
  api_json_str(&json, "project", *project_of(c->project) ? c->project : NULL);
  api_reply_end(w->request);
}

static void start(struct api_request *r, struct change *c) {
  api_write_start(r, c->remove ? build_remove : build_set, answer_change, c, change_free);
}

static void target(struct api_request *r, const char *project, const char *name) {
  if (is_of_cluster(project))
    api_audit_target(r, "", "secret %s of the cluster", name);
  else
    api_audit_target(r, project, "secret %s%s%s", project, *project ? "/" : "", name);
}

static int copy_value(struct value *v, const char *name, const void *data, size_t len, struct err *err) {
  api_text_copy(v->name, sizeof v->name, name); /* its length was checked */
  if (len > SECRETS_VALUE_MAX)
    return err_set(err, ERR_TOO_LARGE, "%s: the value exceeds the limit of %zu KiB", v->name, SECRETS_VALUE_MAX >> 10);
  v->data = xmemdup(data, len);
  v->len = len;
  return 0;
}

static int take_base64(struct value *v, const char *name, const char *base64, size_t len, struct err *err) {
  static const size_t most = CRYPTO_BASE64_LEN(SECRETS_VALUE_MAX);
  api_text_copy(v->name, sizeof v->name, name); /* its length was checked */
  if (len > most)
    return err_set(err, ERR_TOO_LARGE, "%s: the value exceeds the limit of %zu KiB", v->name, SECRETS_VALUE_MAX >> 10);
  v->data = xmalloc(len + 1);
  if (crypto_from_base64(base64, len, v->data, len, &v->len) < 0) {
    v->len = 0;
    return err_set(err, ERR_INVALID, "value_base64: invalid base64");
  }
  return v->len <= SECRETS_VALUE_MAX ? 0
                                     : err_set(err, ERR_TOO_LARGE, "%s: the value exceeds the limit of %zu KiB", v->name, SECRETS_VALUE_MAX >> 10);
}

void api_put_secret(struct api_request *r) {
  char project[64];
  if (!find_scope(r, project) || !name_is_good(r, r->param))
    return;
  target(r, project, r->param);
  const json_t *plain = json_object_get(r->json, "value"), *base64 = json_object_get(r->json, "value_base64");
  if (json_object_size(r->json) != 1 || !(json_is_string(plain) || json_is_string(base64))) {
    api_fail_with(r, ERR_INVALID, "expected either `value` (a string) or `value_base64`");
    return;
  }
  struct change *c = change_new(r, project, 1);
  struct err err;
  c->count = 1;
  int rc = plain ? copy_value(&c->values[0], r->param, json_string_value(plain), json_string_length(plain), &err)
                 : take_base64(&c->values[0], r->param, json_string_value(base64), json_string_length(base64), &err);
  if (rc == 0) {
    start(r, c);
    return;
  }
  api_fail(r, &err);
  change_free(c);
}

void api_post_secrets(struct api_request *r) {
  char project[64];
  const char *name;
  json_t *value, *all = json_object_get(r->json, "secrets");
  if (!find_scope(r, project))
    return;
  size_t count = json_object_size(all);
  api_audit_target(r, project_of(project), "%zu secrets of %s", count, is_of_cluster(project) ? "the cluster" : *project ? project : "all");
  if (!json_is_object(all) || json_object_size(r->json) != 1) {
    api_fail_with(r, ERR_INVALID, "expected only `secrets`, an object of names and values");
    return;
  }
  if (!count || count > IMPORT_MAX) {
    api_fail_with(r, ERR_INVALID, "secrets: expected 1 to %d entries", IMPORT_MAX);
    return;
  }
  struct change *c = change_new(r, project, count);
  struct err err;
  int rc = 0;
  json_object_foreach(all, name, value) {
    if (!spec_secret_name_valid(name, strlen(name)))
      rc = err_set(&err, ERR_INVALID,
                   "secrets: a name must start with a letter or _ and contain only letters, digits, _, . and - (at most %d characters)",
                   SPEC_SECRET_NAME_MAX);
    else if (!json_is_string(value))
      rc = err_set(&err, ERR_INVALID, "secrets.%s: must be a string", name);
    else
      rc = copy_value(&c->values[c->count++], name, json_string_value(value), json_string_length(value), &err);
    if (rc < 0)
      break;
  }
  if (rc == 0) {
    start(r, c);
    return;
  }
  api_fail(r, &err);
  change_free(c);
}

void api_delete_secret(struct api_request *r) {
  char project[64];
  if (!find_scope(r, project) || !name_is_good(r, r->param))
    return;
  target(r, project, r->param);
  struct change *c = change_new(r, project, 1);
  c->remove = true;
  c->count = 1;
  snprintf(c->values[0].name, sizeof c->values[0].name, "%.*s", (int)sizeof c->values[0].name - 1, r->param);
  start(r, c);
}

/* ---- rotating the key (see keyring.h) ---- */

struct rotation {
  struct keyring *ring;
  bool fenced, ours;
  uint64_t resealed;
  char id[KEYRING_ID_LEN + 1];
};

static void put_current(struct storec_txn *txn, const char *id, uint64_t mod) {
  Model__Secret current = MODEL__SECRET__INIT;
  current.key_id = PB_BORROW(id);
  api_put_at(txn, KEY_SECRETS_CURRENT, mod, &current.base);
}

static int reseal(const struct keyring *ring, const Model__Secret *old, const char *key, uint64_t mod, struct storec_txn *txn, struct err *err) {
  struct buf plain = BUF_INIT(SECRETS_VALUE_MAX);
  Model__Secret *secret = (Model__Secret *)(void *)pb_clone(&old->base);
  int rc = secrets_open(ring, old, &plain, err);
  if (rc == 0)
    rc = secrets_seal(&ring->next, secret, plain.data, plain.len, err);
  if (rc == 0)
    api_put_at(txn, key, mod, &secret->base);
  buf_wipe(&plain);
  pb_free(secret);
  return rc;
}

/* Encrypts the private keys of domains and of the ACME account again. */
static int reseal_certificates(const struct api_cache *cache, const struct keyring *ring, struct storec_txn *txn, struct err *err) {
  struct api_records all = api_records(cache, API_CERTIFICATES);
  int rc = 0;
  for (const Model__Certificate *old; rc == 0 && (old = api_next(&all));) {
    const char *name = all.key + strlen(KEY_CERTIFICATES);
    struct buf key = BUF_INIT(TLS_PEM_MAX);
    Model__Certificate *cert = old->sealed_key.len ? (Model__Certificate *)(void *)pb_clone(&old->base) : NULL;
    if (!cert)
      continue;
    if ((rc = site_cert_open(ring, name, old, &key, err)) == 0 && (rc = site_cert_seal(&ring->next, name, cert, buf_str(&key), key.len, err)) == 0)
      api_put_at(txn, all.key, all.mod, &cert->base);
    buf_wipe(&key);
    pb_free(cert);
  }
  return rc;
}

static int build_rotation(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct rotation *t = w->ctx;
  uint64_t mod;
  const char *current = secrets_current_key(&w->api->cache, &mod);
  const struct keyring_key *key = keyring_current(t->ring, current, err);
  if (!key)
    return -1;
  if (!t->ours && t->ring->rotating)
    return err_set(err, ERR_CONFLICT, "the key is already being rotated");
  if (!t->ours && t->ring->sealing)
    return err_set(err, ERR_BUSY, "secrets are being changed: try again in a moment");
  t->ours = t->ring->rotating = true;
  if (!t->fenced) {
    put_current(txn, key->id, mod);
    t->fenced = true; /* or it conflicts, and the next build is conditioned on the other transaction */
    return 2;
  }
  if (keyring_activate_next(t->ring, current, err) < 0 || keyring_make_next(t->ring, err) < 0)
    return -1;
  /* What another master adds meanwhile would stay encrypted with the retired key. */
  storec_if_prefix_unchanged_since(txn, KEY_SECRETS, w->api->cache.revision);
  storec_if_prefix_unchanged_since(txn, KEY_CERTIFICATES, w->api->cache.revision);
  storec_if_prefix_unchanged_since(txn, KEY_MASTERS, w->api->cache.revision);
  struct api_records all = api_records(&w->api->cache, API_SECRETS);
  t->resealed = 0;
  for (const Model__Secret *secret; (secret = api_next(&all));) {
    if (!*PB_STR(secret->name))
      continue;
    if (reseal(t->ring, secret, all.key, all.mod, txn, err) < 0)
      return -1;
    t->resealed += strcmp(PB_STR(secret->project), SECRETS_FORMER) != 0 && strcmp(PB_STR(secret->project), SEALED_FILES_SCOPE) != 0;
  }
  if (reseal_certificates(&w->api->cache, t->ring, txn, err) < 0 || master_keys_rotate(w->api, &t->ring->next, txn, err) < 0)
    return -1;
  memcpy(t->id, t->ring->next.id, sizeof t->id);
  put_current(txn, t->id, mod);
  api_service_event(w->api, txn, w->request, "secret.key_rotated", "", "", "%" PRIu64 " secrets were re-encrypted with key %s", t->resealed, t->id);
  return 0;
}

static void answer_rotation(struct api_write *w) {
  const struct rotation *t = w->ctx;
  struct err err;
  if (keyring_activate_next(t->ring, secrets_current_key(&w->api->cache, NULL), &err) < 0) { /* no change if it was activated before */
    err_context(&err, "all secrets are encrypted with the new key, but its file is still named master.key.next");
    api_fail(w->request, &err);
    return;
  }
  struct api_json json = api_reply_json(w->request, 200);
  api_json_u64(&json, "resealed", t->resealed);
  api_json_str(&json, "key_id", t->id);
  api_reply_end(w->request);
}

static void rotation_free(void *arg) {
  struct rotation *t = arg;
  if (t->ours)
    t->ring->rotating = false;
  free(t);
}

void api_post_rotate_key(struct api_request *r) {
  if (!api_requires_all_projects(r))
    return;
  api_audit_target(r, "", "master.key");
  struct rotation *t = xcalloc(1, sizeof *t);
  t->ring = &r->api->keyring;
  api_write_start(r, build_rotation, answer_rotation, t, rotation_free);
}
