#include "orcactl/core/service_names.h"

#include <string.h>

#include "common/alloc.h"
#include "common/json.h"
#include "orcactl/core/resource_names.h"

/* The number of arguments that are names of services or jobs. */
static int count_names(const struct ctl *ctl) {
  const struct resource_source *source = resource_source(ctl->command);
  if (!source || (strcmp(source->lists[0], "services") != 0 && strcmp(source->lists[0], "jobs") != 0))
    return 0;
  bool all = strstr(ctl->command->args, "NAME...") != NULL;
  return all || ctl->argc < 1 ? ctl->argc : 1;
}

static bool takes_instance(const struct ctl_command *c) {
  for (size_t i = 0; i < CTL_OPTIONS_MAX && c->options[i].name; i++)
    if (strcmp(c->options[i].name, "instance") == 0)
      return true;
  return false;
}

/* Cuts the instance's number off "shop/web.1" and returns it; NULL: none. Names contain no dots. */
static const char *cut_instance(char *name) {
  char *dot = strrchr(name, '.');
  if (!dot || dot == name || !dot[1] || strspn(dot + 1, "0123456789") != strlen(dot + 1))
    return NULL;
  *dot = 0;
  return dot + 1;
}

static int read_instance(struct ctl *ctl, char *name, int names) {
  const char *number = cut_instance(name), *given = ctl_value(ctl, "instance");
  if (!number)
    return CTL_OK;
  if (!takes_instance(ctl->command))
    return ctl_usage(ctl, "%s.%s is an instance, but `%s` applies to the whole service: specify %s", name, number, ctl->command->name, name);
  if (given && strcmp(given, number) != 0)
    return ctl_usage(ctl, "--instance %s conflicts with %s.%s: specify only one", given, name, number);
  if (names > 1)
    return ctl_usage(ctl, "%s.%s: an instance cannot be combined with other names", name, number);
  ctl_set_option(ctl, "instance", number);
  return CTL_OK;
}

int service_names_read(struct ctl *ctl) {
  const char *project = ctl_value(ctl, "project");
  int names = count_names(ctl), rc = CTL_OK;
  if (!ctl->argc && ctl_value(ctl, "instance"))
    return ctl_usage(ctl, "--instance requires a service name");
  for (int i = 0; i < names && rc == CTL_OK; i++) {
    rc = read_instance(ctl, ctl->argv[i], names);
    if (rc == CTL_OK && project && !strchr(ctl->argv[i], '/'))
      ctl->argv[i] = xasprintf("%s/%s", project, ctl->argv[i]); /* never freed */
  }
  return rc;
}

int service_names_keep_instance(const struct ctl *ctl, json_t *instances, struct err *err) {
  const char *number = ctl_value(ctl, "instance");
  for (size_t i = json_array_size(instances); number && i-- > 0;) {
    const char *dot = strrchr(json_text(json_array_get(instances, i), "id"), '.');
    if (!dot || strcmp(dot + 1, number) != 0)
      json_array_remove(instances, i);
  }
  return !number || json_array_size(instances)
             ? 0
             : err_set(err, ERR_NOT_FOUND, "%s has no instance %s: run `orcactl ps %s` to list its instances", ctl->argv[0], number, ctl->argv[0]);
}
