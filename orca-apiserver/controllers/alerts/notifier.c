#include "orca-apiserver/controllers/alerts/notifier.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/json.h"
#include "common/text_elide.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/controllers/alerts/alert_rules.h"
#include "orca-apiserver/rest/program.h"

static const Model__AlertTargets *targets(const struct controller_context *ctx) {
  static const Model__AlertTargets none = MODEL__ALERT_TARGETS__INIT;
  const Model__AlertTargets *t = api_settings(ctx->cache)->alerts;
  return t ? t : &none;
}

bool notifier_has_targets(const struct controller_context *ctx) {
  const Model__AlertTargets *t = targets(ctx);
  return t->n_webhook || t->n_apprise || *PB_STR(t->email);
}

/* ---- receivers ---- */

static uint64_t hash_of(const json_t *receiver) {
  struct crypto_sha256 hash;
  uint8_t digest[32];
  uint64_t value = 0;
  crypto_sha256_start(&hash);
  crypto_sha256_add(&hash, json_text(receiver, "type"), strlen(json_text(receiver, "type")) + 1);
  crypto_sha256_add(&hash, json_text(receiver, "address"), strlen(json_text(receiver, "address")));
  crypto_sha256_end(&hash, digest);
  for (size_t i = 0; i < sizeof value; i++)
    value = value << 8 | digest[i];
  return value;
}

static bool has_message(const struct notifier *n, const json_t *receiver) {
  uint64_t hash = hash_of(receiver);
  for (size_t i = 0; i < n->delivered_count; i++)
    if (n->delivered[i] == hash)
      return true;
  return false;
}

/* The label stands for the address in errors. */
static void add_receivers(struct notifier *n, const char *type, char *const *addresses, size_t count) {
  for (size_t i = 0; i < count; i++)
    json_array_append_new(n->receivers,
                          json_pack("{s:s, s:s, s:o}", "type", type, "address", addresses[i], "label", json_sprintf("%s %zu", type, i + 1)));
}

static void add_mail_receiver(struct notifier *n, const Model__AlertTargets *t) {
  json_array_append_new(n->receivers, json_pack("{s:s, s:s, s:o, s:s, s:s, s:s, s:s}", "type", "email", "address", t->email, "label",
                                                json_sprintf("email via %s", PB_STR(t->smtp)), "from", PB_STR(t->from), "smtp", PB_STR(t->smtp),
                                                "smtp_user", PB_STR(t->smtp_user), "smtp_password", PB_STR(t->smtp_password)));
}

static int fill_in_secrets(const struct controller_context *ctx, json_t *receiver, const char *key, struct err *err) {
  char *plain = secrets_fill_in(ctx->cache, ctx->keyring, json_text(receiver, key), err);
  int rc = !plain ? -1 : json_object_set_new(receiver, key, json_string(plain)) < 0 ? err_set(err, ERR_INVALID, "its secret is not UTF-8 text") : 0;
  secrets_text_free(plain);
  return rc;
}

/* What orca-notify needs for this receiver. */
static json_t *request_for(const struct notifier *n, json_t *setting, struct err *err) {
  char program[PATH_MAX] = "";
  const char *type = json_text(setting, "type");
  json_t *receiver = allocated(json_copy(setting));
  if ((strcmp(type, "apprise") == 0 && program_find("apprise", n->ctx->config->name, program, err) < 0) ||
      fill_in_secrets(n->ctx, receiver, strcmp(type, "email") == 0 ? "smtp_password" : "address", err) < 0) {
    json_decref(receiver);
    return NULL;
  }
  json_t *request = json_pack("{s:O*, s:o, s:s}", "alert", n->message, "receiver", receiver, "apprise", program);
  if (!request)
    err_set(err, ERR_MEMORY, "not enough memory for a message");
  return request;
}

/* ---- one after the other ---- */

/* error: "" when the current receiver has the message. */
static void end_receiver(struct notifier *n, const char *error) {
  const json_t *receiver = json_array_get(n->receivers, 0);
  size_t used = strlen(n->error);
  const char *label = json_text(receiver, "label");
  if (*error) {
    text_format_elided(n->error + used, sizeof n->error - used, "%s%.150s%s%.*s", used ? "; " : "", label, *label ? ": " : "",
                       (int)strcspn(error, "\n"), error);
    pb_make_utf8(n->error);
  } else {
    n->delivered = xreallocarray(n->delivered, n->delivered_count + 1, sizeof *n->delivered);
    n->delivered[n->delivered_count++] = hash_of(receiver);
  }
  json_array_remove(n->receivers, 0);
  loop_timer_in(n->ctx->loop, &n->step, 0);
}

static void on_ended(void *arg, const struct child_result *result) {
  if (result->not_started)
    end_receiver(arg, result->not_started->msg);
  else if (!result->len && (result->late || result->status != 0)) /* silence is success only from a program that has done its work */
    end_receiver(arg, result->late ? "the message was not sent within a minute" : "orca-notify exited without a result");
  else
    end_receiver(arg, result->output);
}

static void on_step(void *arg) {
  static const struct program program = {.name = "orca-notify", .output_max = 4096, .limit = 60 * NS_PER_SEC, .done = on_ended};
  struct notifier *n = arg;
  struct err err;
  while (json_array_size(n->receivers) && has_message(n, json_array_get(n->receivers, 0)))
    json_array_remove(n->receivers, 0);
  if (!json_array_size(n->receivers)) {
    n->running = false;
    n->done(n->arg, n->error);
    return;
  }
  json_t *request = request_for(n, json_array_get(n->receivers, 0), &err);
  if (!request || program_start(&program, &n->child, n->ctx->loop, request, n, &err) < 0)
    end_receiver(n, err.msg);
}

void notifier_fini(struct notifier *n) {
  child_cancel(&n->child);
  loop_timer_cancel(n->ctx->loop, &n->step);
  json_decref(n->message);
  json_decref(n->receivers);
  free(n->delivered);
  *n = (struct notifier){.ctx = n->ctx};
}

static void begin(struct notifier *n, notifier_fn *done, void *arg) {
  notifier_fini(n);
  n->running = true;
  n->receivers = allocated(json_array());
  n->done = done;
  n->arg = arg;
  n->step = (struct loop_timer){.cb = on_step, .arg = n};
  loop_timer_in(n->ctx->loop, &n->step, 0);
}

/* The figure of a rule's alert is of the time before its end. */
static json_t *text_of(const struct notifier_message *m) {
  const char *text = PB_STR(m->text), *figure = strncmp(PB_STR(m->id), "rule-", 5) == 0 ? strstr(text, ALERT_RULE_FIGURE) : NULL;
  return m->state == NOTIFY_ENDED ? json_sprintf("Resolved: %.*s", (int)(figure ? (size_t)(figure - text) : strlen(text)), text) : json_string(text);
}

void notifier_send(struct notifier *n, const struct notifier_message *m, notifier_fn *done, void *arg) {
  static const char *const states[] = {[NOTIFY_BEGUN] = "begun", [NOTIFY_ENDED] = "ended", [NOTIFY_TEST] = "test", [NOTIFY_EVENT] = "event"};
  const Model__AlertTargets *t = targets(n->ctx);
  char since[32];
  api_time_text(m->since_ms, since);
  begin(n, done, arg);
  n->message =
      json_pack("{s:s, s:s, s:o, s:s, s:s, s:s*, s:s*}", "id", PB_STR(m->id), "cluster", PB_STR(api_settings(n->ctx->cache)->name), "text",
                text_of(m), "state", states[m->state], "since", since, "diagnosis", *PB_STR(m->diagnosis) ? m->diagnosis : NULL, "kind", m->kind);
  n->delivered_count = m->delivered_count;
  n->delivered = m->delivered_count ? xmemdup(m->delivered, m->delivered_count * sizeof *m->delivered) : NULL;
  add_receivers(n, "webhook", t->webhook, t->n_webhook);
  if (*PB_STR(t->email))
    add_mail_receiver(n, t);
  add_receivers(n, "apprise", t->apprise, t->n_apprise);
}

void notifier_send_heartbeat(struct notifier *n, notifier_fn *done, void *arg) {
  begin(n, done, arg);
  json_array_append_new(n->receivers, allocated(json_pack("{s:s, s:s}", "type", "heartbeat", "address", PB_STR(targets(n->ctx)->heartbeat))));
}
