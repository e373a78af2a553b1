/* The builds controller: which records it starts. */
#include "tests/unit/apiserver/world.h"

#include <sys/mman.h>
#include <unistd.h>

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

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test_setup_teardown(a_running_build_is_not_started_again, world_setup, world_teardown)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
