/* An instance with few threads, simulated: the limit keeps its answers fast and its threads busy. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "orca-proxy/routing/overload.h"

#define THREADS 4
#define WORK_US 10000 /* of one request: the instance answers 400 a second */

struct instance {
  int64_t sent[4096], ends[4096]; /* a ring, oldest first */
  unsigned first, count;
  int64_t free_at[THREADS];
};

static void take(struct instance *in, int64_t now) {
  unsigned best = 0;
  for (unsigned i = 1; i < THREADS; i++)
    if (in->free_at[i] < in->free_at[best])
      best = i;
  int64_t start = in->free_at[best] > now ? in->free_at[best] : now;
  unsigned at = (in->first + in->count++) % 4096;
  in->sent[at] = now;
  in->ends[at] = in->free_at[best] = start + WORK_US;
}

struct outcome {
  unsigned answered, shed, slow;
};

/* One request each gap_us, for so many seconds; slow: answers that took more than 100 ms in the last half. */
static struct outcome offer(struct overload *o, struct instance *in, int64_t *now, int64_t gap_us, int seconds) {
  struct outcome r = {0};
  int64_t end = *now + seconds * INT64_C(1000000), half = *now + seconds * INT64_C(500000);
  for (; *now < end; *now += gap_us) {
    while (in->count && in->ends[in->first] <= *now) {
      int64_t took = in->ends[in->first] - in->sent[in->first];
      overload_answered(o, in->count, (uint64_t)took, in->ends[in->first] / 1000);
      r.answered++;
      r.slow += *now > half && took > 100000;
      in->first = (in->first + 1) % 4096;
      in->count--;
    }
    if (overload_full(o, in->count, *now / 1000) || in->count == 4096)
      r.shed++;
    else
      take(in, *now);
  }
  return r;
}

static void test_normal_load_is_never_refused(void **state) {
  (void)state;
  struct overload o = {0};
  static struct instance in;
  int64_t now = 1000000;
  memset(&in, 0, sizeof in);
  struct outcome r = offer(&o, &in, &now, 3000, 20); /* 333 a second */
  assert_int_equal(r.shed, 0);
  assert_int_equal(o.limit, 0);
}

static void test_overload_keeps_answers_fast(void **state) {
  (void)state;
  struct overload o = {0};
  static struct instance in;
  int64_t now = 1000000;
  memset(&in, 0, sizeof in);
  offer(&o, &in, &now, 5000, 5);
  struct outcome r = offer(&o, &in, &now, 500, 20); /* five times what it can do */
  assert_in_range(r.answered, 20 * 400 * 9 / 10, 20 * 400 + 100);
  assert_true(r.slow < r.answered / 20);
  r = offer(&o, &in, &now, 5000, 20);
  assert_true(r.shed < 20);
  r = offer(&o, &in, &now, 5000, 10);
  assert_int_equal(r.shed, 0);
}

static void test_a_silent_instance_gets_few(void **state) {
  (void)state;
  struct overload o = {0};
  for (int64_t now = 1000; now < 3000; now += 10)
    overload_answered(&o, 2, 1000, now);
  assert_false(overload_full(&o, 100, 3100));
  assert_true(overload_full(&o, 100, 5000));
  assert_false(overload_full(&o, 10, 5000));
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_normal_load_is_never_refused),
      cmocka_unit_test(test_overload_keeps_answers_fast),
      cmocka_unit_test(test_a_silent_instance_gets_few),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
