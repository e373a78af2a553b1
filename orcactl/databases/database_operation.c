#include "orcactl/databases/database_operation.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orcactl/commands/services/cmd_deploy.h"

int database_operation_follow(struct ctl *ctl, const json_t *started, json_t **ret) {
  struct err err;
  if (operation_wait(ctl, json_text(started, "id"), &(struct operation_watch){.progress = stderr}, ret, &err) < 0)
    return ctl_fail(ctl, &err);
  return operation_has_state(*ret, "succeeded") ? CTL_OK : operation_report_failure(ctl, *ret);
}

void database_operation_print_deploy(struct ctl *ctl, const json_t *operation) {
  const json_t *work = json_object_get(operation, "database");
  if (ctl->output != CTL_JSON)
    return;

  /* The plan is missing if the leading master changed during the deploy. */
  AUTO_JSON json_t *result = json_deep_copy(json_object_get(work, "plan"));
  if (!result)
    result = allocated(json_pack("{s:[s], s:[], s:[]}", "deployed", json_text(operation, "subject"), "unchanged", "removed"));

  json_object_set(result, "deploy", json_object_get(work, "deploy"));
  json_object_set(result, "operation", json_object_get(operation, "id"));
  if (*json_text(work, "deploy"))
    deploy_wait(ctl, result);

  /* A slow restore can succeed after its deploy has timed out. */
  json_object_set_new(result, "ok", json_boolean(operation_has_state(operation, "succeeded")));
  ctl_print_json_line(ctl, result);
}
