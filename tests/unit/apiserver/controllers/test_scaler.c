/* What the scaler writes, with the real cache and transactions: more instances under load, one on every node. ORCA_ROUNDS=1000 measures its cost. */
#include "tests/unit/apiserver/world.h"

#include <time.h>

#include "orca-apiserver/controllers/scaling/instance_load.h"
#include "orca-apiserver/controllers/table.h"

#define SERVICES 1000

static void lead(struct world *w) {
  Model__Leader leader = MODEL__LEADER__INIT;
  leader.node = TEXT("n1");
  put(w, KEY_SCHEDULER_LEADER, &leader.base);
}

/* A service with one ready instance that uses so much of its cpu limit. */
static void put_scaled(struct world *w, const char *name, uint32_t percent) {
  char key[KEY_MAX];
  Model__ScaleRules rules = MODEL__SCALE_RULES__INIT;
  Model__Resources resources = MODEL__RESOURCES__INIT;
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  Model__Revision revision = MODEL__REVISION__INIT;
  Model__Service service = MODEL__SERVICE__INIT;
  Model__Instance instance = MODEL__INSTANCE__INIT;
  Model__InstanceStatus status = MODEL__INSTANCE_STATUS__INIT;
  Node__Usage usage = NODE__USAGE__INIT;
  PB_SET(&rules, max, 4);
  PB_SET(&rules, cpu_percent, 50);
  PB_SET(&resources, cpu_milli, 1000);
  spec.project = revision.project = service.project = instance.project = status.project = TEXT("shop");
  spec.name = revision.name = service.name = instance.service = status.service = TEXT(name);
  spec.resources = &resources;
  spec.scale = &rules;
  revision.spec = &spec;
  PB_SET(&revision, number, 1);
  key_numbered(key, KEY_REVISIONS, "shop", name, 1);
  put(w, key, &revision.base);
  service.scale = &rules;
  PB_SET(&service, replicas_mode, MODEL__REPLICAS_MODE__REPLICAS_AUTO);
  PB_SET(&service, revision, 1);
  PB_SET(&service, replicas, 1);
  key_service(key, KEY_SERVICES, "shop", name);
  put(w, key, &service.base);
  instance.node = status.node = TEXT("n1");
  PB_SET(&instance, number, 1);
  PB_SET(&instance, revision, 1);
  PB_SET(&instance, epoch, 1);
  key_numbered(key, KEY_INSTANCES, "shop", name, 1);
  put(w, key, &instance.base);
  PB_SET(&status, number, 1);
  PB_SET(&status, epoch, 1);
  PB_SET(&status, ready, true);
  PB_SET(&status, phase, MODEL__PHASE__PHASE_RUNNING);
  key_numbered(key, KEY_INSTANCE_STATUS, "shop", name, 1);
  put(w, key, &status.base);
  PB_SET(&usage, cpu_milli, percent * 10);
  api_stats_set_instance(&w->api.stats, "shop", name, 1, &usage, api_now_ms(&w->api));
}

static void scales_what_is_loaded(void **state) {
  struct world *w = *state;
  put_scaled(w, "busy", 90);
  put_scaled(w, "calm", 40);
  start_controller(w, &scaling_controller);
  controllers_requests_wait(&w->api.controllers);
  assert_int_equal(w->commits, 0); /* this master does not lead */
  lead(w);
  controllers_requests_wait(&w->api.controllers);
  assert_int_equal(w->commits, 1);
  const Model__Service *busy = api_cache_service(&w->api.cache, "shop", "busy", NULL);
  assert_int_equal(busy->replicas, 2);
  assert_string_equal(busy->scaled_reason, "cpu at 90% of the limit, above 50%");
  assert_int_equal(api_cache_service(&w->api.cache, "shop", "calm", NULL)->replicas, 1);
  controllers_requests_wait(&w->api.controllers);
  assert_int_equal(w->commits, 1);
}

static void the_strategy_combines_the_containers(void **state) {
  struct world *w = *state;
  Model__Resources main_limits = MODEL__RESOURCES__INIT, proxy_limits = MODEL__RESOURCES__INIT;
  PB_SET(&main_limits, cpu_milli, 1000);
  PB_SET(&proxy_limits, cpu_milli, 100);

  Model__Sidecar proxy = MODEL__SIDECAR__INIT, logs = MODEL__SIDECAR__INIT;
  proxy.name = TEXT("proxy");
  proxy.resources = &proxy_limits;
  logs.name = TEXT("logs");
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  spec.resources = &main_limits;
  spec.containers = (Model__Sidecar *[]){&proxy, &logs};
  spec.n_containers = 2;

  Node__SidecarUsage of_proxy = NODE__SIDECAR_USAGE__INIT, of_logs = NODE__SIDECAR_USAGE__INIT;
  of_proxy.name = proxy.name;
  of_logs.name = logs.name;
  PB_SET(&of_proxy, cpu_milli, 90);
  PB_SET(&of_logs, cpu_milli, 100);
  Node__Usage usage = NODE__USAGE__INIT;
  PB_SET(&usage, cpu_milli, 390);
  usage.sidecars = (Node__SidecarUsage *[]){&of_logs, &of_proxy};
  usage.n_sidecars = 2;
  for (int report = 0; report < 2; report++)
    api_stats_set_instance(&w->api.stats, "shop", "web", 1, &usage, T0);

  /* The containers are at 20%, 90% and 10%. */
  const struct api_usage *use = api_stats_instance(&w->api.stats, "shop", "web", 1);
  assert_int_equal((int)instance_load_percent(&spec, MODEL__METRICS_STRATEGY__METRICS_SUM, use, LOAD_CPU), 39);
  assert_int_equal((int)instance_load_percent(&spec, MODEL__METRICS_STRATEGY__METRICS_MAX, use, LOAD_CPU), 90);
  assert_int_equal((int)instance_load_percent(&spec, MODEL__METRICS_STRATEGY__METRICS_AVERAGE, use, LOAD_CPU), 40);
  assert_true(instance_load_percent(&spec, MODEL__METRICS_STRATEGY__METRICS_MAX, use, LOAD_MEMORY) < 0);
}

static void thousand_services(void **state) {
  struct world *w = *state;
  struct timespec a, b;
  const char *rounds = getenv("ORCA_ROUNDS");
  lead(w);
  for (int i = 0; i < SERVICES; i++) {
    char name[16];
    snprintf(name, sizeof name, "s%04d", i);
    put_scaled(w, name, 40);
  }
  start_controller(w, &scaling_controller);
  long count = rounds ? strtol(rounds, NULL, 10) : 1;
  clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &a);
  for (long i = 0; i < count; i++)
    controllers_requests_wait(&w->api.controllers);
  clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &b);
  if (rounds)
    printf("%d services: %.0f us for each round\n", SERVICES,
           ((double)(b.tv_sec - a.tv_sec) * 1e6 + (double)(b.tv_nsec - a.tv_nsec) / 1e3) / (double)count);
  assert_int_equal(w->commits, 0);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(scales_what_is_loaded, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(the_strategy_combines_the_containers, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(thousand_services, world_setup, world_teardown),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
