#include "orcactl/commands/services/omitted_jobs.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/rollout/awaited_jobs.h"
#include "common/spec/rules/spec_files.h"
#include "orcactl/commands/services/deploy_build.h"
#include "orcactl/core/api.h"
#include "orcactl/infra/infra.h"
#include "orcactl/infra/module_upload.h"
#include "orcactl/views/view.h"

#define COMMAND_MAX ((size_t)1 << 20)

struct omitted_job {
  char *id;
  const Model__ServiceSpec *dependent; /* the first selected service that waits for it */
  bool has_to_run;
};

struct check {
  const struct spec_set *selected, *omitted;
  struct omitted_job *jobs;
  size_t job_count;
  struct spec_set extended; /* these jobs, then the selected services. It owns its specs and arrays, and borrows the rest */
};

static void check_fini(struct check *check) {
  for (size_t i = 0; i < check->job_count; i++)
    free(check->jobs[i].id);
  for (size_t i = 0; i < check->extended.service_count; i++)
    pb_free(check->extended.services[i]);

  free(check->jobs);
  free(check->extended.services);
  free(check->extended.places);
  free(check->extended.files);
}

/* ---- the deploy that includes the jobs ---- */

/* Returns SIZE_MAX if the set has no such service or job. */
static size_t index_of(const struct spec_set *set, const char *project, const char *name) {
  for (size_t i = 0; i < set->service_count; i++)
    if (strcmp(set->services[i]->project, project) == 0 && strcmp(set->services[i]->name, name) == 0)
      return i;
  return SIZE_MAX;
}

static const Model__ServiceSpec *find_in_files(const void *arg, const char *project, const char *name) {
  const struct check *check = arg;
  size_t i = index_of(check->selected, project, name);
  if (i != SIZE_MAX)
    return check->selected->services[i];

  i = index_of(check->omitted, project, name);
  return i != SIZE_MAX ? check->omitted->services[i] : NULL;
}

static void add_spec(struct spec_set *to, const struct spec_set *from, size_t i) {
  static char no_file[] = "";
  to->services[to->service_count++] = (void *)pb_clone(&from->services[i]->base);
  to->places[to->place_count++] = from->place_count == from->service_count ? from->places[i] : (struct spec_place){.file = no_file};
}

static void add_mounted_files(struct spec_set *to, const struct spec_set *from) {
  to->files = xreallocarray(to->files, to->file_count + from->file_count + 1, sizeof *to->files);
  for (size_t i = 0; i < from->file_count; i++)
    if (infra_is_mounted(to, from->files[i].sha256))
      to->files[to->file_count++] = from->files[i];
}

static void add_awaited_jobs(struct check *check, const Model__ServiceSpec *dependent) {
  const struct awaited_jobs awaited = awaited_jobs_of(dependent, find_in_files, check);

  for (size_t n = 0; n < awaited.count; n++) {
    const Model__ServiceSpec *job = awaited.list[n];
    size_t i = index_of(check->omitted, job->project, job->name);
    if (i == SIZE_MAX || index_of(&check->extended, job->project, job->name) != SIZE_MAX)
      continue;

    add_spec(&check->extended, check->omitted, i);
    check->jobs[check->job_count++] = (struct omitted_job){.id = xasprintf("%s/%s", job->project, job->name), .dependent = dependent};
  }
}

static void find_jobs(struct check *check) {
  size_t most = check->selected->service_count + check->omitted->service_count + 1;
  check->jobs = xcalloc(most, sizeof *check->jobs);
  check->extended.services = xcalloc(most, sizeof *check->extended.services);
  check->extended.places = xcalloc(most, sizeof *check->extended.places);

  for (size_t i = 0; i < check->selected->service_count; i++)
    add_awaited_jobs(check, check->selected->services[i]);
}

/* Returns the request's body, or NULL. The variables of the selected services are already resolved. */
static json_t *complete_deploy(struct check *check, struct err *err) {
  struct spec_set *extended = &check->extended;
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  if (spec_resolve_env(extended, infra_variable, &faults) < 0 || faults.count) {
    spec_faults_err(&faults, err);
    return NULL;
  }

  for (size_t i = 0; i < check->selected->service_count; i++)
    add_spec(extended, check->selected, i);
  add_mounted_files(extended, check->selected);
  add_mounted_files(extended, check->omitted);
  extended->secrets = check->selected->secrets;
  extended->initial_secrets = check->selected->initial_secrets;

  return allocated(module_upload_body(extended));
}

/* ---- which of them have to run ---- */

/* Returns NULL if the deploy would be refused. */
static json_t *request_plan(struct ctl *ctl, const struct spec_set *set, const json_t *body, struct err *err) {
  char path[INFRA_PATH_MAX];
  json_t *plan = NULL;
  infra_deploy_path(ctl, "dry_run=true", path);
  if (api_call(ctl, "POST", path, body, &plan, err) == 0)
    return plan;

  infra_name_faults(NULL, set, ctl->details, err);
  json_decref(TAKE(ctl->details));
  return NULL;
}

/* Returns the plan's change that runs the job, or NULL. */
static const json_t *planned_run(const json_t *plan, const char *id) {
  json_each(change, json_object_get(plan, "changes")) {
    if (strcmp(json_text(change, "service"), id) == 0 && json_flag(change, "runs"))
      return change;
  }
  return NULL;
}

static bool is_listed(const json_t *ids, const char *id) {
  json_each(one, ids) {
    if (strcmp(json_as_text(one), id) == 0)
      return true;
  }
  return false;
}

static bool has_built_job(const struct check *check) {
  for (size_t i = 0; i < check->job_count; i++)
    if (check->extended.services[i]->build)
      return true;
  return false;
}

/* A new migration is often only a new file in the job's build context. */
static int compare_sources(struct ctl *ctl, struct check *check, json_t *body, struct err *err) {
  AUTO_JSON json_t *outdated = allocated(json_array());
  if (deploy_build(ctl, &check->extended, body, outdated) != CTL_OK)
    return err_set(err, ERR_UNPROCESSABLE, "the build context could not be compared");

  AUTO_JSON json_t *plan = request_plan(ctl, &check->extended, body, err); /* with the images that were built earlier */
  if (!plan)
    return -1;

  for (size_t i = 0; i < check->job_count; i++) {
    struct omitted_job *job = &check->jobs[i];
    if (check->extended.services[i]->build)
      job->has_to_run |= is_listed(outdated, job->id) || planned_run(plan, job->id);
  }
  return 0;
}

/* own_plan: of the selected services; NULL if they are refused. It already runs a job that inherits from one of them. */
static int compare_jobs(struct ctl *ctl, struct check *check, const json_t *own_plan, struct err *err) {
  AUTO_JSON json_t *body = complete_deploy(check, err);
  AUTO_JSON json_t *plan = body ? request_plan(ctl, &check->extended, body, err) : NULL;
  if (!plan)
    return -1;

  for (size_t i = 0; i < check->job_count; i++) {
    const json_t *run = planned_run(plan, check->jobs[i].id);
    check->jobs[i].has_to_run = run && !json_equal(run, planned_run(own_plan, check->jobs[i].id));
  }
  return has_built_job(check) ? compare_sources(ctl, check, body, err) : 0;
}

/* ---- the warnings ---- */

/* Only a deploy of the job compares such a directory with the node's copy. */
static bool has_uploaded_directory(const struct check *check, size_t i) {
  const Model__ServiceSpec *spec = check->extended.services[i];
  for (size_t n = 0; n < spec->n_volumes; n++)
    if (spec_seed_is_streamed(spec->volumes[n]))
      return true;
  return false;
}

static void add_remedy(const struct ctl *ctl, const struct check *check, bool lists_all, struct buf *text) {
  buf_printf(text, "to %s, run `orcactl deploy", ctl->argc ? "include it" : "deploy it first");
  for (int i = 0; i < ctl->argc; i++)
    buf_printf(text, " %s", ctl->argv[i]);
  for (size_t i = 0; i < check->job_count; i++)
    if (lists_all || check->jobs[i].has_to_run || has_uploaded_directory(check, i))
      buf_printf(text, " %s", check->jobs[i].id);

  bool has_options = ctl->given_count || ctl->context_name || ctl->dir;
  buf_printf(text, "`%s", has_options ? " with the same options" : "");
}

/* failure: why the comparison is incomplete, or NULL. */
static void print_warnings(const struct ctl *ctl, const struct check *check, const char *failure) {
  AUTO_BUF struct buf remedy = BUF_INIT(COMMAND_MAX);
  add_remedy(ctl, check, failure != NULL, &remedy);

  for (const struct omitted_job *job = check->jobs; job < check->jobs + check->job_count; job++) {
    const char *project = job->dependent->project, *name = job->dependent->name;
    if (job->has_to_run)
      view_say(stderr, "warning: job %s has to run before %s/%s, but this deploy omits it: %s", job->id, project, name, buf_str(&remedy));
    else if (failure)
      view_say(stderr, "warning: job %s may have to run before %s/%s, but this deploy omits it, and checking it failed (%s): %s", job->id, project,
               name, failure, buf_str(&remedy));
    else if (has_uploaded_directory(check, (size_t)(job - check->jobs)))
      view_say(stderr, "warning: job %s has to run before %s/%s if its mounted directory has changed, but this deploy omits it: %s", job->id, project,
               name, buf_str(&remedy));
  }
}

int omitted_jobs_warn(struct ctl *ctl, const struct spec_set *set, const json_t *body, const struct spec_set *omitted) {
  AUTO(check_fini) struct check check = {.selected = set, .omitted = omitted};
  find_jobs(&check);
  if (!check.job_count)
    return CTL_OK;

  struct err err;
  AUTO_JSON json_t *own_plan = request_plan(ctl, set, body, &err);
  if (!own_plan && ctl->unreachable)
    return ctl_fail(ctl, &err);

  /* If both deploys are refused, the request that follows reports the cause. */
  if (compare_jobs(ctl, &check, own_plan, &err) == 0)
    print_warnings(ctl, &check, NULL);
  else if (own_plan)
    print_warnings(ctl, &check, err.msg);
  return CTL_OK;
}
