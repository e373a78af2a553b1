/* orcactl undo: deploys deleted services again, as they were. */
#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orcactl/core/api.h"
#include "orcactl/infra/project_directory.h"

static bool has_name(const json_t *service, const char *name) {
  char full[140];
  snprintf(full, sizeof full, "%s/%s", json_text(service, "project"), json_text(service, "name"));
  return strcmp(name, full) == 0 || strcmp(name, json_text(service, "name")) == 0;
}

static bool is_named(const struct ctl *ctl, const json_t *service) {
  for (int i = 0; i < ctl->argc; i++)
    if (has_name(service, ctl->argv[i]))
      return true;
  return false;
}

static json_t *filter_by_project(const json_t *list, const char *project) {
  json_t *matching = json_array();
  json_each(service, list) {
    if (!project || strcmp(json_text(service, "project"), project) == 0)
      json_array_append(matching, service);
  }

  return matching;
}

static size_t count_matches(const json_t *list, const char *name) {
  size_t matches = 0;
  json_each(service, list) {
    matches += has_name(service, name);
  }

  return matches;
}

/* The named ones; without names, all of the last removal. */
static json_t *choose(const struct ctl *ctl, const json_t *list) {
  json_t *chosen = json_array();
  const char *last = "";
  json_each(service, list) if (strcmp(json_text(service, "removed"), last) > 0) last = json_text(service, "removed");
  json_each(service, list) if (ctl->argc ? is_named(ctl, service) : strcmp(json_text(service, "removed"), last) == 0)
      json_array_append(chosen, service);
  return chosen;
}

static int deploy(struct ctl *ctl, const json_t *chosen, struct err *err) {
  json_t *specs = json_array();
  json_each(service, chosen) json_array_append(specs, json_object_get(service, "spec"));
  json_t *body = json_pack("{s:o}", "services", specs);
  int rc = api_call(ctl, "POST", "/api/v1/deploy?undelete=true", body, NULL, err);
  json_decref(body);
  return rc;
}

/* PROJECT/NAME selects its own project. The alias `undo` ignores the directory, because scripts rely on that. */
static int use_directory_project(struct ctl *ctl, struct err *err) {
  static char project[64]; /* the option points to it until the program exits */
  bool needs_project = !ctl->argc;
  for (int i = 0; i < ctl->argc; i++)
    needs_project |= !strchr(ctl->argv[i], '/');
  if (!needs_project || ctl->alias || ctl_value(ctl, "project"))
    return 0;

  int found = project_directory_find(ctl, PROJECT_INSIDE, project, err);
  if (found <= 0)
    return found;

  if (!ctl->argc)
    ctl_set_option(ctl, "project", project);
  for (int i = 0; i < ctl->argc; i++)
    if (!strchr(ctl->argv[i], '/'))
      ctl->argv[i] = xasprintf("%s/%s", project, ctl->argv[i]); /* never freed */
  return 0;
}

static int fail_nothing_to_restore(struct ctl *ctl) {
  const char *project = ctl_value(ctl, "project");
  return ctl_error(ctl, ERR_NOT_FOUND, "nothing to restore: found no deleted service%s%s%s%s (deleted services are kept for 7 days)",
                   ctl->argc ? " named " : "", ctl->argc ? ctl->argv[0] : "", project ? " in project " : "", project ? project : "");
}

int cmd_undo(struct ctl *ctl) {
  struct err err;
  if (use_directory_project(ctl, &err) < 0)
    return ctl_fail(ctl, &err);

  AUTO_JSON json_t *reply = NULL;
  if (api_call(ctl, "GET", "/api/v1/removed", NULL, &reply, &err) < 0)
    return ctl_fail(ctl, &err);

  AUTO_JSON json_t *deleted = filter_by_project(json_object_get(reply, "removed"), ctl_value(ctl, "project"));
  for (int i = 0; i < ctl->argc; i++)
    if (count_matches(deleted, ctl->argv[i]) > 1)
      return ctl_error(ctl, ERR_CONFLICT, "%s was deleted in several projects: specify PROJECT/%s", ctl->argv[i], ctl->argv[i]);

  AUTO_JSON json_t *chosen = choose(ctl, deleted);
  if (!json_array_size(chosen))
    return fail_nothing_to_restore(ctl);

  for (int i = 0; i < ctl->argc; i++)
    if (!count_matches(deleted, ctl->argv[i]))
      fprintf(stderr, "warning: skipping %s: no deleted service with this name can be restored\n", ctl->argv[i]);

  if (deploy(ctl, chosen, &err) < 0)
    return ctl_fail(ctl, &err);

  ctl_print_done(ctl, "restored", json_incref(chosen));
  json_each(service, chosen) {
    ctl_say(ctl, "%s/%s: restored with its previous spec and volumes\n", json_text(service, "project"), json_text(service, "name"));
  }

  return CTL_OK;
}
