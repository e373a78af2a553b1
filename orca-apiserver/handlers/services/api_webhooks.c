/* GET, POST, PUT, DELETE /webhooks: which pushes deploy which service. Their secrets are never shown again. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/json.h"
#include "common/spec/git_address.h"
#include "common/spec/spec.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/git/git_state.h"
#include "orca-apiserver/git/webhooks.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/feature_levels.h"
#include "orca-apiserver/views/build_health.h"

/* A delivery counts as deployed once its build has started. */
static void failed_build_json(const struct api_cache *cache, const Model__Webhook *hook, struct api_json *json) {
  const char *project = PB_STR(hook->project), *service = PB_STR(hook->service);
  if (hook->infra || (hook->previews && !hook->whole_project)) {
    api_json_null(json, "failed_build");
    return;
  }

  const Model__ServiceSpec *spec = api_deployed_spec(cache, project, service);
  build_health_json(cache, project, spec && spec->inherit ? spec->inherit : service, json);
}

static void webhook_json(const struct api_cache *cache, const Model__Webhook *hook, const char *key, struct api_json *json) {
  char service[WEBHOOK_TARGET_MAX];
  webhook_target(hook, service);
  api_json_object(json, key);
  api_json_str(json, "id", PB_STR(hook->id));
  api_json_str(json, "repo", PB_STR(hook->repo));
  api_json_str(json, "service", service);
  api_json_bool(json, "infra", hook->infra);
  api_json_bool(json, "whole_project", hook->whole_project);
  api_json_str(json, "project", hook->infra ? NULL : PB_STR(hook->project));
  api_json_str(json, "previews", hook->previews ? PB_STR(hook->project) : NULL);
  api_json_str(json, "branch", *PB_STR(hook->branch) ? hook->branch : NULL);
  api_json_time(json, "created", hook->created_ms);
  api_json_str(json, "created_by", PB_STR(hook->created_by));
  failed_build_json(cache, hook, json);
  api_json_array(json, "deliveries");
  for (size_t i = hook->n_deliveries; i-- > 0;) {
    api_json_object(json, NULL);
    webhook_delivery_json(hook->deliveries[i], json);
    api_json_object_end(json);
  }
  api_json_array_end(json);
  api_json_object_end(json);
}

/* Where hosts send deliveries; without [cluster] domain only the path is known. */
static void url_json(const struct api *api, struct api_json *json) {
  char domain[SPEC_DOMAIN_MAX] = "", url[SPEC_DOMAIN_MAX + 64];
  bool known = spec_api_domain(api_cache_cluster(&api->cache, NULL), domain);
  snprintf(url, sizeof url, "%s%s/api/v1/webhooks/", known ? "https://" : "", known ? domain : "");
  api_json_str(json, "url", url);
}

void api_get_webhooks(struct api_request *r) {
  struct api_records all = api_records(&r->api->cache, API_WEBHOOKS);
  struct api_json json = api_reply_json(r, 200);
  api_json_array(&json, "webhooks");
  for (const Model__Webhook *webhook; (webhook = api_next(&all));)
    if (api_auth_sees(&r->api->cache, &r->who, PB_STR(webhook->project)))
      webhook_json(&r->api->cache, webhook, NULL, &json);
  api_json_array_end(&json);
  url_json(r->api, &json);
  api_reply_end(r);
}

/* ---- creating and changing one ---- */

#define NEW_SECRET_LEN 40

struct making {
  struct keyring *ring;
  char id[WEBHOOK_ID_MAX];
  bool is_new, has_target; /* has_target: the request says what is deployed */
  bool made_secret;        /* the response shows it */
  Model__Webhook *sent;    /* what the request names; the rest is absent */
  Model__Webhook *result;  /* of the last attempt */
  struct buf secret;       /* empty: it stays */
};

static void making_free(void *ctx) {
  struct making *m = ctx;
  m->ring->sealing--;
  pb_free(m->sent);
  pb_free(m->result);
  buf_wipe(&m->secret);
  free(m);
}

/* "shop/api" or "api" becomes what api_find_service_err() looks for. */
static int set_service(struct api_request *r, const char *text, const char *project, struct spec_faults *faults) {
  const char *slash = strchr(text, '/');
  char before[64] = "";
  if (slash)
    snprintf(before, sizeof before, "%.*s", (int)(slash - text < 63 ? slash - text : 63), text);
  if (!spec_name_valid(slash ? slash + 1 : text) || (slash && !spec_name_valid(before))) {
    api_fault(faults, "service_name", "must be the name of a service, or PROJECT/NAME");
    return 0;
  }
  snprintf(r->param, sizeof r->param, "%s", slash ? slash + 1 : text);
  return slash || *project ? api_request_add_query(r, "project", slash ? before : project) : 0;
}

static void read_text(struct making *m, const char *key, const char *text, struct spec_faults *faults) {
  char repo[GIT_NAME_MAX];
  if (strcmp(key, "repo") == 0) {
    if (git_address_name(text, repo))
      m->sent->repo = xstrdup(repo);
    else
      api_fault(faults, key, "must be the repository's name (acme/shop) or its URL");
  } else if (strcmp(key, "previews") == 0) {
    if (spec_name_valid(text))
      m->sent->project = xstrdup(text);
    else
      api_fault(faults, key, "must be the project to create pull request previews from");
    PB_SET(m->sent, previews, 1);
  } else if (strcmp(key, "branch") == 0) {
    if (strlen(text) < PUSH_TEXT_MAX)
      m->sent->branch = xstrdup(text);
    else
      api_fault(faults, key, "is too long");
  } else if (strcmp(key, "secret") == 0) {
    if (strlen(text) < WEBHOOK_SECRET_MIN || strlen(text) > WEBHOOK_SECRET_MAX)
      api_fault(faults, key, "must be 16 to 256 characters long");
    buf_add_str(&m->secret, text);
  }
}

static void read_keys(json_t *body, struct making *m, struct spec_faults *faults) {
  static const char *const texts[] = {"repo", "service_name", "project", "branch", "secret", "previews"};
  const char *key;
  json_t *value;
  json_object_foreach(body, key, value) {
    bool is_text = false, is_flag = strcmp(key, "infra") == 0 || strcmp(key, "new_secret") == 0 || strcmp(key, "whole_project") == 0;
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
      is_text |= strcmp(key, texts[i]) == 0;
    if (!is_text && !is_flag)
      api_fault(faults, pb_utf8_valid(key, strlen(key)) ? key : "?",
                "unknown key: expected repo, service_name, project, branch, infra, previews, whole_project, secret or new_secret");
    else if (is_flag ? !json_is_boolean(value) : !json_is_string(value))
      api_fault(faults, key, is_flag ? "must be true or false" : "must be a string");
    else if (is_text)
      read_text(m, key, json_string_value(value), faults);
  }
}

static void read_whole_project(struct api_request *r, struct making *m, struct spec_faults *faults) {
  const char *project = json_text(r->json, "project");
  PB_SET(m->sent, whole_project, 1);

  if (*json_text(r->json, "service_name") || m->sent->infra)
    api_fault(faults, "whole_project", "cannot be combined with service_name or infra");
  else if (!spec_name_valid(project))
    api_fault(faults, "project", "must be the project that a push deploys");
  else if (m->sent->previews && strcmp(m->sent->project, project) != 0)
    api_fault(faults, "previews", "must be the same as project");
  else
    api_set_text(&m->sent->project, project);
}

static void read_target(struct api_request *r, struct making *m, struct spec_faults *faults) {
  const char *service = json_text(r->json, "service_name");
  bool names_infra = strcmp(service, WEBHOOK_INFRA) == 0, infra = names_infra || json_flag(r->json, "infra");
  const Model__GitRepo *repo = infra ? git_repo(&r->api->cache) : NULL;
  char name[GIT_NAME_MAX];
  if (infra)
    PB_SET(m->sent, infra, 1);
  if (repo && !m->sent->repo && git_address_name(repo->repo, name))
    m->sent->repo = xstrdup(name);
  if (!m->sent->repo && (m->is_new || infra))
    api_fault(faults, "repo", infra ? "is required unless [git] repo is set in cluster.toml" : "is missing");
  else if (json_flag(r->json, "whole_project"))
    read_whole_project(r, m, faults);
  else if (!m->is_new && (*service && !names_infra) + infra + (m->sent->previews != 0) > 1)
    api_fault(faults, "service_name", "service_name, previews and infra are mutually exclusive");
  else if (infra || m->sent->previews)
    return;
  else if (!*service)
    api_fault(faults, "service_name", "is missing");
  else if (set_service(r, service, json_text(r->json, "project"), faults) < 0)
    api_fault(faults, "project", "out of memory");
}

static void read_body(struct api_request *r, struct making *m, struct spec_faults *faults) {
  m->made_secret = json_flag(r->json, "new_secret");
  m->has_target = m->is_new || json_object_get(r->json, "service_name") || json_object_get(r->json, "project") ||
                  json_object_get(r->json, "previews") || json_object_get(r->json, "infra") || json_object_get(r->json, "whole_project");
  read_keys(r->json, m, faults);
  if (!faults->count && m->has_target)
    read_target(r, m, faults);
  if (!faults->count && m->made_secret && m->secret.len)
    api_fault(faults, "secret", "cannot be combined with new_secret, which generates a secret");
  if (!faults->count && m->is_new && !m->made_secret && !m->secret.len)
    api_fault(faults, "secret", "is required to verify delivery signatures");
}

/* A name that does not exist is reported as a missing service. */
static int find_target(struct api_request *r, struct api_subject *ret, struct err *err) {
  if (api_find_subject(r, ret, err) == 0)
    return 0;

  if (err->code == ERR_NOT_FOUND)
    api_find_service_err(r, NULL, err);
  return -1;
}

static int set_target(struct api_write *w, const Model__Webhook *sent, Model__Webhook *hook, struct err *err) {
  bool names_project = sent->previews || sent->whole_project;
  struct api_subject subject = {.project = names_project ? sent->project : "", .name = ""};
  if (!sent->infra && !names_project && find_target(w->request, &subject, err) < 0)
    return -1;
  if (names_project && !api_auth_sees(&w->api->cache, &w->request->who, sent->project))
    return err_set(err, ERR_NOT_FOUND, "project not found: %s", sent->project);
  if ((sent->whole_project || subject.job) && !masters_have_feature_level(&w->api->cache, FEATURE_LEVEL_APPLICATIONS))
    return err_set(err, ERR_UNPROCESSABLE, "a master runs an earlier release, which has no webhooks for projects or jobs: finish `orcactl update`");
  if (sent->infra && api_auth_is_limited(&w->api->cache, &w->request->who))
    return err_set(err, ERR_DENIED, "token %s is limited to some projects: the infra repository requires a token for all projects",
                   w->request->who.name);
  hook->has_infra = hook->infra = sent->infra;
  hook->has_previews = hook->previews = sent->previews;
  hook->has_whole_project = hook->whole_project = sent->whole_project;
  api_set_text(&hook->project, subject.project);
  api_set_text(&hook->service, subject.name);
  return 0;
}

/* Writes `old`, or a new record for NULL, with what the request names. */
static int put_webhook(struct api_write *w, const Model__Webhook *old, uint64_t mod, struct storec_txn *txn, struct err *err) {
  struct making *m = w->ctx;
  pb_free(m->result);
  Model__Webhook *hook = m->result = api_copy_or_new(old, &model__webhook__descriptor);
  if (m->has_target && set_target(w, m->sent, hook, err) < 0)
    return -1;
  if (m->sent->repo)
    api_set_text(&hook->repo, m->sent->repo);
  if (m->sent->branch)
    api_set_text(&hook->branch, m->sent->branch);
  if (!old) {
    api_set_text(&hook->id, m->id);
    api_set_text(&hook->created_by, w->request->who.name);
    PB_SET(hook, created_ms, api_now_ms(w->api));
  }
  if (m->secret.len && secrets_put_internal(&w->api->cache, m->ring, SECRETS_OF_WEBHOOKS, m->id, &m->secret, api_now_ms(w->api), txn, err) < 0)
    return -1;
  api_put(txn, API_WEBHOOKS, m->id, mod, &hook->base);
  api_service_event(w->api, txn, w->request, old ? "webhook.changed" : "webhook.created", PB_STR(hook->project), PB_STR(hook->service),
                    hook->previews && !hook->whole_project ? "pull requests in %s create previews%s" : "pushes to %s trigger a deploy%s", hook->repo,
                    old && m->secret.len ? "; the secret was changed" : "");
  return 0;
}

static int build_new(struct api_write *w, struct storec_txn *txn, struct err *err) {
  if (api_records(&w->api->cache, API_WEBHOOKS).count >= WEBHOOKS_MAX)
    return err_set(err, ERR_TOO_LARGE, "the limit of %u webhooks has been reached", WEBHOOKS_MAX);
  return put_webhook(w, NULL, 0, txn, err);
}

static const Model__Webhook *find_webhook(struct api_request *r, const char *id, uint64_t *mod, struct err *err) {
  const Model__Webhook *hook = webhook_get(&r->api->cache, id, mod);
  if (hook && api_auth_sees(&r->api->cache, &r->who, PB_STR(hook->project)))
    return hook;
  err_set(err, ERR_NOT_FOUND, "webhook not found: %s", id);
  return NULL;
}

static int build_change(struct api_write *w, struct storec_txn *txn, struct err *err) {
  const struct making *m = w->ctx;
  uint64_t mod;
  const Model__Webhook *old = find_webhook(w->request, m->id, &mod, err);
  if (!old)
    return -1;
  int rc = put_webhook(w, old, mod, txn, err);
  api_audit_target(w->request, PB_STR(old->project), "webhook %s", m->id);
  return rc;
}

static void answer_webhook(struct api_write *w) {
  struct making *m = w->ctx;
  struct api_json json = api_reply_json(w->request, 200);
  webhook_json(&w->api->cache, m->result, "webhook", &json);
  url_json(w->api, &json);
  if (m->made_secret)
    api_json_str(&json, "secret", buf_str(&m->secret));
  api_reply_end(w->request);
}

static int make_secret(struct buf *secret, struct err *err) {
  char text[NEW_SECRET_LEN + 1];
  if (crypto_random_id(text, NEW_SECRET_LEN, err) < 0)
    return -1;
  int rc = buf_add_str(secret, text);
  crypto_wipe(text, sizeof text);
  return rc == 0 ? 0 : err_set(err, ERR_MEMORY, "not enough memory for a secret");
}

static void start_making(struct api_request *r, bool is_new) {
  struct making *m = xcalloc(1, sizeof *m);
  struct spec_faults faults = {0};
  struct err err;
  m->is_new = is_new;
  api_text_copy(m->id, sizeof m->id, is_new ? "" : r->param);
  m->sent = pb_new(&model__webhook__descriptor);
  m->secret = BUF_INIT(SECRETS_VALUE_MAX);
  m->ring = &r->api->keyring;
  m->ring->sealing++;
  read_body(r, m, &faults);
  if (faults.count) {
    api_fail_faults(r, ERR_INVALID, &faults);
  } else if ((m->is_new && crypto_random_id(m->id, 8, &err) < 0) || (m->made_secret && make_secret(&m->secret, &err) < 0)) {
    api_fail(r, &err);
  } else {
    api_write_start(r, m->is_new ? build_new : build_change, answer_webhook, m, making_free);
    m = NULL;
  }
  if (m)
    making_free(m);
  spec_faults_free(&faults);
}

void api_post_webhook(struct api_request *r) {
  start_making(r, true);
}

void api_put_webhook(struct api_request *r) {
  start_making(r, false);
}

/* ---- deleting one ---- */

static int build_removal(struct api_write *w, struct storec_txn *txn, struct err *err) {
  uint64_t mod;
  const Model__Webhook *hook = find_webhook(w->request, w->request->param, &mod, err);
  if (!hook)
    return -1;
  api_audit_target(w->request, PB_STR(hook->project), "webhook %s", hook->id);
  api_put(txn, API_WEBHOOKS, hook->id, mod, NULL);
  secrets_delete_internal(SECRETS_OF_WEBHOOKS, hook->id, txn);
  api_service_event(w->api, txn, w->request, "webhook.removed", PB_STR(hook->project), PB_STR(hook->service),
                    "pushes to %s no longer trigger a deploy", hook->repo);
  return 0;
}

void api_delete_webhook(struct api_request *r) {
  api_write_start(r, build_removal, api_answer_removed, NULL, NULL);
}
