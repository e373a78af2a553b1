#include "orcactl/commands/services/launch_file.h"

#include <string.h>

#include "common/cleanup.h"
#include "common/context/builder.h"
#include "common/spec/formats/spec_literal.h"

static bool is_worker(const struct procfile_process *process) {
  return strcmp(process->name, "web") != 0 && strcmp(process->name, "release") != 0;
}

const struct procfile_process *launch_file_main_worker(const struct procfile *procfile) {
  for (size_t i = 0; i < procfile->count && !procfile_find(procfile, "web"); i++)
    if (is_worker(&procfile->processes[i]))
      return &procfile->processes[i];
  return NULL;
}

/* `${` is escaped, so that the shell's variables never become references to secrets or to the user's environment. */
static void write_string(const char *text, struct buf *to) {
  AUTO_FREE char *literal = spec_literal(text);

  buf_add_byte(to, '"');
  for (const char *c = literal; *c; c++) {
    if (*c == '"' || *c == '\\')
      buf_add_byte(to, '\\');
    buf_add_byte(to, (uint8_t)*c);
  }
  buf_add_byte(to, '"');
}

static void write_key(const char *key, const char *value, struct buf *to) {
  buf_printf(to, "%s = ", key);
  write_string(value, to);
  buf_add_byte(to, '\n');
}

/* Images of nixpacks find their programs only in a login shell, which is also their entrypoint. */
static void write_command(const struct launch_file *file, const struct procfile_process *process, struct buf *to) {
  AUTO_FREE char *script = procfile_script(process->command);
  if (file->builder == LAUNCH_NIXPACKS)
    buf_add_str(to, "entrypoint = [\"/bin/bash\", \"-l\", \"-c\"]\ncommand = [");
  else
    buf_add_str(to, "command = [\"/bin/sh\", \"-c\", ");

  write_string(script, to);
  buf_add_str(to, "]\n");
}

static void write_head(const struct launch_file *file, const char *name, struct buf *to) {
  buf_add_str(to, "\n[[service]]\n");
  write_key("name", name, to);
  write_key("project", file->project, to);
}

static void write_web_keys(const struct launch_file *file, struct buf *to) {
  const struct procfile_process *web = procfile_find(file->procfile, "web");
  buf_printf(to, "port = %u\n", file->port);
  write_key("domain", file->domain, to);

  /* The other builders read the Procfile on every build. */
  if (web && file->builder == LAUNCH_DOCKERFILE)
    write_command(file, web, to);
}

/* A service that nixpacks has built before would keep that builder, and these commands are written for a generated image. */
static bool has_commands(const struct procfile *procfile) {
  return procfile->count > (procfile_find(procfile, "web") ? 1u : 0u);
}

void launch_file_write(const struct launch_file *file, struct buf *to) {
  const struct procfile_process *worker = launch_file_main_worker(file->procfile), *release = procfile_find(file->procfile, "release");
  const char *main_name = worker ? worker->name : "web";
  buf_add_str(to, "# Run `orcactl launch` to deploy this file.\n");

  write_head(file, main_name, to);
  if (worker)
    write_command(file, worker, to);
  else
    write_web_keys(file, to);

  buf_add_str(to, "\n[service.build]\ncontext = \".\"\n");
  if (file->pins_builder || (file->builder == LAUNCH_GENERATED && has_commands(file->procfile)))
    write_key("builder", BUILDER_GENERATED, to);
  if (!worker && file->builder != LAUNCH_GENERATED)
    buf_printf(to, "\n[service.env]\nPORT = \"%u\"\n", file->port);
  if (release) {
    buf_add_str(to, "\n[service.release]\n");
    write_command(file, release, to);
  }

  for (size_t i = 0; i < file->procfile->count; i++) {
    const struct procfile_process *process = &file->procfile->processes[i];
    if (!is_worker(process) || process == worker)
      continue;

    write_head(file, process->name, to);
    write_key("inherit", main_name, to);
    write_command(file, process, to);
  }
}
