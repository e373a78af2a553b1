/* Which servers a variable points to. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/server_addresses.h"

static void note(void *arg, const char *address) {
  struct buf *found = arg;
  buf_printf(found, "%s%s", found->len ? " " : "", address);
}

static void expect(const char *name, const char *value, const char *addresses) {
  AUTO_BUF struct buf found = BUF_INIT(4096);
  server_addresses_find(name, value, true, note, &found);
  assert_string_equal(buf_str(&found), addresses);
}

static void connection_strings_are_recognized(void **state) {
  (void)state;
  expect("URL", "postgres://u:p@DB.test/shop", "db.test");
  expect("URL", "postgres://u:p/q@db.test/shop", "db.test");
  expect("URL", "postgres:///shop?host=db.test&user=u", "db.test");
  expect("URL", "mongodb://a.test:1,b.test:2/x", "a.test:1 b.test:2");
  expect("URL", "http://192.0.2.1,https://b.test", "192.0.2.1:80 b.test:443");
  expect("URL", "jdbc:sqlserver://db.test:1433;user=u", "db.test:1433");
  expect("DSN", "host=db.test password=a.b", "db.test");
  expect("DSN", "host='db.test' password='a.b'", "db.test");
  expect("DSN", "Server=db.test;Password=a.b", "db.test");
  expect("DSN", "u:p@tcp(db.test:3306)/shop", "db.test:3306");
  expect("FILE", "{\"host\": \"db.test\", \"password\": \"a.b\"}", "db.test");
  expect("FILE", "host: db.test\npassword: a.b", "db.test");
  expect("PGHOST", "db:5432", "db:5432");
  expect("DSN", "Server=tcp:x.database.test,1433;User ID=u", "x.database.test:1433");
  expect("DSN", "cache.test:6380,password=x,ssl=true", "cache.test:6380");
  expect("URL", "postgres://u:9a/b@db.test/x", "db.test");
  expect("URL", "postgres://dbhost:5432/app?user=me@corp", "dbhost:5432");
  expect("URL", "postgres://u:p@dbhost/app?token=ab@cd", "dbhost");
  expect("URL", "postgres://u:9/b@db.test/x", "db.test");
  expect("URL", "postgres://u:a@b.c/d@db.test/x", "db.test");
  expect("URL", "postgres://u:password@db.test/x?user=a@b.c", "db.test");
  expect("URL", "https://api.test:8443/users/a@b.c", "api.test:8443");
  expect("URL", "jdbc:sqlserver://db.test:1433;user=u@x;password=p@a.b", "db.test:1433");
  expect("DSN", "Password=a,b.c:12;Server=db.test", "db.test");
  expect("DSN", "password='a b.c:12' host=db.test", "db.test");
  expect("DSN", "u:a;b.c:12;d@tcp(db.test:3306)/shop", "db.test:3306");
  expect("PEERS", "192.0.2.1,b.test:9092", "192.0.2.1 b.test:9092");
}

static void other_values_are_not_servers(void **state) {
  (void)state;
  expect("TOKEN", "header.claims.signature", "");
  expect("DB_PASSWORD", "a.b:12", "");
  expect("LOGIN", "admin:1234", "");
  expect("FROM_ADDRESS", "shop@example.test", "");
  expect("TRUSTED", "10.0.0.0/8", "");
  expect("URL", "sqlite:///data/shop.db", "");
}

static void a_bare_word_is_a_host_only_outside_secrets(void **state) {
  (void)state;
  expect("API_TOKEN_SERVER", "9f86d081884c7d65", "");

  AUTO_BUF struct buf found = BUF_INIT(4096);
  server_addresses_find("PGHOST", "db", false, note, &found);
  assert_string_equal(buf_str(&found), "db");
}

static void a_password_never_hides_the_host_or_is_reported(void **state) {
  static const char letters[] = "abcXYZ019.-_:@,;=&%+!()/#";
  unsigned seed = 1;
  (void)state;

  for (int round = 0; round < 5000; round++) {
    char password[17] = "";
    for (size_t i = 0; i + 1 < sizeof password; i++)
      password[i] = letters[(size_t)rand_r(&seed) % strlen(letters)];

    AUTO_FREE char *url = xasprintf("postgres://user:%s@db.test:5432/shop", password);
    expect("URL", url, "db.test:5432");
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(connection_strings_are_recognized), cmocka_unit_test(other_values_are_not_servers),
                                     cmocka_unit_test(a_bare_word_is_a_host_only_outside_secrets),
                                     cmocka_unit_test(a_password_never_hides_the_host_or_is_reported)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
