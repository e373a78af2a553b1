/* Builds the URL with which other services connect to a database, from its spec and its engine's `url` properties. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_ENGINES_CONNECTION_H
#define ORCA_COMMON_SPEC_ENGINES_CONNECTION_H

#include "common/err.h"
#include "common/spec/engines/engine.h"

struct connection {
  char variable[ENGINE_WORD_MAX]; /* the usual one, such as DATABASE_URL */
  char *url;                      /* owned; a value for [service.env]. Secret references are kept, and all other text is percent-encoded */
};

/* Fails with ERR_UNPROCESSABLE if the service is not a database, or if its spec does not contain its credentials. */
int connection_of_service(const Model__ServiceSpec *spec, struct connection *ret, struct err *err);
void connection_fini(struct connection *connection);

/* Returns whether a secret's value keeps its meaning in a URL without percent-encoding. */
bool connection_value_is_url_safe(const void *value, size_t len);
/* Returns NULL, or what is wrong with the name of a variable. */
const char *connection_check_variable(const char *name);

/* Like engine_of_service(), but also recognizes managed PostgreSQL, and no job. */
const struct engine *connection_engine(const Model__ServiceSpec *spec);
/* Returns whether the server reads its password variable only when it initializes an empty volume. engine may be NULL. */
bool connection_password_is_stored(const struct engine *engine);

#endif
