#include "orcactl/commands/services/build_follow.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/json.h"
#include "orcactl/core/api.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"

struct following {
  struct ctl *ctl;
  json_t *done;
};

static bool on_event(void *arg, const char *event, const char *data) {
  struct following *f = arg;
  json_t *json = json_loads(data, 0, NULL);
  bool over = strcmp(event, "done") == 0;
  if (strcmp(event, "output") == 0 && f->ctl->output != CTL_JSON) {
    text_print_lines(json_text(json, "text"));
    fflush(stdout);
  }
  if (over)
    f->done = json_incref(json);
  json_decref(json);
  return !over;
}

static int print_result(const struct following *f, const char *service) {
  const char *state = json_text(f->done, "state");
  bool failed = strcmp(state, "failed") == 0;
  if (f->ctl->output == CTL_JSON)
    ctl_print_json(f->ctl, f->done);
  else if (failed)
    view_say(stderr, "orcactl: build %lld of %s failed: %s", json_int(f->done, "number"), service, json_text(f->done, "error"));
  else if (strcmp(state, "succeeded") == 0 && ctl_flag(f->ctl, "logs"))
    view_say(stdout, "build %lld of %s succeeded", json_int(f->done, "number"), service);
  else if (strcmp(state, "succeeded") == 0)
    view_say(stdout, "build %lld of %s succeeded; not waiting for the rollout: follow it with `orcactl status --watch`", json_int(f->done, "number"),
             service);
  else
    view_say(stdout, "build %lld of %s: %s", json_int(f->done, "number"), service, state);
  return failed ? CTL_FAILED : CTL_OK;
}

static int follow_build(struct ctl *ctl, const char *service, uint64_t number, bool follow, char **ret_image) {
  struct following f = {.ctl = ctl};
  char path[512], query[80], no_id[64] = "";
  struct err err;
  snprintf(query, sizeof query, number ? "follow=%s&build=%" PRIu64 : "follow=%s", follow ? "true" : "false", number);
  if (follow)
    ctl_set_interrupt_note("the build continues: run `orcactl build NAME --logs` to see its log");
  if (api_service_path(service, "/build-output", query, path, &err) < 0 ||
      (api_stream(ctl, "GET", path, NULL, no_id, on_event, &f, &err) < 0 && !f.done))
    return ctl_fail(ctl, &err);
  if (ret_image && strcmp(json_text(f.done, "state"), "succeeded") == 0) {
    *ret_image = xstrdup(json_text(f.done, "image"));
    if (ctl->output != CTL_JSON)
      view_say(stdout, "build %lld of %s succeeded", json_int(f.done, "number"), service);
    json_decref(f.done);
    return CTL_OK;
  }
  int rc = f.done ? print_result(&f, service) : ctl_error(ctl, ERR_UNAVAILABLE, "lost the connection to the cluster; the build continues");
  json_decref(f.done);
  return rc;
}

int build_follow(struct ctl *ctl, const char *service, uint64_t number, bool follow) {
  return follow_build(ctl, service, number, follow, NULL);
}

int build_await(struct ctl *ctl, const char *service, uint64_t number, char **ret_image) {
  int rc = follow_build(ctl, service, number, true, ret_image);
  return rc == CTL_OK && !*ret_image ? CTL_FAILED : rc;
}
