#include "orca-apiserver/controllers/alerts/notifier.h"

#include "common/bus/pb.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/rest/program.h"

static const Model__AlertTargets *targets(const struct controller_context *ctx) {
  return api_settings(ctx->cache)->alerts;
}

bool notifier_has_targets(const struct controller_context *ctx) {
  const Model__AlertTargets *t = targets(ctx);
  return t && (t->n_webhook || *PB_STR(t->email));
}

/* ---- the message ---- */

static json_t *resolved(const struct controller_context *ctx, const char *text, struct err *err) {
  char *plain = secrets_fill_in(ctx->cache, ctx->keyring, PB_STR(text), err);
  json_t *json = plain ? json_string(plain) : NULL;
  secrets_text_free(plain);
  return json;
}

static json_t *webhooks(const struct controller_context *ctx, const Model__AlertTargets *t, struct err *err) {
  json_t *list = json_array();
  for (size_t i = 0; i < t->n_webhook; i++) {
    json_t *one = resolved(ctx, t->webhook[i], err);
    if (!one || json_array_append_new(list, one) < 0) {
      json_decref(list);
      return NULL;
    }
  }
  return list;
}

static json_t *message(const struct controller_context *ctx, const Model__Alert *alert, enum notifier_state state, struct err *err) {
  static const char *const states[] = {[NOTIFY_BEGUN] = "begun", [NOTIFY_ENDED] = "ended", [NOTIFY_TEST] = "test"};
  const Model__AlertTargets *t = targets(ctx);
  const Model__ClusterSpec *cluster = api_cache_cluster(ctx->cache, NULL);
  char since[32];
  api_time_text(alert->since_ms, since);
  err_set(err, ERR_MEMORY, "no memory for a message");
  json_t *addresses = webhooks(ctx, t, err), *password = addresses ? resolved(ctx, t->smtp_password, err) : NULL;
  json_t *request = password
                        ? json_pack("{s:{s:s, s:s, s:s, s:s, s:s, s:s*}, s:O, s:s, s:s, s:s, s:s, s:O}", "alert", "id", PB_STR(alert->id), "cluster",
                                    PB_STR(cluster->name), "text", PB_STR(alert->text), "state", states[state], "since", since, "diagnosis",
                                    *PB_STR(alert->diagnosis) ? alert->diagnosis : NULL, "webhooks", addresses, "email", PB_STR(t->email), "from",
                                    PB_STR(t->from), "smtp", PB_STR(t->smtp), "smtp_user", PB_STR(t->smtp_user), "smtp_password", password)
                        : NULL;
  json_decref(addresses);
  json_decref(password);
  return request;
}

/* ---- the program ---- */

static void on_ended(void *arg, const struct child_result *result) {
  const struct notifier *n = arg;
  char text[400];
  size_t used = 0;
  for (size_t i = 0; i < result->len && used < sizeof text - 1; i++)
    text[used++] = result->output[i] == '\n' ? i + 1 == result->len ? '\0' : ';' : result->output[i];
  text[used] = 0;
  pb_make_utf8(text);
  if (!*text && (result->late || result->status != 0)) /* silence is success only from a program that has done its work */
    n->done(n->arg, result->late ? "the message was not sent within two minutes" : "orca-notify ended without a result");
  else
    n->done(n->arg, text);
}

int notifier_send(struct notifier *n, const Model__Alert *alert, enum notifier_state state, notifier_fn *done, void *arg, struct err *err) {
  static const struct program program = {.name = "orca-notify", .output_max = 4096, .limit = 120 * NS_PER_SEC, .done = on_ended};
  json_t *request = message(n->ctx, alert, state, err);
  n->done = done;
  n->arg = arg;
  return request ? program_start(&program, &n->child, n->ctx->loop, request, n, err) : -1;
}
