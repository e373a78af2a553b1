/* GET /alerts, with notices that wait and the heartbeat; silence one, send a test. */
#include <stdlib.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/spec.h"
#include "orca-apiserver/controllers/alerts/alerts.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/audit.h"
#include "orca-apiserver/rest/program.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/notice_queue.h"

static bool may_see(const struct api_request *r, const Model__Alert *alert) {
  return api_auth_sees(&r->api->cache, &r->who, PB_STR(alert->project));
}

static void alert_json(const Model__Alert *alert, struct api_json *json) {
  api_json_str(json, "id", PB_STR(alert->id));
  api_json_str(json, "project", PB_STR(alert->project));
  api_json_str(json, "text", PB_STR(alert->text));
  api_json_time(json, "since", alert->since_ms);
  api_json_time(json, "told", alert->told_ms);
  api_json_str(json, "silenced_by", PB_STR(alert->silenced_by));
  api_json_str(json, "error", PB_STR(alert->error));
  api_json_str(json, "diagnosis", PB_STR(alert->diagnosis));
}

static void notices_json(const struct api_request *r, struct api_json *json) {
  const Model__NoticeQueue *queue = api_record_at(&r->api->cache, API_NOTICES, KEY_NOTICES, NULL);
  api_json_array(json, "notices");
  for (size_t i = 0; queue && i < queue->n_notices; i++) {
    const Model__Notice *notice = queue->notices[i];
    char text[NOTICE_TEXT_MAX];
    if (!api_auth_sees(&r->api->cache, &r->who, PB_STR(notice->project)))
      continue;
    notice_text(notice, text);
    api_json_object(json, NULL);
    api_json_str(json, "id", PB_STR(notice->id));
    api_json_str(json, "project", PB_STR(notice->project));
    api_json_str(json, "text", text);
    api_json_time(json, "since", notice->since_ms);
    api_json_time(json, "next_try", notice->next_try_ms);
    api_json_str(json, "error", PB_STR(notice->error));
    api_json_object_end(json);
  }
  api_json_array_end(json);
}

/* settings: NULL where there are none, or the caller may not see them. */
static void heartbeat_json(const struct api_request *r, const Model__AlertTargets *settings, struct api_json *json) {
  bool enabled = settings && *PB_STR(settings->heartbeat);
  const Model__Heartbeat *beat = enabled ? api_record_at(&r->api->cache, API_HEARTBEAT, KEY_HEARTBEAT, NULL) : NULL;
  api_json_object(json, "heartbeat");
  api_json_bool(json, "enabled", enabled);
  api_json_time(json, "sent", beat ? beat->sent_ms : 0);
  api_json_str(json, "error",
               !beat                                   ? ""
               : api_now_ms(r->api) > beat->overdue_ms ? "the cluster has no leader with a quorum: see `orcactl status`"
                                                       : PB_STR(beat->error));
  api_json_object_end(json);
}

static void warnings_json(const struct api_request *r, const Model__AlertTargets *settings, struct api_json *json) {
  char path[PATH_MAX];
  struct err err;
  api_json_array(json, "warnings");
  if (settings && settings->n_apprise && program_find("apprise", r->api->config->name, path, &err) < 0)
    api_json_str(json, NULL, err.msg);
  api_json_array_end(json);
}

/* The whole section, because a deploy replaces all of it. */
static void observability_json(const struct api_request *r, struct api_json *json) {
  AUTO_JSON json_t *settings = allocated(spec_cluster_to_json(api_settings(&r->api->cache)));
  const json_t *section = json_object_get(settings, "observability");
  AUTO_FREE char *text = section ? allocated(json_dumps(section, JSON_COMPACT)) : xstrdup("{}");
  api_json_raw(json, "observability", text);
}

void api_get_alerts(struct api_request *r) {
  const bool wants_settings = api_request_flag(r, "settings"); /* cluster.toml may contain literal webhook URLs */
  if (wants_settings && !api_auth_is_cluster_admin(&r->api->cache, &r->who)) {
    api_fail_with(r, ERR_DENIED, "reading the notification settings requires an admin token for all projects");
    return;
  }

  struct api_records all = api_records(&r->api->cache, API_ALERTS);
  struct api_json json = api_reply_json(r, 200);
  api_json_array(&json, "alerts");
  for (const Model__Alert *alert; (alert = api_next(&all));) {
    if (PB_GET(alert, ended_ms, 0) || !may_see(r, alert))
      continue;
    api_json_object(&json, NULL);
    alert_json(alert, &json);
    api_json_object_end(&json);
  }
  api_json_array_end(&json);
  const Model__AlertTargets *settings = api_auth_is_limited(&r->api->cache, &r->who) ? NULL : api_settings(&r->api->cache)->alerts;
  api_json_bool(&json, "has_receivers", settings && (settings->n_webhook || settings->n_apprise || *PB_STR(settings->email)));
  notices_json(r, &json);
  heartbeat_json(r, settings, &json);
  warnings_json(r, settings, &json);
  if (wants_settings)
    observability_json(r, &json);
  api_reply_end(r);
}

/* ---- silence ---- */

static int build_silence(struct api_write *w, struct storec_txn *txn, struct err *err) {
  const char *id = w->ctx;
  uint64_t mod;
  const Model__Alert *old = api_record(&w->api->cache, API_ALERTS, id, &mod);
  if (!old || !may_see(w->request, old))
    return err_set(err, ERR_NOT_FOUND, "alert not found: %.100s", id);
  Model__Alert alert = *old;
  alert.silenced_by = w->request->who.name;
  api_put(txn, API_ALERTS, id, mod, &alert.base);
  return 0;
}

static void answer_silence(struct api_write *w) {
  api_reply_one(w->request, "id", w->ctx);
}

void api_post_alert_silence(struct api_request *r) {
  char *id = xmalloc(ALERT_ID_MAX);
  api_text_copy(id, ALERT_ID_MAX, r->param);
  api_audit_target(r, "", "alert %s", id);
  api_write_start(r, build_silence, answer_silence, id, free);
}

/* ---- test ---- */

static void on_tested(void *arg, const char *error) {
  struct api_request *r = arg;
  if (*error) {
    api_fail_with(r, ERR_IO, "failed to notify some channels: %s", error);
  } else {
    struct api_json json = api_reply_json(r, 200);
    api_json_bool(&json, "sent", true);
    api_reply_end(r);
  }
  api_request_unref(r);
}

void api_post_alerts_test(struct api_request *r) {
  struct err err;
  if (!api_requires_all_projects(r))
    return;
  if (alerts_test(&r->api->controllers, on_tested, r, &err) < 0)
    api_fail(r, &err);
  else
    api_request_ref(r);
}
