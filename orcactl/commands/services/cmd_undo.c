/* orcactl undo: deploys deleted services again, as they were. */
#include <stdio.h>
#include <string.h>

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
  json_t *reply;
  if (api_call(ctl, "GET", "/api/v1/removed", NULL, &reply, &err) < 0)
    return ctl_fail(ctl, &err);
  json_t *chosen = choose(ctl, json_object_get(reply, "removed"));
  int rc = json_array_size(chosen)
               ? deploy(ctl, chosen, &err)
               : err_set(&err, ERR_NOT_FOUND,
                         ctl->argc ? "no such service was deleted in the last seven days" : "no service was deleted in the last seven days");
  if (rc == 0) {
    ctl_print_done(ctl, "restored", json_incref(chosen));
    json_each(service, chosen) if (ctl->output != CTL_JSON)
        printf("%s/%s: restored with its previous spec and volumes\n", json_text(service, "project"), json_text(service, "name"));
  }
  json_decref(chosen);
  json_decref(reply);
  return rc == 0 ? CTL_OK : ctl_fail(ctl, &err);
}
