#include "orcactl/commands/data/checkpoint_warning.h"

#include <string.h>

#include "common/cleanup.h"
#include "common/json.h"
#include "orcactl/core/api.h"
#include "orcactl/views/view.h"

#define TEXT_MAX 8192u

static bool contains_volume(const json_t *checkpoint, const char *volume) {
  json_each(name, json_object_get(checkpoint, "volumes")) {
    if (strcmp(json_as_text(name), volume) == 0)
      return true;
  }
  return false;
}

int checkpoint_warning(struct ctl *ctl, const char *project, const char *volume, const char *consequence, struct err *err) {
  AUTO_BUF struct buf path = BUF_INIT(TEXT_MAX), ids = BUF_INIT(TEXT_MAX);
  buf_add_str(&path, "/api/v1/checkpoints?");
  if (api_add_query(&path, "project", project) < 0)
    return err_set(err, ERR_INVALID, "invalid project name");

  AUTO_JSON json_t *reply = NULL;
  if (api_call(ctl, "GET", buf_str(&path), NULL, &reply, err) < 0)
    return err->code == ERR_NOT_FOUND ? 0 : -1; /* earlier releases have no checkpoints */

  json_each(checkpoint, json_object_get(reply, "checkpoints")) {
    if (!volume || contains_volume(checkpoint, volume))
      buf_printf(&ids, "%s%s", ids.len ? ", " : "", json_text(checkpoint, "id"));
  }
  if (ids.len)
    view_say(stderr, "Warning: %s: %s", consequence, buf_str(&ids));
  return 0;
}
