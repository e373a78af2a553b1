/* DNS queries of containers: whatever they send, an answer fits, repeats the question, and can be read again. And a resolver's answer to a query. */
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "orca-proxy/dns/dns_message.h"
#include "orca-proxy/dns/dns_reply.h"
#include "tests/fuzz/fuzz.h"

#define SOURCE 0x0a410705 /* 10.65.7.5: on node 1, of network 7 */
#define ENDPOINTS 40

static struct dns_view view = {.subnet = {0x0a400000, 11}, .node = 1};

int LLVMFuzzerInitialize(int *argc, char ***argv) {
  static char project[] = "shop", service[] = "db", instance[] = "shop/db.1", address[] = "10.66.7.2";
  static Model__Endpoint endpoint, *endpoints[ENDPOINTS];
  static Node__Route route;
  static const Node__Route *routes[] = {&route};
  (void)argc;
  (void)argv;
  model__endpoint__init(&endpoint);
  endpoint.instance = instance;
  endpoint.address = address;
  PB_SET(&endpoint, port, 8080);
  node__route__init(&route);
  route.project = project;
  route.service = service;
  PB_SET(&route, network, 7);
  for (size_t i = 0; i < ENDPOINTS; i++)
    endpoints[i] = &endpoint;
  route.endpoints = endpoints;
  route.n_endpoints = ENDPOINTS;

  static Model__Pair network = MODEL__PAIR__INIT, *networks[] = {&network};
  static Model__ComposeRules compose = MODEL__COMPOSE_RULES__INIT;
  network.key = network.value = project;
  compose.name = service;
  compose.networks = networks;
  compose.n_networks = 1;
  route.compose = &compose;

  view.names = dns_names_new(routes, 1, NULL);
  return view.names ? 0 : -1;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  struct dns_query q;
  size_t len = 0;
  bool by_tcp = size & 1;
  uint8_t *out = malloc(by_tcp ? DNS_MESSAGE_MAX : DNS_UDP_MAX);
  if (!out)
    abort();
  enum dns_reply reply = dns_reply(&view, SOURCE, by_tcp, (uint32_t)size, data, size, out, &len);
  enum dns_parsed parsed = dns_parse_query(data, size, &q);
  if ((reply == DNS_REPLY_NONE) != (parsed == DNS_NO_QUERY) || (reply == DNS_REPLY_FORWARD && parsed != DNS_PARSED))
    abort();
  if (reply == DNS_REPLY_WRITTEN && parsed == DNS_PARSED && (!dns_answers(out, len, data, size) || (!by_tcp && len > q.udp_size)))
    abort();
  free(out);
  /* Two messages, the first byte says where the one ends. */
  size_t first = size ? data[0] % size : 0;
  if (first)
    (void)dns_answers(data + 1 + first, size - 1 - first, data + 1, first);
  return 0;
}
