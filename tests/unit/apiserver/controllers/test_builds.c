/* The builds controller: which records it starts. */
#include "tests/unit/apiserver/world.h"

#include <sys/mman.h>
#include <unistd.h>

#include "common/context/builder.h"
#include "orca-apiserver/git/builder_choice.h"
#include "orca-apiserver/deploy/build_request.h"
#include "orca-apiserver/controllers/builds/build_run.h"
#include "orca-apiserver/controllers/builds/builds.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/state/build_records.h"

static void put_queued_build(struct world *w) {
  char key[KEY_MAX];
  Model__Build build = MODEL__BUILD__INIT;
  build.project = TEXT("shop");
  build.service = TEXT("web");
  PB_SET(&build, number, 1);
  PB_SET(&build, state, MODEL__BUILD_STATE__BUILD_QUEUED);
  key_numbered(key, KEY_BUILDS, "shop", "web", 1);
  put(w, key, &build.base);
}

static void a_running_build_is_not_started_again(void **state) {
  struct world *w = *state;
  Model__Leader leader = MODEL__LEADER__INIT;
  leader.node = TEXT("n1");
  put(w, KEY_SCHEDULER_LEADER, &leader.base);

  Model__ServiceBuild source = MODEL__SERVICE_BUILD__INIT;
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  spec.project = TEXT("shop");
  spec.name = TEXT("web");
  spec.build = &source;
  put_queued_build(w);

  struct err err;
  struct controller *controller = start_controller(w, &builds_controller);
  int archive = memfd_create("context", MFD_CLOEXEC);
  assert_int_equal(write(archive, "x", 1), 1);
  assert_int_equal(builds_take(&w->api.controllers, &spec, 1, NULL, archive, 0, &err), 0);

  /* The service has no stored spec, so starting another run would fail the build. */
  builds_controller.run(controller);
  const Model__Build *build = api_build_get(&w->api.cache, "shop", "web", 1, NULL);
  assert_int_equal(build->state, MODEL__BUILD_STATE__BUILD_QUEUED);
  assert_string_equal(build->master, "n1");
}

static int64_t now_ns = NS_PER_SEC;

static int64_t read_clock(void *arg) {
  (void)arg;
  return now_ns;
}

static const Model__Build *build_after(struct world *w, struct controller *controller, int64_t seconds) {
  struct err err;
  now_ns += seconds * NS_PER_SEC;
  controller_run_in(controller, 0);
  assert_true(loop_once(w->loop, 0, &err) >= 0);
  return api_build_get(&w->api.cache, "shop", "web", 1, NULL);
}

static void ignore_change(void *arg) {
  (void)arg;
}

static void the_build_of_a_lost_master_fails_and_stays_failed(void **state) {
  (void)state;
  const struct loop_clock clock = {.mono = read_clock, .wall = read_clock};
  struct world *w = world_new_at(&clock);
  Model__Leader leader = MODEL__LEADER__INIT;
  Model__NodeLink link = MODEL__NODE_LINK__INIT;
  leader.node = TEXT("n1");
  put(w, KEY_SCHEDULER_LEADER, &leader.base);

  char key[KEY_MAX];
  Model__Build build = MODEL__BUILD__INIT;
  build.project = TEXT("shop");
  build.service = TEXT("web");
  build.master = TEXT("n2");
  PB_SET(&build, number, 1);
  PB_SET(&build, created_ms, api_now_ms(&w->api));
  PB_SET(&build, state, MODEL__BUILD_STATE__BUILD_RUNNING);
  key_numbered(key, KEY_BUILDS, "shop", "web", 1);
  put(w, key, &build.base);

  struct controller *controller = start_controller(w, &builds_controller);
  assert_false(api_build_is_over(build_after(w, controller, 1)));
  put(w, KEY_NODE_LINKS "n1/n2", &link.base);
  assert_false(api_build_is_over(build_after(w, controller, 100)));

  api_cache_del(&w->api.cache, KEY_NODE_LINKS "n1/n2");
  assert_false(api_build_is_over(build_after(w, controller, 1)));
  assert_false(api_build_is_over(build_after(w, controller, 50)));
  assert_string_equal(PB_STR(build_after(w, controller, 11)->error), BUILD_MASTER_LOST);

  /* The master returns with a finished image. */
  struct build_runs runs = {.ctx = &w->context, .statuses.ctx = &w->context, .changed = ignore_change};
  Model__ServiceBuild source = MODEL__SERVICE_BUILD__INIT;
  const Model__ServiceSpec spec = {.project = build.project, .name = build.service, .build = &source};
  build.state = MODEL__BUILD_STATE__BUILD_SUCCEEDED;
  build_run_take(&runs, &spec, &build, NULL, -1, 0, 1);
  assert_string_equal(PB_STR(build_after(w, controller, 1)->error), BUILD_MASTER_LOST);
  assert_null(runs.list);

  build_runs_close(&runs);
  world_free(w);
}

/* builder NULL: the record of an earlier release. */
static void put_finished_build(struct world *w, uint64_t number, bool succeeded, const char *builder, const char *output) {
  char key[KEY_MAX];
  Model__Build build = MODEL__BUILD__INIT;
  build.project = TEXT("shop");
  build.service = TEXT("web");
  build.builder = PB_BORROW(builder);
  build.image = succeeded ? TEXT("built") : NULL;
  PB_SET(&build, number, number);
  PB_SET(&build, state, succeeded ? MODEL__BUILD_STATE__BUILD_SUCCEEDED : MODEL__BUILD_STATE__BUILD_FAILED);
  PB_SET(&build, output, ((ProtobufCBinaryData){strlen(output), (uint8_t *)PB_BORROW(output)}));
  key_numbered(key, KEY_BUILDS, "shop", "web", number);
  put(w, key, &build.base);
}

static void a_service_keeps_nixpacks_after_an_upgrade(void **state) {
  struct world *w = *state;
  const struct api_cache *cache = &w->api.cache;
  Model__ServiceBuild source = MODEL__SERVICE_BUILD__INIT;
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  spec.project = TEXT("shop");
  spec.name = TEXT("web");
  spec.build = &source;
  assert_string_equal(build_last_builder(cache, "shop", "web"), "");

  /* The record of the last successful build has been deleted. */
  put_finished_build(w, 1, false, BUILDER_NIXPACKS, "");
  assert_string_equal(builder_choose(cache, &spec), BUILDER_NIXPACKS);

  put_finished_build(w, 2, true, NULL, "load metadata for docker.io/library/node:22\nSuccessfully built 1\n");
  assert_string_equal(build_last_builder(cache, "shop", "web"), BUILDER_DOCKERFILE);

  put_finished_build(w, 3, true, NULL, "load metadata for ghcr.io/railwayapp/nixpacks:ubuntu\nSuccessfully built 1\n");
  put_finished_build(w, 4, false, NULL, "");
  assert_string_equal(builder_choose(cache, &spec), BUILDER_NIXPACKS);

  /* Services with the same sources share an image. */
  Model__ServiceSpec worker = spec;
  worker.name = TEXT("worker");
  put_service(w, "shop", "worker", 1, 1);
  put_revision(w, "shop", "worker", 1, "built", NULL);
  assert_string_equal(builder_choose(cache, &worker), BUILDER_NIXPACKS);

  source.builder = TEXT(BUILDER_GENERATED);
  assert_string_equal(builder_choose(cache, &spec), BUILDER_GENERATED);

  source.builder = NULL;
  put_finished_build(w, 5, true, BUILDER_GENERATED, "");
  assert_string_equal(builder_choose(cache, &spec), BUILDER_AUTO);
  assert_false(builder_is_on_node(cache, &spec, "not-upgraded"));
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(the_build_of_a_lost_master_fails_and_stays_failed),
                                     cmocka_unit_test_setup_teardown(a_running_build_is_not_started_again, world_setup, world_teardown),
                                     cmocka_unit_test_setup_teardown(a_service_keeps_nixpacks_after_an_upgrade, world_setup, world_teardown)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
