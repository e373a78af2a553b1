#include "orca-agent/exec/server_command.h"

#include <string.h>

#include "common/buf.h"
#include "common/json.h"
#include "common/spec/engines/engine.h"

#define ASSIGNMENT "ORCA_SERVER_COMMAND="
#define VARIABLE_MAX ((size_t)64 << 10) /* Linux limits one variable to 128 KiB */

bool server_command_is_missing(const json_t *request) {
  const json_t *name = json_array_get(json_object_get(request, "Cmd"), ENGINE_SCRIPT_NAME_INDEX);
  if (strcmp(json_as_text(name), ENGINE_SCRIPT_NAME) != 0)
    return false;

  json_each(variable, json_object_get(request, "Env")) {
    if (strncmp(json_as_text(variable), ASSIGNMENT, strlen(ASSIGNMENT)) == 0)
      return false;
  }
  return true;
}

void server_command_add(json_t *request, const json_t *container) {
  struct buf variable = BUF_INIT(VARIABLE_MAX);
  buf_printf(&variable, ASSIGNMENT "%s", json_text(container, "Path"));
  json_each(argument, json_object_get(container, "Args")) {
    buf_printf(&variable, "\n%s", json_as_text(argument));
  }

  json_array_append_new(json_object_get(request, "Env"), json_string(buf_failed(&variable) ? ASSIGNMENT : buf_str(&variable)));
  buf_wipe(&variable);
}
