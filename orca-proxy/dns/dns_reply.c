#include "orca-proxy/dns/dns_reply.h"

#include <stdlib.h>
#include <string.h>

#include "orca-proxy/dns/dns_message.h"

#define TTL_S 1
#define INSTANCES_MAX 4096u /* more than fit into a message */

/* "_8080._tcp.db": the instances of db with that port. */
static void read_port(struct dns_wanted *wanted) {
  static const char protocol[] = "._tcp.";
  const char *name = wanted->name, *dot = strchr(name, '.');
  if (*name != '_' || !dot || strncmp(dot, protocol, strlen(protocol)) != 0)
    return;
  char *end;
  unsigned long port = name[1] >= '0' && name[1] <= '9' ? strtoul(name + 1, &end, 10) : 0;
  wanted->has_port = true;
  wanted->port = port && port <= UINT16_MAX && end == dot ? (uint32_t)port : UINT32_MAX; /* none has it */
  wanted->name = dot + strlen(protocol);
}

/* Returns whether the source is on this node. *ret_network is 0 for the node itself. */
static bool find_source(const struct dns_view *view, uint32_t source, uint32_t *ret_network) {
  uint32_t node;
  if (!view->local_network)
    return overlay_find(view->subnet, source, &node, ret_network) && node == view->node;
  *ret_network = source == view->own_address ? 0 : view->local_network;
  return overlay_range_has(view->subnet, source);
}

/* Returns the length of the answer, or 0 if the query is not about an address of the cluster. */
static size_t answer_reverse(const struct dns_view *view, const struct dns_wanted *wanted, const uint8_t *query, const struct dns_query *q,
                             uint8_t *out) {
  char name[DNS_NAME_MAX];
  uint32_t address;
  if (q->class != DNS_CLASS_IN || !dns_parse_reverse(q->name, &address))
    return 0;

  if (!dns_names_reverse(view->names, wanted->network, address, name))
    return overlay_range_has(view->subnet, address) ? dns_write_code(query, q, DNS_NO_SUCH_NAME, out) : 0;
  if (q->type != DNS_TYPE_PTR && q->type != DNS_TYPE_ANY)
    return dns_write_code(query, q, DNS_OK, out);
  return dns_write_pointer(query, q, name, TTL_S, out);
}

enum dns_reply dns_reply(const struct dns_view *view, uint32_t source, bool by_tcp, uint32_t random, const uint8_t *query, size_t len, uint8_t *out,
                         size_t *ret_len) {
  struct dns_query q;
  struct dns_instance list[INSTANCES_MAX];
  struct dns_wanted wanted = {.subnet = view->subnet, .is_local = view->local_network != 0, .source = source, .name = q.name};
  if (!find_source(view, source, &wanted.network))
    return DNS_REPLY_NONE;
  enum dns_parsed parsed = dns_parse_query(query, len, &q);
  if (parsed == DNS_NO_QUERY)
    return DNS_REPLY_NONE;
  if (parsed != DNS_PARSED) {
    *ret_len = dns_write_code(query, NULL, parsed == DNS_MALFORMED ? DNS_FORMAT_ERROR : DNS_NOT_IMPLEMENTED, out);
    return DNS_REPLY_WRITTEN;
  }
  if (!wanted.network) { /* the node itself: if it had this proxy as its resolver, queries would go round in circles */
    *ret_len = dns_write_code(query, &q, DNS_REFUSED, out);
    return DNS_REPLY_WRITTEN;
  }

  *ret_len = answer_reverse(view, &wanted, query, &q, out);
  if (*ret_len)
    return DNS_REPLY_WRITTEN;

  read_port(&wanted);
  wanted.v6 = q.type == DNS_TYPE_AAAA && !wanted.has_port;
  int count = q.class == DNS_CLASS_IN ? dns_names_find(view->names, &wanted, list, INSTANCES_MAX) : -1;
  if (count < 0 && !dns_names_are_all(view->names, wanted.network))
    return DNS_REPLY_FORWARD;
  /* A service without ready instances, or another type: the name exists but has no such records. "No such name" would be wrong for the
   * service, and makes clients try the name with each of their search domains, which may lead elsewhere. */
  uint16_t type = wanted.has_port ? DNS_TYPE_SRV : wanted.v6 ? DNS_TYPE_AAAA : DNS_TYPE_A;
  if (count <= 0 || (q.type != type && q.type != DNS_TYPE_ANY))
    *ret_len = dns_write_code(query, &q, count < 0 ? DNS_NO_SUCH_NAME : DNS_OK, out);
  else
    *ret_len = dns_write_instances(query, &q, type, list, (size_t)count, random % (unsigned)count, TTL_S, out, by_tcp ? DNS_MESSAGE_MAX : q.udp_size);
  return DNS_REPLY_WRITTEN;
}
