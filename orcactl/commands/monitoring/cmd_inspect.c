#include <stdio.h>

#include "common/json.h"
#include "common/text_elide.h"
#include "orcactl/core/service_names.h"
#include "orcactl/views/job_view.h"
#include "orcactl/views/view.h"

static void show(struct ctl *ctl, const json_t *reply) {
  const json_t *s = json_object_get(reply, "service"), *rollout = json_object_get(reply, "rollout");
  char text[600];
  text_format_elided(text, sizeof text, "%s/%s", json_text(s, "project"), json_text(s, "name"));
  view_line("Service", text);
  bool surplus = json_int(s, "ready_replicas") > json_int(s, "replicas");
  text_format_elided(text, sizeof text, surplus ? "%s, %lld ready (%lld desired)" : "%s, %lld of %lld ready", json_text(s, "status"),
                     json_int(s, "ready_replicas"), json_int(s, "replicas"));
  view_line("Status", text);
  view_line("Problem", json_text(s, "last_error"));
  view_line("Image", json_text(s, "image"));
  view_line("Domain", json_text(s, "domain"));
  text_format_elided(text, sizeof text, "%lld", json_int(s, "revision"));
  view_line("Revision", text);
  if (json_is_object(rollout)) {
    text_format_elided(text, sizeof text, "%s%s%s", json_text(rollout, "state"), *json_text(rollout, "phase") ? ": " : "",
                       json_text(rollout, "phase"));
    view_line("Rollout", text);
    view_line("", json_text(rollout, "reason"));
    view_line("", *json_text(rollout, "phase") ? "" : json_text(rollout, "member_wait"));
  }
  view_instances(ctl, json_object_get(reply, "instances"));
  view_spec(json_object_get(reply, "spec"));
}

int cmd_inspect(struct ctl *ctl) {
  struct err err;
  json_t *reply;
  bool job;
  if (job_or_service(ctl, ctl->argv[0], "", &reply, &job, &err) < 0)
    return ctl_fail(ctl, &err);
  if (service_names_keep_instance(ctl, json_object_get(reply, "instances"), &err) < 0) {
    json_decref(reply);
    return ctl_fail(ctl, &err);
  }
  if (ctl->output == CTL_JSON)
    ctl_print_json(ctl, reply);
  else if (job)
    job_inspect(ctl, reply);
  else
    show(ctl, reply);
  json_decref(reply);
  return CTL_OK;
}
