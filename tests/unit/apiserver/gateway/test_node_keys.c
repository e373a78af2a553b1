/* Whose keys may connect to the gateway, as nodes join, change and leave. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "orca-apiserver/gateway/node_keys.h"

static Model__Node node_with(Model__NodeKey *keys, Model__NodeKey **list, size_t count) {
  Model__Node node = MODEL__NODE__INIT;
  node.name = (char *)(uintptr_t) "n1";
  node.keys = list;
  node.n_keys = count;
  for (size_t i = 0; i < count; i++)
    list[i] = &keys[i];
  return node;
}

static void test_keys_follow_their_node(void **state) {
  (void)state;
  struct api_smap keys = {0};
  Model__NodeKey agent = MODEL__NODE_KEY__INIT, proxy = MODEL__NODE_KEY__INIT, later = MODEL__NODE_KEY__INIT, *first[3], *second[3];
  agent.role = (char *)(uintptr_t) "agent";
  agent.key = (char *)(uintptr_t) "A";
  proxy.role = (char *)(uintptr_t) "proxy";
  proxy.key = (char *)(uintptr_t) "P";
  later.role = (char *)(uintptr_t) "of a later version";
  later.key = (char *)(uintptr_t) "L";
  Model__NodeKey before[] = {agent, later}, after[] = {proxy, agent};
  after[1].key = (char *)(uintptr_t) "B";
  Model__Node old = node_with(before, first, 2), now = node_with(after, second, 2);
  node_keys_follow(&keys, NULL, &old);
  assert_int_equal(node_keys_find(&keys, "A")->role, GW_AGENT);
  assert_string_equal(node_keys_find(&keys, "A")->node, "n1");
  assert_null(node_keys_find(&keys, "L"));
  node_keys_follow(&keys, &old, &now);
  assert_null(node_keys_find(&keys, "A"));
  assert_int_equal(node_keys_find(&keys, "B")->role, GW_AGENT);
  assert_int_equal(node_keys_find(&keys, "P")->role, GW_PROXY);
  node_keys_follow(&keys, &now, NULL);
  assert_int_equal(keys.count, 0);
  node_keys_fini(&keys);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_keys_follow_their_node)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
