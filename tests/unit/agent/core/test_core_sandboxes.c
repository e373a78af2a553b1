/* A sandbox never gets a second container without a trace: it would start on half-migrated data. */
#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/rollout/sandbox_stop.h"
#include "common/spec/sandbox_name.h"
#include "tests/unit/agent/core/core_rig.h"

#define SANDBOX SANDBOX_PREFIX "a"

enum { MAIN, SIDECAR, CONTAINERS };

static void set_text(char **field, const char *text) {
  free(*field);
  *field = xstrdup(text);
}

/* Takes past, which may be NULL. */
static void assign(const char *project, Model__InstanceStatus *past) {
  AUTO_PB Node__Assignment *a = rig_assignment(API, 0);
  Model__ServiceSpec *spec = a->revision->spec;
  set_text(&a->instance->project, project);
  set_text(&a->revision->project, project);
  set_text(&spec->project, project);
  a->status = past;

  spec->containers = xcalloc(1, sizeof *spec->containers);
  spec->containers[spec->n_containers++] = pb_new(&model__sidecar__descriptor);
  spec->containers[0]->name = xstrdup("side");
  spec->containers[0]->image = xstrdup("app:7");

  rig_assign(a);
  rig_run_for(20);
}

static void begin(const char *project) {
  rig_begin(5, false);
  rig_come_up();
  rig_want(API, 1, 1);
  assign(project, NULL);
  assert_int_equal(rig.starts, CONTAINERS);
}

static Model__InstanceStatus *status(void) {
  return report_instance(&rig.core, rig.core.instances[MAIN]);
}

static void remove_container(const char *project, unsigned which, bool agent_is_down) {
  begin(project);
  AUTO_PB Model__InstanceStatus *past = status();
  rig_remove(&rig.containers[which]);

  if (agent_is_down) {
    rig_replace_agent();
    assign(project, TAKE(past));
  }
  rig_run_for(60);
}

static void expect_stopped(void) {
  AUTO_PB Model__InstanceStatus *now = status();
  assert_int_equal(rig.starts, CONTAINERS);
  assert_int_equal(now->phase, MODEL__PHASE__PHASE_WAITING);
  assert_string_equal(now->reason, SANDBOX_STOPPED "one of its containers no longer exists");
}

static void a_lost_container_stops_the_sandbox(void **state) {
  (void)state;
  for (unsigned which = MAIN; which < CONTAINERS; which++)
    for (int agent_is_down = 0; agent_is_down < 2; agent_is_down++) {
      remove_container(SANDBOX, which, agent_is_down);
      expect_stopped();
      rig_finish();
    }
}

static void production_replaces_a_lost_container(void **state) {
  (void)state;
  remove_container("shop", MAIN, true);
  assert_true(rig.core.instances[MAIN]->ready);
  rig_finish();
}

static void a_new_agent_keeps_the_containers_and_a_sidecars_restart(void **state) {
  (void)state;
  begin(SANDBOX);
  rig_end(&rig.containers[SIDECAR], 4);
  rig_run_for(20);

  Model__InstanceStatus *past = status();
  rig_replace_agent();
  assign(SANDBOX, past);

  AUTO_PB Model__InstanceStatus *now = status();
  assert_true(now->ready);
  assert_int_equal(now->containers[0]->restarts, 1);
  assert_string_equal(PB_STR(now->containers[0]->ended_by), "exit code 4");
  rig_finish();
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_lost_container_stops_the_sandbox),
      cmocka_unit_test(production_replaces_a_lost_container),
      cmocka_unit_test(a_new_agent_keeps_the_containers_and_a_sidecars_restart),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
