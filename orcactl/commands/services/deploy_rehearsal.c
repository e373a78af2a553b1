#include "orcactl/commands/services/deploy_rehearsal.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orcactl/commands/data/operation_follow.h"
#include "orcactl/infra/encrypted_files.h"
#include "orcactl/infra/infra.h"
#include "orcactl/views/rehearsal_view.h"
#include "orcactl/views/view.h"

static int follow(struct ctl *ctl, const char *id, json_t **ret) {
  const struct operation_watch watch = {.progress = ctl->output == CTL_JSON ? NULL : stdout};
  if (watch.progress)
    view_say(stdout, "Rehearsing in a sandbox (operation %s)", id);

  struct err err;
  if (operation_wait(ctl, id, &watch, ret, &err) < 0)
    return ctl_fail(ctl, &err);
  if (watch.progress)
    rehearsal_print(*ret);
  if (operation_has_state(*ret, "succeeded"))
    return CTL_OK;

  view_say(stderr, "error: %s", *json_text(*ret, "error") ? json_text(*ret, "error") : "the rehearsal was cancelled");
  view_say(stderr, "Nothing was deployed.");
  return CTL_FAILED;
}

int deploy_rehearse(struct ctl *ctl, const struct spec_set *set, json_t *body, json_t **ret) {
  struct err err;
  AUTO_JSON json_t *encrypted = encrypted_files_read(ctl, set, &err);
  if (!encrypted)
    return ctl_fail(ctl, &err);

  AUTO_JSON json_t *request = allocated(json_copy(body));
  json_object_set(request, "encrypted_secrets", encrypted);

  char deploy[INFRA_PATH_MAX];
  infra_deploy_path(ctl, "synced=true", deploy);
  AUTO_FREE char *path = xasprintf("/api/v1/rehearsals%s", strchr(deploy, '?'));
  AUTO_JSON json_t *started = NULL;
  if (operation_start(ctl, path, request, &started, &err) < 0)
    return infra_refused(ctl, set, &err);
  if (json_object_get(started, "rehearsal"))
    return follow(ctl, json_text(started, "id"), ret);

  if (ctl->output != CTL_JSON)
    puts("Nothing to rehearse: this deploy starts no new revision.");
  *ret = TAKE(started);
  return CTL_OK;
}

int image_rehearsal_wait(struct ctl *ctl, const char *image) {
  struct err err;
  AUTO_JSON json_t *all = NULL;
  if (operations_of_kind(ctl, "rehearsal", &all, &err) < 0)
    return ctl_fail(ctl, &err);

  const json_t *newest = NULL;
  json_each(operation, all) {
    bool has_image = strcmp(json_text(json_object_get(operation, "rehearsal"), "image"), image) == 0;
    if (has_image && strcmp(json_text(operation, "created"), json_text(newest, "created")) >= 0)
      newest = operation;
  }

  AUTO_JSON json_t *ended = NULL;
  return newest ? follow(ctl, json_text(newest, "id"), &ended) : CTL_OK;
}
