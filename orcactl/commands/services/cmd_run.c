/* `orcactl run`: a one-off container from an image, or from a service (run_service.h). */
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orcactl/commands/services/run_service.h"
#include "orcactl/streams/job_follow.h"

static int add_variables(struct ctl *ctl, json_t *body) {
  json_t *env = json_object();
  json_object_set_new(body, "env", env);

  const char *one;
  for (size_t n = 0; (one = ctl_value_at(ctl, "env", n)); n++) {
    const char *equals = strchr(one, '=');
    if (!equals || equals == one)
      return ctl_usage(ctl, "--env %s: expected KEY=VALUE", one);

    AUTO_FREE char *name = xstrndup(one, (size_t)(equals - one));
    if (json_object_set_new(env, name, json_string(equals + 1)) < 0)
      return ctl_usage(ctl, "environment variables must be UTF-8");
  }
  return CTL_OK;
}

/* Adds what both kinds of containers have. first: the index of the command's first word among the arguments. */
static int add_command(struct ctl *ctl, int first, json_t *body) {
  static const char *const plain[] = {"name", "memory", "timeout", "user", "workdir"};
  for (size_t i = 0; i < sizeof plain / sizeof *plain; i++)
    if (ctl_value(ctl, plain[i]) && json_object_set_new(body, plain[i], json_string(ctl_value(ctl, plain[i]))) < 0)
      return ctl_usage(ctl, "--%s must be UTF-8", plain[i]);

  const char *cpu = ctl_value(ctl, "cpu"), *entrypoint = ctl_value(ctl, "entrypoint");
  char *end = NULL;
  if (cpu && (json_object_set_new(body, "cpu", json_real(strtod(cpu, &end))) < 0 || !*cpu || *end))
    return ctl_usage(ctl, "--cpu %s: expected a number of cores, such as 0.5", cpu);
  if (entrypoint && json_object_set_new(body, "entrypoint", json_pack("[s]", entrypoint)) < 0)
    return ctl_usage(ctl, "--entrypoint must be UTF-8");
  if (ctl->argc > first && json_object_set_new(body, "command", json_strings(ctl->argv + first, (size_t)(ctl->argc - first))) < 0)
    return ctl_usage(ctl, "the command's arguments must be UTF-8");

  return add_variables(ctl, body);
}

static int run_image(struct ctl *ctl, json_t *body) {
  static const char *const of_services[] = {"stdin", "tty", "revision", "node", "no-volumes", "no-init"};
  for (size_t i = 0; i < sizeof of_services / sizeof *of_services; i++)
    if (ctl_flag(ctl, of_services[i]))
      return ctl_usage(ctl, "--%s requires --service NAME instead of an image", of_services[i]);

  const char *project = ctl_value(ctl, "project");
  if (json_object_set_new(body, "image", json_string(ctl->argv[0])) < 0 ||
      (project && json_object_set_new(body, "project", json_string(project)) < 0))
    return ctl_usage(ctl, "the image and the project must be UTF-8");
  if (ctl_flag(ctl, "no-reschedule"))
    json_object_set_new(body, "reschedule", json_false());

  return ctl_flag(ctl, "detach") ? job_start(ctl, "/api/v1/tasks", body) : job_follow(ctl, "/api/v1/tasks", body, true);
}

int cmd_run(struct ctl *ctl) {
  bool of_service = ctl_flag(ctl, "service");
  if (!of_service && !ctl->argc)
    return ctl_usage(ctl, "`run` requires IMAGE or --service NAME");

  AUTO_JSON json_t *body = json_object();
  int rc = add_command(ctl, of_service ? 0 : 1, body);
  if (rc != CTL_OK)
    return rc;

  return of_service ? run_service(ctl, body) : run_image(ctl, body);
}
