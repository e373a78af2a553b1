#include "orcactl/core/resource_names.h"

#include <stdio.h>
#include <string.h>

#include "common/json.h"
#include "orcactl/core/api.h"
#include "orcactl/terminal/text.h"

const struct resource_source *resource_source(const struct ctl_command *c) {
  static const struct resource_source services = {"/api/v1/status", {"services", NULL}, "orcactl status"},
                                      both = {"/api/v1/status", {"services", "jobs", NULL}, "orcactl status"},
                                      jobs = {"/api/v1/jobs", {"jobs", NULL}, "orcactl job list"},
                                      secrets = {"/api/v1/secrets", {"secrets", NULL}, "orcactl secrets list"},
                                      certificates = {"/api/v1/certificates", {"certificates", NULL}, "orcactl cert list"},
                                      previews = {"/api/v1/environments", {"environments", NULL}, "orcactl preview list"},
                                      tokens = {"/api/v1/tokens", {"tokens", NULL}, "orcactl token list"},
                                      users = {"/api/v1/users", {"users", NULL}, "orcactl user list"};
  static const struct {
    const char *verb;
    const struct resource_source *source;
  } of[] = {{"ps", &both},    {"inspect", &both},      {"explain", &both},    {"logs", &both}, {"exec", &both},
            {"shell", &both}, {"preview", &previews},  {"secrets", &secrets}, {"job", &jobs},  {"token", &tokens},
            {"user", &users}, {"cert", &certificates}, {"context", NULL}};
  if (strncmp(c->args, "NAME", 4) != 0 && strncmp(c->args, "[NAME", 5) != 0)
    return NULL;
  size_t len = strcspn(c->name, " ");
  for (size_t i = 0; i < sizeof of / sizeof *of; i++)
    if (strncmp(of[i].verb, c->name, len) == 0 && !of[i].verb[len])
      return of[i].source;
  return &services;
}

void resource_names_each(const struct resource_source *source, const json_t *reply, void (*take)(void *arg, const char *project, const char *name),
                         void *arg) {
  for (size_t k = 0; source->lists[k]; k++)
    json_each(one, json_object_get(reply, source->lists[k])) {
      const char *name = json_string_value(one) ? json_string_value(one) : json_text(one, "name");
      if (*name)
        take(arg, json_text(one, "project"), name);
    }
}

/* ---- did you mean ---- */

struct asked {
  json_t *names; /* in the form of the request: NAME or PROJECT/NAME */
  bool with_project;
  const char *name;
  char project[64]; /* another project that has exactly this name */
};

static void consider_name(void *arg, const char *project, const char *name) {
  struct asked *asked = arg;
  char text[160];
  snprintf(text, sizeof text, asked->with_project ? "%s/%s" : "%s%s", asked->with_project ? project : "", name);
  json_array_append_new(asked->names, json_string(text));
  if (strcmp(text, asked->name) == 0 && !asked->with_project)
    snprintf(asked->project, sizeof asked->project, "%s", project);
}

static const char *name_at(const void *list, size_t i) {
  return json_string_value(json_array_get(list, i));
}

/* The argument at the end of the message: "service not found: shop/wbe". */
static const char *argument_of(const struct ctl *ctl, const char *message) {
  const char *colon = strrchr(message, ':');
  for (int i = 0; colon && i < ctl->argc; i++)
    if (strcmp(colon + 1 + (colon[1] == ' '), ctl->argv[i]) == 0)
      return ctl->argv[i];
  return NULL;
}

void resource_names_suggest(struct ctl *ctl, const struct err *err) {
  const struct resource_source *source = ctl->command ? resource_source(ctl->command) : NULL;
  const char *asked_for = source ? argument_of(ctl, err->msg) : NULL;
  struct err other;
  json_t *reply;
  if (!asked_for || api_call(ctl, "GET", source->path, NULL, &reply, &other) < 0)
    return;
  struct asked asked = {.names = json_array(), .with_project = strchr(asked_for, '/') != NULL, .name = asked_for};
  resource_names_each(source, reply, consider_name, &asked);
  const char *near = ctl_nearest(asked_for, name_at, asked.names);
  if (*asked.project)
    fprintf(stderr, "It exists in project %s: add -p %s. ", CLEAN(asked.project), CLEAN(asked.project));
  else if (near)
    fprintf(stderr, "Did you mean %s? ", CLEAN(near));
  fprintf(stderr, "Run `%s` to see the available names.\n", source->verb);
  json_decref(asked.names);
  json_decref(reply);
}
