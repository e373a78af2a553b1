/* What a rehearsal contains, when it is impossible, and which deploys it permits. */
#include "tests/unit/apiserver/controllers/backup_world.h"

#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/spec.h"
#include "orca-apiserver/deploy/built_image.h"
#include "orca-apiserver/git/push_changes.h"
#include "orca-apiserver/git/push_revisions.h"
#include "orca-apiserver/rehearsals/image_rehearsal.h"
#include "orca-apiserver/sandboxes/sandbox.h"

#define SERVICE(name) "[[service]]\nname = '" name "'\nimage = 'app:1'\n"
#define WEB(image) "{\"services\":[{\"name\":\"web\",\"project\":\"shop\",\"image\":\"" image "\",\"depends_on\":[\"db\"]}]}"

static void put_services(struct world *w, const char *project, const char *text) {
  AUTO(spec_set_free) struct spec_set set = {0};
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  assert_int_equal(spec_parse_services("service.toml", text, strlen(text), project, &set, &faults), 0);

  for (size_t i = 0; i < set.service_count; i++) {
    put_spec(w, 1, set.services[i]);
    put_service(w, project, set.services[i]->name, 1, 1);
  }
}

static int setup(void **state) {
  *state = backup_world();
  put_node(*state, "n1", true, NULL);
  put_token(*state, "admin", "secret", "admin", NULL, 0);
  put_services(*state, "shop", SERVICE("db") "volumes = ['data:/data']\n");
  return 0;
}

/* Expects the services in their start order, or a part of the error. */
static void expect_rehearsal(struct world *w, const char *text, const char *const *changed, const char *expected) {
  put_services(w, "shop", text);
  AUTO(rehearsed_change_fini) struct rehearsed_change change = {.scope = dependency_scope_of(&w->api.cache, &w->api.keyring, "shop")};
  for (; *changed; changed++)
    rehearsed_change_add(&change, *changed);

  AUTO_PB Model__Operation *operation = rehearsal_new(&w->api.cache, "test", false, T0);
  AUTO_BUF struct buf result = BUF_INIT(1000);
  struct storec_txn *txn = storec_txn_new();
  struct err err;
  if (rehearsal_add_change(&w->api.writer, operation, &change, txn, &err) < 0)
    buf_add_str(&result, err.msg);
  storec_txn_free(txn);

  for (size_t i = 0; i < operation->rehearsal->n_services; i++)
    buf_printf(&result, "%s%s", i ? " " : "starts ", operation->rehearsal->services[i]->name);
  if (!strstr(buf_str(&result), expected))
    fail_msg("%s: expected '%s', got '%s'", text, expected, buf_str(&result));
}

static void only_data_in_the_project_can_be_rehearsed(void **state) {
  static const char *const cases[][2] = {
      {"env.URL = 'postgres://u:p@db.shop:5432/app'", "starts db web"},
      {"env.DATABASE_URL = 'sqlite://files/app'", "starts db web"},
      {"env = { SMTP_HOST = 'mail.example.com', GEO_DB = 'https://example.com/a' }", "starts db web"},
      {"env.REDIS_URL = 'redis://localhost'", "starts db web"},
      {"depends_on = ['bank/ledger']", "bank/ledger is outside the project"},
      {"internal = true\nenv.API = 'http://ledger.bank'", "a service outside the project (API)"},
      {"env = { A = 'postgres://db/app', B = 'postgres://db.example.com/app' }", "a database outside the project (B)"},
      {"env.DB_HOST = 'sql.example.com'", "a database outside the project (DB_HOST)"},
      {"env.STORE = '192.0.2.1:3306'", "a database outside the project (STORE)"},
      {"mounts = ['/srv/uploads:/uploads:rw']", "bind mount /srv/uploads: list it in `host_paths`"},
      {"mounts = [{ source = '/srv/uploads', target = '/uploads', read_only = false, shared = true }]", "bind mount /srv/uploads: move its data"},
      {"volumes = [{ source = 'new', target = '/new', copy_from = 'old' }]", "the new volume new"},
      {"identity = true\nreplicas = 3", "several members"},
  };
  put_services(*state, "bank", SERVICE("ledger") "internal = true\n");

  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    AUTO_FREE char *text = xasprintf(SERVICE("web") "%s\n", cases[i][0]);
    expect_rehearsal(*state, text, (const char *const[]){"web", NULL}, cases[i][1]);
  }
}

static void migrations_run_before_other_clients(void **state) {
  expect_rehearsal(*state,
                   SERVICE("worker") "env.DB_HOST = 'pool'\n"                             //
                   SERVICE("web") "env.DB_HOST = 'pool'\nrelease.command = ['migrate']\n" //
                   SERVICE("pool") "depends_on = ['db']\n",
                   (const char *const[]){"worker", "web", NULL}, "starts db pool web worker");
}

static void unchanged_clients_with_a_smoke_test_start_last(void **state) {
  expect_rehearsal(*state,
                   SERVICE("migrate") "depends_on = ['db']\n"                                              //
                   SERVICE("idle") "depends_on = ['db']\n"                                                 //
                   SERVICE("unrelated") "env.DB_HOST = 'sql.example.com'\ndeploy.smoke_test = ['check']\n" //
                   SERVICE("web") "env.DB_HOST = 'db'\ndeploy.smoke_test = ['check']\n",
                   (const char *const[]){"migrate", NULL}, "starts db migrate web");
}

static void declared_dependencies_decide_in_a_cycle(void **state) {
  expect_rehearsal(*state, SERVICE("api") "env.URL = 'http://front'\n" SERVICE("front") "depends_on = ['api']\n",
                   (const char *const[]){"front", NULL}, "starts db api front");
}

static int post(struct world *w, const char *path, const char *body, const char *rehearsal) {
  struct api_request *r = ask(w, "POST", path, "secret", body, rehearsal ? "rehearsal" : NULL, rehearsal);
  int status = r->status;
  api_request_unref(r);
  return status;
}

static Model__Operation *end_newest(struct world *w, Model__RehearsalResult result) {
  Model__Operation *operation = api_copy_or_new(operation_newest(&w->api.cache, OPERATION_REHEARSAL), &model__operation__descriptor);
  PB_SET(operation->rehearsal, result, result);
  PB_SET(operation, state, OPERATION(RUNNING));
  operation_end(operation, result == REHEARSAL(PASSED) ? OPERATION(SUCCEEDED) : OPERATION(FAILED), NULL, api_now_ms(&w->api));

  struct storec_txn *txn = storec_txn_new();
  operation_put(&w->api.cache, operation, txn);
  commit(w, txn);
  return operation;
}

static void a_deploy_must_match_its_rehearsal(void **state) {
  struct world *w = *state;
  assert_int_equal(post(w, "/api/v1/rehearsals", WEB("app:2"), NULL), 202);
  assert_null(api_cache_service(&w->api.cache, "shop", "web", NULL));

  AUTO_PB Model__Operation *failed = end_newest(w, REHEARSAL(FAILED));
  assert_int_equal(post(w, "/api/v1/deploy", WEB("app:2"), failed->id), 422);
  assert_int_equal(post(w, "/api/v1/deploy", WEB("app:2"), "none"), 409);
  assert_int_equal(post(w, "/api/v1/deploy", WEB("app:2"), ""), 404);

  AUTO_PB Model__Operation *passed = end_newest(w, REHEARSAL(PASSED));
  assert_int_equal(post(w, "/api/v1/deploy", WEB("app:3"), passed->id), 409);
  assert_int_equal(post(w, "/api/v1/deploy", WEB("app:2"), passed->id), 200);
  assert_int_equal(post(w, "/api/v1/deploy", WEB("app:2"), passed->id), 200);

  assert_int_equal(post(w, "/api/v1/deploy", WEB("app:3"), NULL), 200);
  assert_int_equal(post(w, "/api/v1/deploy", WEB("app:2"), passed->id), 409);
}

static void a_mistyped_volume_cannot_pass(void **state) {
  struct world *w = *state;
  const char *body = "{\"services\":[{\"name\":\"db\",\"project\":\"shop\",\"image\":\"app:1\",\"volumes\":[\"dat:/data\"]}]}";
  put_volume(w, "data", "", "n1");

  assert_int_equal(post(w, "/api/v1/rehearsals", body, NULL), 202);
  assert_non_null(strstr(PB_STR(operation_newest(&w->api.cache, OPERATION_REHEARSAL)->error), "without its data in volume data"));
}

#define APP(name, more) "{'name':'" name "','project':'lab','image':'app:1'" more "}"
#define WITH(name, more) "," APP(name, more)
#define USES(host) ",'env':{'URL':'http://" host "/x'}"
#define BACK ",'network':'back'"

static int post_services(struct world *w, const char *path, const char *services, const char *rehearsal) {
  AUTO_FREE char *body = xasprintf("{'services':[%s]}", services);
  for (char *quote; (quote = strchr(body, '\''));)
    *quote = '"';

  return post(w, path, body, rehearsal);
}

/* Expects a part of the error, or of "starts SERVICES; NOTES." */
static void expect_change(const char *before, const char *after, const char *expected) {
  void *state;
  setup(&state);
  struct world *w = state;
  put_services(w, "bank", SERVICE("ledger") "internal = true\n");
  assert_int_equal(post_services(w, "/api/v1/deploy", before, NULL), 200);

  int status = post_services(w, "/api/v1/rehearsals?prune=true", after, NULL);
  const Model__Operation *operation = operation_newest(&w->api.cache, OPERATION_REHEARSAL);
  assert_int_equal(status, operation ? 202 : 200);

  AUTO_BUF struct buf result = BUF_INIT(4000);
  buf_add_str(&result, operation ? PB_STR(operation->error) : "nothing");
  for (size_t i = 0; operation && i < operation->rehearsal->n_services; i++)
    buf_printf(&result, "%s%s", i ? " " : "starts ", operation->rehearsal->services[i]->name);
  for (size_t i = 0; operation && i < operation->rehearsal->n_notes; i++)
    buf_printf(&result, "; %s", operation->rehearsal->notes[i]);
  buf_add_str(&result, ".");
  if (!strstr(buf_str(&result), expected))
    fail_msg("%s: expected '%s', got '%s'", after, expected, buf_str(&result));

  assert_int_equal(post_services(w, "/api/v1/deploy?prune=true", after, "none"), status == 202 ? 409 : 200);
  world_teardown(&state);
}

static void separating_services_cannot_pass(void **state) {
  const char *flat = APP("web", "") WITH("store", ""), *apart = APP("web", USES("store")) WITH("store", BACK);
  (void)state;

  expect_change(flat, APP("web", "") WITH("store", BACK), "store and web would no longer share a network");
  expect_change(flat, APP("web", BACK) WITH("store", ""), "web and store would no longer share a network");
  expect_change(flat, APP("web", ",'internal':true") WITH("store", BACK ",'internal':true"), "would no longer share a network");
  expect_change(APP("web", ""), apart, "web refers to store, but they share no network");
  expect_change(APP("web", "") WITH("store", BACK), apart, "web refers to store, but they share no network");
  expect_change(APP("web", ",'internal':true"), APP("web", ""), "other projects would lose access to web");

  expect_change(flat, APP("web", ",'networks':['default','back']") WITH("store", BACK), "starts ");
  expect_change(apart, APP("web", USES("store") ",'command':['new']") WITH("store", BACK), "starts store web.");
  expect_change(APP("web", USES("store") ",'internal':true") WITH("store", BACK ",'internal':true"),
                APP("web", USES("store") ",'internal':true,'command':['new']") WITH("store", BACK ",'internal':true"),
                "starts store web; lab/store and web share a network only");
}

static void removing_a_hostname_concerns_its_clients(void **state) {
  (void)state;
  expect_change(APP("web", USES("store")) WITH("store", ""), APP("web", USES("store")), "web still refers to the hostname store");
  expect_change(APP("web", USES("s3.lab")) WITH("store", ",'aliases':['s3']"), APP("web", USES("s3.lab")) WITH("store", ""),
                "web still refers to the hostname s3");
  expect_change(APP("web", "") WITH("store", ",'internal':true"), APP("web", ""), "other projects would lose access to store");
  expect_change(APP("web", ",'deploy':{'smoke_test':['check']}") WITH("store", ""), APP("web", ",'deploy':{'smoke_test':['check']}"), "starts web.");

  expect_change(APP("web", USES("store")) WITH("store", ""), APP("web", USES("store")) WITH("new", ",'aliases':['store']"), "starts new.");
  expect_change(APP("web", USES("store")) WITH("store", ""), APP("web", ""), "starts web.");
  expect_change(APP("web", "") WITH("store", ""), APP("web", ""), "nothing");

  expect_change(APP("web", ",'internal':true,'aliases':['www']"), APP("web", ",'internal':true"), "other projects would lose access to web");
  expect_change(APP("web", ",'env':{'DRIVER':'redis'}") WITH("redis", ",'volumes':['keys:/data']"), APP("web", ",'env':{'DRIVER':'redis'}"),
                "starts web.");
}

static void changes_that_the_sandbox_omits_are_reported(void **state) {
  (void)state;
  expect_change(APP("web", ""), APP("web", ",'command':['new'],'egress':{'allow':[]}"), "are not rehearsed: egress");
  expect_change(APP("web", ",'volumes':['files:/uploads']"), APP("web", ",'volumes':['files:/upload']"), "at /upload instead of /uploads");
  expect_change(APP("web", ",'replicas':2"), APP("web", ",'command':['new'],'replicas':3"), "are not rehearsed: replicas.");
  expect_change(APP("web", ",'replicas':2"), APP("web", ",'command':['new'],'replicas':2,'release':{'command':['migrate']}"), "starts web.");
}

static void a_dry_run_checks_the_rehearsal(void **state) {
  struct world *w = *state;
  assert_int_equal(post_services(w, "/api/v1/rehearsals", APP("web", ""), NULL), 202);
  AUTO_PB Model__Operation *passed = end_newest(w, REHEARSAL(PASSED));

  assert_int_equal(post_services(w, "/api/v1/deploy?dry_run=true", APP("web", ""), passed->id), 200);
  assert_int_equal(post_services(w, "/api/v1/deploy?dry_run=true", APP("other", ""), passed->id), 409);
}

static bool starts_for(struct world *w, const char *name) {
  struct storec_txn *txn = storec_txn_new();
  bool started = image_rehearsal_start(&w->api.writer, &w->api.keyring,
                                       &(struct image_rehearsal){.project = "shop", .name = name, .image = "app:2", .actor = "test"}, txn);
  commit(w, txn);
  return started;
}

static void the_key_covers_dependencies_and_a_failed_image_is_not_repeated(void **state) {
  struct world *w = *state;
  put_services(w, "shop", SERVICE("web") "depends_on = ['db']\ndeploy.rehearse = true\n" SERVICE("other"));
  assert_false(starts_for(w, "other"));
  assert_true(starts_for(w, "db"));

  const Model__Service *db = api_cache_service(&w->api.cache, "shop", "db", NULL);
  int64_t tomorrow = api_now_ms(&w->api) + 86400000;
  pb_free(end_newest(w, REHEARSAL(INCONCLUSIVE)));
  assert_false(image_rehearsal_blocks(&w->api.cache, db, "app:2", tomorrow));

  pb_free(end_newest(w, REHEARSAL(FAILED)));
  assert_true(image_rehearsal_blocks(&w->api.cache, db, "app:2", tomorrow));
  assert_false(image_rehearsal_blocks(&w->api.cache, db, "app:3", tomorrow));
}

static void a_data_rollback_outdates_rehearsals_without_changing_a_revision(void **state) {
  struct world *w = *state;
  put_services(w, "shop", SERVICE("web") "depends_on = ['db']\ndeploy.rehearse = true\n");
  assert_int_equal(post(w, "/api/v1/rehearsals", WEB("app:2"), NULL), 202);
  AUTO_PB Model__Operation *passed = end_newest(w, REHEARSAL(PASSED));
  assert_true(starts_for(w, "web"));
  const Model__Operation *update = operation_newest(&w->api.cache, OPERATION_REHEARSAL);
  assert_null(image_rehearsal_why_obsolete(&w->api.cache, update));

  Model__Checkpoint undo = MODEL__CHECKPOINT__INIT;
  undo.project = TEXT("shop");
  undo.id = TEXT("b");
  undo.restored = TEXT("a");
  PB_SET(&undo, created_ms, update->created_ms + 1);
  put(w, KEY_CHECKPOINTS "shop/b", &undo.base);
  assert_non_null(image_rehearsal_why_obsolete(&w->api.cache, update));
  assert_int_equal(post(w, "/api/v1/deploy", WEB("app:2"), passed->id), 409);

  PB_SET(&undo, created_ms, passed->created_ms - 1);
  put(w, KEY_CHECKPOINTS "shop/b", &undo.base);
  assert_int_equal(post(w, "/api/v1/deploy", WEB("app:2"), passed->id), 200);
}

static void every_data_store_is_in_the_sandbox(void **state) {
  const char *const web[] = {"web", NULL};
  put_services(*state, "shop", "[[service]]\nname = 'sql'\nimage = 'postgres:17'\nvolumes = ['sql:/var/lib/postgresql/data']\n");
  put_services(*state, "shop", SERVICE("blog") "volumes = ['blog:/data']\ndepends_on = ['sql']\n");

  expect_rehearsal(*state, SERVICE("web"), web, "starts db sql web");
  expect_rehearsal(*state, SERVICE("web") "volumes = ['config:/config']\n", web, "starts db sql web");
  expect_rehearsal(*state, SERVICE("web") "depends_on = ['db']\nrelease.command = ['migrate']\n", web, "starts db sql web");
  expect_rehearsal(*state, SERVICE("web") "depends_on = ['api']\n" SERVICE("api"), web, "starts db sql api web");
  expect_rehearsal(*state, SERVICE("web"), (const char *const[]){"web", "db", NULL}, "starts sql db web");

  expect_rehearsal(*state, SERVICE("search") "volumes = ['index:/data']\nidentity = true\nreplicas = 3\n", web,
                   "every data store in the project: search has several members");
  expect_rehearsal(*state, SERVICE("web"), (const char *const[]){"sql", NULL}, "starts sql");
}

static void put_web_build(struct world *w, const char *sources) {
  char key[KEY_MAX];
  AUTO_PB Model__Build *build = build_record_new(&w->api.cache, build_spec(&w->api.cache, "shop", "web"), "test", T0);
  PB_SET(build, state, MODEL__BUILD_STATE__BUILD_SUCCEEDED);
  api_set_text(&build->image, "app:2");
  api_set_text(&build->sources, sources);

  key_numbered(key, KEY_BUILDS, "shop", "web", build->number);
  put(w, key, &build->base);
}

static void a_first_build_must_pass_in_a_running_project(void **state) {
  struct world *w = *state;
  const struct api_cache *cache = &w->api.cache;
  put_services(w, "shop", "[[service]]\nname = 'web'\nbuild.repo = 'https://git.test/web.git'\ndeploy.rehearse = true\n");
  Model__Revision *web = PB_BORROW(api_cache_revision(cache, "shop", "web", 1));
  PB_SET(web, created_ms, T0 + 1);

  put_web_build(w, "uploaded");
  assert_null(built_image_current(cache, web->spec, web));
  put_web_build(w, NULL);
  assert_non_null(built_image_current(cache, web->spec, web));
  assert_false(starts_for(w, "web"));

  put_rollout(w, "shop", "db", MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE, 1, 1);
  assert_true(starts_for(w, "web"));
  assert_false(api_build_is_stuck(cache, web->spec));

  pb_free(end_newest(w, REHEARSAL(FAILED)));
  assert_true(api_build_is_stuck(cache, web->spec));
  assert_null(built_image_current(cache, web->spec, web));

  assert_true(starts_for(w, "web")); /* a repeated build can produce the same image */
  assert_false(api_build_is_stuck(cache, web->spec));

  put_services(w, "shop", SERVICE("front") "depends_on = ['web']\ndeploy.rehearse = true\n");
  assert_true(starts_for(w, "front"));
  const Model__Operation *front = operation_newest(cache, OPERATION_REHEARSAL);
  assert_true(image_rehearsal_awaits_build(cache, front, front->created_ms));
  assert_false(image_rehearsal_awaits_build(cache, front, front->created_ms + 3600000));
}

static void put_second_build(struct world *w, Model__BuildState state, const char *sha, const char *image) {
  char key[KEY_MAX];
  AUTO_PB Model__Build *build = build_record_new(&w->api.cache, build_spec(&w->api.cache, "shop", "web"), "test", T0);
  PB_SET(build, number, 2);
  PB_SET(build, state, state);
  api_set_text(&build->commit, sha);
  api_set_text(&build->image, image);

  key_numbered(key, KEY_BUILDS, "shop", "web", build->number);
  put(w, key, &build->base);
}

static void a_newer_build_holds_the_image_and_then_decides(void **state) {
  struct world *w = *state;
  const struct api_cache *cache = &w->api.cache;
  put_services(w, "shop", SERVICE("web") "deploy.rehearse = true\n");
  assert_true(starts_for(w, "web"));
  put_services(w, "shop", "[[service]]\nname = 'web'\nbuild.repo = 'https://git.test/web.git'\n");
  put_web_build(w, NULL);

  AUTO_PB Model__Operation *operation = api_copy_or_new(operation_newest(cache, OPERATION_REHEARSAL), &model__operation__descriptor);
  api_set_text(&operation->rehearsal->update->commit, "aa");
  put_second_build(w, MODEL__BUILD_STATE__BUILD_QUEUED, NULL, NULL);
  assert_null(image_rehearsal_why_obsolete(cache, operation));
  assert_true(image_rehearsal_awaits_build(cache, operation, operation->created_ms + 3600000));
  operation_set_phase(operation, OPERATION_PHASE_CLEANUP, T0);
  assert_true(image_rehearsal_awaits_build(cache, operation, operation->created_ms));

  put_second_build(w, MODEL__BUILD_STATE__BUILD_SUCCEEDED, "bb", "app:2"); /* skipped */
  assert_null(image_rehearsal_why_obsolete(cache, operation));
  assert_false(image_rehearsal_awaits_build(cache, operation, operation->created_ms));
  put_second_build(w, MODEL__BUILD_STATE__BUILD_FAILED, "aa", NULL);
  assert_null(image_rehearsal_why_obsolete(cache, operation));

  put_second_build(w, MODEL__BUILD_STATE__BUILD_FAILED, "bb", NULL);
  assert_non_null(image_rehearsal_why_obsolete(cache, operation));
  put_second_build(w, MODEL__BUILD_STATE__BUILD_SUCCEEDED, "bb", "app:1");
  assert_non_null(image_rehearsal_why_obsolete(cache, operation));
}

static const Model__Project *put_queued(struct world *w, const char *name, int64_t created_ms, const char *waiting) {
  Model__SandboxService service = MODEL__SANDBOX_SERVICE__INIT, *services[] = {&service};
  Model__Sandbox sandbox = MODEL__SANDBOX__INIT;
  sandbox.node = TEXT("n1");
  sandbox.services = services;
  sandbox.n_services = 1;
  sandbox.waiting = TEXT(waiting);
  PB_SET(&sandbox, phase, MODEL__SANDBOX_PHASE__SANDBOX_QUEUED);

  Model__Project project = MODEL__PROJECT__INIT;
  project.name = TEXT(name);
  PB_SET(&project, created_ms, created_ms);

  struct storec_txn *txn = storec_txn_new();
  sandbox_put(&w->api.cache, &project, &sandbox, txn);
  commit(w, txn);
  return sandbox_get(&w->api.cache, name);
}

static void sandboxes_start_in_order(void **state) {
  struct world *w = *state;
  const struct api_cache *cache = &w->api.cache;
  const Model__Project *older = put_queued(w, SANDBOX_PREFIX "z", T0, NULL), *newer = put_queued(w, SANDBOX_PREFIX "a", T0 + 1, NULL);
  struct err err;
  assert_int_equal(sandbox_check_turn(cache, older, "n1", &err), 0);
  assert_int_equal(sandbox_check_turn(cache, NULL, "n1", &err), -1);
  assert_int_equal(sandbox_check_turn(cache, newer, "n1", &err), -1);

  put_queued(w, SANDBOX_PREFIX "z", T0, err.msg);
  assert_int_equal(sandbox_check_turn(cache, newer, "n1", &err), -1);
  put_queued(w, SANDBOX_PREFIX "z", T0, "shop/web is being deployed");
  assert_int_equal(sandbox_check_turn(cache, newer, "n1", &err), 0);
}

static void record_push(struct world *w, Model__GitState *git, bool includes_db) {
  char *ids[] = {TEXT("shop/db")};
  Model__GitState deploying = *git;
  deploying.services = deploying.unchanged = ids;
  deploying.n_services = 1;
  deploying.n_unchanged = !includes_db;

  AUTO_JSON json_t *parts = json_pack("{s:s}", "shop/db", "hash");
  push_add_revisions(&w->api.cache, &deploying, parts);
  push_remember(git, parts);
}

static size_t count_rolled_back(struct world *w, const Model__GitState *git) {
  AUTO_JSON json_t *ids = push_rolled_back(&w->api.cache, git);
  return json_array_size(ids);
}

static void a_rollback_is_reported_until_a_push_includes_the_service(void **state) {
  struct world *w = *state;
  AUTO_PB Model__GitState *git = pb_new(&model__git_state__descriptor);
  put_service(w, "shop", "db", 2, 2);
  record_push(w, git, true);
  assert_int_equal(count_rolled_back(w, git), 0);

  put_service(w, "shop", "db", 1, 1);
  assert_int_equal(count_rolled_back(w, git), 1);
  record_push(w, git, false);
  assert_int_equal(count_rolled_back(w, git), 1);

  record_push(w, git, true); /* a revert, which creates no revision */
  assert_int_equal(count_rolled_back(w, git), 0);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(separating_services_cannot_pass),
      cmocka_unit_test(removing_a_hostname_concerns_its_clients),
      cmocka_unit_test(changes_that_the_sandbox_omits_are_reported),
      cmocka_unit_test_setup_teardown(a_dry_run_checks_the_rehearsal, setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_data_rollback_outdates_rehearsals_without_changing_a_revision, setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_rollback_is_reported_until_a_push_includes_the_service, setup, world_teardown),
      cmocka_unit_test_setup_teardown(sandboxes_start_in_order, setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_newer_build_holds_the_image_and_then_decides, setup, world_teardown),
      cmocka_unit_test_setup_teardown(only_data_in_the_project_can_be_rehearsed, setup, world_teardown),
      cmocka_unit_test_setup_teardown(migrations_run_before_other_clients, setup, world_teardown),
      cmocka_unit_test_setup_teardown(declared_dependencies_decide_in_a_cycle, setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_deploy_must_match_its_rehearsal, setup, world_teardown),
      cmocka_unit_test_setup_teardown(the_key_covers_dependencies_and_a_failed_image_is_not_repeated, setup, world_teardown),
      cmocka_unit_test_setup_teardown(every_data_store_is_in_the_sandbox, setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_first_build_must_pass_in_a_running_project, setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_mistyped_volume_cannot_pass, setup, world_teardown),
      cmocka_unit_test_setup_teardown(unchanged_clients_with_a_smoke_test_start_last, setup, world_teardown),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
