#include "common/spec/application/procfile_services.h"

#include <string.h>

#include "common/alloc.h"
#include "common/application/application.h"
#include "common/cleanup.h"
#include "common/context/builder.h"
#include "common/procfile/procfile.h"
#include "common/spec/application/app_files.h"
#include "common/spec/formats/spec_literal.h"

#define WEB "web"
#define RELEASE "release"

/* Returns `table`, with the command. Nixpacks images have a login shell as their entrypoint, and find their programs only in it.
 * Nixpacks also builds static sites where it is installed. */
static json_t *with_command(json_t *table, const struct app_files *app, const struct procfile_process *process) {
  AUTO_FREE char *script = procfile_script(process->command);
  AUTO_FREE char *literal = spec_literal(script); /* ${NAME} belongs to the shell */

  if (builder_is(app->builder, BUILDER_NIXPACKS))
    json_object_set_new(table, "entrypoint", json_pack("[s, s, s]", "/bin/bash", "-l", "-c"));
  else if (builder_is(app->builder, "static"))
    json_object_set_new(table, "entrypoint", json_pack("[s, s]", "/bin/sh", "-c"));

  json_t *command = allocated(json_object_get(table, "entrypoint") ? json_array() : json_pack("[s, s]", "/bin/sh", "-c"));
  json_array_append_new(command, json_string(literal));
  json_object_set_new(table, "command", command);
  return table;
}

/* Returns NULL if there is no process other than `release`. */
static const struct procfile_process *find_parent(const struct procfile *procfile) {
  const struct procfile_process *parent = procfile_find(procfile, WEB);
  for (size_t i = 0; !parent && i < procfile->count; i++)
    if (strcmp(procfile->processes[i].name, RELEASE) != 0)
      parent = &procfile->processes[i];
  return parent;
}

/* web: may be NULL. */
static uint32_t port_of(const struct app_files *app, const struct procfile_process *web) {
  uint32_t in_command = web ? application_command_port(web->command) : 0;
  if (app->port)
    return app->port;
  if (in_command)
    return in_command;
  return app->exposed_port ? app->exposed_port : APPLICATION_PORT;
}

/* The commands depend on the builder, so the build must not choose another. */
static json_t *build_of(const struct app_files *app) {
  bool pins_builder = builder_is(app->builder, BUILDER_GENERATED) || builder_is(app->builder, BUILDER_NIXPACKS);
  return json_pack("{s:s, s:s*}", "context", ".", "builder", pins_builder ? app->builder : NULL);
}

static json_t *parent_service(const struct app_files *app, const struct procfile *procfile, const struct procfile_process *process) {
  const char *name = process ? process->name : WEB;
  bool is_web = strcmp(name, WEB) == 0, is_generated = builder_is(app->builder, BUILDER_GENERATED);
  json_t *service = allocated(json_pack("{s:s, s:s, s:o}", "name", name, "project", app->project, "build", build_of(app)));
  AUTO_JSON json_t *env = allocated(app->variables ? json_deep_copy(app->variables) : json_object());

  if (is_web)
    json_object_set_new(service, "port", json_integer(port_of(app, process)));
  if (is_web && !is_generated) /* else the agent sets it */
    json_object_set_new(env, "PORT", json_sprintf("%u", port_of(app, process)));
  if (json_object_size(env))
    json_object_set(service, "env", env);

  /* A generated image runs `web` by default, after the framework's startup steps. */
  bool is_default_command = is_web && is_generated && strcmp(app->file, APP_FILES_PROCFILE) == 0;
  if (process && !is_default_command)
    with_command(service, app, process);

  const struct procfile_process *release = procfile_find(procfile, RELEASE);
  if (release)
    json_object_set_new(service, "release", with_command(allocated(json_object()), app, release));
  return service;
}

static void set_places(const char *file, const struct procfile *procfile, struct spec_set *set) {
  for (size_t i = 0; i < set->place_count; i++) {
    const struct procfile_process *process = procfile_find(procfile, set->services[i]->name);
    free(set->places[i].file);
    set->places[i].file = xstrdup(file);
    set->places[i].line = process ? process->line : 0;
  }
}

void procfile_services_read(const struct app_files *app, const char *text, size_t len, struct spec_set *set, struct spec_faults *faults) {
  AUTO(procfile_free) struct procfile procfile = {0};
  struct err err;
  if (procfile_parse(text, len, &procfile, &err) < 0) {
    spec_fault_add(faults, "", 0, 0, "", "%s", err.msg); /* which has the file and line */
    return;
  }

  if (!procfile.count && strcmp(app->file, APP_FILES_NO_FILE) != 0) {
    spec_fault_add(faults, app->file, 0, 0, "", "declares no process: add `web: COMMAND`, or run `orcactl repo connect --file none`");
    return;
  }

  const struct procfile_process *parent = find_parent(&procfile);
  json_t *services = allocated(json_pack("[o]", parent_service(app, &procfile, parent)));
  for (size_t i = 0; parent && i < procfile.count; i++) {
    const struct procfile_process *process = &procfile.processes[i];
    if (process == parent || strcmp(process->name, RELEASE) == 0)
      continue;

    json_t *follower = allocated(json_pack("{s:s, s:s, s:s}", "name", process->name, "project", app->project, "inherit", parent->name));
    json_array_append_new(services, with_command(follower, app, process));
  }

  AUTO_JSON json_t *body = allocated(json_pack("{s:o}", "services", services));
  if (spec_set_from_json(body, set, faults) < 0)
    return;

  set_places(app->file, &procfile, set);
  if (procfile.count && !parent)
    set->notes =
        allocated(json_pack("[{s:s, s:s, s:s, s:s}]", "file", app->file, "key", RELEASE, "meaning",
                            "is the only process, so web runs the image's default command", "advice", "to set a command, add `web: COMMAND`"));
}
