/* Usage reaches the store when it changes for good, and not while it fluctuates. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/bus/pb.h"
#include "orca-agent/node/usage_average.h"

#define EVERY_NS INT64_C(15000000000)

struct node {
  struct usage_average average;
  struct usage_sample sample;
  Model__NodeStatus status;
};

static struct node new_node(void) {
  struct node node = {.status = MODEL__NODE_STATUS__INIT};
  PB_SET(&node.status, memory, 1000);
  PB_SET(&node.status, cpu_milli, 2000);
  return node;
}

/* Returns the number of writes. */
static unsigned run(struct node *node, unsigned samples, uint32_t memory_percent, uint32_t cpu_percent) {
  unsigned writes = 0;
  for (unsigned i = 0; i < samples; i++) {
    node->sample.at_ns += EVERY_NS;
    node->sample.wall_ms += 15000;
    node->sample.cpu_ns += 2 * EVERY_NS / 100 * cpu_percent;
    node->sample.memory = UINT64_C(10) * memory_percent;
    writes += usage_average_add(&node->average, &node->sample, 85, &node->status);
  }
  return writes;
}

static void a_lasting_change_is_reported_in_a_few_steps(void **state) {
  (void)state;
  struct node node = new_node();
  assert_int_equal(run(&node, 100, 20, 0), 1);
  assert_int_equal(node.status.memory_percent, 20);

  assert_in_range(run(&node, 100, 90, 80), 1, 20);
  assert_in_range(node.status.memory_percent, 85, 90);
  assert_in_range(node.status.cpu_percent, 65, 80);
  assert_true(node.status.memory_high_since_ms > 0);

  run(&node, 100, 20, 0);
  assert_int_equal(node.status.memory_high_since_ms, 0);
}

static void a_job_each_minute_at_the_threshold_causes_no_writes(void **state) {
  (void)state;
  struct node node = new_node();
  unsigned writes = 0;
  for (int minute = 0; minute < 24 * 60; minute++) {
    unsigned count = run(&node, 3, 82, 5) + run(&node, 1, 97, 100);
    writes += minute >= 60 ? count : 0;
  }
  assert_int_equal(writes, 0);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(a_lasting_change_is_reported_in_a_few_steps),
                                     cmocka_unit_test(a_job_each_minute_at_the_threshold_causes_no_writes)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
