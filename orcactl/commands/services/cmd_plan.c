
#include "common/json.h"
#include "orcactl/core/api.h"
#include "orcactl/infra/infra.h"
#include "orcactl/infra/seeds.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/plan_view.h"

int cmd_plan(struct ctl *ctl) {
  struct spec_set set;
  json_t *body, *plan, *seeds = NULL;
  struct err err;
  char path[128];
  if (ctl_flag(ctl, "prune") && ctl->argc)
    return ctl_usage(ctl, "--prune applies to the whole infra directory and can't be combined with names");
  int rc = infra_load(ctl, &set, &body);
  if (rc != CTL_OK)
    return rc;
  infra_choose_secrets(ctl, &set, body);
  infra_deploy_path(ctl, "dry_run=true", path);
  if (seeds_check(ctl, &set, true, body, &seeds, &err) < 0) {
    rc = ctl_fail(ctl, &err);
  } else if (api_call(ctl, "POST", path, body, &plan, &err) < 0) {
    rc = infra_refused(ctl, &set, &err);
  } else {
    if (ctl->output == CTL_JSON) {
      ctl_print_json(ctl, plan);
    } else {
      plan_print(ctl, plan);
      json_each(seed, seeds)
          printf("volume %s/%s  gets the files of %s\n", json_text(seed, "project"), json_text(seed, "name"), CLEAN(json_text(seed, "folder")));
      plan_warn(plan);
    }
    json_decref(plan);
  }
  json_decref(seeds);
  json_decref(body);
  spec_set_free(&set);
  return rc;
}
