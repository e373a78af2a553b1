/* The infra repository: git status, git key, drift, deploy --confirm. */
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/spec.h"
#include "orcactl/core/api.h"
#include "orcactl/infra/drift.h"
#include "orcactl/infra/seeds.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/plan_view.h"
#include "orcactl/views/view.h"

#define LOOK_EVERY_NS 300000000
#define WAIT_SECS 900 /* a rollout's own timeouts end it before */

static void print_result(const json_t *state) {
  const char *result = json_text(state, "result");
  const json_t *rolled_back = json_object_get(state, "rolled_back");
  if (strcmp(result, "deployed") != 0 || !json_array_size(rolled_back)) {
    view_line("Result", *result ? result : "not deployed yet");
    if (strcmp(result, "deploying") == 0)
      view_line("Note", "later commits wait until this deploy has ended; `orcactl status` shows its rollouts");
    return;
  }

  view_line("Result", "rolled back");
  json_each(id, rolled_back) {
    AUTO_FREE char *cause =
        xasprintf("%s runs an earlier revision or stays stopped until a push changes it, or you run `orcactl git deploy`", json_as_text(id));
    view_line("Cause", cause);
  }
}

static int print_state(struct ctl *ctl, const json_t *state) {
  const char *result = json_text(state, "result");
  bool bad = strcmp(result, "failed") == 0 || strcmp(result, "held") == 0 || *json_text(state, "fetch_error");
  if (ctl->output == CTL_JSON) {
    ctl_print_json(ctl, state);
    return bad ? CTL_FAILED : CTL_OK;
  }
  if (!*json_text(state, "repo")) {
    puts("No infra repository is configured. Set [git] repo in cluster.toml.");
    return CTL_OK;
  }
  view_line("Repository", json_text(state, "repo"));
  view_line("Branch", json_text(state, "branch"));
  view_line("Commit", json_text(state, "commit"));
  view_line("Subject", json_text(state, "subject"));
  print_result(state);
  view_line("Cause", json_text(state, "message"));
  view_line("Time", WHEN(json_text(state, "time")));
  view_line("New commits", json_text(state, "delay"));
  view_line("Fetch error", json_text(state, "fetch_error"));
  return bad ? CTL_FAILED : CTL_OK;
}

int cmd_git_status(struct ctl *ctl) {
  struct err err;
  json_t *state;
  if (api_call(ctl, "GET", "/api/v1/git", NULL, &state, &err) < 0)
    return ctl_fail(ctl, &err);
  print_state(ctl, state);
  json_decref(state);
  return CTL_OK;
}

/* Starts a deploy of the branch and waits for its end. */
static int deploy_branch(struct ctl *ctl, const char *path) {
  struct err err;
  json_t *state;
  time_t until = time(NULL) + WAIT_SECS;
  if (api_call(ctl, "POST", path, NULL, &state, &err) < 0)
    return ctl_fail(ctl, &err);
  while (json_flag(state, "busy") && time(NULL) < until) {
    nanosleep(&(struct timespec){.tv_nsec = LOOK_EVERY_NS}, NULL);
    json_decref(state);
    if (api_call(ctl, "GET", "/api/v1/git", NULL, &state, &err) < 0)
      return ctl_fail(ctl, &err);
  }
  int rc = print_state(ctl, state);
  json_decref(state);
  return rc;
}

int cmd_git_deploy(struct ctl *ctl) {
  return deploy_branch(ctl, "/api/v1/git/deploy");
}

int cmd_deploy_confirm(struct ctl *ctl) {
  return deploy_branch(ctl, "/api/v1/git/deploy?confirm=true");
}

static void print_key(struct ctl *ctl, const json_t *reply) {
  if (ctl_value(ctl, "project"))
    fprintf(stderr, "The project's builds now use this key. Add it to their repositories as a deploy key; read access is enough:\n");
  else
    fprintf(stderr, "Add this key to the repository as a deploy key; read access is enough. Projects with their own key do not use it:\n");
  ctl_say(ctl, "%s\n", CLEAN(json_text(reply, "public_key")));
}

int cmd_git_key(struct ctl *ctl) {
  char path[256];
  const char *project = ctl_value(ctl, "project");
  if (project && !spec_name_valid(project))
    return ctl_usage(ctl, "--project: invalid project name");
  snprintf(path, sizeof path, "/api/v1/git/key?new=%s&forget_host=%s%s%s", ctl_flag(ctl, "new") ? "true" : "false",
           ctl_flag(ctl, "forget-host") ? "true" : "false", project ? "&project=" : "", project ? project : "");
  return api_show(ctl, "POST", path, NULL, print_key);
}

static void print_by_hand(const json_t *list) {
  json_each(one, list) {
    struct buf line = BUF_INIT((size_t)1 << 16);
    buf_printf(&line, "! %s", CLEAN(json_text(one, "service")));
    view_after(&line, "  changed manually: ", json_text(one, "change"));
    view_put(&line);
  }
}

static void print_secrets(const json_t *files) {
  json_each(file, files) {
    const char *project = json_text(file, "project");
    if (*json_text(file, "error"))
      printf("! services/%s/" SPEC_ENCRYPTED_SECRETS "  not compared: %s\n", CLEAN(project), CLEAN(json_text(file, "error")));

    json_each(name, json_object_get(file, "changed")) {
      printf("~ secret %s/%s  " SPEC_ENCRYPTED_SECRETS " has a different value\n", CLEAN(project), CLEAN(json_as_text(name)));
    }
  }
}

static void print_drift(struct ctl *ctl, const json_t *reply) {
  const json_t *changes = json_object_get(reply, "changes"), *by_hand = json_object_get(reply, "by_hand");
  bool cluster = json_flag(reply, "cluster_changed");
  plan_print_changes(ctl, changes);
  if (cluster)
    puts("~ cluster.toml");
  print_secrets(json_object_get(reply, "secrets"));
  print_by_hand(by_hand);

  const json_t *volumes = json_object_get(reply, "volumes");
  json_each(one, volumes) printf("%s  %s: %s\n", CLEAN(json_text(one, "service")), CLEAN(json_text(one, "field")), CLEAN(json_text(one, "cause")));

  bool differs = json_array_size(changes) || cluster || json_array_size(json_object_get(reply, "secrets"));
  if (!differs && !json_array_size(by_hand) && !json_array_size(volumes))
    printf("The cluster matches commit %.10s\n", json_text(reply, "commit"));
  else if (differs)
    puts("Run `orcactl git deploy` to sync the cluster with the repository");
}

int cmd_drift(struct ctl *ctl) {
  if (ctl_flag(ctl, "file") || ctl_flag(ctl, "project") || ctl_flag(ctl, "env") || ctl_flag(ctl, "env-file") || ctl_flag(ctl, "profile"))
    return drift_show(ctl);

  struct err err;
  AUTO_JSON json_t *git = NULL;
  if (api_call(ctl, "GET", "/api/v1/git", NULL, &git, &err) < 0 && err.code != ERR_DENIED) /* project tokens compare local files */
    return ctl_fail(ctl, &err);
  if (!*json_text(git, "repo"))
    return drift_show(ctl);

  AUTO_JSON json_t *reply = NULL;
  if (api_call(ctl, "GET", "/api/v1/drift", NULL, &reply, &err) < 0)
    return ctl_fail(ctl, &err);
  json_object_set_new(reply, "volumes", allocated(json_array()));
  if (seeds_reported_drift(ctl, json_object_get(reply, "volumes"), &err) < 0)
    return ctl_fail(ctl, &err);

  if (ctl->output == CTL_JSON)
    ctl_print_json(ctl, reply);
  else
    print_drift(ctl, reply);
  return CTL_OK;
}
