/* Detects how a Node.js, Python or Go application is built and started, and generates its Dockerfile from templates/.
 *
 * The sources are untrusted. Text from them reaches the Dockerfile only as a validated version or name, or as a JSON string in CMD.
 * Threads: pure functions of the source. */
#ifndef ORCA_COMMON_APPLICATION_APPLICATION_H
#define ORCA_COMMON_APPLICATION_APPLICATION_H

#include <jansson.h>
#include <stdbool.h>

#include "common/err.h"
#include "common/file_source.h"
#include "common/procfile/procfile.h"

#define APPLICATION_PORT 8080u
#define APPLICATION_NIXPACKS_FILE "nixpacks.toml"
#define APPLICATION_COMMIT_ARG "ORCA_COMMIT"
#define APPLICATION_LABEL "orca.generated" /* the agent gives containers of such an image PORT and an init process */

struct application_settings {
  unsigned port;         /* of the service; 0: it has none */
  bool has_command;      /* the service sets its own, so the image needs no default */
  const json_t *args;    /* the names of build arguments, as an array; may be NULL */
  const json_t *secrets; /* likewise, of build secrets */
};

struct application {
  char *summary; /* "Python 3.12 with uv" */
  char *dockerfile;
  char *command;    /* the default shell command; NULL for a static site, or if the service must set one */
  unsigned port;    /* that the command names literally; 0: none */
  json_t *warnings; /* strings */
  bool uses_postgres, uses_redis;
};

/* Returns whether the sources are in a supported language. Reads no file's contents. Unless `forced`, sources that also have the manifest of
 * another language do not count: a Rails application has a package.json too. */
bool application_is_supported(const struct file_source *source, bool forced);

/* Free *ret after an error, too. */
int application_generate(const struct file_source *source, const struct application_settings *settings, struct application *ret, struct err *err);
void application_free(struct application *application);

/* Reads the sources' Procfile. *ret is empty if there is none. */
int application_read_procfile(const struct file_source *source, struct procfile *ret, struct err *err);
/* Returns the port that a command's `--port 8000` or `0.0.0.0:8000` names, or 0. */
unsigned application_command_port(const char *command);

#endif
