/* Turns a Procfile into services.
 *
 * `web` is built and gets the port, the variables and `release` as its release command. Every other process inherits from it. Without `web`, the
 * first process takes its place and has no port. Without any process, `web` runs the image's own command. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_APPLICATION_PROCFILE_SERVICES_H
#define ORCA_COMMON_SPEC_APPLICATION_PROCFILE_SERVICES_H

#include <stddef.h>

struct app_files;
struct spec_faults;
struct spec_set;

/* Fills the empty set, or adds faults. */
void procfile_services_read(const struct app_files *app, const char *text, size_t len, struct spec_set *set, struct spec_faults *faults);

#endif
