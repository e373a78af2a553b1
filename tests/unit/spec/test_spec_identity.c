/* `identity` and the commands of [service.backup]: what they do not go with. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "common/spec/members.h"
#include "tests/unit/spec/faults.h"

#define SERVICE "[[service]]\nname = \"db\"\nimage = \"x:1\"\n"
#define MEMBERS SERVICE "identity = true\n"

static void refusals(void **state) {
  static const char *const cases[][2] = {
      {MEMBERS "replicas = \"per-node\"", "must be a number"},
      {MEMBERS "replicas = \"auto\"\nscale = { max = 3, cpu_node_percent = 50 }", "must be a number"},
      {MEMBERS "replicas = 100", "not be more than 99"},
      {MEMBERS "replicas = 2\nplacement = { node = \"n1\" }", "each member requires its own"},
      {MEMBERS "deploy = { strategy = \"canary\" }", "never has two instances"},
      {MEMBERS "deploy = { strategy = \"blue-green\" }", "never has two instances"},
      {MEMBERS "deploy = { max_unavailable = 2 }", "one member is replaced at a time"},
      {MEMBERS "restart = \"never\"", "must be \"always\""},
      {MEMBERS "volumes = [\"data:/data\"]\nrelease = { command = [\"x\"] }", "cannot access the members' volumes"},
      {MEMBERS "network = \"host\"", "has no service discovery"},
      {MEMBERS "hostname = \"x\"", "hostname is NAME-N"},
      {MEMBERS "env = { ORCA_MEMBER = \"7\" }", "is set by orca"},
      {"[[service]]\nname = \"m\"\nruntime = \"wasm\"\nmodule = \"oci://r.test/m:1\"\nidentity = true", "identity"},
      {"[[job]]\nname = \"j\"\nimage = \"x:1\"\nidentity = true", "identity"},
      {SERVICE "backup = { verify_command = \"x\" }", "has no effect without `command`"},
      {SERVICE "backup = { command = \"x\", pre_hook = \"y\" }", "has no effect with `command`"},
  };
  (void)state;
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct spec_set set;
    struct spec_faults faults = {0};
    struct buf all = BUF_INIT(8192);
    assert_int_equal(spec_parse_services("f", cases[i][0], strlen(cases[i][0]), "shop", &set, &faults), -1);
    print_faults(&faults, &all);
    if (!strstr(buf_str(&all), cases[i][1]))
      fail_msg("%s: %s, not %s", cases[i][0], buf_str(&all), cases[i][1]);
    spec_faults_free(&faults);
    buf_free(&all);
  }
}

static void false_is_the_same_revision_as_nothing(void **state) {
  static const char *const texts[] = {SERVICE, SERVICE "identity = false", MEMBERS};
  char hashes[3][65];
  (void)state;
  for (size_t i = 0; i < 3; i++) {
    struct spec_set set;
    struct spec_faults faults = {0};
    assert_int_equal(spec_parse_services("f", texts[i], strlen(texts[i]), "shop", &set, &faults), 0);
    spec_hash(set.services[0], hashes[i]);
    spec_set_free(&set);
  }
  assert_string_equal(hashes[0], hashes[1]);
  assert_string_not_equal(hashes[0], hashes[2]);
}

static void names(void **state) {
  static const char *const none[] = {"db", "db-", "db-0", "db-02", "db-100", "db-2x", "dbx-2", "db-18446744073709551618"};
  (void)state;
  assert_int_equal(member_of_name("db", "DB-12"), 12);
  for (size_t i = 0; i < sizeof none / sizeof *none; i++)
    assert_int_equal(member_of_name("db", none[i]), 0);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(refusals), cmocka_unit_test(false_is_the_same_revision_as_nothing), cmocka_unit_test(names)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
