/* How a command configures the persistence of Redis. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/engines/redis_persistence.h"
#include "common/spec/spec.h"

static enum redis_persistence persistence(const char *image, const char *command) {
  AUTO_FREE char *text = xasprintf("[[service]]\nname = 'db'\nimage = '%s'\ncommand = [%s]\n", image, command);
  AUTO(spec_set_free) struct spec_set set = {0};
  AUTO(spec_faults_free) struct spec_faults faults = {0};

  assert_int_equal(spec_parse_services("f", text, strlen(text), "shop", &set, &faults), 0);
  return redis_persistence_of(set.services[0]);
}

static void the_command_decides(void **state) {
  (void)state;
  assert_int_equal(persistence("redis:7", "'redis-server'"), REDIS_SAVES_PERIODICALLY);
  assert_int_equal(persistence("valkey/valkey:8", "'--appendonly', 'no', '--save', '60 1'"), REDIS_SAVES_PERIODICALLY);
  assert_int_equal(persistence("redis:7", "'--save', '', '--appendonly', 'yes'"), REDIS_APPENDS_WRITES);
  assert_int_equal(persistence("redis:7", "'sh', '-c', 'redis-server --appendonly yes'"), REDIS_APPENDS_WRITES);

  assert_int_equal(persistence("redis:7", "'redis-server', '--save', ''"), REDIS_STORES_NOTHING);
  assert_int_equal(persistence("postgres:17", "'postgres'"), REDIS_STORES_NOTHING);
  assert_int_equal(redis_persistence_of(NULL), REDIS_STORES_NOTHING);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(the_command_decides)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
