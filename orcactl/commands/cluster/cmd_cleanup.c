#include <stdio.h>
#include <string.h>

#include "common/json.h"
#include "orcactl/core/api.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"

static void add_rows(struct table *t, const json_t *node) {
  json_each(item, json_object_get(node, "items")) {
    const char *error = json_text(item, "error");
    table_cell(t, TABLE_PLAIN, json_text(node, "node"));
    table_cell(t, TABLE_PLAIN, json_text(item, "kind"));
    table_cell(t, *error ? TABLE_YELLOW : TABLE_PLAIN, *error ? "stays" : BYTES(json_int(item, "bytes")));
    table_cell(t, TABLE_PLAIN, json_text(item, "name"));
    table_cell(t, TABLE_PLAIN, error);
  }
}

static const struct table_form items = {add_rows, {"NODE", "KIND", ">SIZE", "NAME", "DETAILS"}, .remark = "DETAILS"};

/* Docker writes to the disk even to list its build cache, so the error may be the node's or an item's. */
static bool is_disk_full(const json_t *node) {
  static const char no_space[] = "no space left on device";
  json_each(item, json_object_get(node, "items")) {
    if (strcasestr(json_text(item, "error"), no_space))
      return true;
  }
  return strcasestr(json_text(node, "error"), no_space);
}

/* Only a node's error and a full disk fail the command. An image that another program uses does not. */
static const char *failure_of(const json_t *node) {
  if (is_disk_full(node))
    return "the disk is too full for Docker to delete anything: free a few megabytes, for example with `journalctl --vacuum-size=50M`, then retry";
  return *json_text(node, "error") ? json_text(node, "error") : NULL;
}

int cmd_cleanup(struct ctl *ctl) {
  bool dry = ctl_flag(ctl, "dry-run"), failed = false;
  json_t *reply;
  struct err err;
  struct buf path = BUF_INIT(1024);
  buf_printf(&path, "/api/v1/cluster/cleanup?dry_run=%s", dry ? "true" : "false");
  api_add_query(&path, "node", ctl_value(ctl, "node"));
  int rc = api_call(ctl, "POST", buf_str(&path), NULL, &reply, &err);
  buf_free(&path);
  if (rc < 0)
    return ctl_fail(ctl, &err);
  if (ctl->output == CTL_JSON) {
    ctl_print_json(ctl, reply);
  } else {
    view_table(ctl, &items, json_object_get(reply, "nodes"), "");
    printf("%s %s.\n", dry ? "Would free" : "Freed", BYTES(json_int(reply, "freed")));
  }
  json_each(node, json_object_get(reply, "nodes")) {
    const char *failure = failure_of(node);
    failed |= failure != NULL;
    if (failure && ctl->output != CTL_JSON)
      view_say(stderr, "orcactl: %s: %s", json_text(node, "node"), failure);
  }
  json_decref(reply);
  return failed ? CTL_FAILED : CTL_OK;
}
