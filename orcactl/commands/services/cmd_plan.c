
#include "common/cleanup.h"
#include "common/json.h"
#include "orcactl/commands/services/cmd_deploy.h"
#include "orcactl/commands/services/deploy_build.h"
#include "orcactl/commands/services/deploy_rehearsal.h"
#include "orcactl/commands/services/omitted_jobs.h"
#include "orcactl/core/api.h"
#include "orcactl/infra/encrypted_files.h"
#include "orcactl/infra/infra.h"
#include "orcactl/infra/module_upload.h"
#include "orcactl/infra/seeds.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/plan_view.h"

static void print_plan(struct ctl *ctl, const json_t *plan, const json_t *seeds) {
  plan_print(ctl, plan);
  json_each(seed, seeds)
      printf("volume %s/%s  will be populated from %s\n", json_text(seed, "project"), json_text(seed, "name"), CLEAN(json_text(seed, "folder")));
  plan_warn(plan);
}

int deploy_show_plan(struct ctl *ctl, struct spec_set *set, json_t *body) {
  struct err err;
  AUTO_JSON json_t *seeds = NULL;
  if (seeds_check(ctl, set, true, body, &seeds, NULL, &err) < 0)
    return ctl_fail(ctl, &err);

  AUTO_JSON json_t *builds = json_array();
  bool rehearses = ctl_flag(ctl, "rehearse");
  int rc = deploy_build(ctl, set, body, rehearses ? NULL : builds);
  if (rc == CTL_OK && rehearses)
    rc = module_upload(ctl, set, body);
  if (rc != CTL_OK)
    return rc;

  char path[INFRA_PATH_MAX];
  AUTO_JSON json_t *plan = NULL;
  infra_deploy_path(ctl, "dry_run=true", path);
  if (api_call(ctl, "POST", path, body, &plan, &err) < 0)
    return infra_refused(ctl, set, &err);

  json_object_set(plan, "builds", builds);
  json_object_set_new(plan, "changed_secrets", encrypted_files_compare(ctl, set));
  if (ctl->output != CTL_JSON)
    print_plan(ctl, plan, seeds);

  json_t *rehearsal = NULL;
  rc = rehearses ? deploy_rehearse(ctl, set, body, &rehearsal) : CTL_OK;
  if (rehearsal)
    json_object_set_new(plan, "operation", rehearsal);
  if (ctl->output == CTL_JSON && (rc == CTL_OK || rehearsal))
    ctl_print_json(ctl, plan);
  return rc;
}

int cmd_plan(struct ctl *ctl) {
  if (ctl_flag(ctl, "prune") && ctl->argc)
    return ctl_usage(ctl, "--prune applies to the whole infra directory and can't be combined with names");

  AUTO(spec_set_free) struct spec_set set = {0};
  AUTO(spec_set_free) struct spec_set omitted = {0};
  AUTO_JSON json_t *body = NULL;
  int rc = infra_load_selection(ctl, &set, &body, &omitted);
  if (rc == CTL_OK)
    rc = omitted_jobs_warn(ctl, &set, body, &omitted);
  if (rc != CTL_OK)
    return rc;

  infra_choose_secrets(ctl, &set, body);
  return deploy_show_plan(ctl, &set, body);
}
