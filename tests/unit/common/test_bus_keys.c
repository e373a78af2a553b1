/* The files of a key pair. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/bus/bus.h"
#include "common/file.h"

static void test_keys(void **state) {
  (void)state;
  struct err err;
  struct bus_key_pair pair, read;
  char dir[] = "/tmp/orca-test-keys-XXXXXX", path[128], other[128];
  assert_non_null(mkdtemp(dir));
  assert_int_equal(bus_key_new(&pair, &err), 0);
  assert_int_equal(bus_key_save(dir, "agent", &pair, &err), 0);
  assert_int_equal(bus_key_save(dir, "agent", &pair, &err), -1); /* never overwrites */
  assert_int_equal(err.code, ERR_CONFLICT);
  assert_int_equal(bus_key_load(dir, "agent", &read, &err), 0);
  assert_memory_equal(&pair, &read, sizeof pair);
  snprintf(path, sizeof path, "%s/agent.key", dir);
  assert_int_equal(chmod(path, 0440), 0);
  assert_int_equal(bus_key_load(dir, "agent", &read, &err), -1);
  assert_int_equal(err.code, ERR_DENIED);
  assert_null(strstr(err.msg, pair.secret_key));
  assert_int_equal(bus_key_load(dir, "proxy", &read, &err), -1);
  assert_int_equal(err.code, ERR_NOT_FOUND);
  /* a public half of another pair */
  struct bus_key_pair stranger;
  assert_int_equal(bus_key_new(&stranger, &err), 0);
  assert_int_equal(bus_key_save(dir, "stranger", &stranger, &err), 0);
  snprintf(path, sizeof path, "%s/stranger.pub", dir);
  snprintf(other, sizeof other, "%s/agent.pub", dir);
  assert_int_equal(rename(path, other), 0);
  snprintf(path, sizeof path, "%s/agent.key", dir);
  assert_int_equal(chmod(path, 0400), 0);
  assert_int_equal(bus_key_load(dir, "agent", &read, &err), -1);
  unlink(path);
  unlink(other);
  snprintf(path, sizeof path, "%s/stranger.key", dir);
  unlink(path);
  rmdir(dir);
}

static void assert_counts(const char *dir, const struct bus_key_pair *pair) {
  struct bus_key_pair read;
  assert_int_equal(bus_key_load(dir, "agent", &read, NULL), 0);
  assert_memory_equal(pair, &read, sizeof read);
  assert_int_equal(bus_key_public(dir, "agent", read.public_key, NULL), 0);
  assert_string_equal(read.public_key, pair->public_key);
}

static void test_one_file_switches_to_the_next_keys(void **state) {
  (void)state;
  struct bus_key_pair old, next;
  char dir[] = "/tmp/orca-test-keys-XXXXXX", from[128], to[128];
  assert_non_null(mkdtemp(dir));
  assert_int_equal(bus_key_new(&old, NULL) | bus_key_new(&next, NULL), 0);
  assert_int_equal(bus_key_save(dir, "agent", &old, NULL) | bus_key_save(dir, "agent.next", &next, NULL), 0);
  assert_counts(dir, &old);
  snprintf(to, sizeof to, "%s/" BUS_KEYS_SWITCHED, dir);
  assert_int_equal(file_write(to, "", 0, 0400, NULL), 0);
  assert_counts(dir, &next);
  for (size_t i = 0; i < 2; i++) {
    snprintf(from, sizeof from, "%s/agent.next.%s", dir, i ? "pub" : "key");
    snprintf(to, sizeof to, "%s/agent.%s", dir, i ? "pub" : "key");
    assert_int_equal(rename(from, to), 0);
    assert_counts(dir, &next);
  }
  assert_int_equal(file_remove_tree(dir), 0);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_keys),
      cmocka_unit_test(test_one_file_switches_to_the_next_keys),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
