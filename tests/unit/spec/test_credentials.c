/* Seeded properties of the recognition of passwords in connection strings and options. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/import/importer.h"

#define ROUNDS 2000
#define PASSWORD_MAX 24

static const struct form {
  const char *before, *after;
} forms[] = {
    {"postgres://user:", "@db:5432/shop"},
    {"postgres://user@tenant:", "@db/shop"},
    {"redis://:", "@cache"},
    {"user:", "@tcp(db:3306)/shop"},
    {"mysql://user:", "@tcp(db)/shop"},
    {"jdbc:postgresql://db/shop?user=u&password=", "&ssl=true"},
    {"Server=db;User Id=u;Password=", ";Encrypt=true"},
    {"Server=db;PWD=", ""},
    {"host=db password=", " user=u"},
    {"-Xmx1g -Ddb.password=", ""},
    {"--requirepass ", " --save 60"},
};

static void random_password(unsigned *seed, char password[PASSWORD_MAX + 1]) {
  static const char letters[] = "abcXYZ019.-_:@,=%+!()$";
  size_t len = 1 + (size_t)rand_r(seed) % PASSWORD_MAX;

  for (size_t i = 0; i < len; i++)
    password[i] = letters[(size_t)rand_r(seed) % strlen(letters)];
  password[len] = 0;
}

static void expect_password(const struct form *form, const char *password) {
  AUTO_FREE char *value = xasprintf("%s%s%s", form->before, password, form->after);
  struct password_range range = {0};
  if (!secret_next_password(value, &range) || range.start != strlen(form->before) || range.end != range.start + strlen(password))
    fail_msg("%s: found bytes %zu to %zu", value, range.start, range.end);

  assert_false(secret_next_password(value, &range));
  assert_int_equal(secret_by_value("SETTING", value), *password != 0);
}

static void the_whole_password_is_found_in_every_form(void **state) {
  unsigned seed = 1;
  (void)state;

  for (int round = 0; round < ROUNDS; round++) {
    char password[PASSWORD_MAX + 1];
    random_password(&seed, password);
    for (size_t i = 0; i < sizeof forms / sizeof *forms; i++)
      expect_password(&forms[i], password);
  }
}

static void an_empty_password_is_no_secret(void **state) {
  (void)state;
  for (size_t i = 0; i < sizeof forms / sizeof *forms; i++)
    expect_password(&forms[i], "");
}

static void a_url_path_is_no_password(void **state) {
  unsigned seed = 2;
  (void)state;

  for (int round = 0; round < ROUNDS; round++) {
    char path[PASSWORD_MAX + 1];
    random_password(&seed, path);
    AUTO_FREE char *url = xasprintf("https://user@api.test:8443/%s", path);
    assert_false(secret_by_value("SETTING", url));
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(the_whole_password_is_found_in_every_form), cmocka_unit_test(an_empty_password_is_no_secret),
                                     cmocka_unit_test(a_url_path_is_no_password)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
