#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/cleanup.h"
#include "common/json.h"
#include "common/packages/version_order.h"
#include "orcactl/commands/cluster/reboot_error.h"
#include "orcactl/core/api.h"
#include "orcactl/views/view.h"

#define VERSION_MAX 80
#define NODES_MAX 64 /* more than a cluster has */

static void row(struct table *t, const json_t *node) {
  table_cell(t, TABLE_PLAIN, json_text(node, "name"));
  table_cell(t, TABLE_PLAIN, *json_text(node, "packages") ? json_text(node, "packages") : "not installed from packages");
}

/* Returns the first node that an update to this version would downgrade, or NULL. */
static const json_t *find_newer(const json_t *nodes, const char *version) {
  json_each(node, nodes) {
    if (*json_text(node, "packages") && version_compare(json_text(node, "packages"), version) > 0)
      return node;
  }
  return NULL;
}

/* Returns the first node that does not have this version, or NULL. */
static const json_t *find_different(const json_t *nodes, const char *version) {
  json_each(node, nodes) {
    if (version_needs_update(json_text(node, "packages"), version, true))
      return node;
  }
  return NULL;
}

static void explain_older_channel(FILE *to, const json_t *found, const json_t *newer) {
  const char *version = json_text(found, "newest");
  view_say(to, "Channel %s offers only version %s, which is older than %s on %s.", json_text(found, "channel"), version, json_text(newer, "packages"),
           json_text(newer, "name"));
  view_say(to, "To downgrade, run `orcactl update --to %s`.", version);
}

static void show_newest(const json_t *found, const json_t *nodes) {
  const char *version = json_text(found, "newest");
  const json_t *newer = find_newer(nodes, version);
  if (newer) {
    explain_older_channel(stdout, found, newer);
    return;
  }

  bool available = json_flag(found, "newer");
  json_each(node, nodes) available |= *json_text(node, "packages") && version_needs_update(json_text(node, "packages"), version, false);
  view_say(stdout, "%s %s (channel %s)", available ? "A newer version is available:" : "The latest version is", version, json_text(found, "channel"));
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
    show_newest(found, json_object_get(reply, "nodes"));
    if (*json_text(found, "remark"))
      view_say(stdout, "%s", json_text(found, "remark"));
  }
  json_decref(reply);
  return CTL_OK;
}

struct progress {
  const char *version;
  const json_t *before;     /* the nodes before the update */
  char last[NODES_MAX][16]; /* the state that was printed of each node */
  char last_wait[400];      /* the reason for a delay that was printed last */
  size_t waiting, failed;
};

/* A node that already had the version can still have the record of an earlier update to it. */
static bool takes_part(const struct progress *p, const json_t *node) {
  json_each(old, p->before) {
    if (strcmp(json_text(old, "name"), json_text(node, "name")) == 0 && strcmp(json_text(old, "packages"), p->version) == 0)
      return false;
  }
  return strcmp(json_text(json_object_get(node, "reboot"), "version"), p->version) == 0;
}

static bool was_skipped(const json_t *node) {
  return reboot_was_skipped(json_text(json_object_get(node, "reboot"), "error"));
}

static void show_failure(const json_t *node) {
  view_say(stderr, "orcactl: %s: %s", json_text(node, "name"), json_text(json_object_get(node, "reboot"), "error"));
}

static void show_state(const struct ctl *ctl, const json_t *node, const char *state) {
  if (strcmp(state, "failed") == 0 && !was_skipped(node))
    show_failure(node);
  else if (strcmp(state, "installing") == 0 && ctl->output != CTL_JSON)
    view_say(stdout, "%s: installing", json_text(node, "name"));
  else if (strcmp(state, "done") == 0 && ctl->output != CTL_JSON)
    view_say(stdout, "%s: running the new version", json_text(node, "name"));
  fflush(stdout);
}

static void show_wait(const struct ctl *ctl, const json_t *node, struct progress *p) {
  const char *reason = json_text(json_object_get(node, "reboot"), "waits_for");
  if (!*reason || ctl->output == CTL_JSON || strncmp(reason, p->last_wait, sizeof p->last_wait - 1) == 0)
    return;

  view_say(stdout, "%s: %s", json_text(node, "name"), reason);
  fflush(stdout);
  snprintf(p->last_wait, sizeof p->last_wait, "%s", reason);
}

static void show_progress(const struct ctl *ctl, const json_t *nodes, struct progress *p) {
  const json_t *node;
  size_t i;
  p->waiting = p->failed = 0;
  json_array_foreach(nodes, i, node) {
    if (i >= NODES_MAX || !takes_part(p, node))
      continue;

    const char *state = json_text(json_object_get(node, "reboot"), "state");
    bool failed = strcmp(state, "failed") == 0;
    p->failed += failed;
    p->waiting += !failed && strcmp(state, "done") != 0;
    if (strcmp(p->last[i], state) != 0)
      show_state(ctl, node, state);
    snprintf(p->last[i], sizeof p->last[i], "%s", state);
    show_wait(ctl, node, p);
  }
  if (p->waiting)
    return;

  /* Skipped nodes follow the failure that caused them to be skipped. */
  json_array_foreach(nodes, i, node) {
    if (takes_part(p, node) && was_skipped(node))
      show_failure(node);
  }
}

/* The API is away for a moment whenever a master is restarted. */
static int follow(struct ctl *ctl, const json_t *before, const char *version) {
  struct progress p = {.version = version, .before = before, .waiting = 1};
  AUTO_JSON json_t *latest = NULL;
  while (p.waiting) {
    json_t *reply;
    struct err err;
    if (api_call(ctl, "GET", "/api/v1/nodes", NULL, &reply, &err) == 0) {
      json_decref(latest);
      latest = reply;
      show_progress(ctl, json_object_get(latest, "nodes"), &p);
    }
    if (p.waiting)
      nanosleep(&(struct timespec){.tv_nsec = 500000000}, NULL);
  }
  if (p.failed)
    return CTL_FAILED;

  const json_t *different = find_different(json_object_get(latest, "nodes"), version); /* such as a node that has joined meanwhile */
  if (different)
    return ctl_error(ctl, ERR_CONFLICT, "%s is not running version %s: run `orcactl update --to %s`", json_text(different, "name"), version, version);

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

static const char *highest_version(const json_t *nodes) {
  const char *highest = "";
  json_each(node, nodes) {
    if (version_compare(json_text(node, "packages"), highest) > 0)
      highest = json_text(node, "packages");
  }
  return highest;
}

static bool all_have_packages(const json_t *nodes) {
  json_each(node, nodes) {
    if (!*json_text(node, "packages"))
      return false;
  }
  return true;
}

static int request_update(struct ctl *ctl, const json_t *nodes, const char *version) {
  AUTO_JSON json_t *body = json_pack("{s:s}", "version", version);
  struct err err;
  int rc = api_call(ctl, "POST", "/api/v1/cluster/update", body, NULL, &err);
  ctl_set_interrupt_note("the update continues: run `orcactl events --follow` to follow it");
  return rc < 0 ? ctl_fail(ctl, &err) : follow(ctl, nodes, version);
}

/* The API installs a version on all nodes, so the update cannot proceed even if some nodes are older than the channel. */
static int decline_downgrade(struct ctl *ctl, const json_t *found, const json_t *nodes) {
  const char *highest = highest_version(nodes);
  if (!all_have_packages(nodes))
    return ctl_error(ctl, ERR_CONFLICT, "a node was not installed from packages: find it with `orcactl update --check`, and update it manually");

  explain_older_channel(stderr, found, find_newer(nodes, json_text(found, "newest")));
  if (find_different(nodes, highest))
    return ctl_error(ctl, ERR_CONFLICT, "the nodes have different versions, and none was updated: select one version for all with --to");

  ctl_say(ctl, "Nothing was installed.\n");
  ctl_print_done(ctl, "updated", json_string(highest));
  return CTL_OK;
}

int cmd_update(struct ctl *ctl) {
  const char *to = ctl_value(ctl, "to");
  AUTO_JSON json_t *found = NULL;
  struct err err;
  if (!to && api_call(ctl, "GET", "/api/v1/cluster/update", NULL, &found, &err) < 0)
    return ctl_fail(ctl, &err);
  if (ctl_flag(ctl, "check"))
    return to ? ctl_usage(ctl, "--check and --to cannot be combined") : show(ctl, found);

  AUTO_JSON json_t *reply = NULL;
  if (api_call(ctl, "GET", "/api/v1/nodes", NULL, &reply, &err) < 0)
    return ctl_fail(ctl, &err);

  const json_t *nodes = json_object_get(reply, "nodes");
  char version[VERSION_MAX];
  snprintf(version, sizeof version, "%s", to ? to : json_text(found, "newest"));
  if (to)
    add_revision(nodes, version);
  else if (find_newer(nodes, version))
    return decline_downgrade(ctl, found, nodes);

  if (!find_different(nodes, version))
    view_say(stderr, "Nothing to install: every node already has version %s.%s", version,
             to ? " A rebuilt package needs a higher version number." : "");
  return request_update(ctl, nodes, version);
}
