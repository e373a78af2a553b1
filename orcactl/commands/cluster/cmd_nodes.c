#include <string.h>

#include "common/json.h"
#include "orcactl/commands/tables.h"
#include "orcactl/core/api.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"

static void labels(const json_t *object, struct buf *to) {
  const char *key;
  json_t *value;
  json_object_foreach((json_t *)(uintptr_t)object, key, value) {
    const char *text = json_string_value(value);
    buf_printf(to, "%s%s=%s", to->len ? "," : "", key, text ? text : "");
  }
}

static void nodes_row(struct table *t, const json_t *node) {
  const char *state = json_text(node, "state");
  const json_t *capacity = json_object_get(node, "capacity"), *used = json_object_get(node, "used");
  table_cell(t, TABLE_PLAIN, json_text(node, "name"));
  table_cell(t, strcmp(state, "ready") == 0 ? TABLE_GREEN : strcmp(state, "unreachable") == 0 ? TABLE_RED : TABLE_YELLOW, state);
  table_cell(t, TABLE_PLAIN, json_text(node, "role"));
  table_cell(t, TABLE_PLAIN, json_text(node, "address"));
  table_cellf(t, TABLE_PLAIN, "%lld", json_int(node, "instances"));
  table_cellf(t, TABLE_PLAIN, "%.2f/%g", api_num(used, "cpu"), api_num(capacity, "cpu"));
  table_cellf(t, TABLE_PLAIN, "%s/%s", BYTES(json_int(used, "memory")), BYTES(json_int(capacity, "memory")));
  if (t->wide) {
    struct buf b = BUF_INIT((size_t)1 << 16);
    labels(json_object_get(node, "labels"), &b);
    table_cell(t, TABLE_PLAIN, buf_str(&b));
    buf_free(&b);
  }
  table_cell(t, TABLE_PLAIN, json_text(node, "version"));
  if (t->wide) {
    table_cell(t, TABLE_PLAIN, json_text(node, "docker_version"));
    table_cell(t, TABLE_PLAIN, json_text(node, "kernel"));
    table_cell(t, TABLE_PLAIN, json_text(node, "arch"));
  }
  table_cell(t, TABLE_PLAIN, json_text(node, "reason"));
}

const struct table_form nodes_table = {
    nodes_row,
    {"NODE", "STATE", "ROLE", "ADDRESS", ">INSTANCES", ">CPU", ">MEMORY", "+LABELS", "ORCA", "+DOCKER", "+KERNEL", "+ARCH", "REASON"},
    .minor = "ARCH,KERNEL,DOCKER,LABELS,ORCA,ROLE,ADDRESS",
    .whole = "STATE,ADDRESS,ORCA",
    .remark = "REASON"};

int cmd_nodes(struct ctl *ctl) {
  return view_list(ctl, "/api/v1/nodes", "nodes", &nodes_table, NULL);
}
