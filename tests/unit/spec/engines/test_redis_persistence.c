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

static enum redis_persistence persistence_of_service(const char *keys) {
  AUTO_FREE char *text = xasprintf("[[service]]\nname = 'db'\n%s", keys);
  AUTO(spec_set_free) struct spec_set set = {0};
  AUTO(spec_faults_free) struct spec_faults faults = {0};

  assert_int_equal(spec_parse_services("f", text, strlen(text), "shop", &set, &faults), 0);
  return redis_persistence_of(set.services[0]);
}

static enum redis_persistence persistence(const char *image, const char *command) {
  AUTO_FREE char *keys = xasprintf("image = '%s'\ncommand = [%s]\n", image, command);
  return persistence_of_service(keys);
}

static void the_command_decides(void **state) {
  (void)state;
  assert_int_equal(persistence("redis:7", "'redis-server'"), REDIS_SAVES_PERIODICALLY);
  assert_int_equal(persistence("valkey/valkey:8", "'--appendonly', 'no', '--save', '60 1'"), REDIS_SAVES_PERIODICALLY);
  assert_int_equal(persistence("redis:7", "'--save', '', '--appendonly', 'yes'"), REDIS_APPENDS_WRITES);
  assert_int_equal(persistence("redis:7", "'sh', '-c', 'redis-server --appendonly yes'"), REDIS_APPENDS_WRITES);

  assert_int_equal(persistence("redis:7", "'redis-server', '--save', ''"), REDIS_SAVES_ON_REQUEST);
  assert_int_equal(persistence("postgres:17", "'postgres'"), REDIS_NOT_USED);
  assert_int_equal(redis_persistence_of(NULL), REDIS_NOT_USED);
}

static void the_last_value_of_a_setting_applies(void **state) {
  (void)state;
  assert_int_equal(persistence("redis:7", "'--save', '', '--save', '60', '1'"), REDIS_SAVES_PERIODICALLY);
  assert_int_equal(persistence("redis:7", "'sh', '-c', 'redis-server --save 60 1 --save \"\"'"), REDIS_SAVES_ON_REQUEST);
  assert_int_equal(persistence("redis:7", "'sh', '-c', 'redis-server --appendonly yes --appendonly no'"), REDIS_SAVES_PERIODICALLY);
}

static void an_inline_configuration_counts(void **state) {
  (void)state;
  assert_int_equal(persistence("redis:7", "'sh', '-c', \"redis-server - <<END\\n  appendonly yes\\nEND\""), REDIS_APPENDS_WRITES);
  assert_int_equal(persistence("redis:7", "'sh', '-c', \"redis-server - <<END\\n# appendonly yes\\nEND\""), REDIS_SAVES_PERIODICALLY);
  assert_int_equal(persistence("redis:7", "'sh', '-c', \"redis-server - --appendonly no <<END\\nappendonly yes\\nEND\""), REDIS_SAVES_PERIODICALLY);
}

static void a_server_with_engine_none_is_recognized(void **state) {
  (void)state;
  assert_int_equal(persistence_of_service("image = 'redis:7'\nvolumes = ['data:/data']\nbackup.engine = 'none'\n"), REDIS_SAVES_PERIODICALLY);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(the_command_decides),
      cmocka_unit_test(the_last_value_of_a_setting_applies),
      cmocka_unit_test(an_inline_configuration_counts),
      cmocka_unit_test(a_server_with_engine_none_is_recognized),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
