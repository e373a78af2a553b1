/* GET, POST, DELETE /webhooks: which pushes deploy which service. Their secrets are never shown again. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/spec/git_address.h"
#include "common/spec/spec.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/git/git_state.h"
#include "orca-apiserver/git/webhooks.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/rest/routes.h"

static void webhook_json(const Model__Webhook *hook, const char *key, struct api_json *json) {
  char service[WEBHOOK_TARGET_MAX];
  webhook_target(hook, service);
  api_json_object(json, key);
  api_json_str(json, "id", PB_STR(hook->id));
  api_json_str(json, "repo", PB_STR(hook->repo));
  api_json_str(json, "service", service);
  api_json_bool(json, "infra", hook->infra);
  api_json_str(json, "branch", *PB_STR(hook->branch) ? hook->branch : NULL);
  api_json_time(json, "created", hook->created_ms);
  api_json_str(json, "created_by", PB_STR(hook->created_by));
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
      webhook_json(webhook, NULL, &json);
  api_json_array_end(&json);
  url_json(r->api, &json);
  api_reply_end(r);
}

/* ---- creating one ---- */

struct making {
  struct keyring *ring;
  Model__Webhook hook; /* owns its strings, without created_by */
  struct buf secret;
};

static void making_free(void *ctx) {
  struct making *m = ctx;
  m->ring->sealing--;
  free(m->hook.id);
  free(m->hook.repo);
  free(m->hook.branch);
  free(m->hook.project);
  free(m->hook.service);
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

static void read_body(struct api_request *r, struct making *m, struct spec_faults *faults) {
  const char *key, *service = "", *project = "";
  json_t *value;
  bool infra = false;
  json_object_foreach(r->json, key, value) {
    const char *text = json_string_value(value);
    char repo[GIT_NAME_MAX];
    bool is_known = strcmp(key, "repo") == 0 || strcmp(key, "service_name") == 0 || strcmp(key, "project") == 0 || strcmp(key, "branch") == 0 ||
                    strcmp(key, "secret") == 0 || strcmp(key, "previews") == 0;
    if (strcmp(key, "infra") == 0 && json_is_boolean(value)) {
      infra = json_is_true(value);
    } else if (!is_known) {
      api_fault(faults, pb_utf8_valid(key, strlen(key)) ? key : "?",
                "unknown key: repo, service_name, project, branch, infra, previews and secret are known");
    } else if (!text) {
      api_fault(faults, key, "must be a string");
    } else if (strcmp(key, "repo") == 0) {
      if (git_address_name(text, repo))
        m->hook.repo = xstrdup(repo);
      else
        api_fault(faults, key, "must be the repository's name (acme/shop) or its URL");
    } else if (strcmp(key, "previews") == 0) {
      if (spec_name_valid(text))
        m->hook.project = xstrdup(text);
      else
        api_fault(faults, key, "must be the project that pull requests get a preview of");
      PB_SET(&m->hook, previews, 1);
    } else if (strcmp(key, "service_name") == 0) {
      service = text;
    } else if (strcmp(key, "project") == 0) {
      project = text;
    } else if (strcmp(key, "branch") == 0) {
      if (strlen(text) < PUSH_TEXT_MAX)
        m->hook.branch = xstrdup(text);
      else
        api_fault(faults, key, "is too long");
    } else {
      if (strlen(text) < WEBHOOK_SECRET_MIN || strlen(text) > WEBHOOK_SECRET_MAX)
        api_fault(faults, key, "must have from 16 to 256 characters");
      buf_add_str(&m->secret, text);
    }
  }
  infra |= strcmp(service, WEBHOOK_INFRA) == 0;
  if (infra)
    PB_SET(&m->hook, infra, 1);
  const Model__GitRepo *repo = infra ? git_repo(&r->api->cache) : NULL;
  char name[GIT_NAME_MAX];
  if (repo && !m->hook.repo && git_address_name(repo->repo, name))
    m->hook.repo = xstrdup(name);
  if (!faults->count && !m->hook.repo)
    api_fault(faults, "repo", infra ? "is missing, and cluster.toml has no infra repository: [git] repo" : "is missing");
  bool one = !infra && !m->hook.previews;
  if (!faults->count && one && !*service)
    api_fault(faults, "service_name", "is missing");
  if (!faults->count && !m->secret.len)
    api_fault(faults, "secret", "is missing: the deliveries are signed with it");
  if (!faults->count && one && set_service(r, service, project, faults) < 0)
    api_fault(faults, "project", "no memory for it");
}

static int build_new(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct making *m = w->ctx;
  const Model__Service *s = m->hook.infra || m->hook.previews ? NULL : api_find_service_err(w->request, NULL, err);
  if (!s && !m->hook.infra && !m->hook.previews)
    return -1;
  if (m->hook.previews && !api_auth_sees(&w->api->cache, &w->request->who, m->hook.project))
    return err_set(err, ERR_NOT_FOUND, "project not found: %s", m->hook.project);
  if (m->hook.infra && api_auth_is_limited(&w->api->cache, &w->request->who))
    return err_set(err, ERR_DENIED, "token %s is limited to some projects: the infra repository needs one for all projects", w->request->who.name);
  if (api_records(&w->api->cache, API_WEBHOOKS).count >= WEBHOOKS_MAX)
    return err_set(err, ERR_TOO_LARGE, "there can be at most %u webhooks", WEBHOOKS_MAX);
  if (!m->hook.previews)
    api_set_text(&m->hook.project, s ? s->project : "");
  api_set_text(&m->hook.service, s ? s->name : "");
  PB_SET(&m->hook, created_ms, api_now_ms(w->api));
  if (secrets_put_internal(&w->api->cache, m->ring, SECRETS_OF_WEBHOOKS, m->hook.id, &m->secret, m->hook.created_ms, txn, err) < 0)
    return -1;
  api_put(txn, API_WEBHOOKS, m->hook.id, 0, &m->hook.base);
  api_service_event(w->api, txn, w->request, "webhook.created", m->hook.project, m->hook.service,
                    m->hook.previews ? "pull requests of %s get previews" : "pushes to %s deploy it", m->hook.repo);
  return 0;
}

static void answer_new(struct api_write *w) {
  const struct making *m = w->ctx;
  struct api_json json = api_reply_json(w->request, 200);
  webhook_json(&m->hook, "webhook", &json);
  url_json(w->api, &json);
  api_reply_end(w->request);
}

void api_post_webhook(struct api_request *r) {
  struct making *m = xcalloc(1, sizeof *m);
  struct spec_faults faults = {0};
  struct err err;
  char id[WEBHOOK_ID_MAX];
  model__webhook__init(&m->hook);
  m->secret = BUF_INIT(SECRETS_VALUE_MAX);
  m->ring = &r->api->keyring;
  m->ring->sealing++;
  m->hook.created_by = r->who.name;
  read_body(r, m, &faults);
  if (faults.count) {
    api_fail_faults(r, ERR_INVALID, &faults);
  } else if (crypto_random_id(id, 8, &err) < 0) {
    api_fail(r, &err);
  } else {
    m->hook.id = xstrdup(id);
    api_write_start(r, build_new, answer_new, m, making_free);
    m = NULL;
  }
  if (m)
    making_free(m);
  spec_faults_free(&faults);
}

/* ---- deleting one ---- */

static int build_removal(struct api_write *w, struct storec_txn *txn, struct err *err) {
  uint64_t mod;
  const Model__Webhook *hook = webhook_get(&w->api->cache, w->request->param, &mod);
  if (!hook || !api_auth_sees(&w->api->cache, &w->request->who, PB_STR(hook->project)))
    return err_set(err, ERR_NOT_FOUND, "webhook not found: %s", w->request->param);
  api_audit_target(w->request, PB_STR(hook->project), "webhook %s", hook->id);
  api_put(txn, API_WEBHOOKS, hook->id, mod, NULL);
  secrets_delete_internal(SECRETS_OF_WEBHOOKS, hook->id, txn);
  api_service_event(w->api, txn, w->request, "webhook.removed", PB_STR(hook->project), PB_STR(hook->service), "pushes to %s no longer deploy it",
                    hook->repo);
  return 0;
}

void api_delete_webhook(struct api_request *r) {
  api_write_start(r, build_removal, api_answer_removed, NULL, NULL);
}
