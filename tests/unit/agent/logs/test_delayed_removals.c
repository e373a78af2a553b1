/* Tests how long a container's removal waits for its log readers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>

#include "common/bus/pb.h"
#include "common/logs/last_lines.h"
#include "orca-agent/logs/delayed_removals.h"

#define INSTANCE "shop/web.1"

struct rig {
  int64_t now;
  struct log_readers readers;
  unsigned removed;
};

static int64_t now_of(void *arg) {
  const struct rig *rig = arg;
  return rig->now;
}

static struct log_readers readers_of(void *arg, const char *instance) {
  const struct rig *rig = arg;
  assert_string_equal(instance, INSTANCE);
  return rig->readers;
}

static void on_remove(void *arg, const struct agent_action *removal) {
  struct rig *rig = arg;
  assert_string_equal(removal->instance, INSTANCE);
  rig->removed++;
}

struct scenario {
  bool job, follower;
  unsigned lines_per_second;
  unsigned caught_up_after; /* seconds; 0: never */
};

static unsigned seconds_waited(struct scenario s) {
  static const struct delayed_removals_ops ops = {.readers = readers_of, .remove_container = on_remove};
  struct rig rig = {.readers = {.behind = true, .follower_behind = s.follower}};
  struct loop_clock clock = {.mono = now_of, .wall = now_of, .arg = &rig};
  struct err err;

  struct agent_instance instance = {.id = INSTANCE, .phase = MODEL__PHASE__PHASE_EXITED}, *instances[] = {&instance};
  Model__Instance record = MODEL__INSTANCE__INIT;
  Node__Assignment assignment = NODE__ASSIGNMENT__INIT;
  PB_SET(&record, job, s.job);
  assignment.instance = &record;
  instance.assigned = &assignment;

  struct agent_core core = {.instances = instances, .count = 1};
  struct agent_context agent = {.loop = loop_new(&clock, &err), .core = &core};
  struct delayed_removals all = {.agent = &agent, .ops = &ops, .arg = &rig};
  delayed_removals_add(&all, &(struct agent_action){.instance = INSTANCE});

  unsigned seconds = 0;
  while (!rig.removed && seconds <= JOB_OUTPUT_WAIT_SECS) {
    rig.now = ++seconds * NS_PER_SEC;
    rig.readers.lines += s.lines_per_second;
    rig.readers.behind = seconds != s.caught_up_after;
    assert_int_equal(loop_once(agent.loop, 0, &err), 0);
    delayed_removals_check(&all);
  }

  assert_int_equal(rig.removed, 1);
  loop_free(agent.loop);
  return seconds;
}

static void the_wait_depends_on_the_reader(void **state) {
  (void)state;
  assert_int_equal(seconds_waited((struct scenario){.follower = true}), 1);
  assert_int_equal(seconds_waited((struct scenario){.follower = true, .lines_per_second = 1}), 10);
  assert_int_equal(seconds_waited((struct scenario){.lines_per_second = 1, .caught_up_after = 4}), 4);

  assert_int_equal(seconds_waited((struct scenario){.job = true}), 1);
  assert_int_equal(seconds_waited((struct scenario){.job = true, .follower = true}), JOB_OUTPUT_WAIT_SECS);
  assert_int_equal(seconds_waited((struct scenario){.job = true, .follower = true, .caught_up_after = 30}), 30);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(the_wait_depends_on_the_reader)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
