/* orcactl master list | promote | rm. */
#include <stdio.h>
#include <string.h>

#include "common/http/http.h"
#include "common/json.h"
#include "orcactl/commands/tables.h"
#include "orcactl/core/api.h"
#include "orcactl/views/view.h"

static void masters_row(struct table *t, const json_t *master) {
  bool connected = json_flag(master, "connected");
  table_cell(t, TABLE_PLAIN, json_text(master, "name"));
  table_cell(t, connected ? TABLE_GREEN : TABLE_RED, json_text(master, "store"));
  table_cell(t, TABLE_PLAIN, json_text(master, "address"));
  table_cell(t, TABLE_PLAIN, connected ? "" : "not connected");
}

const struct table_form masters_table = {masters_row, {"MASTER", "STORE", "ADDRESS", "REASON"}, .remark = "REASON"};

int cmd_master_list(struct ctl *ctl) {
  return view_list(ctl, "/api/v1/cluster/masters", "masters", &masters_table, NULL);
}

static int change(struct ctl *ctl, const char *method, const char *tail, const char *key, const char *done) {
  struct err err;
  char escaped[256], path[512];
  json_t *reply;
  int rc = http_escape(ctl->argv[0], escaped, sizeof escaped) < 0 ? err_set(&err, ERR_INVALID, "invalid master name: %.80s", ctl->argv[0]) : 0;
  snprintf(path, sizeof path, "/api/v1/cluster/masters/%s%s", escaped, tail);
  if (rc < 0 || api_call(ctl, method, path, NULL, &reply, &err) < 0)
    return ctl_fail(ctl, &err);
  ctl_say(ctl, "%s: %s\n", ctl->argv[0], done);
  api_say_lost_volumes(reply);
  json_decref(reply);
  ctl_print_done(ctl, key, json_string(ctl->argv[0]));
  return CTL_OK;
}

int cmd_master_promote(struct ctl *ctl) {
  return change(ctl, "POST", "/promote", "promoted", "promoted to voter");
}

/* The context's URL may point to the removed master, which can keep serving its last known state. */
static void switch_to_responding_master(const struct ctl *ctl) {
  struct err err;
  int rc = context_save_url(&ctl->context, &err);
  if (rc < 0)
    view_say(stderr, "Warning: failed to switch context %s to %s: %s", ctl->context.name, ctl->context.url, err.msg);
  if (rc > 0)
    view_say(stderr, "Context %s now uses %s", ctl->context.name, ctl->context.url);
}

static bool is_voter(const json_t *master) {
  const char *store = json_text(master, "store");
  return strcmp(store, "leader") == 0 || strcmp(store, "voter") == 0;
}

/* A removal does not demote the remaining voters. If a third member remains, the store promotes it. */
static void warn_about_two_voters(struct ctl *ctl) {
  struct err err;
  json_t *reply;
  if (api_call(ctl, "GET", "/api/v1/cluster/masters", NULL, &reply, &err) < 0)
    return;

  const json_t *masters = json_object_get(reply, "masters");
  const json_t *first = json_array_get(masters, 0), *second = json_array_get(masters, 1);
  if (json_array_size(masters) == 2 && is_voter(first) && is_voter(second))
    view_say(stderr,
             "Warning: quorum now requires both %s and %s. Changes are rejected while either is down or rebooting. Add a master or a witness.",
             json_text(first, "name"), json_text(second, "name"));
  json_decref(reply);
}

int cmd_master_rm(struct ctl *ctl) {
  int code = change(ctl, "DELETE", ctl_flag(ctl, "force") ? "?force=true" : "", "removed", "removed; keys revoked");
  if (code != CTL_OK)
    return code;

  if (*ctl->tried_masters)
    switch_to_responding_master(ctl);
  warn_about_two_voters(ctl);
  return CTL_OK;
}
