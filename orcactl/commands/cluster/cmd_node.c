/* orcactl node drain | undrain | accept | label | rm. */
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "orcactl/core/api.h"

static const struct api_collection nodes = {"/api/v1/cluster/nodes", "a valid node name"};

int cmd_node_drain(struct ctl *ctl) {
  return api_for_each(ctl, "POST", &nodes, "/drain", "draining",
                      "draining; instances with local volumes or `placement.node` stay, and the others move. Run `orcactl nodes` to check progress");
}

int cmd_node_undrain(struct ctl *ctl) {
  return api_for_each(ctl, "POST", &nodes, "/undrain", "undrained", "schedulable again");
}

int cmd_node_accept(struct ctl *ctl) {
  return api_for_each(ctl, "POST", &nodes, "/accept", "accepted", "reported capacity accepted");
}

int cmd_node_rm(struct ctl *ctl) {
  return api_for_each(ctl, "DELETE", &nodes, ctl_flag(ctl, "force") ? "?force=true" : "", "removed", "removed; keys revoked");
}

int cmd_node_label(struct ctl *ctl) {
  struct err err;
  char path[512];
  json_t *labels = json_object();
  for (int i = 1; i < ctl->argc; i++) {
    const char *equals = strchr(ctl->argv[i], '=');
    size_t len = strlen(ctl->argv[i]);
    bool removes = !equals && len > 1 && ctl->argv[i][len - 1] == '-';
    if (!removes && (!equals || equals == ctl->argv[i])) {
      json_decref(labels);
      return ctl_usage(ctl, "%s: expected KEY=VALUE, or KEY- to remove a label", ctl->argv[i]);
    }
    char *key = xstrndup(ctl->argv[i], removes ? len - 1 : (size_t)(equals - ctl->argv[i]));
    json_object_set_new(labels, key, removes ? json_null() : json_string(equals + 1));
    free(key);
  }
  json_t *body = json_pack("{s:o}", "labels", labels);
  int rc = api_item_path(&nodes, ctl->argv[0], "/labels", path, &err) < 0 ? -1 : api_call(ctl, "PUT", path, body, NULL, &err);
  json_decref(body);
  if (rc < 0)
    return ctl_fail(ctl, &err);
  ctl_say(ctl, "%s: labels changed\n", ctl->argv[0]);
  ctl_print_done(ctl, "labelled", json_string(ctl->argv[0]));
  return CTL_OK;
}
