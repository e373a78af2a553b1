/* Numbers, sizes and durations as Compose writes them. Each returns false for NULL and for what is none. Threads: pure functions. */
#ifndef ORCA_COMMON_COMPOSE_VALUES_H
#define ORCA_COMMON_COMPOSE_VALUES_H

#include <stdbool.h>
#include <stdint.h>

#include "common/yaml/tree.h"

bool compose_integer(const char *text, long least, long most, long *ret);
bool compose_number(const char *text, double *ret);
bool compose_bytes(const char *text, int64_t *ret);                         /* "512m", "1gb", "1.5Gi"; all units are binary; "-1" */
bool compose_duration(const char *text, int64_t *ret_ms);                   /* "1m30s", rounded up */
bool compose_port_range(const char *text, long *ret_first, long *ret_last); /* "80", "80-89"; 0 to 65535 */

enum scalar_kind { SCALAR_TEXT, SCALAR_BOOLEAN, SCALAR_INTEGER, SCALAR_REAL };
/* The text that Compose makes of a YAML value without quotes: True is "true", 0x10 "16", 1.50 "1.5". ret_kind may be NULL. */
const char *compose_scalar(struct tree *tree, const struct tree_node *text, enum scalar_kind *ret_kind);

#endif
