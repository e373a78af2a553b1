/* POST /compose/outline. */
#include <stdlib.h>

#include "common/alloc.h"
#include "orca-apiserver/deploy/deploy_body.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"

void api_post_compose_outline(struct api_request *r) {
  struct err err;
  json_t *outline = deploy_body_outline(r->json, &err);
  api_audit_skip(r);
  if (!outline) {
    api_fail_with(r, ERR_INVALID, "%s", err.msg);
    return;
  }
  char *text = allocated(json_dumps(outline, JSON_COMPACT | JSON_ENSURE_ASCII));
  buf_add_str(&r->out, text);
  api_reply_text(r, 200, "application/json");
  free(text);
  json_decref(outline);
}
