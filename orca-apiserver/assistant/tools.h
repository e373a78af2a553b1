/* The table of tools: what MCP clients and the assistant may look up and change. Each is a route of the REST API with its arguments described, so it
 * needs the permission that the route needs. Threads: constant data, pure functions. */
#ifndef ORCA_APISERVER_TOOLS_H
#define ORCA_APISERVER_TOOLS_H

#include <jansson.h>
#include <stdbool.h>

#include "common/err.h"
#include "orca-apiserver/rest/routes.h"

#define TOOL_ARGUMENTS_MAX 6

enum tool_place {
  TOOL_SERVICE = 1, /* NAME or PROJECT/NAME: {name} in the path, and ?project= */
  TOOL_QUERY,
  TOOL_BODY,
  TOOL_REASON, /* for the audit log */
  TOOL_FILE    /* the text of a service.toml */
};
struct tool_argument {
  const char *name;
  enum tool_place place;
  bool is_integer, required;
  const char *help;
};
struct tool {
  const char *name, *help, *method, *path, *query; /* query: a parameter that is always sent; NULL: none */
  bool changes;
  struct tool_argument arguments[TOOL_ARGUMENTS_MAX];
};
extern const struct tool tools[];
extern const size_t tool_count;

const struct tool *tool_find(const char *name); /* NULL: there is none */
/* Whether the role has the permission of the tool's route. */
bool tool_is_allowed(const struct tool *tool, const struct api_principal *who);
/* JSON Schema of the arguments. */
json_t *tool_schema(const struct tool *tool);

struct tool_request {
  char path[API_PARAM_MAX + 64];
  char *query[TOOL_ARGUMENTS_MAX + 3]; /* "KEY=VALUE", ending with NULL */
  json_t *body;
  char reason[200];
};
/* The request that a call makes. arguments: an object, or NULL. -1: they are wrong, and err says which and why. */
int tool_request_make(const struct tool *tool, const json_t *arguments, struct tool_request *ret, struct err *err);
void tool_request_free(struct tool_request *request); /* takes one of all zeroes */

#endif
