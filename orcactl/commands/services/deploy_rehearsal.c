#include "orcactl/commands/services/deploy_rehearsal.h"

#include <signal.h>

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

struct own_rehearsal {
  struct ctl *ctl;
  json_t *started; /* the response to its request */
  bool is_running;
};

/* Only this process would use the result, and the sandbox delays other rehearsals. */
static void cancel_and_exit(void *arg) {
  const struct own_rehearsal *own = arg;
  const char *id = json_text(own->started, "id");
  signal(SIGINT, SIG_DFL);
  fputc('\n', stderr);

  struct err err;
  if (own->is_running && operation_request(own->ctl, id, "/cancel", &err) < 0)
    view_say(stderr, "Failed to cancel the rehearsal: %s. If it is still running, run `orcactl operations cancel %s`.", err.msg, id);
  else if (own->is_running)
    view_say(stderr, "The rehearsal was cancelled.");

  view_say(stderr, "Nothing was deployed.");
  raise(SIGINT);
}

static int await_result(struct own_rehearsal *own, json_t **ret) {
  if (json_object_get(own->started, "rehearsal")) {
    own->is_running = true;
    int rc = follow(own->ctl, json_text(own->started, "id"), ret);
    own->is_running = false;
    return rc;
  }

  if (own->ctl->output != CTL_JSON)
    puts("Nothing to rehearse: this deploy starts no new revision.");
  *ret = json_incref(own->started);
  return CTL_OK;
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

  struct own_rehearsal own = {.ctl = ctl};
  ctl_on_interrupt(ctl, cancel_and_exit, &own);
  int rc = operation_start(ctl, path, request, &own.started, &err) < 0 ? infra_refused(ctl, set, &err) : await_result(&own, ret);
  ctl_on_interrupt(ctl, NULL, NULL);

  json_decref(own.started);
  return rc;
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
