#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/cleanup.h"
#include "common/json.h"
#include "orcactl/core/api.h"
#include "orcactl/views/view.h"

#define VERSION_MAX 80
#define NODES_MAX 64 /* more than a cluster has */

static void row(struct table *t, const json_t *node) {
  table_cell(t, TABLE_PLAIN, json_text(node, "name"));
  table_cell(t, TABLE_PLAIN, *json_text(node, "packages") ? json_text(node, "packages") : "not installed from packages");
}

static int show(struct ctl *ctl, json_t *found) {
  json_t *reply;
  struct err err;
  if (api_call(ctl, "GET", "/api/v1/nodes", NULL, &reply, &err) < 0)
    return ctl_fail(ctl, &err);
  if (ctl->output == CTL_JSON) {
    json_t *nodes = json_object();
    json_each(node, json_object_get(reply, "nodes")) json_object_set_new(nodes, json_text(node, "name"), json_string(json_text(node, "packages")));
    json_object_set_new(found, "nodes", nodes);
    ctl_print_json(ctl, found);
  } else {
    view_table(ctl, &(struct table_form){row, .heads = {"NODE", "VERSION"}}, json_object_get(reply, "nodes"), NULL);
    view_say(stdout, "%s %s (channel %s)", json_flag(found, "newer") ? "A newer version is available:" : "The latest version is",
             json_text(found, "newest"), json_text(found, "channel"));
    if (*json_text(found, "remark"))
      view_say(stdout, "%s", json_text(found, "remark"));
  }
  json_decref(reply);
  return CTL_OK;
}

struct progress {
  char last[NODES_MAX][16]; /* the state that was printed of each node */
  size_t waiting, failed;
};

static void show_progress(const struct ctl *ctl, const json_t *nodes, const char *version, struct progress *p) {
  const json_t *node;
  size_t i;
  p->waiting = p->failed = 0;
  json_array_foreach(nodes, i, node) {
    const json_t *reboot = json_object_get(node, "reboot");
    const char *state = json_text(reboot, "state");
    if (strcmp(json_text(reboot, "version"), version) != 0 || i >= NODES_MAX)
      continue;
    bool failed = strcmp(state, "failed") == 0;
    if (failed && strcmp(json_text(node, "packages"), version) == 0)
      continue; /* it got the version by hand, after it had failed */
    p->failed += failed;
    p->waiting += !failed && strcmp(state, "done") != 0;
    if (strcmp(p->last[i], state) == 0)
      continue;
    snprintf(p->last[i], sizeof p->last[i], "%s", state);
    const char *text = strcmp(state, "installing") == 0 ? state : strcmp(state, "done") == 0 ? "running the new version" : "";
    if (failed)
      view_say(stderr, "orcactl: %s: %s", json_text(node, "name"), json_text(reboot, "error"));
    else if (*text && ctl->output != CTL_JSON)
      view_say(stdout, "%s: %s", json_text(node, "name"), text);
  }
  fflush(stdout);
}

/* The API is away for a moment whenever a master is restarted. */
static int follow(struct ctl *ctl, const char *version) {
  struct progress p = {.waiting = 1};
  while (p.waiting) {
    json_t *reply;
    struct err err;
    if (api_call(ctl, "GET", "/api/v1/nodes", NULL, &reply, &err) == 0) {
      show_progress(ctl, json_object_get(reply, "nodes"), version, &p);
      json_decref(reply);
    }
    if (p.waiting)
      nanosleep(&(struct timespec){.tv_nsec = 500000000}, NULL);
  }
  if (p.failed)
    return CTL_FAILED;
  if (ctl->output != CTL_JSON)
    view_say(stdout, "All nodes are running version %s.", version);
  ctl_print_done(ctl, "updated", json_string(version));
  return CTL_OK;
}

/* `orcactl nodes` prints versions without the package revision. The installed revision takes precedence, because -1 could be a downgrade. */
static void add_revision(const json_t *nodes, char version[VERSION_MAX]) {
  size_t len = strlen(version);
  if (strchr(version, '-'))
    return;

  long revision = 1;
  json_each(node, nodes) {
    const char *installed = json_text(node, "packages");
    if (strncmp(installed, version, len) != 0 || installed[len] != '-')
      continue;
    long number = strtol(installed + len + 1, NULL, 10);
    revision = number > revision ? number : revision;
  }
  snprintf(version + len, VERSION_MAX - len, "-%ld", revision);
}

static bool any_is_outdated(const json_t *nodes, const char *version) {
  json_each(node, nodes) {
    if (strcmp(json_text(node, "packages"), version) != 0)
      return true;
  }
  return false;
}

int cmd_update(struct ctl *ctl) {
  const char *to = ctl_value(ctl, "to");
  json_t *found = NULL;
  struct err err;
  char version[VERSION_MAX];
  int rc;
  if (!to && api_call(ctl, "GET", "/api/v1/cluster/update", NULL, &found, &err) < 0)
    return ctl_fail(ctl, &err);
  if (ctl_flag(ctl, "check")) {
    rc = to ? ctl_usage(ctl, "--check and --to cannot be combined") : show(ctl, found);
    json_decref(found);
    return rc;
  }
  snprintf(version, sizeof version, "%s", to ? to : json_text(found, "newest"));
  json_decref(found);

  AUTO_JSON json_t *reply = NULL;
  if (api_call(ctl, "GET", "/api/v1/nodes", NULL, &reply, &err) < 0)
    return ctl_fail(ctl, &err);

  const json_t *nodes = json_object_get(reply, "nodes");
  if (to)
    add_revision(nodes, version);
  if (!any_is_outdated(nodes, version))
    view_say(stderr, "Nothing to install: every node already has version %s. A rebuilt package needs a higher version number.", version);

  json_t *body = json_pack("{s:s}", "version", version);
  rc = api_call(ctl, "POST", "/api/v1/cluster/update", body, NULL, &err);
  json_decref(body);
  ctl_set_interrupt_note("the update continues: run `orcactl events --follow` to follow it");
  return rc < 0 ? ctl_fail(ctl, &err) : follow(ctl, version);
}
