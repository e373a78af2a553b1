/* POST /webhooks/github and the like: deliveries of git hosts and CI jobs, which prove themselves by a signature instead of a token. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/param.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/controllers/git/infra_sync.h"
#include "orca-apiserver/git/webhooks.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"

#define BODY_MAX ((size_t)2 << 20)
#define HASHED_MAX ((size_t)4 << 20) /* bytes for one unauthenticated delivery: its body is hashed once for each secret, */
#define SECRETS_TRIED_MIN 16u        /* but at least so many are tried */
#define BATCH 32u                    /* webhooks in one transaction */
#define REFUSALS_EVERY_MS 60000      /* anyone can cause them: at most one event in this time */
#define ANSWER_MAX ((size_t)4 << 20)

struct carried_out {
  struct webhook_delivery delivery;
  char ids[WEBHOOKS_MAX][WEBHOOK_ID_MAX];
  size_t count;
  bool failed;
  struct buf results; /* as JSON */
  struct {            /* as of the last stored transaction */
    size_t count, results_len;
    bool failed, fetches;
  } stored;
  unsigned conflicts; /* api_write.tries at the last attempt */
};

static void carried_out_free(void *ctx) {
  struct carried_out *c = ctx;
  buf_free(&c->results);
  api_smap_clear(&c->delivery.requested, NULL);
  free(c);
}

static int build(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct carried_out *c = w->ctx;
  if (w->more && w->tries == c->conflicts) {
    c->stored.count += BATCH;
    c->stored.results_len = c->results.len;
    c->stored.failed = c->failed;
    c->stored.fetches = c->delivery.fetches;
    w->tries = 0;
  }
  c->conflicts = w->tries;
  c->results.len = c->stored.results_len;
  c->failed = c->stored.failed;
  c->delivery.fetches = c->stored.fetches;
  api_smap_clear(&c->delivery.requested, NULL);

  size_t end = MIN(c->stored.count + BATCH, c->count);
  for (size_t i = c->stored.count; i < end; i++) {
    AUTO_BUF struct buf result = BUF_INIT(ANSWER_MAX);
    webhook_deliver(w, c->ids[i], &c->delivery, txn, &(struct api_json){.out = &result}, &c->failed);
    if (result.len)
      buf_printf(&c->results, "%s%s", c->results.len ? "," : "", buf_str(&result));
  }

  if (buf_failed(&c->results))
    return err_set(err, ERR_MEMORY, "not enough memory for the response");
  return end < c->count ? 2 : 0;
}

static void answer(struct api_write *w) {
  struct carried_out *c = w->ctx;
  if (c->delivery.fetches)
    infra_sync_commit(&w->api->controllers, c->delivery.event.sha);
  struct api_json json = api_reply_json(w->request, c->failed ? 422 : 200); /* so that the host's list of deliveries shows the failure */
  api_json_array(&json, "deliveries");
  buf_add(&w->request->out, c->results.data, c->results.len);
  api_json_array_end(&json);
  api_reply_end(w->request);
}

static struct carried_out *carried_out_new(const char *host) {
  struct carried_out *c = xcalloc(1, sizeof *c);
  c->delivery.host = host;
  c->results = BUF_INIT(ANSWER_MAX);
  return c;
}

/* ---- who sent it ---- */

static void read_proof(struct api_request *r, bool with_token, struct push_proof *proof) {
  static const char *const names[] = {"X-Hub-Signature-256", "X-Gitea-Signature", "X-Forgejo-Signature", "X-Hub-Signature"};
  *proof = (struct push_proof){0};
  if (with_token)
    proof->token = api_request_header(r, "X-Gitlab-Token");
  for (size_t i = 0; i < sizeof names / sizeof *names && !proof->signature; i++)
    proof->signature = api_request_header(r, names[i]);
}

struct proving {
  struct api_request *request;
  const struct push_proof *proof;
  const struct buf *payload; /* of a form; NULL: the body is none */
  struct {
    uint8_t digest[32];
    bool proven;
  } tried[WEBHOOKS_MAX]; /* the services of a monorepo share a secret */
  size_t tried_count, tried_max;
};

/* Of a form, GitHub signs the whole body, and Gitea only the payload. */
static bool sender_knows(struct proving *p, const struct buf *secret) {
  uint8_t digest[32];
  crypto_sha256(secret->data, secret->len, digest);
  for (size_t i = 0; i < p->tried_count; i++)
    if (memcmp(p->tried[i].digest, digest, sizeof digest) == 0)
      return p->tried[i].proven;
  if (p->tried_count == p->tried_max)
    return false;

  const struct buf *body = &p->request->body;
  bool proven = push_is_proven(p->proof, secret->data, secret->len, body->data, body->len);
  if (!proven && p->payload)
    proven = push_is_proven(p->proof, secret->data, secret->len, p->payload->data, p->payload->len);

  memcpy(p->tried[p->tried_count].digest, digest, sizeof digest);
  p->tried[p->tried_count++].proven = proven;
  if (proven) /* no other secret gives the same signature */
    p->tried_max = p->tried_count;
  return proven;
}

static void try_webhook(struct proving *p, const Model__Webhook *hook, struct carried_out *c) {
  struct api *api = p->request->api;
  struct buf secret = BUF_INIT(SECRETS_VALUE_MAX);
  struct err err;
  bool readable = secrets_open_internal(&api->cache, &api->keyring, SECRETS_OF_WEBHOOKS, PB_STR(hook->id), &secret, &err) == 0;

  if (readable && c->count < WEBHOOKS_MAX && sender_knows(p, &secret))
    snprintf(c->ids[c->count++], WEBHOOK_ID_MAX, "%s", hook->id);
  buf_wipe(&secret);
}

/* The body is not authenticated yet, so its claim decides only the order in which secrets are tried. */
static void read_claim(const struct buf *body, struct push_event *ret) {
  struct err malformed; /* reported once the sender is known */
  json_t *json = api_parse_object(body, &malformed);
  if (json)
    push_event_read(json, ret);
  json_decref(json);
}

/* Adds the webhooks whose secret the sender knows. If there are too many secrets to try, those of the named repository come first. */
static void find_proven(struct api_request *r, const struct push_proof *proof, const struct buf *payload, struct carried_out *c) {
  const struct api_records webhooks = api_records(&r->api->cache, API_WEBHOOKS);
  struct push_event claim = {0};
  if (!proof->signature && !proof->token)
    return;

  struct proving *p = xcalloc(1, sizeof *p);
  p->request = r;
  p->proof = proof;
  p->payload = payload;
  p->tried_max = MIN(MAX(HASHED_MAX / (r->body.len + 1), SECRETS_TRIED_MIN), WEBHOOKS_MAX);
  if (webhooks.count > p->tried_max)
    read_claim(payload ? payload : &r->body, &claim);

  for (int pass = 0; pass < 2; pass++) {
    struct api_records all = webhooks;
    for (const Model__Webhook *hook; (hook = api_next(&all));) {
      bool is_named = strcasecmp(claim.repo, PB_STR(hook->repo)) == 0;
      if (is_named == (pass == 0))
        try_webhook(p, hook, c);
    }
  }

  crypto_wipe(p, sizeof *p);
  free(p);
}

static void refuse(struct api_request *r, const char *host, const struct push_proof *proof) {
  struct api *api = r->api;
  const char *why = proof->signature || proof->token ? "the signature does not match any webhook secret" : "the signature is missing";
  struct storec_txn *txn = api_now_ms(api) - api->refused_delivery_ms >= REFUSALS_EVERY_MS ? storec_txn_new() : NULL;
  if (txn) {
    api->refused_delivery_ms = api_now_ms(api);
    api_service_event(api, txn, NULL, "webhook.refused", "", "", "a delivery (%s) from %s: %s", host, r->from.text, why);
    api_commit(api, txn, api_ignore_commit, NULL);
  }
  api_fail_with(r, ERR_UNAUTHENTICATED, "delivery rejected: %s; see `orcactl webhooks list`", why);
}

static void deliver(struct api_request *r, const char *host, bool with_token) {
  struct push_proof proof;
  struct err err;
  if (r->body.len > BODY_MAX) {
    api_fail_with(r, ERR_TOO_LARGE, "body: larger than %zu MiB", BODY_MAX >> 20);
    return;
  }
  read_proof(r, with_token, &proof);
  struct carried_out *c = carried_out_new(host);
  struct buf payload = BUF_INIT(BODY_MAX);
  bool is_form = push_form_payload(r->body.data, r->body.len, &payload);
  find_proven(r, &proof, is_form ? &payload : NULL, c);
  if (is_form) { /* so that a delivery has one digest, however it is encoded */
    buf_free(&r->body);
    r->body = payload;
  } else {
    buf_free(&payload);
  }
  if (!c->count) {
    refuse(r, host, &proof);
    carried_out_free(c);
    return;
  }
  r->who = (struct api_principal){.local = r->who.local, .name = "webhook"};
  crypto_sha256(r->body.data, r->body.len, c->delivery.digest);
  if (api_request_parse(r, &err) < 0) {
    api_fail(r, &err);
    carried_out_free(c);
    return;
  }
  push_event_read(r->json, &c->delivery.event);
  api_audit_target(r, "", "push to %s", c->delivery.event.repo);
  api_write_start(r, build, answer, c, carried_out_free);
}

void api_post_webhook_github(struct api_request *r) {
  deliver(r, "github", false);
}
void api_post_webhook_gitlab(struct api_request *r) {
  deliver(r, "gitlab", true);
}
void api_post_webhook_gitea(struct api_request *r) {
  deliver(r, "gitea", false);
}
void api_post_webhook_generic(struct api_request *r) {
  deliver(r, "generic", false);
}

/* ---- a test by the user ---- */

void api_post_webhook_test(struct api_request *r) {
  const Model__Webhook *hook = webhook_get(&r->api->cache, r->param, NULL);
  if (!hook || !api_auth_sees(&r->api->cache, &r->who, PB_STR(hook->project))) {
    api_fail_with(r, ERR_NOT_FOUND, "webhook not found: %s", r->param);
    return;
  }
  struct carried_out *c = carried_out_new("test");
  api_audit_target(r, PB_STR(hook->project), "webhook %s", hook->id);
  c->delivery.is_test = c->delivery.event.is_push = true;
  api_text_copy(c->delivery.event.repo, sizeof c->delivery.event.repo, PB_STR(hook->repo));
  api_text_copy(c->delivery.event.branch, sizeof c->delivery.event.branch, PB_STR(hook->branch));
  snprintf(c->ids[c->count++], WEBHOOK_ID_MAX, "%s", hook->id);
  api_write_start(r, build, answer, c, carried_out_free);
}
