#include <stdio.h>
#include <string.h>

#include "common/json.h"
#include "orcactl/core/service_names.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/job_view.h"
#include "orcactl/views/view.h"

static void verdict_row(struct table *t, const json_t *v) {
  bool chosen = json_flag(v, "chosen"), fits = json_flag(v, "fits");
  table_cellf(t, TABLE_PLAIN, "  %s", json_text(v, "node"));
  table_cell(t, chosen ? TABLE_GREEN : fits ? TABLE_PLAIN : TABLE_YELLOW, chosen ? "chosen" : fits ? "eligible" : "does not fit");
  table_cell(t, TABLE_PLAIN, json_text(v, "reason"));
}

static void verdicts(struct ctl *ctl, const json_t *list) {
  static const struct table_form form = {verdict_row, .heads = {"  NODE", "RESULT", "REASON"}};
  struct table t = table_of(&form, list, false);
  struct buf out = BUF_INIT((size_t)64 << 20);
  table_print(&t, 0, ctl->color, &out); /* never cut reasons here */
  fputs(buf_str(&out), stdout);
  buf_free(&out);
  table_free(&t);
}

static void print_output(const json_t *lines) {
  struct buf b = BUF_INIT((size_t)1 << 20);
  view_add_output(&b, lines);
  fputs(buf_str(&b), stdout);
  buf_free(&b);
}

static void last_end(const json_t *in) {
  const json_t *end = json_object_get(in, "last_end");
  char at[32];
  if (!json_is_object(end))
    return;
  struct buf b = BUF_INIT((size_t)1 << 20);
  view_when(json_text(end, "time"), at);
  buf_add_str(&b, "  last exit");
  if (*at)
    buf_printf(&b, " %s", at);
  view_after(&b, ": ", json_text(end, "by"));
  buf_printf(&b, " (%lld restart%s)", json_int(in, "restarts"), json_int(in, "restarts") == 1 ? "" : "s");
  view_put(&b);
  print_output(json_object_get(end, "lines"));
  view_when(json_text(in, "next_try"), at);
  if (strcmp(json_text(in, "state"), "backoff") == 0 || strcmp(json_text(in, "state"), "failed") == 0)
    printf("  next attempt %s\n", strncmp(at, "in ", 3) == 0 ? at : "now");
}

static void sidecars(struct ctl *ctl, const json_t *list) {
  json_each(c, list) {
    struct buf b = BUF_INIT((size_t)1 << 20);
    const char *end = json_text(c, "last_end");
    buf_printf(&b, "  container %s: ", CLEAN(json_text(c, "name")));
    view_colored(ctl, &b, view_status_color(json_text(c, "state")), json_text(c, "state"));
    view_after(&b, ": ", json_text(c, "reason"));
    if (*end) {
      view_after(&b, "; last exit: ", end);
      buf_printf(&b, " (%lld restart%s)", json_int(c, "restarts"), json_int(c, "restarts") == 1 ? "" : "s");
    }
    view_put(&b);
  }
}

static void roles(const json_t *in) {
  json_each(role, json_object_get(in, "roles")) printf("  has the role %s\n", CLEAN(json_string_value(role) ? json_string_value(role) : ""));
  json_each(check, json_object_get(in, "failed_checks")) {
    struct buf line = BUF_INIT((size_t)1 << 20);
    buf_printf(&line, "  health check %s is failing", CLEAN(json_text(check, "name")));
    view_after(&line, ": ", json_text(check, "reason"));
    view_put(&line);
  }
}

static void instance(struct ctl *ctl, const json_t *in, bool routed) {
  struct buf b = BUF_INIT((size_t)1 << 20);
  const char *node = json_text(in, "node"), *state = json_text(in, "state");
  text_clean(json_text(in, "id"), &b);
  if (json_int(in, "member"))
    buf_printf(&b, " (member %lld)", json_int(in, "member"));
  buf_add_str(&b, ": ");
  view_colored(ctl, &b, view_status_color(state), state);
  view_after(&b, " on ", node);
  buf_printf(&b, ", revision %lld", json_int(in, "revision"));
  view_after(&b, ": ", *json_text(in, "progress") ? json_text(in, "progress") : json_text(in, "reason"));
  view_put(&b);
  if (routed && json_flag(in, "last_resort")) {
    struct buf line = BUF_INIT((size_t)1 << 20);
    view_after(&line, "  proxies still send requests: node ", node);
    buf_add_str(&line, " is not responding, but the service has no instance elsewhere. If the node is down, requests fail with 502 or 504");
    view_put(&line);
  } else if (routed && json_flag(in, "receives")) {
    printf("  receiving traffic\n");
  } else if (routed) {
    struct buf line = BUF_INIT((size_t)1 << 20);
    buf_add_str(&line, "  not receiving traffic");
    view_after(&line, ": ", json_text(in, "receives_not"));
    view_put(&line);
  }
  roles(in);
  last_end(in);
  sidecars(ctl, json_object_get(in, "containers"));
  if (json_array_size(json_object_get(in, "verdicts")))
    verdicts(ctl, json_object_get(in, "verdicts"));
}

static const char *state_label(const char *state) {
  return strcmp(state, "rolled_back") == 0 ? "rolled back" : state;
}

static void head(struct ctl *ctl, const json_t *reply) {
  struct buf b = BUF_INIT((size_t)1 << 20);
  const char *status = json_text(reply, "status");
  buf_printf(&b, "%s: ", CLEAN(json_text(reply, "service")));
  view_colored(ctl, &b, view_status_color(status), state_label(status));
  buf_printf(&b, json_int(reply, "ready_replicas") > json_int(reply, "replicas") ? ", %lld ready (%lld desired)" : ", %lld of %lld ready",
             json_int(reply, "ready_replicas"), json_int(reply, "replicas"));
  view_after(&b, ": ", json_text(reply, "last_error"));
  view_put(&b);
  const json_t *rollout = json_object_get(reply, "rollout");
  if (json_is_object(rollout) && strcmp(json_text(rollout, "state"), "complete") != 0) {
    struct buf r = BUF_INIT((size_t)1 << 20);
    buf_printf(&r, "rollout of revision %lld: ", json_int(rollout, "revision"));
    text_clean(state_label(json_text(rollout, "state")), &r);
    view_after(&r, ": ", *json_text(rollout, "reason") ? json_text(rollout, "reason") : json_text(rollout, "phase"));
    if (json_int(rollout, "stable_revision") && json_int(rollout, "stable_revision") != json_int(rollout, "revision"))
      buf_printf(&r, "; the last stable revision is %lld", json_int(rollout, "stable_revision"));
    view_put(&r);
    print_output(json_object_get(rollout, "output"));
  }
  if (*json_text(rollout, "member_wait") && (*json_text(rollout, "reason") || !*json_text(rollout, "phase")))
    view_say(stdout, "%s", json_text(rollout, "member_wait"));
}

static void scaling(const json_t *s) {
  struct buf b = BUF_INIT((size_t)1 << 20);
  if (!json_is_object(s))
    return;
  if (strcmp(json_text(s, "mode"), "auto") == 0)
    buf_printf(&b, "autoscaling between %lld and %lld instances", json_int(s, "min"), json_int(s, "max"));
  else
    buf_add_str(&b, "one instance on every eligible node");
  if (*json_text(s, "reason")) {
    buf_printf(&b, "; last scaled at %s", CLEAN(json_text(s, "changed")));
    view_after(&b, ": ", json_text(s, "reason"));
  }
  view_put(&b);
}

static void depends(const json_t *list) {
  json_each(d, list) {
    struct buf b = BUF_INIT((size_t)1 << 20);
    buf_add_str(&b, json_flag(d, "satisfied") ? "depends on " : "waiting for ");
    text_clean(json_text(d, "service"), &b);
    view_after(&b, ": ", json_flag(d, "satisfied") ? *json_text(d, "until") ? json_text(d, "until") : "ready" : json_text(d, "reason"));
    view_put(&b);
  }
}

static void join(const json_t *strings, struct buf *b) {
  size_t i;
  json_t *s;
  json_array_foreach(strings, i, s) {
    buf_add_str(b, i ? ", " : "");
    text_clean(json_as_text(s), b);
  }
}

static void route(const json_t *reply) {
  const json_t *r = json_object_get(reply, "route");
  struct buf b = BUF_INIT((size_t)1 << 20);
  size_t i, all = json_array_size(json_object_get(reply, "instances"));
  json_t *p;
  if (!json_is_object(r)) {
    buf_add_str(&b, "no route");
    view_after(&b, ": ", json_text(reply, "no_route"));
    view_put(&b);
    return;
  }
  buf_add_str(&b, "route ");
  long long port = json_int(r, "node_port");
  const json_t *more = json_object_get(r, "node_ports");
  if (json_array_size(json_object_get(r, "domains")) || (!port && !json_array_size(more))) {
    join(json_object_get(r, "domains"), &b);
    buf_add_byte(&b, ' ');
    join(json_object_get(r, "paths"), &b);
    buf_add_str(&b, port || json_array_size(more) ? ", " : "");
  }
  if (port)
    buf_printf(&b, "port %lld%s", port, json_array_size(more) ? ", " : " on every node");
  if (json_array_size(more)) {
    buf_add_str(&b, port ? "" : "port ");
    join(more, &b);
    buf_add_str(&b, " on every node");
  }
  buf_printf(&b, " -> %lld of %zu instance%s", json_int(r, "endpoints"), all, all == 1 ? "" : "s");
  if (!json_int(r, "endpoints"))
    buf_add_str(&b, ": requests fail with 503");
  view_put(&b);
  json_array_foreach(json_object_get(r, "order"), i, p) {
    struct buf l = BUF_INIT((size_t)1 << 12);
    buf_add_str(&l, i ? "    then " : "  requests are routed to the first matching path: ");
    text_clean(json_as_text(p), &l);
    view_put(&l);
  }
  json_array_foreach(json_object_get(r, "proxies"), i, p) {
    bool connected = json_flag(p, "connected"), current = json_flag(p, "up_to_date");
    if (connected && current && !*json_text(p, "fault"))
      continue;
    struct buf l = BUF_INIT((size_t)1 << 20);
    buf_printf(&l, "  the proxy on %s", CLEAN(json_text(p, "node")));
    buf_add_str(&l, !connected ? " is disconnected and is using its cached routes" : !current ? " has not loaded the latest routes yet" : "");
    view_after(&l, ": ", json_text(p, "fault"));
    view_put(&l);
  }
}

void view_explain_instance(struct ctl *ctl, const json_t *in) {
  instance(ctl, in, false);
}

int cmd_explain(struct ctl *ctl) {
  struct err err;
  json_t *reply;
  bool job;
  if (job_or_service(ctl, ctl->argv[0], "/explain", &reply, &job, &err) < 0)
    return ctl_fail(ctl, &err);
  if (service_names_keep_instance(ctl, json_object_get(reply, "instances"), &err) < 0) {
    json_decref(reply);
    return ctl_fail(ctl, &err);
  }
  if (ctl->output == CTL_JSON) {
    ctl_print_json(ctl, reply);
  } else if (job) {
    job_explain(ctl, reply);
  } else {
    const json_t *list = json_object_get(reply, "instances");
    bool routed = json_is_object(json_object_get(reply, "route"));
    head(ctl, reply);
    scaling(json_object_get(reply, "scaling"));
    depends(json_object_get(reply, "depends_on"));
    route(reply);
    if (!json_array_size(list))
      printf("\nNo instances: the service is stopped, scaled to 0, or not scheduled yet.\n");
    json_each(one, list) {
      putchar('\n');
      instance(ctl, one, routed);
    }
  }
  json_decref(reply);
  return CTL_OK;
}
