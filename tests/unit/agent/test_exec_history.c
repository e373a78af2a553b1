/* The output that a resumed command sends again. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "orca-agent/exec/exec_history.h"

#define SIZE 16u

static uint8_t byte_at(uint64_t offset) {
  return (uint8_t)(offset * 7 % 251);
}

static void add(struct exec_history *history, size_t len) {
  uint8_t data[3 * SIZE];
  for (size_t i = 0; i < len; i++)
    data[i] = byte_at(history->end + i);
  exec_history_add(history, data, len);
}

static void expect_replay(struct exec_history *history, uint64_t offset) {
  assert_true(exec_history_rewind(history, offset));

  const uint8_t *data;
  for (size_t len; (len = exec_history_peek(history, 5, &data)); history->next += len) {
    assert_true(len <= 5);
    for (size_t i = 0; i < len; i++)
      assert_int_equal(data[i], byte_at(offset++));
  }
  assert_int_equal(offset, history->end);
}

static void every_recorded_offset_is_replayed_exactly(void **state) {
  (void)state;
  struct exec_history history = {.size = SIZE};
  uint64_t total = 0;

  for (size_t len = 0; len <= 3 * SIZE; len++) {
    add(&history, len);
    total += len;
    assert_int_equal(history.end, total);
    assert_int_equal(total - exec_history_oldest(&history), total < SIZE ? total : SIZE);

    for (uint64_t offset = exec_history_oldest(&history); offset <= total; offset++)
      expect_replay(&history, offset);
  }
  exec_history_fini(&history);
}

static void other_offsets_are_rejected(void **state) {
  (void)state;
  struct exec_history history = {.size = SIZE};
  add(&history, SIZE + 4);

  assert_false(exec_history_rewind(&history, 3));
  assert_false(exec_history_rewind(&history, SIZE + 5));
  assert_int_equal(history.next, history.end);
  exec_history_fini(&history);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(every_recorded_offset_is_replayed_exactly), cmocka_unit_test(other_offsets_are_rejected)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
