/* The connection URL of a database, from its spec. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/engines/connection.h"
#include "common/spec/spec.h"

/* Returns "VARIABLE=URL", or the error. The caller frees it. */
static char *connection_of(const char *keys) {
  AUTO_FREE char *text = xasprintf("[[service]]\nname = \"db\"\n%s\n", keys);
  AUTO(spec_set_free) struct spec_set set = {0};
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  if (spec_parse_services("f", text, strlen(text), "shop", &set, &faults) < 0)
    fail_msg("%s: %s", faults.list[0].path, faults.list[0].message);

  struct err err;
  AUTO(connection_fini) struct connection connection = {0};
  if (connection_of_service(set.services[0], &connection, &err) < 0)
    return xstrdup(err.msg);
  return xasprintf("%s=%s", connection.variable, connection.url);
}

static void the_url_has_the_services_own_settings(void **state) {
  static const char *const cases[][2] = {
      {"image = 'postgres:16'\nenv = { POSTGRES_PASSWORD = '${secrets.P}' }", "DATABASE_URL=postgres://postgres:${secrets.P}@db:5432/postgres"},
      {"image = 'postgres:16'\nport = 5433\nenv = { POSTGRES_USER = 'a b', POSTGRES_PASSWORD = 'p@/$${x}' }",
       "DATABASE_URL=postgres://a%20b:p%40%2F%24%7Bx%7D@db:5433/a%20b"},
      {"image = 'members:1'\nenv = { POSTGRES_MEMBERS = '3', POSTGRES_PASSWORD = '${secrets.P}' }",
       "DATABASE_URL=postgres://postgres:${secrets.P}@db:5432/postgres"},
      {"image = 'mysql:8'\nenv = { MYSQL_ROOT_PASSWORD = 'r', MYSQL_DATABASE = 'app' }", "DATABASE_URL=mysql://root:r@db:3306/app"},
      {"image = 'mariadb:11'\nenv = { MYSQL_ROOT_PASSWORD = 'r', MYSQL_USER = 'u', MYSQL_PASSWORD = 'p', MYSQL_DATABASE = 'd' }",
       "DATABASE_URL=mysql://u:p@db:3306/d"},
      {"image = 'mongo:7'\nenv = { MONGO_INITDB_ROOT_USERNAME = 'root', MONGO_INITDB_ROOT_PASSWORD = '${secrets.P}' }",
       "DATABASE_URL=mongodb://root:${secrets.P}@db:27017/?authSource=admin"},
      {"image = 'redis:7'", "REDIS_URL=redis://db:6379"},
      {"image = 'redis:7'\ncommand = ['redis-server', '--requirepass', '${secrets.P}']", "REDIS_URL=redis://default:${secrets.P}@db:6379"},
      {"image = 'valkey/valkey'\nenv = { VALKEY_PASSWORD = 'p' }", "REDIS_URL=redis://default:p@db:6379"},
      {"image = 'redis:5.0-alpine'\ncommand = ['redis-server', '--requirepass', 'p']", "REDIS_URL=redis://:p@db:6379"},
  };
  (void)state;

  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    AUTO_FREE char *found = connection_of(cases[i][0]);
    assert_string_equal(found, cases[i][1]);
  }
}

static void an_unknown_password_is_not_guessed(void **state) {
  static const char *const cases[][2] = {
      {"image = 'nginx:1'", "is not a recognized database"},
      {"image = 'postgres:16'\nenv = { POSTGRES_PASSWORD_FILE = '/run/secrets/p' }", "is not in its environment variables"},
      {"image = 'redis:7'\ncommand = ['redis-server', '/etc/redis.conf']", "is not in its environment variables"},
      {"image = 'redis:7'\ncommand = ['sh', '-c', 'redis-server --requirepass x']", "is not in its environment variables"},
  };
  (void)state;

  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    AUTO_FREE char *found = connection_of(cases[i][0]);
    if (!strstr(found, cases[i][1]))
      fail_msg("case %zu: %s", i, found);
  }
}

static void delimiters_are_not_safe_in_a_url(void **state) {
  (void)state;
  assert_true(connection_value_is_url_safe("aZ09-._~+=", 10));
  for (const char *c = "@:/?#%[] \n\xc3"; *c; c++)
    assert_false(connection_value_is_url_safe(c, 1));
  assert_false(connection_value_is_url_safe("", 1));
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(the_url_has_the_services_own_settings),
      cmocka_unit_test(an_unknown_password_is_not_guessed),
      cmocka_unit_test(delimiters_are_not_safe_in_a_url),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
