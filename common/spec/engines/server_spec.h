/* Distinguishes servers from one-shot programs, and identifies the secrets that they use as passwords. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_ENGINES_SERVER_SPEC_H
#define ORCA_COMMON_SPEC_ENGINES_SERVER_SPEC_H

#include <stdbool.h>

#include "proto/model.pb-c.h"

/* Returns whether the service has a domain or port, or runs a database server. Its exit is then never a completion. */
bool spec_is_server(const Model__ServiceSpec *spec);
/* Returns whether the entrypoint or command has exactly this argument. */
bool spec_has_argument(const Model__ServiceSpec *spec, const char *argument);

/* Guesses from the names of the secret and of the variables that contain it or point to its file. */
bool spec_uses_as_password(const Model__ServiceSpec *spec, const char *secret);
/* pgBackRest's passphrase is not a login, and cannot be changed in the database. */
bool spec_uses_as_archive_passphrase(const Model__ServiceSpec *spec, const char *secret);

#endif
