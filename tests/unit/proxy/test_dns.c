/* What containers get for their DNS queries: names of services on their network, what is malformed, and what is forwarded. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "orca-proxy/dns/dns_message.h"
#include "orca-proxy/dns/dns_reply.h"
#include "orca-proxy/dns/dns_resolvers.h"

#define TEXT(s) ((char *)(uintptr_t)(const void *)(s))
#define SHOP 7
#define SHARED 9
#define IN_SHOP 0x0a410705 /* 10.65.7.5: on node 1 */

static struct overlay_range subnet = {0x0a400000, 11};

/* ---- routes ---- */

static Model__Endpoint endpoints[8], *endpoint_list[8];
static Node__Route routes[8];
static const Node__Route *route_list[8];
static size_t route_count, endpoint_count;

static void add_route(const char *project, const char *service, uint32_t network) {
  Node__Route *r = &routes[route_count];
  node__route__init(r);
  r->project = TEXT(project);
  r->service = TEXT(service);
  if (network)
    PB_SET(r, network, network);
  r->endpoints = &endpoint_list[endpoint_count];
  route_list[route_count++] = r;
}

static void add_endpoint(const char *instance, const char *address) {
  Model__Endpoint *e = endpoint_list[endpoint_count] = &endpoints[endpoint_count];
  model__endpoint__init(e);
  e->instance = TEXT(instance);
  e->address = TEXT(address);
  endpoint_count++;
  routes[route_count - 1].n_endpoints++;
}

static Node__Overlay overlay = NODE__OVERLAY__INIT;
static struct dns_view view;

static int begin(void **state) {
  static char *aliases[] = {TEXT("database"), TEXT("db"), TEXT("db.internal")};
  (void)state;
  route_count = endpoint_count = 0;
  node__overlay__init(&overlay);
  add_route("blog", "db", 8);
  add_endpoint("blog/db.1", "10.65.8.2");
  add_route("shop", "db", SHOP);
  add_endpoint("shop/db.1", "10.65.7.2");
  add_endpoint("shop/db.2", "10.66.7.2");
  endpoints[endpoint_count - 1].address6 = TEXT("fd00::a42:702");
  add_endpoint("shop/db.12", "172.18.0.3"); /* on a network from before */
  routes[route_count - 1].aliases = aliases;
  routes[route_count - 1].n_aliases = 3;
  add_route("shop", "idle", SHOP);
  add_route("shop", "open", 0);
  add_endpoint("shop/open.1", "192.0.2.1");
  add_route("blog", "cache", SHARED);
  add_endpoint("blog/cache.1", "10.66.9.2");
  add_route("shop", "cache", SHARED);
  add_endpoint("shop/cache.1", "10.65.9.2");
  view = (struct dns_view){.subnet = subnet, .node = 1, .names = dns_names_new(route_list, route_count, &overlay)};
  return view.names ? 0 : -1;
}

static int end(void **state) {
  (void)state;
  dns_names_free((struct dns_names *)(uintptr_t)view.names);
  return 0;
}

/* ---- queries ---- */

static size_t write_query(uint8_t *out, const char *name, uint16_t type) {
  static const uint8_t head[DNS_HEADER] = {0xab, 0xcd, 1, 0, 0, 1};
  size_t at = DNS_HEADER;
  memcpy(out, head, sizeof head);
  while (*name) {
    size_t label = strcspn(name, ".");
    out[at++] = (uint8_t)label;
    memcpy(out + at, name, label);
    at += label;
    name += label + (name[label] == '.');
  }
  const uint8_t tail[] = {0, (uint8_t)(type >> 8), (uint8_t)type, 0, 1};
  memcpy(out + at, tail, sizeof tail);
  return at + sizeof tail;
}

/* "10.65.7.2 10.66.7.2", "code 1", "forward", "none" */
static const char *ask_from(uint32_t source, const char *name, uint16_t type) {
  static char text[256];
  uint8_t query[512], answer[DNS_MESSAGE_MAX];
  size_t len = write_query(query, name, type), answer_len = 0;
  enum dns_reply reply = dns_reply(&view, source, false, 0, query, len, answer, &answer_len);
  if (reply != DNS_REPLY_WRITTEN)
    return reply == DNS_REPLY_FORWARD ? "forward" : "none";
  assert_true(dns_answers(answer, answer_len, query, len));
  assert_memory_equal(answer + DNS_HEADER, query + DNS_HEADER, len - DNS_HEADER);
  text[0] = 0;
  if (dns_code_of(answer) != DNS_OK)
    snprintf(text, sizeof text, "code %d", dns_code_of(answer));
  assert_int_equal(answer_len, len + 16u * answer[7]);
  for (size_t i = 0; i < answer[7]; i++) {
    const uint8_t *a = answer + len + 16 * i, fixed[12] = {0xc0, DNS_HEADER, 0, 1, 0, 1, 0, 0, 0, 1, 0, 4};
    assert_memory_equal(a, fixed, sizeof fixed);
    snprintf(text + strlen(text), sizeof text - strlen(text), "%s%u.%u.%u.%u", i ? " " : "", a[12], a[13], a[14], a[15]);
  }
  return text;
}

static const char *ask(const char *name) {
  return ask_from(IN_SHOP, name, DNS_TYPE_A);
}

static void test_a_bridge_without_the_private_network(void **state) {
  (void)state;
  view = (struct dns_view){.subnet = {0xac120000, 16}, .local_network = SHOP, .own_address = 0xac120001, .names = view.names};
  assert_string_equal(ask_from(0xac120005, "db", DNS_TYPE_A), "172.18.0.3");
  assert_string_equal(ask_from(0xac120005, "idle", DNS_TYPE_A), "");
  assert_string_equal(ask_from(0xac120005, "cache", DNS_TYPE_A), "forward"); /* of another network */
  assert_string_equal(ask_from(0xac130005, "db", DNS_TYPE_A), "none");
  assert_string_equal(ask_from(0xac120001, "db", DNS_TYPE_A), "code 5");
}

static void test_a_service_with_an_address(void **state) {
  (void)state;
  routes[1].address = TEXT("10.64.128.1");
  routes[2].address = TEXT("10.64.128.2");
  assert_string_equal(ask("db"), "10.64.128.1");
  assert_string_equal(ask("database.shop"), "10.64.128.1");
  assert_string_equal(ask("idle"), "10.64.128.2"); /* also without instances */
  assert_string_equal(ask("tasks.db"), "10.65.7.2 10.66.7.2");
  assert_string_equal(ask("tasks.db.shop"), "10.65.7.2 10.66.7.2");
  assert_string_equal(ask("tasks.idle"), "");
  assert_string_equal(ask("tasks.cache"), "forward");
  assert_string_equal(ask("2.db"), "10.66.7.2");
  assert_string_equal(ask_from(IN_SHOP, "db", DNS_TYPE_AAAA), "");
}

/* Gives the networks their records. The services of shop are on `first` and `second`, those of blog on theirs and `blog_too`. */
static void use_networks(const char *first, const char *second, const char *blog_too) {
  static Model__Network records[3], *list[3];
  static char *members[2][2];
  static const char *const names[] = {"-shop", "blog", ".data"};
  for (uint32_t i = 0; i < 3; i++) {
    model__network__init(list[i] = &records[i]);
    records[i].name = TEXT(names[i]);
    PB_SET(&records[i], index, SHOP + i);
  }
  members[0][0] = TEXT(first);
  members[0][1] = TEXT(second);
  members[1][0] = TEXT("blog");
  members[1][1] = TEXT(blog_too);
  for (size_t i = 0; i < 2; i++) {
    records[i].members = members[i];
    records[i].n_members = members[i][1] ? 2 : 0;
  }
  overlay.networks = list;
  overlay.n_networks = 3;
  end(NULL);
  view.names = dns_names_new(route_list, route_count, &overlay);
}

static void test_a_container_on_several_networks(void **state) {
  (void)state;
  use_networks("shop", ".data", NULL);
  assert_string_equal(ask("cache"), "10.66.9.2 10.65.9.2");
  assert_string_equal(ask("db.blog"), "forward");
  assert_string_equal(ask_from(0x0a410905, "db", DNS_TYPE_A), "10.65.7.2 10.66.7.2"); /* from .data */
  use_networks("shop", ".data", ".data");
  assert_string_equal(ask("db"), "10.65.7.2 10.66.7.2"); /* its own project's hides the other */
  assert_string_equal(ask("db.blog"), "10.65.8.2");
  use_networks("shop", "..internal", "..internal");
  assert_string_equal(ask_from(0x0a410805, "idle.shop", DNS_TYPE_A), "");
  assert_string_equal(ask_from(0x0a410805, "idle", DNS_TYPE_A), "forward"); /* there only with its project */
}

static void test_without_a_way_out_there_are_no_other_names(void **state) {
  static char *internal[] = {TEXT(".data")};
  (void)state;
  overlay.internal_networks = internal;
  overlay.n_internal_networks = 1;
  use_networks("shop", ".data", NULL);
  assert_string_equal(ask("example.com"), "forward");
  assert_string_equal(ask_from(0x0a410905, "example.com", DNS_TYPE_A), "code 3");
  use_networks("..internal", ".data", NULL);
  assert_string_equal(ask("example.com"), "code 3");
}

static void test_names_of_the_own_network(void **state) {
  (void)state;
  static const char *const both[] = {"db", "DB", "database", "db.internal", "db.shop", "database.shop"};
  for (size_t i = 0; i < sizeof both / sizeof *both; i++)
    assert_string_equal(ask(both[i]), "10.65.7.2 10.66.7.2");
  assert_string_equal(ask("2.db"), "10.66.7.2");
  assert_string_equal(ask("2.db.shop"), "10.66.7.2");
  assert_string_equal(ask("12.db"), ""); /* containers of the network don't reach it */
  assert_string_equal(ask("idle"), "");
  assert_string_equal(ask_from(IN_SHOP, "idle", DNS_TYPE_AAAA), "");
}

static void test_other_names_are_forwarded(void **state) {
  (void)state;
  static const char *const others[] = {"", "cache", "db.blog", "open", "open.shop", "example.com", "x.db", "2.2.db", "shop", ".db"};
  for (size_t i = 0; i < sizeof others / sizeof *others; i++)
    assert_string_equal(ask(others[i]), "forward");
  assert_string_equal(ask_from(0x0a410805, "db", DNS_TYPE_A), "10.65.8.2");
}

static void test_a_shared_network(void **state) {
  (void)state;
  uint32_t there = 0x0a410905;
  assert_int_equal(strlen(ask_from(there, "cache", DNS_TYPE_A)), strlen("10.65.9.2 10.66.9.2"));
  assert_string_equal(ask_from(there, "cache.shop", DNS_TYPE_A), "10.65.9.2");
  assert_string_equal(ask_from(there, "cache.blog", DNS_TYPE_A), "10.66.9.2");
}

static void test_services_with_a_port(void **state) {
  (void)state;
  static const uint8_t record[] = {0xc0, DNS_HEADER, 0,    33, 0,   1, 0,   0,   0, 1,   0,   17,  0,   0, 0,
                                   0,    0x1f,       0x90, 1,  '2', 2, 'd', 'b', 4, 's', 'h', 'o', 'p', 0};
  uint8_t query[512], answer[DNS_MESSAGE_MAX];
  size_t len = write_query(query, "_8080._tcp.db", DNS_TYPE_SRV), answer_len;
  PB_SET(&endpoints[2], port, 8080); /* shop/db.2 */
  assert_int_equal(dns_reply(&view, IN_SHOP, false, 0, query, len, answer, &answer_len), DNS_REPLY_WRITTEN);
  assert_int_equal(answer_len, len + sizeof record);
  assert_memory_equal(answer + len, record, sizeof record);
  static const char *const none[] = {"_8081._tcp.db", "_http._tcp.db", "_0._tcp.db", "_8080x._tcp.db", "_99999999999999999999._tcp.db"};
  for (size_t i = 0; i < sizeof none / sizeof *none; i++)
    assert_string_equal(ask_from(IN_SHOP, none[i], DNS_TYPE_SRV), "");
  assert_string_equal(ask("_8080._tcp.db"), "");
  assert_string_equal(ask_from(IN_SHOP, "db", DNS_TYPE_SRV), "");
  assert_string_equal(ask_from(IN_SHOP, "_8080._tcp.cache", DNS_TYPE_SRV), "forward");
  assert_string_equal(ask_from(IN_SHOP, "_8080._tcp.", DNS_TYPE_SRV), "forward");
}

static void test_ipv6_addresses(void **state) {
  (void)state;
  static const uint8_t record[] = {0xc0, DNS_HEADER, 0, 28, 0, 1, 0, 0, 0, 1, 0, 16, 0xfd, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0x0a, 0x42, 7, 2};
  uint8_t query[512], answer[DNS_MESSAGE_MAX];
  size_t len = write_query(query, "db", DNS_TYPE_AAAA), answer_len;
  assert_int_equal(dns_reply(&view, IN_SHOP, false, 0, query, len, answer, &answer_len), DNS_REPLY_WRITTEN);
  assert_int_equal(answer_len, len + sizeof record); /* shop/db.1 has none */
  assert_memory_equal(answer + len, record, sizeof record);
}

static void test_who_gets_no_answer(void **state) {
  (void)state;
  assert_string_equal(ask_from(0xc0000201, "db", DNS_TYPE_A), "none");   /* 192.0.2.1 */
  assert_string_equal(ask_from(0x0a420705, "db", DNS_TYPE_A), "none");   /* another node's container */
  assert_string_equal(ask_from(0x0a410001, "db", DNS_TYPE_A), "code 5"); /* the node itself */
}

/* ---- messages ---- */

static void test_malformed_queries(void **state) {
  (void)state;
  uint8_t query[600], out[DNS_MESSAGE_MAX];
  struct dns_query q;
  size_t len = write_query(query, "db", DNS_TYPE_A), out_len;
  for (size_t n = 0; n < len; n++)
    assert_int_equal(dns_parse_query(query, n, &q), n < DNS_HEADER ? DNS_NO_QUERY : DNS_MALFORMED);
  query[DNS_HEADER] = 0xc0; /* a name that points to itself */
  query[DNS_HEADER + 1] = DNS_HEADER;
  assert_int_equal(dns_parse_query(query, len, &q), DNS_MALFORMED);
  assert_int_equal(dns_reply(&view, IN_SHOP, false, 0, query, len, out, &out_len), DNS_REPLY_WRITTEN);
  assert_int_equal(out_len, DNS_HEADER);
  assert_int_equal(dns_code_of(out), DNS_FORMAT_ERROR);
  write_query(query, "db", DNS_TYPE_A);
  query[5] = 2; /* questions */
  assert_int_equal(dns_parse_query(query, len, &q), DNS_MALFORMED);
  query[5] = 1;
  query[2] = 0x28; /* an update */
  assert_int_equal(dns_parse_query(query, len, &q), DNS_UNSUPPORTED);
  query[2] = 0x80; /* an answer */
  assert_int_equal(dns_parse_query(query, len, &q), DNS_NO_QUERY);
  /* 255 bytes are the longest name. */
  char name[300];
  for (size_t i = 0; i < sizeof name; i++)
    name[i] = i % 64 == 63 ? '.' : 'x';
  name[253] = 0;
  assert_int_equal(dns_parse_query(query, write_query(query, name, DNS_TYPE_A), &q), DNS_PARSED);
  assert_string_equal(q.name, name);
  name[253] = 'x';
  name[254] = 0;
  assert_int_equal(dns_parse_query(query, write_query(query, name, DNS_TYPE_A), &q), DNS_MALFORMED);
  /* A dot inside of a label separates nothing. */
  len = write_query(query, "dbxshop", DNS_TYPE_A);
  query[DNS_HEADER + 3] = '.';
  assert_int_equal(dns_parse_query(query, len, &q), DNS_PARSED);
  assert_string_equal(q.name, "");
}

static void test_long_answers(void **state) {
  (void)state;
  static const uint8_t edns[11] = {0, 0, 41, 0x10, 0}; /* takes 4096 bytes */
  struct dns_instance list[100];
  uint8_t query[100], out[DNS_MESSAGE_MAX];
  struct dns_query q;
  for (uint32_t i = 0; i < 100; i++)
    list[i] = (struct dns_instance){.address = i};
  size_t len = write_query(query, "db", DNS_TYPE_A);
  assert_int_equal(dns_parse_query(query, len, &q), DNS_PARSED);
  assert_int_equal(q.udp_size, DNS_UDP_MIN);
  assert_true(dns_write_instances(query, &q, DNS_TYPE_A, list, 100, 99, 1, out, q.udp_size) <= DNS_UDP_MIN);
  assert_true(out[2] & 2); /* truncated */
  assert_int_equal(out[len + 15], 99);
  assert_int_equal(out[len + 31], 0);
  assert_int_equal(dns_write_instances(query, &q, DNS_TYPE_A, list, 100, 0, 1, out, DNS_MESSAGE_MAX), len + 1600);
  assert_false(out[2] & 2);
  memcpy(query + len, edns, sizeof edns);
  query[11] = 1;
  assert_int_equal(dns_parse_query(query, len + sizeof edns, &q), DNS_PARSED);
  assert_int_equal(q.udp_size, 1232);
  size_t answer = dns_write_instances(query, &q, DNS_TYPE_A, list, 3, 0, 1, out, q.udp_size);
  assert_int_equal(answer, len + 48 + sizeof edns);
  assert_int_equal(out[11], 1);
  assert_int_equal(out[answer - 9], 41);
  assert_int_equal(dns_parse_query(query, len + sizeof edns - 1, &q), DNS_MALFORMED);
}

static void test_answers_of_resolvers(void **state) {
  (void)state;
  uint8_t query[100], other[100];
  size_t len = write_query(query, "example.com", DNS_TYPE_A);
  write_query(other, "eXample.com", DNS_TYPE_A);
  assert_false(dns_answers(other, len, query, len)); /* a query */
  other[2] |= 0x80;
  assert_true(dns_answers(other, len, query, len));
  assert_false(dns_answers(other, len - 1, query, len));
  other[0]++;
  assert_false(dns_answers(other, len, query, len));
  other[0]--;
  other[DNS_HEADER + 1] = 'f';
  assert_false(dns_answers(other, len, query, len));
  other[5] = 0;
  assert_false(dns_answers(other, DNS_HEADER, query, len));
  other[3] = DNS_FORMAT_ERROR;
  assert_true(dns_answers(other, DNS_HEADER, query, len));
}

/* ---- resolvers ---- */

static void resolvers(const char *text, const char *expected) {
  union table_addr list[DNS_RESOLVERS_MAX];
  char found[256] = "", address[INET6_ADDRSTRLEN];
  unsigned count = dns_resolvers_parse(text, 53, 0x0a410001, list);
  for (unsigned i = 0; i < count; i++) {
    const void *at = list[i].sa.sa_family == AF_INET ? (const void *)&list[i].in.sin_addr : &list[i].in6.sin6_addr;
    snprintf(found + strlen(found), sizeof found - strlen(found), "%s ", inet_ntop(list[i].sa.sa_family, at, address, sizeof address));
    assert_int_equal(ntohs(list[i].in.sin_port), 53);
  }
  assert_string_equal(found, expected);
}

static void test_resolv_conf(void **state) {
  (void)state;
  resolvers("", "127.0.0.1 ");
  resolvers("# nameserver 192.0.2.1\nsearch x\nnameserver\nnameservers 192.0.2.1\nnameserver ", "127.0.0.1 ");
  resolvers("nameserver 127.0.0.53\noptions edns0\n  nameserver\t2001:db8::1 # x\r\nnameserver 192.0.2.1", "127.0.0.53 2001:db8::1 192.0.2.1 ");
  resolvers("nameserver 192.0.2.1\nnameserver 192.0.2.2\nnameserver 192.0.2.3\nnameserver 192.0.2.4\n", "192.0.2.1 192.0.2.2 192.0.2.3 ");
  resolvers("nameserver 10.65.0.1\n", ""); /* this proxy itself */
}

/* ---- Compose's names, and reverse lookups ---- */

static void name_like_compose(size_t route, const char *name, uint32_t replicas) {
  static Model__ComposeRules rules[8];
  static Model__Pair network = MODEL__PAIR__INIT, *networks[] = {&network};
  network.key = TEXT("default");
  network.value = TEXT("shop_default");

  model__compose_rules__init(&rules[route]);
  rules[route].name = TEXT(name);
  rules[route].networks = networks;
  rules[route].n_networks = 1;
  routes[route].compose = &rules[route];
  routes[route].replicas = replicas;
  for (uint32_t i = 0; i < routes[route].n_endpoints; i++)
    routes[route].endpoints[i]->replica = i + 1;

  end(NULL);
  view.names = dns_names_new(route_list, route_count, &overlay);
}

static const char *ask_pointer(const char *name) {
  static char text[DNS_NAME_MAX + 1];
  uint8_t query[512], answer[DNS_UDP_MAX];
  size_t len = write_query(query, name, DNS_TYPE_PTR), answer_len;
  if (dns_reply(&view, IN_SHOP, false, 0, query, len, answer, &answer_len) == DNS_REPLY_FORWARD)
    return "forward";
  if (dns_code_of(answer) == DNS_NO_SUCH_NAME)
    return "no such name";

  assert_int_equal(answer_len, len + 12 + answer[len + 11]);
  text[0] = 0;
  for (const uint8_t *label = answer + len + 12; *label; label += 1 + *label)
    snprintf(text + strlen(text), sizeof text - strlen(text), "%.*s.", *label, (const char *)label + 1);
  return text;
}

static void test_compose_names(void **state) {
  (void)state;
  name_like_compose(0, "blog-db", 1);
  name_like_compose(1, "shop-db", 3);

  assert_string_equal(ask("shop-db-1"), "10.65.7.2");
  assert_string_equal(ask("shop-db-2.shop_default"), "10.66.7.2");
  assert_string_equal(ask("db.internal.shop_default"), "10.65.7.2 10.66.7.2");
  assert_string_equal(ask("db.shop_default"), "10.65.7.2 10.66.7.2");

  static const char *const unknown[] = {
      "shop-db", "shop-db-0", "shop-db-4", "shop-db-1x", "shop-db-1.other", "blog-db-1", "shop-db-99999999999999999999"};
  for (size_t i = 0; i < sizeof unknown / sizeof *unknown; i++)
    assert_string_equal(ask(unknown[i]), "forward");
}

static void test_a_replica_keeps_its_name_when_another_stops(void **state) {
  (void)state;
  name_like_compose(1, "shop-db", 2);
  routes[1].endpoints++;
  routes[1].n_endpoints--;

  assert_string_equal(ask("shop-db-1"), "");
  assert_string_equal(ask("shop-db-2"), "10.66.7.2");
  assert_string_equal(ask_pointer("2.7.66.10.in-addr.arpa"), "shop-db-2.shop_default.");
}

static void test_compose_names_on_a_shared_network(void **state) {
  (void)state;
  static Model__Network shared = MODEL__NETWORK__INIT, *networks[] = {&shared};
  shared.name = TEXT(".common");
  shared.index = SHARED;
  overlay.networks = networks;
  overlay.n_networks = 1;

  name_like_compose(4, "shop-cache", 1); /* of project blog */
  name_like_compose(5, "shop-cache", 1);
  assert_string_equal(ask_from(0x0a410905, "shop-cache-1", DNS_TYPE_A), "10.65.9.2");
  assert_string_equal(ask_from(0x0a410905, "cache.shop_default", DNS_TYPE_A), "forward");

  routes[4].project = TEXT("shop-old");
  name_like_compose(4, "shop-old-cache", 1);
  name_like_compose(5, "shop-old-cache", 1);
  assert_string_equal(ask_from(0x0a410905, "shop-old-cache-1", DNS_TYPE_A), "");
}

static void test_reverse_lookups(void **state) {
  (void)state;
  routes[1].address = TEXT("10.64.128.1");
  assert_string_equal(ask_pointer("1.128.64.10.in-addr.arpa"), "db.shop.");
  assert_string_equal(ask_pointer("2.7.66.10.in-addr.arpa"), "2.db.shop.");
  assert_string_equal(ask_pointer("2.8.65.10.in-addr.arpa"), "no such name"); /* of another project */
  assert_string_equal(ask_pointer("9.7.66.10.in-addr.arpa"), "no such name");
  assert_string_equal(ask_pointer("1.2.0.192.in-addr.arpa"), "forward");
  assert_string_equal(ask_pointer("2.7.66.10.in-addr.arpa.example.com"), "forward");

  name_like_compose(1, "shop-db", 3);
  assert_string_equal(ask_pointer("2.7.66.10.in-addr.arpa"), "shop-db-2.shop_default.");
}

static void test_reverse_names_round_trip(void **state) {
  (void)state;
  for (uint32_t n = 0, address = 1, parsed; n < 10000; n++, address = address * 1664525u + 1013904223u) {
    char name[64];
    snprintf(name, sizeof name, "%u.%u.%u.%u.in-addr.arpa", address & 255, address >> 8 & 255, address >> 16 & 255, address >> 24);
    assert_true(dns_parse_reverse(name, &parsed));
    assert_int_equal(parsed, address);

    name[(address >> 8) % strlen(name)] = 'x';
    assert_false(dns_parse_reverse(name, &parsed));
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(test_names_of_the_own_network, begin, end),
      cmocka_unit_test_setup_teardown(test_a_bridge_without_the_private_network, begin, end),
      cmocka_unit_test_setup_teardown(test_other_names_are_forwarded, begin, end),
      cmocka_unit_test_setup_teardown(test_a_shared_network, begin, end),
      cmocka_unit_test_setup_teardown(test_services_with_a_port, begin, end),
      cmocka_unit_test_setup_teardown(test_ipv6_addresses, begin, end),
      cmocka_unit_test_setup_teardown(test_who_gets_no_answer, begin, end),
      cmocka_unit_test_setup_teardown(test_malformed_queries, begin, end),
      cmocka_unit_test_setup_teardown(test_a_service_with_an_address, begin, end),
      cmocka_unit_test_setup_teardown(test_a_container_on_several_networks, begin, end),
      cmocka_unit_test_setup_teardown(test_without_a_way_out_there_are_no_other_names, begin, end),
      cmocka_unit_test_setup_teardown(test_compose_names, begin, end),
      cmocka_unit_test_setup_teardown(test_compose_names_on_a_shared_network, begin, end),
      cmocka_unit_test_setup_teardown(test_a_replica_keeps_its_name_when_another_stops, begin, end),
      cmocka_unit_test_setup_teardown(test_reverse_lookups, begin, end),
      cmocka_unit_test(test_reverse_names_round_trip),
      cmocka_unit_test(test_long_answers),
      cmocka_unit_test(test_answers_of_resolvers),
      cmocka_unit_test(test_resolv_conf),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
