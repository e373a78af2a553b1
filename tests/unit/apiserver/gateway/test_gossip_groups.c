/* The groups in which agents watch each other. */
#include "orca-apiserver/gateway/gossip_groups.h"
#include "tests/unit/apiserver/world.h"

/* Returns how many agents have to be told. address NULL: the node is removed. */
static size_t change(struct api_smap *nodes, unsigned number, const char *address) {
  char name[16];
  size_t count;
  Model__Node node = MODEL__NODE__INIT;
  snprintf(name, sizeof name, "n%u", number);
  node.name = name;
  node.address = PB_BORROW(address);
  gossip_groups_follow(nodes, address ? NULL : &node, address ? &node : NULL, &count);
  return count;
}

static size_t others_of(const struct api_smap *nodes, unsigned number) {
  char name[16];
  Node__GossipGroup group;
  snprintf(name, sizeof name, "n%u", number);
  gossip_group_of(nodes, name, &group);
  free(group.members);
  return group.n_members;
}

static void a_small_cluster_is_one_group(void **state) {
  struct api_smap nodes = {0};
  (void)state;
  for (unsigned i = 1; i <= GOSSIP_GROUP; i++) {
    assert_int_equal(change(&nodes, i, "10.0.0.1"), i);
    assert_int_equal(others_of(&nodes, 1), i - 1);
  }
  assert_int_equal(change(&nodes, 2, "10.0.0.1"), 0);
  assert_int_equal(change(&nodes, 2, "10.0.0.2"), GOSSIP_GROUP);
  assert_int_equal(change(&nodes, 99, "10.0.0.1"), GOSSIP_GROUP + 1); /* the group is divided */
  assert_in_range(others_of(&nodes, 1), 8, 24);
  assert_int_equal(change(&nodes, 99, NULL), GOSSIP_GROUP);
  assert_int_equal(others_of(&nodes, 1), GOSSIP_GROUP - 1);
  api_smap_clear(&nodes, pb_free);
}

static void a_join_concerns_one_group_of_a_large_cluster(void **state) {
  struct api_smap nodes = {0};
  (void)state;
  for (unsigned i = 1; i < 10000; i++)
    change(&nodes, i, "10.0.0.1");
  size_t told = change(&nodes, 10000, "10.0.0.1");
  assert_int_equal(told, others_of(&nodes, 10000) + 1);
  for (unsigned i = 1; i <= 10000; i++)
    assert_in_range(others_of(&nodes, i), 4, 64);
  api_smap_clear(&nodes, pb_free);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(a_small_cluster_is_one_group), cmocka_unit_test(a_join_concerns_one_group_of_a_large_cluster)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
