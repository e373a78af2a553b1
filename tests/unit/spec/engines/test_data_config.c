/* Which servers count as users of one data directory when a configuration file sets it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/engines/data_directory.h"
#include "common/spec/spec.h"

#define POSTGRES "image = 'postgres:16'\ncommand = ['-c', 'config_file=/etc/pg.conf']\n"
#define MONGO "image = 'mongo:7'\ncommand = ['mongod', '-f', '/conf/mongod.conf']\n"
#define REDIS "image = 'redis:7'\ncommand = ['redis-server', '/conf/redis.conf']\n"
#define MYSQL "image = 'mysql:8'\n"
#define DATA "volumes = ['data:/store']\n"

/* Returns NULL if the service has no data directory. The caller frees the result. */
static char *directory_of(const char *keys) {
  AUTO_FREE char *text = xasprintf("[[service]]\nname = 'db'\n%s\n", keys);
  AUTO(spec_set_free) struct spec_set set = {0};
  struct spec_faults faults = {0};
  assert_int_equal(spec_parse_services("f", text, strlen(text), "shop", &set, &faults), 0);

  struct data_directory directory;
  return data_directory_find(set.services[0], &directory) ? directory.id : NULL;
}

/* second: NULL for another server with the same keys. */
static void expect(const char *first, const char *second, bool same) {
  AUTO_FREE char *a = directory_of(first);
  AUTO_FREE char *b = directory_of(second ? second : first);
  if ((a && b && strcmp(a, b) == 0) != same)
    fail_msg("%s\n%s\n%s", first, a ? a : "none", b ? b : "none");
}

static void the_same_configuration_and_storage_collide(void **state) {
  (void)state;
  expect(POSTGRES DATA, NULL, true);
  expect(MONGO "volumes = ['data:/conf']", NULL, true);
  expect(MYSQL "mounts = ['/srv/cnf:/etc/mysql/conf.d:ro', '/srv/db:/store:rw']", NULL, true);
  expect(REDIS "volumes = ['data:/var/lib/redis']", NULL, true);
  expect("image = 'redis:7'\ncommand = ['/conf/redis.conf']\nvolumes = ['data:/mydata']", NULL, true);
  expect(POSTGRES "volumes = ['data:/store', 'wal:/wal']", POSTGRES "volumes = ['wal:/wal', 'data:/store', 'other:/var/log/pg']", true);
}

static void servers_that_may_have_separate_data_do_not(void **state) {
  (void)state;
  expect(POSTGRES "volumes = ['a:/store', 'common:/archive']", POSTGRES "volumes = ['b:/store', 'common:/archive']", false);
  expect(POSTGRES DATA "mounts = ['/srv/a.conf:/etc/pg.conf:ro']", POSTGRES DATA "mounts = ['/srv/b.conf:/etc/pg.conf:ro']", false);
  expect(MYSQL DATA, NULL, false);
  expect(MONGO "mounts = ['/srv/conf:/conf:rw', '/srv/b:/backups:rw', '/srv/init:/docker-entrypoint-initdb.d:rw']", NULL, false);
  expect(REDIS "volumes = ['modules:/modules']", NULL, false);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(the_same_configuration_and_storage_collide),
      cmocka_unit_test(servers_that_may_have_separate_data_do_not),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
