/* Addresses of masters out of node.toml. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/daemon/masters.h"

static char a[] = "a", b[] = "b", c[] = "c", v4[] = "10.0.0.1", v6[] = "fd00::2", key[] = "gateway", store[] = "store", none[] = "";
static struct node_master list[] = {{.name = a, .address = v4, .key = key, .store_key = none},
                                    {.name = b, .address = v4, .key = key, .store_key = store},
                                    {.name = c, .address = v6, .key = key, .store_key = store}};
static const struct node_config config = {.name = c, .masters = list, .master_count = 3, .port_gateway = 6881, .port_store = 6882};

static void test_gateways_in_their_order(void **state) {
  (void)state;
  struct masters m;
  struct err err;
  assert_int_equal(masters_gateways(&config, &m, &err), 0); /* the keys of the others may have been replaced */
  assert_int_equal(m.count, 1);
  assert_string_equal(m.list[0].endpoint, "tcp://[fd00::2]:6881");
  masters_free(&m);
  char worker[] = "worker";
  struct node_config elsewhere = config;
  elsewhere.name = worker;
  assert_int_equal(masters_gateways(&elsewhere, &m, &err), 0);
  assert_int_equal(m.count, 3);
  assert_string_equal(m.list[0].endpoint, "tcp://10.0.0.1:6881");
  assert_string_equal(m.list[2].endpoint, "tcp://[fd00::2]:6881");
  assert_string_equal(m.list[2].server_key, "gateway");
  masters_free(&m);
  const struct node_config alone = {.name = c};
  assert_int_equal(masters_gateways(&alone, &m, &err), 0);
  assert_int_equal(m.count, 0);
  masters_free(&m);
}

static void test_the_store_of_this_node(void **state) {
  (void)state;
  struct masters m;
  struct err err;
  assert_int_equal(masters_stores(&config, &m, &err), 0);
  assert_int_equal(m.count, 1);
  assert_string_equal(m.list[0].endpoint, "tcp://[fd00::2]:6882");
  assert_string_equal(m.list[0].server_key, "store");
  masters_free(&m);
  struct node_config elsewhere = config; /* a node without a store */
  elsewhere.name = a;
  assert_int_equal(masters_stores(&elsewhere, &m, &err), 0);
  assert_int_equal(m.count, 2);
  masters_free(&m);
  const struct node_config worker = {.name = c, .masters = list, .master_count = 1};
  assert_int_equal(masters_stores(&worker, &m, &err), -1);
  assert_int_equal(err.code, ERR_INVALID);
}

static void test_addresses_are_never_truncated(void **state) {
  (void)state;
  char address[MASTERS_ENDPOINT_MAX], out[MASTERS_ENDPOINT_MAX];
  struct err err;
  memset(address, '1', sizeof address - 1);
  address[sizeof address - 1] = 0;
  assert_int_equal(masters_endpoint(address, 6881, out, &err), -1);
  assert_int_equal(err.code, ERR_INVALID);
}

#define KEY "0123456789012345678901234567890123456789"

static void test_a_list_is_kept_in_a_file(void **state) {
  (void)state;
  char dir[] = "/tmp/orca-masters-XXXXXX", path[64];
  struct master_list m = {0}, read;
  struct err err;
  assert_non_null(mkdtemp(dir));
  snprintf(path, sizeof path, "%s/masters", dir);
  assert_int_equal(master_list_read(path, &read, &err), -1);
  assert_int_equal(err.code, ERR_NOT_FOUND);
  assert_true(master_list_add(&m, "n1", "10.0.0.1", KEY));
  assert_true(master_list_add(&m, "n2", "fd00::2", KEY));
  assert_false(master_list_add(&m, "n2", "10.0.0.3", KEY)); /* a name is given once */
  assert_false(master_list_add(&m, "n3", "10.0.0.3 x", KEY));
  assert_false(master_list_add(&m, "n3", "", KEY));
  assert_false(master_list_add(&m, "n3", "10.0.0.3", "short"));
  assert_int_equal(master_list_write(path, &m, &err), 0);
  assert_int_equal(master_list_read(path, &read, &err), 0);
  assert_true(master_list_equal(&m, &read));
  assert_string_equal(master_list_get(&read, "n2")->address, "fd00::2");
  read.count = 1;
  assert_false(master_list_equal(&m, &read));
  FILE *file = fopen(path, "a");
  fputs("n3 10.0.0.3\n", file);
  fclose(file);
  assert_int_equal(master_list_read(path, &read, &err), -1);
  assert_int_equal(err.code, ERR_CORRUPT);
  unlink(path);
  rmdir(dir);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_gateways_in_their_order),
      cmocka_unit_test(test_the_store_of_this_node),
      cmocka_unit_test(test_addresses_are_never_truncated),
      cmocka_unit_test(test_a_list_is_kept_in_a_file),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
