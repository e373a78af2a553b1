/* Which ports of a node no service may publish. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "common/bus/pb.h"
#include "common/spec/daemon_ports.h"
#include "common/spec/spec.h"

static char address[] = "192.0.2.10";
static const struct node_config node = {.address = address,
                                        .port_api = 7880,
                                        .port_gateway = 6881,
                                        .port_store = 6882,
                                        .port_raft = 6883,
                                        .port_gossip = 6884,
                                        .port_http = 8080,
                                        .port_https = 443};

/* owner "": it may be published. */
static void port_is(const char *on, uint32_t first, uint32_t last, Model__Protocol protocol, const char *owner) {
  Model__ClusterSpec cluster = MODEL__CLUSTER_SPEC__INIT;
  uint32_t port = 0;
  char listen[] = "192.0.2.10:7443", *listens[] = {listen};
  cluster.api_listen = listens;
  cluster.n_api_listen = 1;
  PB_SET(&cluster, http_port, 8081);
  const char *found = daemon_port_owner(&node, &cluster, on, first, last, protocol, &port);
  assert_string_equal(found ? found : "", owner);
  assert_true(!found || (port >= first && port <= last));
}

static void test_owners(void **state) {
  (void)state;
  const Model__Protocol tcp = MODEL__PROTOCOL__TCP, udp = MODEL__PROTOCOL__UDP;
  port_is(NULL, 7880, 7880, tcp, "orca's API");
  port_is(NULL, 6880, 6880, tcp, "orca's API"); /* on another node it is */
  port_is(NULL, 7443, 7443, tcp, "orca's API"); /* [api] listen */
  port_is(NULL, 6000, 7000, tcp, "orca's API");
  port_is(NULL, 6000, 6879, tcp, "");
  port_is(NULL, 6880, 6883, udp, "");
  port_is(NULL, 6000, 7000, udp, "orca-agent");
  port_is(NULL, 6885, 6885, udp, "orca's private network (VXLAN)");
  port_is("192.0.2.11", 6884, 6884, udp, "");
  port_is("192.0.2.11", 6886, 6886, udp, "orca's private network (WireGuard)");
  port_is(NULL, 6885, 6886, tcp, "");
  port_is(NULL, 443, 443, tcp, "orca-proxy (https)");
  port_is(NULL, 8080, 8080, tcp, "orca-proxy (http)");
  port_is(NULL, 8081, 8081, tcp, "orca-proxy (http)");
  port_is(NULL, 80, 80, tcp, ""); /* free here */
  port_is("192.0.2.10", 6882, 6882, tcp, "orca-store");
  port_is("127.0.0.1", 7880, 7880, tcp, "orca's API");
  port_is("0.0.0.0", 7880, 7880, tcp, "orca's API");
  port_is("192.0.2.11", 443, 443, tcp, ""); /* another address of the machine */
}

static void test_specs(void **state) {
  (void)state;
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  Model__PortMap map = MODEL__PORT_MAP__INIT, *maps[] = {&map};
  const char *key = "";
  struct err err;
  PB_SET(&spec, port, 6880); /* of the container alone */
  PB_SET(&spec, host_port, 9000);
  assert_int_equal(daemon_ports_check(&node, NULL, &spec, &key, &err), 0);
  PB_SET(&spec, host_port, 7880);
  assert_int_equal(daemon_ports_check(&node, NULL, &spec, &key, &err), -1);
  assert_string_equal(key, "host_port");
  assert_string_equal(
      err.msg,
      "port 7880 is reserved for orca's API: choose another port, or move the API with [ports] api in node.toml or [api] listen in cluster.toml");
  spec.has_host_port = 0;
  PB_SET(&map, host_port, 8000);
  PB_SET(&map, count, 100);
  spec.extra_ports = maps;
  spec.n_extra_ports = 1;
  assert_int_equal(daemon_ports_check(&node, NULL, &spec, &key, &err), -1);
  assert_string_equal(key, "extra_ports");
  assert_non_null(strstr(err.msg, "port 8080 is reserved for orca-proxy (http)"));
}

static void test_node_port(void **state) {
  (void)state;
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  struct err err;
  assert_int_equal(daemon_ports_check_proxied(&node, NULL, &spec, &err), 0);
  PB_SET(&spec, node_port, 30080);
  assert_int_equal(daemon_ports_check_proxied(&node, NULL, &spec, &err), 0);
  PB_SET(&spec, node_port, 6884);
  assert_int_equal(daemon_ports_check_proxied(&node, NULL, &spec, &err), -1);
  assert_string_equal(err.msg, "port 6884 is reserved for orca-agent: choose another port, or move the agent: set [ports] gossip in node.toml on "
                               "every node, and restart orca there");
  PB_SET(&spec, node_port, 53);
  assert_int_equal(daemon_ports_check_proxied(&node, NULL, &spec, &err), -1);
  assert_non_null(strstr(err.msg, "orca's DNS server"));
}

static void test_ports_of_the_proxy_and_moved_ones(void **state) {
  (void)state;
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  Model__PortMap map = MODEL__PORT_MAP__INIT, *maps[] = {&map};
  struct node_config moved = node;
  struct err err;
  spec.node_ports = maps;
  spec.n_node_ports = 1;
  PB_SET(&map, host_port, 443);
  assert_int_equal(daemon_ports_check_proxied(&node, NULL, &spec, &err), 0);
  PB_SET(&map, count, 2);
  assert_int_equal(daemon_ports_check_proxied(&node, NULL, &spec, &err), -1);
  PB_SET(&map, protocol, MODEL__PROTOCOL__UDP);
  assert_int_equal(daemon_ports_check_proxied(&node, NULL, &spec, &err), 0);
  map = (Model__PortMap)MODEL__PORT_MAP__INIT;
  PB_SET(&map, host_port, 6881);
  assert_int_equal(daemon_ports_check_proxied(&node, NULL, &spec, &err), -1);
  assert_non_null(strstr(err.msg, "set [ports] gateway in node.toml"));
  moved.port_gateway = 7881;
  assert_int_equal(daemon_ports_check_proxied(&moved, NULL, &spec, &err), 0);
}

static void test_proxy_port_changes(void **state) {
  (void)state;
  Model__ClusterSpec cluster = MODEL__CLUSTER_SPEC__INIT;
  char listen[] = "192.0.2.10:7443", *listens[] = {listen};
  const uint32_t taken[] = {8080, 7880, 7443, 6881, 6882, 6883, 53};
  struct err err;
  cluster.api_listen = listens;
  cluster.n_api_listen = 1;
  for (size_t i = 0; i < sizeof taken / sizeof *taken; i++) {
    PB_SET(&cluster, https_port, taken[i]);
    assert_int_equal(daemon_ports_check_proxy_change(&node, NULL, &cluster, true, &err), -1);
    assert_int_equal(daemon_ports_check_proxy_change(&node, NULL, &cluster, false, &err), 0);
    assert_int_equal(daemon_ports_check_proxy_change(&node, &cluster, &cluster, true, &err), 0); /* already deployed */
  }

  PB_SET(&cluster, http_port, 6884);  /* gossip uses UDP */
  PB_SET(&cluster, https_port, 8080); /* HTTP has moved away */
  assert_int_equal(daemon_ports_check_proxy_change(&node, NULL, &cluster, false, &err), 0);
  assert_int_equal(daemon_ports_check_proxy_change(&node, NULL, &cluster, true, &err), 0);

  const Model__ClusterSpec before = cluster;
  cluster.has_http_port = false; /* back to 8080 */
  assert_int_equal(daemon_ports_check_proxy_change(&node, &before, &cluster, false, &err), -1);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_owners), cmocka_unit_test(test_specs), cmocka_unit_test(test_node_port),
                                     cmocka_unit_test(test_ports_of_the_proxy_and_moved_ones), cmocka_unit_test(test_proxy_port_changes)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
