/* The decisions about an application repository: when it is read, what a commit deploys, and what a push requests. */
#include "common/spec/rules/spec_files.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/controllers/repositories/link_status.h"
#include "orca-apiserver/deploy/deploy_secrets.h"
#include "tests/unit/apiserver/access.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orca-apiserver/controllers/repositories/commit_plan.h"
#include "orca-apiserver/controllers/repositories/sync_due.h"
#include "orca-apiserver/deploy/build_request.h"
#include "orca-apiserver/deploy/edits/repository_deploy.h"
#include "orca-apiserver/git/push_requests.h"
#include "orca-apiserver/rest/own_request.h"
#include "orca-apiserver/state/build_records.h"
#include "orca-apiserver/state/operations/operation.h"

#define REPO "https://git.test/acme/shop.git"
#define WEB "{'name': 'web', 'project': 'shop', 'build': {'context': '.'}}"

static Model__RepositoryLink link_with(Model__RepositoryStatus *status) {
  Model__RepositoryLink link = MODEL__REPOSITORY_LINK__INIT;
  link.project = TEXT("shop");
  link.repo = TEXT(REPO);
  link.branch = TEXT("main");
  link.status = status;
  return link;
}

/* Parses JSON with single quotes. */
static json_t *parse(const char *text) {
  AUTO_FREE char *copy = strdup(text);
  for (char *c = copy; (c = strchr(c, '\''));)
    *c = '"';

  json_t *json = json_loads(copy, 0, NULL);
  assert_non_null(json);
  return json;
}

static int plan_of(struct world *w, const Model__RepositoryLink *link, const char *text, struct commit_plan *plan, struct err *err) {
  AUTO_JSON json_t *answer = parse(text);
  return commit_plan_init(plan, &w->api.cache, &w->api.keyring, link, answer, false, err);
}

static void only_a_user_or_unfinished_work_deploys_a_known_commit(void **state) {
  struct world *w = *state;
  const struct api_cache *cache = &w->api.cache;
  Model__RepositoryStatus status = MODEL__REPOSITORY_STATUS__INIT;
  Model__RepositoryLink link = link_with(&status);
  status.state = MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYED;

  assert_int_equal(sync_due(cache, &link, 0), SYNC_NOT_DUE);
  assert_int_equal(sync_due(cache, &link, SYNC_POLL_MS), SYNC_IF_NEW);
  repository_link_request(&link, false);
  assert_int_equal(sync_due(cache, &link, 0), SYNC_IF_NEW);
  repository_link_request(&link, true);
  assert_int_equal(sync_due(cache, &link, 0), SYNC_FORCED);
  status.handled = link.requested;
  assert_int_equal(sync_due(cache, &link, SYNC_POLL_MS), SYNC_IF_NEW);

  /* After a failover. */
  status.state = MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYING;
  assert_int_equal(sync_due(cache, &link, 0), SYNC_FORCED);
  status.fetch_error = TEXT("timed out");
  assert_int_equal(sync_due(cache, &link, 0), SYNC_NOT_DUE);
  status.applied = true;
  assert_int_equal(sync_due(cache, &link, INT64_MAX), SYNC_IF_NEW);
}

static bool has_later_rollback(const struct api_cache *cache, const Model__RepositoryLink *link, const char *commit, int64_t requested_ms) {
  struct err err;
  return repository_deploy_check_rollbacks(cache, link, sync_commit_time(cache, link, commit, requested_ms), &err) < 0;
}

static void an_interrupted_deploy_yields_to_a_later_data_rollback(void **state) {
  struct world *w = *state;
  Model__CheckpointMember member = MODEL__CHECKPOINT_MEMBER__INIT, *members[] = {&member};
  Model__Checkpoint undo = MODEL__CHECKPOINT__INIT;
  member.name = TEXT("web");
  undo.project = TEXT("shop");
  undo.id = TEXT("b");
  undo.restored = TEXT("a");
  undo.members = members;
  undo.n_members = 1;
  PB_SET(&undo, created_ms, T0);
  put(w, KEY_CHECKPOINTS "shop/b", &undo.base);

  Model__RepositoryStatus status = MODEL__REPOSITORY_STATUS__INIT;
  const Model__RepositoryLink link = link_with(&status);
  status.state = MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYING;
  status.commit = TEXT("c1");
  assert_true(has_later_rollback(&w->api.cache, &link, "c1", T0 + 1));
  assert_false(has_later_rollback(&w->api.cache, &link, "c2", T0 + 1));
  assert_true(has_later_rollback(&w->api.cache, &link, "c2", T0 - 1));

  Model__RepositoryLink synced = link;
  synced.forced = ++synced.requested;
  assert_false(has_later_rollback(&w->api.cache, &synced, "c1", T0 + 1));
  assert_true(has_later_rollback(&w->api.cache, &synced, "c1", T0 - 1));

  status.state = MODEL__REPOSITORY_STATE__REPOSITORY_FAILED;
  assert_false(has_later_rollback(&w->api.cache, &link, "c1", T0 + 1));

  status.state = MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYING;
  status.updated_ms = T0 + 1;
  assert_false(has_later_rollback(&w->api.cache, &link, "c1", T0 + 1));
}

static void a_queued_push_keeps_its_request_time(void **state) {
  Model__RepositoryStatus status = MODEL__REPOSITORY_STATUS__INIT;
  Model__RepositoryLink link = link_with(&status);
  (void)state;

  status.handled = link.requested;
  assert_int_equal(sync_request_time(&link, T0, T0 + 1), T0 + 1);
  link.requested++;
  assert_int_equal(sync_request_time(&link, T0, T0 + 1), T0);

  status.state = MODEL__REPOSITORY_STATE__REPOSITORY_BUILDING;
  status.updated_ms = T0 - 1;
  assert_int_equal(sync_request_time(&link, 0, T0 + 1), T0 - 1);

  /* A rehearsal has found a newer commit. */
  status.handled = status.fetched = link.requested;
  assert_int_equal(sync_request_time(&link, T0, T0 + 1), T0);

  /* The fetch has failed. */
  status.state = MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYED;
  status.handled = ++link.requested;
  assert_int_equal(sync_request_time(&link, T0, T0 + 1), T0);
}

static void a_commit_waits_for_its_secrets(void **state) {
  struct world *w = *state;
  Model__RepositoryStatus status = MODEL__REPOSITORY_STATUS__INIT;
  Model__RepositoryLink link = link_with(&status);
  AUTO(commit_plan_fini) struct commit_plan plan = {0};
  struct err err;
  assert_int_equal(plan_of(w, &link,
                           "{'deploy': {'secrets': {'shop': {'OWN': 'x'}}, 'services': [{'name': 'web', 'project': 'shop', 'image': 'x',"
                           " 'env': {'A': '${secrets.KEY}', 'B': '${secrets.KEY}${secrets.OWN}'}}]}}",
                           &plan, &err),
                   0);

  AUTO_JSON json_t *missing = commit_plan_missing_secrets(&plan, &w->api.cache);
  AUTO_JSON json_t *expected = parse("['KEY']");
  assert_true(json_equal(missing, expected));

  status.state = MODEL__REPOSITORY_STATE__REPOSITORY_HELD;
  status.missing_secrets = (char *[]){TEXT("KEY")};
  status.n_missing_secrets = 1;
  assert_int_equal(sync_due(&w->api.cache, &link, 0), SYNC_NOT_DUE);
  put(w, KEY_SECRETS "shop/KEY", &(Model__Secret)MODEL__SECRET__INIT.base);
  assert_int_equal(sync_due(&w->api.cache, &link, 0), SYNC_FORCED);
}

static void the_helper_cannot_name_another_project_or_the_cluster(void **state) {
  static const char *const answers[] = {"{'deploy': {'services': [{'name': 'web', 'project': 'bank', 'image': 'x'}]}}",
                                        "{'deploy': {'services': [" WEB "], 'cluster': {}}}"};
  const Model__RepositoryLink link = link_with(NULL);

  for (size_t i = 0; i < sizeof answers / sizeof *answers; i++) {
    AUTO(commit_plan_fini) struct commit_plan plan = {0};
    struct err err;
    assert_int_equal(plan_of(*state, &link, answers[i], &plan, &err), -1);
    assert_int_equal(err.code, ERR_DENIED);
  }
}

static void replacing_another_service_needs_a_confirmation(void **state) {
  struct world *w = *state;
  Model__RepositoryStatus status = MODEL__REPOSITORY_STATUS__INIT;
  Model__RepositoryLink link = link_with(&status);
  AUTO(commit_plan_fini) struct commit_plan plan = {0};
  char why[REPOSITORY_MESSAGE_MAX];
  struct err err;
  assert_int_equal(plan_of(w, &link, "{'commit': 'c2', 'deploy': {'services': [" WEB "]}}", &plan, &err), 0);
  assert_false(commit_plan_needs_confirmation(&plan, &w->api.cache, &link, why));

  put_service(w, "shop", "web", 1, 1);
  put_revision(w, "shop", "web", 1, "x:1", NULL);
  link.confirmed = TEXT("c1");
  assert_true(commit_plan_needs_confirmation(&plan, &w->api.cache, &link, why));
  assert_non_null(strstr(why, "shop/web exists"));

  link.confirmed = TEXT("c2");
  assert_false(commit_plan_needs_confirmation(&plan, &w->api.cache, &link, why));

  link.confirmed = NULL;
  status.services = (char *[]){TEXT("web")};
  status.n_services = 1;
  assert_false(commit_plan_needs_confirmation(&plan, &w->api.cache, &link, why));
}

/* Returns {SERVICE: SOURCES}. */
static json_t *sources_of(struct world *w, const char *commit) {
  const Model__RepositoryLink link = link_with(NULL);
  char text[600];
  snprintf(text, sizeof text,
           "{'commit': '%s', 'watched': {'db': 'same'}, 'deploy': {'services': [" WEB
           ", {'name': 'worker', 'project': 'shop', 'build': {'context': '.'}},"
           " {'name': 'db', 'project': 'shop', 'build': {'context': 'db'}}, {'name': 'cache', 'project': 'shop', 'image': 'redis'}]}}",
           commit);

  AUTO(commit_plan_fini) struct commit_plan plan = {0};
  struct err err;
  assert_int_equal(plan_of(w, &link, text, &plan, &err), 0);

  json_t *sources = json_object();
  for (;;) {
    const Model__ServiceSpec *spec;
    AUTO_PB Model__Build *inputs = pb_new(&model__build__descriptor);
    assert_int_equal(commit_plan_next_build(&plan, &w->api.cache, &spec, inputs, &err), 0);
    if (!spec)
      return sources;

    json_object_set_new(sources, spec->name, json_string(inputs->sources));
    commit_plan_set_image(&plan, spec->name, "built");
  }
}

static void equal_builds_share_their_sources(void **state) {
  AUTO_JSON json_t *first = sources_of(*state, "c1");
  AUTO_JSON json_t *second = sources_of(*state, "c2");

  assert_int_equal(json_object_size(first), 3);
  assert_string_equal(json_text(first, "web"), json_text(first, "worker"));
  assert_string_not_equal(json_text(first, "web"), json_text(first, "db"));
  assert_string_not_equal(json_text(first, "web"), json_text(second, "web"));
  assert_string_equal(json_text(first, "db"), json_text(second, "db"));
}

static void a_refusal_names_file_and_line(void **state) {
  const Model__RepositoryLink link = link_with(NULL);
  AUTO(commit_plan_fini) struct commit_plan plan = {0};
  struct err err;
  assert_int_equal(plan_of(*state, &link,
                           "{'deploy': {'services': [" WEB "]}, 'places': {'web': {'file': 'compose.yaml', 'line': 2,"
                           " 'keys': {'privileged': {'file': 'compose.yaml', 'line': 7}}}}}",
                           &plan, &err),
                   0);

  char text[REPOSITORY_MESSAGE_MAX];
  AUTO_JSON json_t *refusal = parse("{'details': [{'path': 'services[0].privileged', 'message': 'is denied'}]}");
  commit_plan_explain(&plan, refusal, text);
  assert_string_equal(text, "compose.yaml:7: web.privileged: is denied");
}

static void a_reverted_deploy_is_not_deployed(void **state) {
  (void)state;
  Model__DeployedService web = MODEL__DEPLOYED_SERVICE__INIT, worker = web, *entries[] = {&web, &worker};
  Model__Deploy deploy = MODEL__DEPLOY__INIT;
  char message[REPOSITORY_MESSAGE_MAX];
  deploy.services = entries;
  deploy.n_services = 2;
  assert_int_equal(repository_deploy_result(&deploy, message), MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYING);

  PB_SET(&deploy, ended_ms, T0);
  assert_int_equal(repository_deploy_result(&deploy, message), MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYED);

  PB_SET(&web, result, MODEL__DEPLOY_RESULT__DEPLOY_RETURNED);
  PB_SET(&worker, result, MODEL__DEPLOY_RESULT__DEPLOY_FAILED);
  PB_SET(&deploy, returning, true);
  worker.name = TEXT("worker");
  worker.reason = TEXT("exit code 1");
  assert_int_equal(repository_deploy_result(&deploy, message), MODEL__REPOSITORY_STATE__REPOSITORY_FAILED);
  assert_non_null(strstr(message, "worker failed to deploy: exit code 1; the deploy was rolled back"));
}

static void put_built(struct world *w, const char *project, const char *name, const char *branch) {
  Model__ServiceBuild build = MODEL__SERVICE_BUILD__INIT;
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  build.repo = TEXT(REPO);
  build.branch = TEXT(branch);
  spec.project = TEXT(project);
  spec.name = TEXT(name);
  spec.build = &build;
  put_service(w, project, name, 1, 1);
  put_spec(w, 1, &spec);
}

static void a_push_requests_each_build_of_its_branch_once(void **state) {
  struct world *w = *state;
  const Model__RepositoryLink link = link_with(NULL);
  put(w, KEY_REPOSITORIES "shop", &link.base);
  put_built(w, "shop", "web", NULL);
  put_built(w, "shop", "worker", "main");
  put_built(w, "shop", "staging", "next");
  put_built(w, "bank", "web", "main");

  struct api_smap added = {0};
  const struct push_requests requests = {&w->api.writer, storec_txn_new(), &added};
  for (int webhook = 0; webhook < 2; webhook++) {
    assert_int_equal(push_request_builds(&requests, "shop", "acme/shop", "main", ""), 2);
    assert_int_equal(push_request_syncs(&requests, "shop", "acme/shop", "main"), 1);
  }
  assert_int_equal(push_request_syncs(&requests, "shop", "acme/shop", "next"), 0);
  assert_int_equal(push_request_syncs(&requests, "bank", "acme/shop", "main"), 0);
  assert_int_equal(storec_txn_request(requests.txn)->n_success, 3);

  world_commit(w, requests.txn, api_ignore_commit, NULL);
  api_smap_clear(&added, NULL);
  assert_non_null(api_build_get(&w->api.cache, "shop", "worker", 1, NULL));
  assert_null(api_build_get(&w->api.cache, "bank", "web", 0, NULL));
  assert_true(repository_is_requested(repository_link_get(&w->api.cache, "shop", NULL)));
}

static void note_status(void *ret, int status, const json_t *answer) {
  (void)answer;
  *(int *)ret = status;
}

/* Returns the status of a repository's deploy of shop/web. */
static int post_with_claim(struct world *w, const char *claim) {
  const struct api_principal who = api_principal_of_project(REPOSITORY_ACTOR, API_ROLE_DEPLOYER, "shop");
  AUTO_FREE char *parameter = xasprintf("claim=%s", claim);
  int status = 0;
  const struct controller_request request = {.who = &who,
                                             .method = "POST",
                                             .path = "/api/v1/deploy",
                                             .body = parse("{'services': [{'name': 'web', 'project': 'shop', 'image': 'x:1'}]}"),
                                             .query = (const char *const[]){parameter, NULL},
                                             .by_repository = "shop",
                                             .done = note_status,
                                             .arg = &status};
  struct err err;
  struct own_request *own = w->context.requests->start(w->context.host, &request, &err);
  assert_non_null(own);

  for (int i = 0; i < 1000 && !status; i++)
    run_for(w, 1);
  own_request_free(own);
  return status;
}

static void a_posted_deploy_needs_the_current_claim(void **state) {
  struct world *w = *state;
  Model__RepositoryStatus status = MODEL__REPOSITORY_STATUS__INIT;
  Model__RepositoryLink link = link_with(&status);
  PB_SET(&status, state, MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYING);
  status.commit = TEXT("c1");
  status.services = (char *[]){TEXT("web")};
  status.n_services = 1;
  AUTO_FREE char *older = repository_claim(&link);
  assert_int_equal(post_with_claim(w, older), 409); /* disconnected */

  status.commit = TEXT("c2");
  put(w, KEY_REPOSITORIES "shop", &link.base);
  assert_int_equal(post_with_claim(w, older), 409);

  AUTO_FREE char *newer = repository_claim(&link);
  PB_SET(&link, configured, 2);
  put(w, KEY_REPOSITORIES "shop", &link.base);
  assert_int_equal(post_with_claim(w, newer), 409);
  assert_null(api_cache_service(&w->api.cache, "shop", "web", NULL));

  /* A further push does not cancel it. */
  AUTO_FREE char *current = repository_claim(&link);
  repository_link_request(&link, false);
  put(w, KEY_REPOSITORIES "shop", &link.base);
  assert_int_equal(post_with_claim(w, current), 200);
  assert_non_null(api_cache_service(&w->api.cache, "shop", "web", NULL));
}

static void a_commit_does_not_override_a_global_secret(void **state) {
  struct world *w = *state;
  const Model__RepositoryLink link = link_with(NULL);
  AUTO(commit_plan_fini) struct commit_plan plan = {0};
  struct err err;
  assert_int_equal(plan_of(w, &link,
                           "{'deploy': {'secrets': {'shop': {'A': 'x', 'OWN': 'x'}}, 'initial_secrets': {'shop': {'B': 'x'}}, 'services': [{'name':"
                           " 'web', 'project': 'shop', 'image': 'x', 'env': {'ALL': '${secrets.A}${secrets.B}${secrets.OWN}'}}]}}",
                           &plan, &err),
                   0);

  static const char *const globals[] = {"A", "B"};
  for (size_t i = 0; i < sizeof globals / sizeof *globals; i++) {
    AUTO_PB Model__Secret *secret = secrets_new("", globals[i], "ada");
    char key[KEY_MAX];
    key_secret(key, "", globals[i]);
    put(w, key, &secret->base);
  }

  deploy_secrets_keep_foreign(&w->api.cache, &w->api.keyring, &plan.set, REPOSITORY_ACTOR);
  AUTO_JSON json_t *changes = deploy_secrets_changes(&w->api.cache, &w->api.keyring, &plan.set);
  AUTO_JSON json_t *expected = parse("{'shop': {'OWN': 'x'}}");
  assert_true(json_equal(changes, expected));
}

static void a_conflict_in_a_volume_is_resolved_by_a_commit(void **state) {
  struct world *w = *state;
  const Model__RepositoryLink stored = link_with(NULL);
  AUTO_PB Model__RepositoryLink *link = link_edit(&stored);
  AUTO_FREE char *cause = xasprintf("a.ini was changed. %s; push a fix", spec_seed_remedy("changed"));
  struct storec_txn *txn = storec_txn_new();

  link_finish(&w->api.writer, link, MODEL__REPOSITORY_STATE__REPOSITORY_FAILED, cause, txn);
  storec_txn_free(txn);
  assert_non_null(strstr(link->status->message, "a.ini was changed. Commit the volume's version"));
  assert_null(strstr(link->status->message, "--use-local"));
}

static void a_replaced_service_keeps_its_domain(void **state) {
  struct world *w = *state;
  const Model__RepositoryLink stored = link_with(NULL);
  AUTO_PB Model__RepositoryLink *link = link_edit(&stored);
  AUTO(commit_plan_fini) struct commit_plan first = {0};
  AUTO(commit_plan_fini) struct commit_plan later = {0};
  struct err err;
  put_service(w, "shop", "web", 1, 1);
  put_revision(w, "shop", "web", 1, "x:1", "shop.test");

  assert_int_equal(plan_of(w, link, "{'deploy': {'services': [" WEB "]}}", &first, &err), 0);
  assert_int_equal(first.set.services[0]->n_domains, 1);
  assert_int_equal(first.set.services[0]->port, 8080);

  /* A push that deletes the domain from the same file removes it. */
  AUTO_JSON json_t *names = parse("['web']");
  AUTO_JSON json_t *images = parse("{'web': ''}");
  link_set_strings(&link->status->services, &link->status->n_services, names);
  link_set_images(link->status, images);
  assert_int_equal(plan_of(w, link, "{'deploy': {'services': [" WEB "]}}", &later, &err), 0);
  assert_int_equal(later.set.services[0]->n_domains, 0);
}

static void only_a_build_that_lost_its_node_is_retried(void **state) {
  (void)state;
  Model__Build build = MODEL__BUILD__INIT;
  build.node = TEXT("n2");
  build.error = TEXT("node n2: agent@n2: disconnected");
  assert_true(sync_build_lost_node(&build, false));

  build.error = TEXT("no build node is available: no ready node matches");
  assert_false(sync_build_lost_node(&build, false));
  assert_true(sync_build_lost_node(&build, true));

  build.error = TEXT("COPY failed");
  assert_false(sync_build_lost_node(&build, true));

  build.error = TEXT(BUILD_MASTER_LOST);
  assert_true(sync_build_lost_node(&build, false));
}

static void a_restored_cluster_deploys_only_on_request_until_it_has_its_data(void **state) {
  struct world *w = *state;
  Model__RepositoryLink link = link_with(NULL);
  AUTO_PB Model__Operation *recovery = operation_new(&w->api.cache, OPERATION_RESTORE_CLUSTER, "admin", 1);
  put(w, KEY_OPERATIONS "restore", &recovery->base);

  repository_link_request(&link, false);
  assert_int_equal(sync_due(&w->api.cache, &link, INT64_MAX), SYNC_NOT_DUE);
  repository_link_request(&link, true);
  assert_int_equal(sync_due(&w->api.cache, &link, 0), SYNC_FORCED);

  link = link_with(NULL);
  PB_SET(recovery, state, OPERATION(SUCCEEDED));
  put(w, KEY_OPERATIONS "restore", &recovery->base);
  assert_int_equal(sync_due(&w->api.cache, &link, INT64_MAX), SYNC_IF_NEW);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, world_setup, world_teardown)

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_queued_push_keeps_its_request_time),
      TEST(only_a_user_or_unfinished_work_deploys_a_known_commit),
      TEST(an_interrupted_deploy_yields_to_a_later_data_rollback),
      TEST(a_commit_waits_for_its_secrets),
      TEST(the_helper_cannot_name_another_project_or_the_cluster),
      TEST(replacing_another_service_needs_a_confirmation),
      TEST(equal_builds_share_their_sources),
      TEST(a_refusal_names_file_and_line),
      TEST(a_reverted_deploy_is_not_deployed),
      TEST(a_push_requests_each_build_of_its_branch_once),
      TEST(a_posted_deploy_needs_the_current_claim),
      TEST(a_commit_does_not_override_a_global_secret),
      TEST(a_conflict_in_a_volume_is_resolved_by_a_commit),
      TEST(a_replaced_service_keeps_its_domain),
      TEST(only_a_build_that_lost_its_node_is_retried),
      TEST(a_restored_cluster_deploys_only_on_request_until_it_has_its_data),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
