/* Checks the keys and value types of a request body. Errors never quote a value. Threads: pure functions. */
#ifndef ORCA_APISERVER_BODY_FIELDS_H
#define ORCA_APISERVER_BODY_FIELDS_H

#include <jansson.h>
#include <stdbool.h>

#include "common/err.h"

struct body_field {
  const char *key; /* NULL ends a list */
  json_type type;  /* JSON_TRUE for a boolean */
  bool required;
};

int body_fields_check(json_t *body, const struct body_field *fields, struct err *err);

#endif
