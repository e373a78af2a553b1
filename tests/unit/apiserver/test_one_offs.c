/* One-off containers: what their task copies from a service, what is refused, and when the task is deleted. */
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/feature_level.h"
#include "common/spec/pairs.h"
#include "common/spec/spec.h"
#include "orca-apiserver/deploy/one_offs/task_limits.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"
#include "orca-apiserver/streams/attach_target.h"
#include "tests/unit/apiserver/world.h"

#define WEB(rest) "{\"services\":[{\"name\":\"web\",\"project\":\"shop\"," rest "}]}"
#define NAMED(name, rest) "{\"name\":\"" name "\"" rest "}"
#define DATA "\"volumes\":[{\"source\":\"data\",\"target\":\"/var/lib/postgresql/data\"}]"
#define DIGEST "x@sha256:0123456789012345678901234567890123456789012345678901234567890123"

static int setup(void **state) {
  struct world *w = world_new();
  put_token(w, "admin", "a", "admin", NULL, 0);
  put_token(w, "shopper", "s", "deployer", "shop", 0);
  *state = w;
  return 0;
}

static void deploy(struct world *w, const char *body) {
  json_decref(answer_to(w, "POST", "/api/v1/deploy", "a", body, NULL, NULL, 200));
}

static json_t *run(struct world *w, const char *body, int status) {
  return answer_to(w, "POST", "/api/v1/services/web/run", "s", body, NULL, NULL, status);
}

static const Model__Revision *created(struct world *w, const char *body) {
  AUTO_JSON json_t *reply = run(w, body, 202);
  const Model__Revision *revision = api_cache_revision(&w->api.cache, "shop", json_text(reply, "name"), 1);
  assert_non_null(revision);
  return revision;
}

static void refused(struct world *w, const char *body, int status, const char *message) {
  AUTO_JSON json_t *reply = run(w, body, status);
  AUTO_FREE char *text = json_dumps(reply, 0);
  if (!strstr(text, message))
    fail_msg("%s lacks \"%s\"", text, message);
}

static void put_run(struct world *w, const char *task, Model__RunState state, int64_t ended_ms) {
  char key[KEY_MAX];
  Model__JobState job_state = MODEL__JOB_STATE__INIT;
  PB_SET(&job_state, handled, 1);
  PB_SET(&job_state, created_ms, api_cache_job(&w->api.cache, "shop", task, NULL)->created_ms);
  key_service(key, KEY_JOB_STATE, "shop", task);
  put(w, key, &job_state.base);

  Model__JobRun record = MODEL__JOB_RUN__INIT;
  record.project = TEXT("shop");
  record.name = TEXT(task);
  PB_SET(&record, number, 1);
  PB_SET(&record, request, 1);
  PB_SET(&record, instance, 1);
  PB_SET(&record, state, state);
  PB_SET(&record, ended_ms, ended_ms);
  key_numbered(key, KEY_JOB_RUNS, "shop", task, 1);
  put(w, key, &record.base);
}

static void put_node_level(struct world *w, uint32_t level) {
  char key[KEY_MAX];
  Model__NodeStatus status = MODEL__NODE_STATUS__INIT;
  status.name = TEXT("n1");
  status.version = TEXT("1.0.0");
  PB_SET(&status, state, MODEL__NODE_STATE__NODE_READY);
  PB_SET(&status, feature_level, level);
  key_named(key, KEY_NODE_STATUS, "n1");
  put(w, key, &status.base);
}

static void it_has_the_settings_but_attracts_no_traffic(void **state) {
  struct world *w = *state;
  deploy(w, WEB("\"image\":\"x:1\",\"command\":[\"serve\"],\"port\":80,\"host_port\":8080,\"domain\":\"a.test\",\"aliases\":[\"www\"],"
                "\"hostname\":\"front\",\"health\":\"/\",\"release\":{\"command\":[\"migrate\"]},\"labels\":{\"traefik.enable\":\"true\"},"
                "\"env\":{\"A\":\"1\",\"KEY\":\"${secrets.KEY}\"},\"egress\":{\"allow\":[\"192.0.2.0/24\"]}," DATA));

  const Model__Revision *revision = created(w, "{\"tty\":true,\"stdin\":true}");
  const Model__ServiceSpec *spec = revision->spec;
  assert_string_equal(spec->command[0], "serve");
  assert_string_equal(spec_env(spec, "KEY"), "${secrets.KEY}");
  assert_int_equal(spec->egress->n_allow, 1);
  assert_false(spec->volumes[0]->read_only);
  assert_true(spec->options->tty && spec->options->stdin_open && spec->options->init && revision->one_off->attached);
  assert_false(spec->has_port || spec->has_host_port || spec->n_domains || spec->n_aliases || spec->n_labels || spec->options->hostname);
  assert_false(spec->readiness || spec->release);
  assert_true(spec->job->has_reschedule && !spec->job->reschedule);
}

static void settings_that_jobs_lack_do_not_prevent_it(void **state) {
  static const char *const services[] = {
      WEB("\"image\":\"x:1\",\"replicas\":\"per-node\""),
      WEB("\"image\":\"x:1\",\"replicas\":\"auto\",\"scale\":{\"max\":3,\"cpu_percent\":70},\"resources\":{\"cpu\":1,\"memory\":\"1Gi\"}"),
      WEB("\"image\":\"x:1\",\"identity\":true"),
      WEB("\"image\":\"x:1\",\"restart\":\"on-failure\",\"on_partition\":\"stop\""),
      WEB("\"image\":\"x:1\",\"port\":80,\"node_port\":7000,\"domains\":[\"a.test\",\"b.test\"],\"routes\":[\"/a/*\"]"),
      WEB("\"image\":\"x:1\",\"networks\":[\"front\",\"back\"],\"internal\":true"),
      WEB("\"image\":\"x:1\",\"resources\":{\"memory\":\"1Gi\",\"memory_request\":\"512Mi\",\"cpu\":2,\"cpu_request\":1}"),
      WEB("\"image\":\"x:1\",\"keep_image_volumes\":true,\"shm_size\":\"1Gi\""),
  };
  for (size_t i = 0; i < sizeof services / sizeof *services; i++) {
    deploy(*state, services[i]);
    assert_false(created(*state, "{\"memory\":\"64Mi\",\"cpu\":0.1}")->spec->has_replicas_mode);
  }
}

static void overrides_are_literal_text(void **state) {
  struct world *w = *state;
  deploy(w, WEB("\"image\":\"x:1\",\"command\":[\"serve\"],\"env\":{\"A\":\"1\",\"B\":\"2\"}"));

  const Model__ServiceSpec *spec = created(w, "{\"command\":[\"echo\",\"${HOME}\"],\"env\":{\"A\":\"${secrets.OTHER}\"},\"user\":\"7\"}")->spec;
  assert_string_equal(spec->command[1], "$${HOME}");
  assert_string_equal(spec_env(spec, "A"), "$${secrets.OTHER}");
  assert_string_equal(spec_env(spec, "B"), "2");
  assert_string_equal(spec->user, "7");
  assert_false(spec_names_secrets(spec));

  assert_int_equal(created(w, "{\"entrypoint\":[\"sh\"]}")->spec->n_command, 0);
}

static void invalid_requests_are_refused(void **state) {
  struct world *w = *state;
  deploy(w, WEB("\"image\":\"x:1\""));
  refused(w, "{\"image\":\"y\"}", 400, "unknown key");
  refused(w, "{\"project\":\"other\"}", 400, "unknown key");
  refused(w, "{\"tty\":1}", 400, "true or false");
  refused(w, "{\"rows\":0}", 400, "from 1 to");
  refused(w, "{\"workdir\":\"relative\"}", 400, "workdir");
  refused(w, "{\"detach\":true,\"stdin\":true}", 400, "cannot be combined");
  refused(w, "{\"revision\":9}", 404, "no revision 9");
  refused(w, NAMED("web", ""), 409, "already exists");

  put_node_level(w, FEATURE_LEVEL_OPERATIONS);
  refused(w, "{}", 409, "earlier release");
}

static void it_runs_the_image_of_the_last_working_revision(void **state) {
  struct world *w = *state;
  char key[KEY_MAX];
  deploy(w, WEB("\"image\":\"x:1\""));
  Model__RevisionStatus resolved = MODEL__REVISION_STATUS__INIT;
  resolved.image = TEXT(DIGEST);
  key_numbered(key, KEY_REVISION_STATUS, "shop", "web", 1);
  put(w, key, &resolved.base);
  deploy(w, WEB("\"image\":\"x:2\""));

  put_rollout(w, "shop", "web", MODEL__ROLLOUT_STATE__ROLLOUT_FAILED, 2, 0);
  assert_string_equal(created(w, "{}")->spec->image, "x:2");

  put_rollout(w, "shop", "web", MODEL__ROLLOUT_STATE__ROLLOUT_FAILED, 2, 1);
  assert_string_equal(created(w, NAMED("t", ""))->spec->image, "x:1");
  assert_string_equal(api_cache_revision_status(&w->api.cache, "shop", "t", 1)->image, DIGEST);
  assert_string_equal(created(w, "{\"revision\":2}")->spec->image, "x:2");
}

static void a_database_has_one_writer(void **state) {
  struct world *w = *state;
  deploy(w, WEB("\"image\":\"postgres:16\"," DATA));
  assert_true(created(w, "{}")->spec->volumes[0]->read_only);

  json_decref(answer_to(w, "POST", "/api/v1/services/web/stop", "a", NULL, NULL, NULL, 200));
  const Model__Revision *first = created(w, NAMED("first", ""));
  assert_true(first->one_off->exclusive);
  assert_false(first->spec->volumes[0]->read_only);
  assert_true(created(w, "{}")->spec->volumes[0]->read_only);

  put_run(w, "first", MODEL__RUN_STATE__RUN_SUCCEEDED, 5);
  assert_true(created(w, "{}")->one_off->exclusive);
}

static void volumes_of_members_are_refused(void **state) {
  struct world *w = *state;
  deploy(w, WEB("\"image\":\"x:1\",\"identity\":true," DATA));
  refused(w, "{}", 422, "each member");
  assert_int_equal(created(w, "{\"volumes\":false}")->spec->n_volumes, 0);
}

static void a_finished_task_does_not_use_volumes(void **state) {
  struct world *w = *state;
  deploy(w, WEB("\"image\":\"x:1\"," DATA));
  created(w, NAMED("t", ",\"detach\":true"));
  deploy(w, WEB("\"image\":\"x:1\""));
  assert_non_null(volume_definition(&w->api.cache, "shop", "data"));

  put_run(w, "t", MODEL__RUN_STATE__RUN_SUCCEEDED, 5);
  assert_null(volume_definition(&w->api.cache, "shop", "data"));
}

static void tasks_expire_unless_they_run(void **state) {
  struct world *w = *state;
  const struct api_cache *cache = &w->api.cache;
  deploy(w, WEB("\"image\":\"x:1\""));
  created(w, NAMED("attached", ""));
  created(w, NAMED("detached", ",\"detach\":true"));
  const Model__Job *attached = api_cache_job(cache, "shop", "attached", NULL), *detached = api_cache_job(cache, "shop", "detached", NULL);
  assert_int_equal(one_off_expires_ms(cache, attached), attached->created_ms + ONE_OFF_START_MS);
  assert_int_equal(one_off_expires_ms(cache, detached), INT64_MAX);

  put_run(w, "attached", MODEL__RUN_STATE__RUN_RUNNING, 0);
  assert_int_equal(one_off_expires_ms(cache, attached), INT64_MAX);

  put_run(w, "attached", MODEL__RUN_STATE__RUN_FAILED, 5);
  put_run(w, "detached", MODEL__RUN_STATE__RUN_FAILED, 5);
  assert_int_equal(one_off_expires_ms(cache, attached), 5 + ONE_OFF_ATTACHED_KEPT_MS);
  assert_int_equal(one_off_expires_ms(cache, detached), 5 + ONE_OFF_DETACHED_KEPT_MS);
}

static void a_client_waits_until_the_node_has_the_instance(void **state) {
  struct world *w = *state;
  struct attach_target target;
  struct err err;
  deploy(w, WEB("\"image\":\"x:1\""));
  put_node_level(w, FEATURE_LEVEL_APPLICATIONS);
  created(w, NAMED("t", ""));
  put_run(w, "t", MODEL__RUN_STATE__RUN_PENDING, 0);
  put_instance(w, "shop", "t", 1, 1, "n1", MODEL__DESIRED__DESIRED_RUN);
  assert_int_equal(attach_target_find(&w->api.cache, "shop", "t", &target, &err), 0);
  assert_null(target.instance);

  put_status(w, "shop", "t", 1, "n1", MODEL__PHASE__PHASE_PULLING, false);
  assert_int_equal(attach_target_find(&w->api.cache, "shop", "t", &target, &err), 0);
  assert_non_null(target.instance);
  assert_string_equal(target.waiting, "node n1 is pulling the image");

  put_run(w, "t", MODEL__RUN_STATE__RUN_TIMED_OUT, 5);
  assert_int_equal(attach_target_find(&w->api.cache, "shop", "t", &target, &err), -1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, world_teardown)

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(it_has_the_settings_but_attracts_no_traffic),    TEST(overrides_are_literal_text),   TEST(invalid_requests_are_refused),
      TEST(it_runs_the_image_of_the_last_working_revision), TEST(a_database_has_one_writer),    TEST(volumes_of_members_are_refused),
      TEST(a_finished_task_does_not_use_volumes),           TEST(tasks_expire_unless_they_run), TEST(a_client_waits_until_the_node_has_the_instance),
      TEST(settings_that_jobs_lack_do_not_prevent_it),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
