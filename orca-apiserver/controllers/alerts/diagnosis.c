#include "orca-apiserver/controllers/alerts/diagnosis.h"

#include <stdio.h>

#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-apiserver/controllers/alerts/remediation.h"

#define DEFAULT_INTERVAL_SECS 60

static const char task[] = "You monitor orca, which runs containers and WebAssembly on a small team's servers. An alert has fired. Investigate with "
                           "the tools, then state the cause and the fix in at most 60 words. If you have a tool that repairs the problem, and your "
                           "findings show that it will help, use it once and give the reason.";

static const Model__Alert *alert_of(const struct diagnosis *d) {
  return api_record(d->ctx->cache, API_ALERTS, d->id, NULL);
}

static bool offers(void *arg, const struct tool *tool) {
  const struct diagnosis *d = arg;
  const Model__Alert *alert = alert_of(d);
  return !tool->changes || (alert && remediation_allows(d->ctx->cache, alert, tool->name, controller_now_ms(d->ctx)));
}

static int check(void *arg, const struct tool *tool, json_t *arguments, struct err *err) {
  const struct diagnosis *d = arg;
  const Model__Alert *alert = alert_of(d);
  return alert ? remediation_check(d->ctx->cache, alert, tool->name, arguments, controller_now_ms(d->ctx), err)
               : err_set(err, ERR_NOT_FOUND, "the alert is resolved");
}

static void on_event(void *arg, enum conversation_event event, const char *text, const json_t *arguments) {
  struct diagnosis *d = arg;
  (void)arguments;
  if (event != CONVERSATION_END && event != CONVERSATION_FAILED)
    return;
  if (event == CONVERSATION_END)
    api_text_copy(d->text, sizeof d->text, text);
  else
    log_warn("failed to diagnose an alert", "id", d->id, "error", text);
  d->over = true;
  conversation_free(d->conversation);
  d->conversation = NULL;
}

bool diagnosis_is_missing(const struct diagnosis *d, const Model__Alert *alert) {
  const Model__AiSettings *ai = conversation_settings(d->ctx->cache);
  return ai && ai->alerts && ai->alerts->enabled && !alert->diagnosed_ms && !PB_GET(alert, ended_ms, 0) && !*PB_STR(alert->silenced_by);
}

void diagnosis_start(struct diagnosis *d, const Model__Alert *alert) {
  const Model__AiSettings *ai = conversation_settings(d->ctx->cache);
  int64_t now = controller_now_ms(d->ctx), interval = ai && ai->alerts ? (int64_t)PB_GET(ai->alerts, interval_secs, DEFAULT_INTERVAL_SECS) * 1000 : 0;
  char question[1000];
  struct err err;
  if (d->id[0] || !ai || (d->started_ms && now < d->started_ms + interval))
    return;
  /* It sees only the project of the alert, since all who see that read the diagnosis. */
  struct api_principal who = {.role = API_ROLE_DEPLOYER, .local = true};
  struct api_client_address from = {.local = true};
  snprintf(who.name, sizeof who.name, "%s", REMEDIATION_ACTOR);
  snprintf(who.project, sizeof who.project, "%s", PB_STR(alert->project));
  snprintf(from.text, sizeof from.text, "%.100s", PB_STR(alert->id));
  snprintf(question, sizeof question, "%.150s: %.800s", PB_STR(alert->id), PB_STR(alert->text));
  snprintf(d->id, sizeof d->id, "%s", PB_STR(alert->id));
  d->started_ms = now;
  d->text[0] = 0;
  const struct conversation_options options = {
      .who = &who, .from = &from, .task = task, .question = question, .offers = offers, .check = check, .on_event = on_event, .arg = d};
  d->conversation = d->ctx->requests->ask_assistant(d->ctx->host, &options, &err);
  if (!d->conversation)
    on_event(d, CONVERSATION_FAILED, err.msg, NULL);
}

void diagnosis_taken(struct diagnosis *d) {
  d->id[0] = 0;
  d->over = false;
}
