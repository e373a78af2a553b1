/* The helpers of Dokploy's template.toml: ${password:32}, ${domain}, ${jwt:SECRET:PAYLOAD} and the like. Threads: none. */
#ifndef ORCA_COMMON_SPEC_TEMPLATES_DOKPLOY_HELPERS_H
#define ORCA_COMMON_SPEC_TEMPLATES_DOKPLOY_HELPERS_H

#include "common/toml/toml.h"
#include "common/spec/templates/catalogues/catalogue_format.h"

struct dokploy_values {
  struct template_use *use;
  const struct toml_value *variables; /* [variables]; may be NULL */
  json_t *known;                      /* those that have their value by now */
  bool has_domain;                    /* the first ${domain} has been given out */
  unsigned depth;
};

/* The value, of any plain type, as a text with its variables and helpers filled in; unknown ones stay. name: what it is called, for the secrets and
 * domains in it. Borrowed from `values`. */
const char *dokploy_fill(struct dokploy_values *values, const struct toml_value *value, const char *name);

#endif
