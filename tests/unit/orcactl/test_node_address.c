/* A new address in the text of node.toml. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <stdio.h>
#include <string.h>

#include "orcactl/setup/node_address.h"

#define KEY "'abcdefghijklmnopqrstuvwxyzabcdefghijklmn'"
#define NODE "# é: kept\n[node]\nname = \"n1\" # 127.0.0.1\naddress = \"%s\" # kept too\nrole = \"%s\"\n\n"
#define CLUSTER "[cluster]\nid = \"abcdefghijklmnop\"\nmasters = [{ name = \"n1\", address = '%s', key = " KEY ", store_key = " KEY " }]\n"

static void apply(const char *text, struct node_address wanted, int rc, const char *expected) {
  struct buf out = BUF_INIT(1 << 16);
  struct err err = {0};
  int got = node_address_change(text, strlen(text), &wanted, &out, &err);
  if (got != rc)
    fail_msg("%d instead of %d: %s", got, rc, err.msg);
  if (rc < 0)
    assert_non_null(strstr(err.msg, expected));
  else
    assert_string_equal(buf_str(&out), expected);
  buf_free(&out);
}

static void change(const char *text, const char *address, int rc, const char *expected) {
  apply(text, (struct node_address){.address = address}, rc, expected);
}

static void test_change(void **state) {
  (void)state;
  char before[2000], after[2000];
  snprintf(before, sizeof before, NODE CLUSTER, "127.0.0.1", "master", "127.0.0.1");
  snprintf(after, sizeof after, NODE CLUSTER, "10.0.0.1", "master", "10.0.0.1");
  change(before, "10.0.0.1", 1, after);
  change(after, "10.0.0.1", 0, "");
  snprintf(before, sizeof before, NODE CLUSTER, "10.0.0.222", "master", "10.0.0.222");
  change(before, "10.0.0.1", 1, after);
  snprintf(before, sizeof before, CLUSTER NODE, "127.0.0.1", "127.0.0.1", "master");
  snprintf(after, sizeof after, CLUSTER NODE, "fd00::1", "fd00::1", "master");
  change(before, "fd00::1", 1, after);
}

#define WORKER "[node]\nname = \"n2\"\naddress = \"%s\"\nrole = \"worker\"\n%s" CLUSTER

static void test_worker(void **state) {
  (void)state;
  char before[2000], after[2000];
  snprintf(before, sizeof before, WORKER, "10.0.0.2", "", "10.0.0.1");
  snprintf(after, sizeof after, WORKER, "10.0.0.7", "", "10.0.0.1");
  change(before, "10.0.0.7", 1, after);
  snprintf(after, sizeof after, WORKER, "10.0.0.2", "", "10.0.0.9");
  apply(before, (struct node_address){.address = "10.0.0.9", .master = "n1"}, 1, after);
  apply(before, (struct node_address){.address = "10.0.0.9", .master = "joined-later"}, 0, "");
  snprintf(after, sizeof after, WORKER, "203.0.113.2", "behind_nat = true\n", "10.0.0.1");
  apply(before, (struct node_address){.address = "203.0.113.2", .behind_nat = true}, 1, after);
  change(after, "10.0.0.2", 1, before);
}

#define PUBLIC "[node]\nname = \"n1\"\naddress = \"%s\"\n%s" CLUSTER

static void test_public_address(void **state) {
  (void)state;
  char plain[2000], with[2000], other[2000];
  snprintf(plain, sizeof plain, PUBLIC, "10.0.0.1", "", "10.0.0.1");
  snprintf(with, sizeof with, PUBLIC, "10.0.0.1", "public_address = \"203.0.113.1\"\n", "10.0.0.1");
  apply(plain, (struct node_address){.address = "10.0.0.1", .public_address = "203.0.113.1"}, 1, with);
  apply(with, (struct node_address){.address = "10.0.0.1", .public_address = "10.0.0.1"}, 1, plain);
  snprintf(other, sizeof other, PUBLIC, "10.0.0.5", "public_address = \"203.0.113.1\"\n", "10.0.0.5");
  change(with, "10.0.0.5", 1, other);
}

static void test_other_spellings(void **state) {
  (void)state;
  char text[2000], after[2000];
  snprintf(after, sizeof after, PUBLIC, "10.0.0.1", "", "10.0.0.1");
  snprintf(text, sizeof text, "[node]\nname = \"n1\"\n" CLUSTER, "127.0.0.1");
  change(text, "10.0.0.1", 1, after);
  snprintf(text, sizeof text, PUBLIC, "\"\"127.0.0.1\"\"", "", "127.0.0.1");
  change(text, "10.0.0.1", 1, after);
  change("[node", "10.0.0.1", -1, "");
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_change), cmocka_unit_test(test_worker), cmocka_unit_test(test_public_address),
                                     cmocka_unit_test(test_other_spellings)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
