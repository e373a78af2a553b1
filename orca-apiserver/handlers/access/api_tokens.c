/* GET, POST, DELETE /tokens. Only the response to the POST that creates a token contains its text. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/spec/spec.h"
#include "orca-apiserver/access/node_join.h"
#include "orca-apiserver/access/tokens.h"
#include "orca-apiserver/handlers/access/expires_field.h"
#include "orca-apiserver/handlers/access/token_json.h"
#include "orca-apiserver/handlers/access/token_revocation.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"

static const Model__Token *own(const struct api_request *r) {
  return api_auth_token(&r->api->cache, &r->who);
}

void api_get_tokens(struct api_request *r) {
  struct api_records all = api_records(&r->api->cache, API_TOKENS);
  const Model__Token *who = own(r);
  struct api_json json = api_reply_json(r, 200);
  api_json_array(&json, "tokens");
  for (const Model__Token *token; (token = api_next(&all));)
    if (!token->user && api_token_sees(who, token))
      token_json(r, token, NULL, &json);
  api_json_array_end(&json);
  api_reply_end(r);
}

/* NULL: ERR_NOT_FOUND, also for a token that the caller can't see. */
static const Model__Token *find(struct api_request *r, uint64_t *mod, struct err *err) {
  const Model__Token *t = api_token_by_name(&r->api->cache, r->param, mod);
  api_audit_target(r, t ? api_token_only_project(t) : "", "token %s", r->param);
  if (!t || !api_token_sees(own(r), t))
    err_set(err, ERR_NOT_FOUND, "token not found: %s", r->param);
  else if (t->user)
    err_set(err, ERR_NOT_FOUND, "%s is a user, not a token: see `orcactl user --help`", r->param);
  else
    return t;
  return NULL;
}

void api_get_token(struct api_request *r) {
  uint64_t mod;
  struct err err;
  const Model__Token *t = find(r, &mod, &err);
  if (!t) {
    api_fail(r, &err);
    return;
  }
  struct api_json json = api_reply_json(r, 200);
  token_json(r, t, "token", &json);
  api_reply_end(r);
}

/* ---- creating a token ---- */

struct making {
  Model__Token token; /* owns its strings */
  uint8_t hash[32];
  char text[API_TOKEN_TEXT_MAX];
};

static void making_free(void *ctx) {
  struct making *m = ctx;
  free(m->token.name);
  free(m->token.role);
  free(m->token.created_by);
  for (size_t i = 0; i < m->token.n_projects; i++)
    free(m->token.projects[i]);
  free(m->token.projects);
  crypto_wipe(m, sizeof *m);
  free(m);
}

static void read_body(struct api_request *r, struct making *m, struct spec_faults *faults) {
  const char *key;
  json_t *value;
  json_object_foreach(r->json, key, value) {
    const char *text = json_string_value(value);
    if (strcmp(key, "name") == 0) {
      if (!text || !spec_name_valid(text))
        api_fault(faults, key, "must be 1 to 63 lowercase letters, digits and hyphens");
      else
        m->token.name = xstrdup(text);
    } else if (strcmp(key, "role") == 0) {
      if (!text || api_role_from_text(text) == API_ROLE_NONE)
        api_fault(faults, key, "must be admin, deployer, viewer, or node (for a join token)");
      else
        m->token.role = xstrdup(text);
    } else if (strcmp(key, "projects") == 0) {
      token_read_projects(value, &m->token, faults);
    } else if (strcmp(key, "expires") == 0) {
      api_read_expires(r, value, faults, &m->token.expires_ms);
      m->token.has_expires_ms = m->token.expires_ms != 0;
    } else if (strcmp(key, "uses") == 0) {
      if (!json_is_integer(value) || json_integer_value(value) < 1 || json_integer_value(value) > NODE_JOIN_USES_MAX)
        api_fault(faults, key, "must be the number of nodes that can join, from 1 to 100");
      else
        PB_SET(&m->token, uses, (uint32_t)json_integer_value(value));
    } else if (strcmp(key, "masters") == 0) {
      if (!json_is_boolean(value))
        api_fault(faults, key, "must be true or false");
      else
        PB_SET(&m->token, masters, json_is_true(value));
    } else {
      api_fault(faults, pb_utf8_valid(key, strlen(key)) ? key : "?", "unknown key: expected name, role, projects, expires, uses or masters");
    }
  }
  if (!faults->count && !m->token.name)
    api_fault(faults, "name", "is missing");
  if (!faults->count && !m->token.role)
    api_fault(faults, "role", "is missing");
  bool joins = m->token.role && api_role_from_text(m->token.role) == API_ROLE_NODE;
  if (!faults->count && !joins && m->token.has_uses)
    api_fault(faults, "uses", "only join tokens (role node) can have a use limit");
  if (!faults->count && !joins && PB_GET(&m->token, masters, false))
    api_fault(faults, "masters", "only join tokens (role node) can add servers");
  if (!faults->count && joins && m->token.n_projects)
    api_fault(faults, "projects", "does not apply to join tokens: restrict a node with [[node]] projects in cluster.toml");
  if (joins && !m->token.has_uses)
    PB_SET(&m->token, uses, 1);
}

static int build_new(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct making *m = w->ctx;
  int64_t now = api_now_ms(w->api);
  char scope[API_TOKEN_SCOPE_MAX];
  if (api_token_check_new(&w->api->cache, own(w->request), &m->token, now, err) < 0)
    return -1;
  api_tokens_drop_expired(&w->api->cache, now, txn);
  PB_SET(&m->token, created_ms, now);
  api_put(txn, API_TOKENS, m->token.name, 0, &m->token.base);
  api_token_scope_text(&m->token, scope);
  api_service_event(w->api, txn, w->request, "token.created", api_token_only_project(&m->token), "", "token %s: %s", m->token.name, scope);
  return 0;
}

static void answer_new(struct api_write *w) {
  struct making *m = w->ctx;
  struct api_json json = api_reply_json(w->request, 200);
  api_json_str(&json, "value", m->text);
  token_json(w->request, &m->token, "token", &json);
  api_reply_end(w->request);
}

void api_post_token(struct api_request *r) {
  struct making *m = xcalloc(1, sizeof *m);
  struct spec_faults faults = {0};
  struct err err;
  model__token__init(&m->token);
  read_body(r, m, &faults);
  if (m->token.name)
    api_audit_target(r, api_token_only_project(&m->token), "token %s", m->token.name);
  m->token.created_by = xstrdup(r->who.name);
  if (faults.count) {
    api_fail_faults(r, ERR_INVALID, &faults);
  } else if (api_token_make_text(m->text, &err) < 0) {
    api_fail(r, &err);
  } else {
    crypto_sha256(m->text, strlen(m->text), m->hash);
    m->token.id = m->token.name;
    m->token.has_hash = 1;
    m->token.hash = (ProtobufCBinaryData){.len = sizeof m->hash, .data = m->hash};
    api_write_start(r, build_new, answer_new, m, making_free);
    m = NULL;
  }
  if (m)
    making_free(m);
  spec_faults_free(&faults);
}

/* ---- deleting a token ---- */

static int build_removal(struct api_write *w, struct storec_txn *txn, struct err *err) {
  uint64_t mod;
  const Model__Token *t = find(w->request, &mod, err);
  return t ? token_revoke(w->request, t, txn, err) : -1;
}

void api_delete_token(struct api_request *r) {
  api_write_start(r, build_removal, api_answer_removed, NULL, NULL);
}
