/* POST /deploy: checks a deploy, asks the nodes about its paths and images, writes it and responds with the plan.
 * POST /rehearsals takes the same steps, but starts a rehearsal instead. */
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/rules/spec_files.h"
#include "orca-apiserver/deploy/checks/dropped_secrets.h"
#include "orca-apiserver/deploy/checks/missing_mounts.h"
#include "orca-apiserver/deploy/commands/deploy_commands.h"
#include "orca-apiserver/deploy/deploy_answer.h"
#include "orca-apiserver/deploy/deploy_body.h"
#include "orca-apiserver/deploy/deploy_plan.h"
#include "orca-apiserver/deploy/deploy_secrets.h"
#include "orca-apiserver/deploy/deployed_secrets.h"
#include "orca-apiserver/deploy/edits/deploy_edits.h"
#include "orca-apiserver/deploy/plan_steps.h"
#include "orca-apiserver/deploy/request/deploy_rehearsal.h"
#include "orca-apiserver/deploy/request/deploy_request.h"
#include "orca-apiserver/deploy/request/deploy_transaction.h"
#include "orca-apiserver/deploy/runtime/compose_deploy.h"
#include "orca-apiserver/deploy/runtime/path_survey.h"
#include "orca-apiserver/deploy/runtime/seed_survey.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/git/encrypted_file.h"
#include "orca-apiserver/handlers/operations/operation_start.h"
#include "orca-apiserver/rehearsals/rehearsal.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/preconditions.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/streams/deploy_progress.h"

static void answer(struct api_write *w) {
  struct deploy_request *d = w->ctx;
  if (*d->id)
    api_json_str(&(struct api_json){.out = &d->plan, .comma = true}, "deploy", d->id);
  if (d->wait) {
    deploy_progress_reply(w->request, &d->set, d->id, d->plan);
    d->plan = BUF_INIT(DEPLOY_PLAN_MAX);
    return;
  }
  api_reply_json(w->request, 200);
  buf_add(&w->request->out, d->plan.data, d->plan.len);
  api_reply_end(w->request);
}

static void answer_plan(struct api_request *r, const struct deploy_request *d, const struct api_plan *plan) {
  struct api_json json = api_reply_json(r, 200);
  deploy_answer_plan(plan, true, &json);
  deploy_request_cluster_json(r, d, plan, &json);
  deploy_commands_json(&r->api->cache, d->set.commands, &r->who, &json);
  deploy_edits_write_builds(&d->edits, &json);
  deploy_answer_warnings(r, &d->set, d->new_secrets, plan, d->directories.unchecked, &json);
  api_plan_steps(r, json, plan);
}

/* "shop/api", "3 services of shop", "cluster.toml and 3 services". */
static void set_audit_target(struct api_request *r, const struct spec_set *set) {
  const char *project = set->service_count ? set->services[0]->project : "";
  for (size_t i = 1; i < set->service_count; i++)
    if (strcmp(set->services[i]->project, project) != 0)
      project = "";
  if (set->service_count == 1)
    api_audit_target(r, project, "%s%s/%s", set->cluster ? "cluster.toml and " : "", project, set->services[0]->name);
  else
    api_audit_target(r, set->cluster ? "" : project, "%s%zu services%s%s", set->cluster ? "cluster.toml and " : "", set->service_count,
                     *project ? " of " : "", project);
}

static bool may_touch(struct api_request *r, const struct spec_set *set) {
  set_audit_target(r, set);
  for (size_t i = 0; i < set->service_count; i++)
    if (!api_auth_sees(&r->api->cache, &r->who, set->services[i]->project)) {
      api_fail_with(r, ERR_DENIED, "%s %s has no access to project %s: select one of its projects with -p PROJECT", api_principal_noun(&r->who),
                    r->who.name, set->services[i]->project);
      return false;
    }
  return true;
}

/* false: the request was answered. */
static bool try_plan(struct api_request *r, struct deploy_request *d, bool diffs, struct api_plan *plan) {
  struct spec_faults faults = {0};
  struct err err;
  bool accepted = deploy_request_plan(r, d, diffs, plan, &faults, &err) == 0 && deploy_rehearsal_check(d, plan, &err) == 0;
  if (!accepted && faults.count)
    api_fail_faults(r, ERR_UNPROCESSABLE, &faults);
  else if (!accepted)
    api_fail(r, &err);
  spec_faults_free(&faults);
  return accepted;
}

static void end_unwritten(struct deploy_request *d) {
  api_request_unref(d->request);
  deploy_request_free(d);
}

static void answer_rehearsal(struct api_write *w) {
  const struct deploy_request *d = w->ctx;
  if (d->operation)
    operation_reply_started(w->request, d->operation);
  else
    api_reply_one(w->request, "id", REHEARSAL_NONE);
}

static void continue_rehearsal(struct deploy_request *d);

static void on_decrypted(struct api_request *r, void *arg, json_t *values, struct err *err) {
  struct deploy_request *d = arg;
  AUTO_FREE char *project = xstrdup(json_object_iter_key(json_object_iter(d->encrypted_files)));
  if (err) {
    err_context(err, "services/%s/" SPEC_ENCRYPTED_SECRETS, project);
    api_fail(r, err);
    end_unwritten(d);
    return;
  }

  json_t *changed = allocated(json_object()), *value;
  const char *name;
  json_object_foreach(values, name, value) {
    if (spec_secret_name_valid(name, strlen(name)) && json_is_string(value) && encrypted_file_changes(r->api, project, name, value))
      json_object_set(changed, name, value);
  }

  json_object_set_new(d->decrypted, project, changed);
  json_object_del(d->encrypted_files, project);
  continue_rehearsal(d);
}

static void continue_rehearsal(struct deploy_request *d) {
  struct api_request *r = d->request;
  void *next = json_object_iter(d->encrypted_files);
  if (next) {
    encrypted_file_decrypt(r, json_object_iter_key(next), json_string_value(json_object_iter_value(next)), on_decrypted, d);
    return;
  }

  api_write_start(r, deploy_transaction_rehearse, answer_rehearsal, d, deploy_request_free);
  api_request_unref(r);
}

/* Continues when the agents have reported the current images. */
static void continue_deploy(void *arg, struct api_rebuilt *rebuilt) {
  struct deploy_request *d = arg;
  struct api_request *r = d->request;
  d->rebuilt = *rebuilt;
  deploy_request_keep_secrets(r, d);
  deploy_secrets_add_notes(&r->api->cache, &r->api->keyring, &d->set);

  if (d->rehearses) {
    continue_rehearsal(d);
    return;
  }
  if (!api_request_flag(r, "dry_run")) {
    api_write_start(r, deploy_transaction_build, answer, d, deploy_request_free);
    api_request_unref(r);
    return;
  }

  struct api_plan plan = {0};
  if (preconditions_check(r, NULL) && try_plan(r, d, true, &plan))
    answer_plan(r, d, &plan);
  api_plan_free(&plan);
  end_unwritten(d);
}

static const Model__Policy *policy_after(const struct api_request *r, const Model__ClusterSpec *sent) {
  return sent && sent->policy && deploy_may_change_cluster(r) ? sent->policy : api_settings(&r->api->cache)->policy;
}

static struct bus_conn *connected_agent(void *gateway, const char *node) {
  return gateway ? gateway_agent(gateway, node) : NULL;
}

static void on_directories_checked(void *arg, const struct seed_findings *findings) {
  struct deploy_request *d = arg;
  d->directories = *findings;
  if (*findings->conflict) {
    api_fail_with(d->request, ERR_UNPROCESSABLE, "%s. %s", findings->conflict, spec_seed_remedy(findings->conflict));
    end_unwritten(d);
    return;
  }

  api_rebuilt_find(d->request->api, &d->set, continue_deploy, d);
}

static void on_paths_found(void *arg, Model__HostPaths *result) {
  struct deploy_request *d = arg;
  d->host_paths = result;

  /* `orcactl plan` and `drift` list conflicts themselves, and still need the plan. */
  bool is_push = d->request->by_git || *d->request->by_repository;
  bool is_local_plan = d->edits.author.kind == AUTHOR_FILE && !is_push && api_request_flag(d->request, "dry_run");
  if (is_local_plan || api_request_flag(d->request, "synced"))
    api_rebuilt_find(d->request->api, &d->set, continue_deploy, d);
  else
    seed_survey_deploy(d->request->api, &d->set, on_directories_checked, d);
}

/* Takes d. */
static void start_deploy(struct api_request *r, struct deploy_request *d) {
  d->request = api_request_ref(r);
  compose_deploy_prepare(&r->api->cache, &d->set);
  deployed_secrets_keep(&r->api->cache, &r->api->keyring, &d->set);
  deploy_edits_init(&d->edits, r, &d->set);

  struct err err;
  int rc = deploy_request_merge_edits(r, d, &err);
  if (rc == 0)
    rc = dropped_secrets_check(&r->api->cache, &r->who, &d->set, &err);
  if (rc == 0)
    rc = missing_mounts_check(&r->api->cache, &d->set, &err);
  if (rc < 0) {
    api_fail(r, &err);
    end_unwritten(d);
    return;
  }

  const struct path_survey_nodes nodes = {&r->api->cache, connected_agent, r->api->gateway};
  path_survey_start(&nodes, path_survey_list(&d->set), policy_after(r, d->set.cluster), on_paths_found, d);
}

/* Takes d. */
static void read_deploy(struct api_request *r, const json_t *body, struct deploy_request *d) {
  d->plan = BUF_INIT(DEPLOY_PLAN_MAX);
  d->kept_secrets = allocated(json_array());
  d->prune = api_request_flag(r, "prune");
  d->wait = api_request_flag(r, "wait");
  d->atomic = api_request_flag(r, "atomic");
  d->only_new = api_request_flag(r, "only_new");
  if (api_request_flag(r, "dry_run"))
    api_audit_skip(r);
  struct spec_faults faults = {0};
  if (deploy_body_read(body, &d->set, &faults) < 0) {
    if (faults.count)
      api_fail_faults(r, ERR_INVALID, &faults);
    else
      api_fail_with(r, ERR_INVALID, "body: invalid deploy request");
  } else if (!may_touch(r, &d->set)) {
    /* answered */
  } else if (d->prune && !d->set.service_count && !api_request_flag(r, "allow_empty")) {
    api_fail_with(r, ERR_UNPROCESSABLE, "the deploy has no services or jobs, so prune would remove everything: add allow_empty=true to confirm");
  } else {
    start_deploy(r, d);
    d = NULL;
  }
  spec_faults_free(&faults);
  if (d)
    deploy_request_free(d);
}

void api_post_deploy(struct api_request *r) {
  read_deploy(r, r->json, xcalloc(1, sizeof(struct deploy_request)));
}

static int check_encrypted_files(struct api_request *r, json_t *files, struct err *err) {
  bool is_valid = !files || json_is_object(files);
  const char *project;
  json_t *text;
  json_object_foreach(files, project, text) {
    is_valid &= spec_name_valid(project) && json_is_string(text);
    if (is_valid && !api_request_sees(r, project))
      return err_set(err, ERR_DENIED, "encrypted_secrets: %s %s has no access to project %s", api_principal_noun(&r->who), r->who.name, project);
  }
  return is_valid ? 0 : err_set(err, ERR_INVALID, "encrypted_secrets: expected {PROJECT: the contents of its " SPEC_ENCRYPTED_SECRETS "}");
}

void api_post_rehearsal(struct api_request *r) {
  json_t *files = json_object_get(r->json, "encrypted_secrets");
  struct err err;
  if (check_encrypted_files(r, files, &err) < 0) {
    api_fail(r, &err);
    return;
  }

  AUTO_JSON json_t *body = json_copy(r->json);
  json_object_del(body, "encrypted_secrets");

  const struct deploy_request request = {.rehearses = true, .encrypted_files = json_copy(files), .decrypted = allocated(json_object())};
  read_deploy(r, body, xmemdup(&request, sizeof request));
}
