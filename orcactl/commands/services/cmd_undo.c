/* orcactl undo: deploys deleted services again, as they were. */
#include <stdio.h>
#include <string.h>

#include "common/cleanup.h"
#include "common/json.h"
#include "orcactl/core/api.h"

static bool is_named(const struct ctl *ctl, const json_t *service) {
  char full[140];
  snprintf(full, sizeof full, "%s/%s", json_text(service, "project"), json_text(service, "name"));
  for (int i = 0; i < ctl->argc; i++)
    if (strcmp(ctl->argv[i], strchr(ctl->argv[i], '/') ? full : json_text(service, "name")) == 0)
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

/* Returns an argument that matches deleted services in several projects, or NULL. */
static const char *find_ambiguous_name(const struct ctl *ctl, const json_t *list) {
  for (int i = 0; i < ctl->argc; i++) {
    size_t matches = 0;
    json_each(service, list) {
      matches += strcmp(json_text(service, "name"), ctl->argv[i]) == 0;
    }

    if (matches > 1)
      return ctl->argv[i];
  }

  return NULL;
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
  int rc = api_call(ctl, "POST", "/api/v1/deploy", body, NULL, err);
  json_decref(body);
  return rc;
}

int cmd_undo(struct ctl *ctl) {
  struct err err;
  AUTO_JSON json_t *reply = NULL;
  if (api_call(ctl, "GET", "/api/v1/removed", NULL, &reply, &err) < 0)
    return ctl_fail(ctl, &err);

  AUTO_JSON json_t *deleted = filter_by_project(json_object_get(reply, "removed"), ctl_value(ctl, "project"));
  const char *ambiguous = find_ambiguous_name(ctl, deleted);
  if (ambiguous)
    return ctl_error(ctl, ERR_CONFLICT, "%s was deleted in several projects: specify PROJECT/%s", ambiguous, ambiguous);

  AUTO_JSON json_t *chosen = choose(ctl, deleted);
  if (!json_array_size(chosen))
    return ctl_error(ctl, ERR_NOT_FOUND, "no %s was deleted in the last seven days", ctl->argc ? "such service" : "service");

  if (deploy(ctl, chosen, &err) < 0)
    return ctl_fail(ctl, &err);

  ctl_print_done(ctl, "restored", json_incref(chosen));
  json_each(service, chosen) {
    ctl_say(ctl, "%s/%s: restored with its previous spec and volumes\n", json_text(service, "project"), json_text(service, "name"));
  }

  return CTL_OK;
}
