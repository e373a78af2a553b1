#include "orcactl/databases/postgres_files.h"

#include <stdio.h>

#include "common/json.h"
#include "orcactl/core/api.h"

unsigned postgres_members_option(struct ctl *ctl) {
  const char *text = ctl_value(ctl, "replicas");
  unsigned members = !text ? 1 : text[0] >= '1' && text[0] <= '9' && !text[1] ? (unsigned)(text[0] - '0') : 0;
  struct err err;
  if (postgres_check_members(members, &err) == 0)
    return members;
  ctl_usage(ctl, "%s", err.msg);
  return 0;
}

int postgres_check_nodes(struct ctl *ctl, unsigned members, struct err *err) {
  json_t *reply = NULL;
  if (members == 1)
    return 0;
  if (api_call(ctl, "GET", "/api/v1/nodes", NULL, &reply, err) < 0) {
    fprintf(stderr, "Failed to list the cluster's nodes. The deploy requires %u nodes.\n", members);
    return 0;
  }
  size_t nodes = json_array_size(json_object_get(reply, "nodes"));
  json_decref(reply);
  return nodes >= members ? 0
                          : err_set(err, ERR_UNPROCESSABLE,
                                    "%u members need %u nodes, but the cluster has %zu: add nodes with `orcactl node add`, or use --replicas 1",
                                    members, members, nodes);
}
