#include <stdio.h>
#include <string.h>
#include <time.h>

#include "common/http/http.h"
#include "common/json.h"
#include "common/text_elide.h"
#include "orcactl/commands/cluster/reboot_error.h"
#include "orcactl/core/api.h"
#include "orcactl/views/view.h"

/* Reads the state of the node's reboot. Returns false while the API does not answer: the node may be a master. */
static bool read_state(struct ctl *ctl, const char *name, char state[16], char error[300], char wait[400]) {
  struct err err;
  json_t *reply;
  if (api_call(ctl, "GET", "/api/v1/nodes", NULL, &reply, &err) < 0)
    return false;
  json_each(node, json_object_get(reply, "nodes")) if (strcmp(json_text(node, "name"), name) == 0) {
    const json_t *reboot = json_object_get(node, "reboot");
    snprintf(state, 16, "%s", json_text(reboot, "state"));
    text_format_elided(error, 300, "%s", json_text(reboot, "error"));
    text_format_elided(wait, 400, "%s", json_text(reboot, "waits_for"));
  }
  json_decref(reply);
  return true;
}

static int reboot_one(struct ctl *ctl, const char *name) {
  char escaped[256], path[400], state[16] = "", last[16] = "", error[300] = "", wait[400] = "", last_wait[400] = "";
  struct err err;
  if (http_escape(name, escaped, sizeof escaped) < 0)
    return ctl_usage(ctl, "invalid node name: %.80s", name);
  snprintf(path, sizeof path, "/api/v1/cluster/nodes/%s/reboot", escaped);
  if (api_call(ctl, "POST", path, NULL, NULL, &err) < 0)
    return ctl_fail(ctl, &err);
  while (strcmp(state, "done") != 0 && strcmp(state, "failed") != 0) {
    if (read_state(ctl, name, state, error, wait) && strcmp(state, last) != 0) {
      if (ctl->output != CTL_JSON && strcmp(state, "failed") != 0)
        printf("%s: %s\n", name, strcmp(state, "done") == 0 ? "rebooted and schedulable again" : state);
      fflush(stdout);
      snprintf(last, sizeof last, "%s", state);
    }
    if (*wait && strcmp(wait, last_wait) != 0 && ctl->output != CTL_JSON) {
      view_say(stdout, "%s: %s", name, wait);
      fflush(stdout);
    }
    memcpy(last_wait, wait, sizeof wait);
    nanosleep(&(struct timespec){.tv_sec = 1}, NULL);
  }
  if (strcmp(state, "done") == 0)
    return CTL_OK;
  return ctl_error(ctl, ERR_INTERNAL, "%s: %s%s", name, error, reboot_was_skipped(error) ? "" : "; the node remains drained");
}

int cmd_node_reboot(struct ctl *ctl) {
  int rc = CTL_OK;
  for (int i = 0; i < ctl->argc && rc == CTL_OK; i++)
    rc = reboot_one(ctl, ctl->argv[i]);
  if (rc == CTL_OK)
    ctl_print_done(ctl, "rebooted", json_strings(ctl->argv, (size_t)ctl->argc));
  return rc;
}
