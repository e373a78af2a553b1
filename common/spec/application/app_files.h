/* Reads the services of an application from its own directory, which has a service.toml, a Procfile or a Compose file.
 *
 * The directory is untrusted. Only `source` is read, the process's environment is ignored, and the result has no cluster settings and only one
 * project. A [service.build] without `repo` in the result is built from this directory. Threads: none, because ${env.X} uses a static variable. */
#ifndef ORCA_COMMON_SPEC_APPLICATION_APP_FILES_H
#define ORCA_COMMON_SPEC_APPLICATION_APP_FILES_H

#include "common/file_source.h"
#include "common/spec/spec.h"

#define APP_FILES_PROCFILE "Procfile"
#define APP_FILES_NO_FILE "none"                /* gives only `web` */
#define APP_FILES_OPTIONAL_PROCFILE "Procfile?" /* the stored choice of a first deploy without any file: none, until a Procfile is added */
#define APP_FILES_LAUNCH_SUFFIX " (launch)"     /* ends the Orca-Source header of `orcactl launch` */
#define APP_FILES_SERVICES_MAX 100u

enum app_files_format { APP_FILES_FORMAT_NONE, APP_FILES_FORMAT_TOML, APP_FILES_FORMAT_PROCFILE, APP_FILES_FORMAT_COMPOSE };

/* Everything is borrowed. An empty string or 0 means that the setting is absent. */
struct app_files {
  const struct file_source *source;
  const char *file;
  const char *project;
  const json_t *variables; /* {NAME: VALUE}: the environment of a Procfile's processes, or values for ${env.NAME} and Compose's ${NAME} */
  const char *service;     /* that gets `domain` and `port`. Default: web, else the first one with a port */
  const char *domain;
  uint32_t port;
  uint32_t exposed_port; /* of the Dockerfile: the default for a Procfile's `web` */
  const char *builder;   /* of a Procfile's image: "dockerfile", "generated", "nixpacks" or "static" */
};

enum app_files_format app_files_format(const char *file); /* by its name */
const char *app_files_format_text(enum app_files_format format);

/* Returns the names of the default files that the directory has, the preferred one first. The caller decrefs the array. */
json_t *app_files_find(const struct file_source *source);

/* Returns the service that gets the domain and port, or NULL. service: as in struct app_files. */
Model__ServiceSpec *app_files_public_service(const struct spec_set *set, const char *service);

/* Returns -1 and adds faults with their file and line. Free *ret also after a failure. */
int app_files_read(const struct app_files *app, struct spec_set *ret, struct spec_faults *faults);

#endif
