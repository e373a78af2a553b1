/* The private network's limits: its number of networks, services outside of its range, and the port of its resolver. */
#include "tests/unit/apiserver/world.h"

#include "common/overlay/overlay.h"
#include "orca-apiserver/deploy/network_limits.h"
#include "orca-apiserver/handlers/monitoring/doctor_network.h"

static void put_node(struct world *w, const char *name, const char *address, uint32_t index) {
  char key[KEY_MAX];
  Model__Node node = MODEL__NODE__INIT;
  Model__NodeStatus status = MODEL__NODE_STATUS__INIT;
  node.name = status.name = TEXT(name);
  node.address = TEXT(address);
  if (index)
    PB_SET(&node, index, index);
  key_named(key, KEY_NODES, name);
  put(w, key, &node.base);
  key_named(key, KEY_NODE_STATUS, name);
  put(w, key, &status.base);
}

/* Networks 1 … count, each with an instance. */
static void put_networks(struct world *w, uint32_t count) {
  for (uint32_t i = 1; i <= count; i++) {
    char name[16], key[KEY_MAX];
    Model__Network network = MODEL__NETWORK__INIT;
    snprintf(name, sizeof name, "p%u", i);
    network.name = name;
    PB_SET(&network, index, i);
    snprintf(key, sizeof key, KEY_NETWORKS "%010u", i);
    put(w, key, &network.base);
    put_revision(w, name, "s", 1, "x", NULL);
    put_instance(w, name, "s", 1, 1, "n1", MODEL__DESIRED__DESIRED_RUN);
  }
}

static size_t faults_of(struct world *w, size_t count) {
  Model__ServiceSpec specs[3], *list[3];
  static const char *const projects[] = {"new", "newer", "p1"};
  struct spec_faults faults = {0};
  for (size_t i = 0; i < count; i++) {
    model__service_spec__init(&specs[i]);
    specs[i].project = TEXT(projects[i]);
    specs[i].name = TEXT("s");
    list[i] = &specs[i];
  }
  const struct spec_set set = {.services = list, .service_count = count};
  api_network_check_count(&w->api.cache, &set, &faults);
  size_t found = faults.count;
  spec_faults_free(&faults);
  return found;
}

static void more_networks_than_there_can_be_are_refused(void **state) {
  struct world *w = *state;
  put_node(w, "n1", "192.0.2.1", 1);
  put_networks(w, OVERLAY_NETWORKS - 2);
  assert_int_equal(faults_of(w, 1), 0);
  assert_int_equal(faults_of(w, 2), 1); /* there is one left */
  put_networks(w, OVERLAY_NETWORKS - 1);
  assert_int_equal(faults_of(w, 3), 2); /* p1 has its network */
  api_cache_del(&w->api.cache, "/instances/p7/s/0000000001");
  assert_int_equal(faults_of(w, 3), 1); /* that of p7 is given to another */
  put_node(w, "n1", "127.0.0.1", 0);
  assert_int_equal(faults_of(w, 3), 0); /* nodes with loopback addresses have no such network */
}

static void put_address(struct world *w, const char *service, const char *address) {
  char key[KEY_MAX];
  Model__InstanceStatus status = MODEL__INSTANCE_STATUS__INIT;
  put_instance(w, "shop", service, 1, 1, "n1", MODEL__DESIRED__DESIRED_RUN);
  status.project = TEXT("shop");
  status.service = TEXT(service);
  status.node = TEXT("n1");
  status.address = TEXT(address);
  PB_SET(&status, number, 1);
  PB_SET(&status, epoch, 1);
  key_numbered(key, KEY_INSTANCE_STATUS, "shop", service, 1);
  put(w, key, &status.base);
}

static void services_outside_of_the_range_are_named(void **state) {
  struct world *w = *state;
  char names[64];
  put_node(w, "n1", "192.0.2.1", 1);
  put_address(w, "api", "10.65.1.2");
  put_address(w, "db", "10.33.1.2");
  put_address(w, "host", "192.0.2.1");
  assert_int_equal(api_network_outside(&w->api.cache, NULL, names, sizeof names), 1);
  assert_string_equal(names, "shop/db");
  Model__ClusterSpec cluster = MODEL__CLUSTER_SPEC__INIT;
  cluster.overlay_subnet = TEXT("10.32.0.0/11");
  assert_int_equal(api_network_outside(&w->api.cache, &cluster, names, sizeof names), 1);
  assert_string_equal(names, "shop/api");
  cluster.overlay_subnet = TEXT("10.128.0.0/11");
  assert_int_equal(api_network_outside(&w->api.cache, &cluster, names, 12), 2);
  assert_string_equal(names, "shop/api");
}

static void services_on_the_resolvers_port_are_reported(void **state) {
  struct world *w = *state;
  struct doctor_report r = {0};
  Model__PortMap port = MODEL__PORT_MAP__INIT, *ports[] = {&port};
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  spec.project = TEXT("net");
  spec.name = TEXT("dns");
  spec.image = TEXT("dns:1");
  spec.extra_ports = ports;
  spec.n_extra_ports = 1;
  PB_SET(&port, host_port, 50);
  PB_SET(&port, count, 10);
  port.address = TEXT("0.0.0.0");
  put_node(w, "n1", "192.0.2.1", 1);
  put_service(w, "net", "dns", 1, 1);
  put_spec(w, 1, &spec);
  put_instance(w, "net", "dns", 1, 1, "n1", MODEL__DESIRED__DESIRED_RUN);
  doctor_network_check(&r, &w->api.cache);
  assert_int_equal(r.count, 1);
  assert_non_null(strstr(r.list[0].text, "net/dns publishes port 53"));
  doctor_free(&r);
  r = (struct doctor_report){0};
  port.address = NULL; /* the node's own */
  put_spec(w, 1, &spec);
  doctor_network_check(&r, &w->api.cache);
  assert_int_equal(r.count, 0);
  doctor_free(&r);
}

int main(void) {
  const struct CMUnitTest tests[] = {
#define T(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)
      T(more_networks_than_there_can_be_are_refused),
      T(services_outside_of_the_range_are_named),
      T(services_on_the_resolvers_port_are_reported),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
