#include "orca-agent/balancer/flows.h"

#include <arpa/inet.h>
#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/netfilter/nf_conntrack_tcp.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netfilter/nfnetlink_conntrack.h>
#include <string.h>

#define MESSAGE_SIZE 512u
#define ANSWER_SIZE 32768u
#define TUPLE_MAX 256u
#define FILTER_BY_SOURCE (1u << 0)   /* CTA_FILTER_F_CTA_IP_SRC */
#define FILTER_BY_PROTOCOL (1u << 3) /* CTA_FILTER_F_CTA_PROTO_NUM, which the kernel's headers do not export */

struct sweep {
  uint8_t protocol;
  uint32_t endpoint; /* 0: any */
  bool (*ends)(void *arg, const struct flow *flow);
  void (*each)(void *arg, const struct flow *flow); /* instead of `ends` */
  void *arg;
  struct mnl_socket *deleting; /* the other one is busy with the list */
};

static const struct nlattr *inner(const struct nlattr *outer, unsigned type) {
  struct nlattr *attribute;
  if (!outer)
    return NULL;
  mnl_attr_for_each_nested(attribute, outer) if (mnl_attr_get_type(attribute) == type) return attribute;
  return NULL;
}

static struct flow_end end_in(const struct nlattr *tuple, unsigned address_type, unsigned port_type) {
  const struct nlattr *address = inner(inner(tuple, CTA_TUPLE_IP), address_type), *port = inner(inner(tuple, CTA_TUPLE_PROTO), port_type);
  return (struct flow_end){address && mnl_attr_get_payload_len(address) == sizeof(uint32_t) ? ntohl(mnl_attr_get_u32(address)) : 0,
                           port && mnl_attr_get_payload_len(port) == sizeof(uint16_t) ? ntohs(mnl_attr_get_u16(port)) : 0};
}

static bool is_open(const struct nlattr *protocol_info) {
  const struct nlattr *state = inner(inner(protocol_info, CTA_PROTOINFO_TCP), CTA_PROTOINFO_TCP_STATE);
  return state && mnl_attr_get_u8(state) >= TCP_CONNTRACK_SYN_RECV && mnl_attr_get_u8(state) <= TCP_CONNTRACK_CLOSE_WAIT;
}

static struct nlmsghdr *put_request(char space[MESSAGE_SIZE], unsigned type, uint16_t flags) {
  memset(space, 0, MESSAGE_SIZE);
  struct nlmsghdr *message = mnl_nlmsg_put_header(space);
  message->nlmsg_type = (uint16_t)(NFNL_SUBSYS_CTNETLINK << 8 | type);
  message->nlmsg_flags = NLM_F_REQUEST | flags;
  struct nfgenmsg *header = mnl_nlmsg_put_extra_header(message, sizeof *header);
  header->nfgen_family = AF_INET;
  return message;
}

static int exchange(struct mnl_socket *socket, const struct nlmsghdr *message, mnl_cb_t each, void *arg) {
  char answer[ANSWER_SIZE];
  int more = mnl_socket_sendto(socket, message, message->nlmsg_len) < 0 ? MNL_CB_ERROR : MNL_CB_OK;
  while (more > MNL_CB_STOP) {
    ssize_t len = mnl_socket_recvfrom(socket, answer, sizeof answer);
    more = len < 0 ? MNL_CB_ERROR : mnl_cb_run(answer, (size_t)len, 0, 0, each, arg);
  }
  return more;
}

static int delete_flow(const struct sweep *s, const struct nlattr *original) {
  char space[MESSAGE_SIZE];
  struct nlmsghdr *message = put_request(space, IPCTNL_MSG_CT_DELETE, NLM_F_ACK);
  mnl_attr_put(message, CTA_TUPLE_ORIG | NLA_F_NESTED, mnl_attr_get_payload_len(original), mnl_attr_get_payload(original));
  return exchange(s->deleting, message, NULL, NULL) < 0 && errno != ENOENT ? MNL_CB_ERROR : MNL_CB_OK;
}

static int on_flow(const struct nlmsghdr *message, void *arg) {
  const struct sweep *s = arg;
  struct nlattr *attribute;
  const struct nlattr *original = NULL, *reply = NULL, *protocol_info = NULL;
  mnl_attr_for_each(attribute, message, sizeof(struct nfgenmsg)) {
    if (mnl_attr_get_type(attribute) == CTA_TUPLE_ORIG)
      original = attribute;
    if (mnl_attr_get_type(attribute) == CTA_TUPLE_REPLY)
      reply = attribute;
    if (mnl_attr_get_type(attribute) == CTA_PROTOINFO)
      protocol_info = attribute;
  }
  const struct nlattr *protocol = inner(inner(original, CTA_TUPLE_PROTO), CTA_PROTO_NUM); /* kernels before 5.8 ignore the filter */
  if (!protocol || mnl_attr_get_u8(protocol) != s->protocol || mnl_attr_get_payload_len(original) > TUPLE_MAX)
    return MNL_CB_OK;
  const struct flow flow = {.client = end_in(original, CTA_IP_V4_SRC, CTA_PROTO_SRC_PORT),
                            .service = end_in(original, CTA_IP_V4_DST, CTA_PROTO_DST_PORT),
                            .peer = end_in(reply, CTA_IP_V4_DST, CTA_PROTO_DST_PORT),
                            .endpoint = end_in(reply, CTA_IP_V4_SRC, CTA_PROTO_SRC_PORT),
                            .is_open = is_open(protocol_info)};
  if (s->each) {
    s->each(s->arg, &flow);
    return MNL_CB_OK;
  }

  return s->ends(s->arg, &flow) ? delete_flow(s, original) : MNL_CB_OK;
}

static void put_reply_source(struct nlmsghdr *message, uint32_t address) {
  struct nlattr *tuple = mnl_attr_nest_start(message, CTA_TUPLE_REPLY), *ip = mnl_attr_nest_start(message, CTA_TUPLE_IP);
  mnl_attr_put_u32(message, CTA_IP_V4_SRC, htonl(address));
  mnl_attr_nest_end(message, ip);
  mnl_attr_nest_end(message, tuple);
}

static void put_filter(struct nlmsghdr *message, const struct sweep *s) {
  struct nlattr *tuple = mnl_attr_nest_start(message, CTA_TUPLE_ORIG), *protocol = mnl_attr_nest_start(message, CTA_TUPLE_PROTO);
  mnl_attr_put_u8(message, CTA_PROTO_NUM, s->protocol);
  mnl_attr_nest_end(message, protocol);
  mnl_attr_nest_end(message, tuple);
  if (s->endpoint)
    put_reply_source(message, s->endpoint);

  struct nlattr *filter = mnl_attr_nest_start(message, CTA_FILTER);
  mnl_attr_put_u32(message, CTA_FILTER_ORIG_FLAGS, FILTER_BY_PROTOCOL);
  if (s->endpoint)
    mnl_attr_put_u32(message, CTA_FILTER_REPLY_FLAGS, FILTER_BY_SOURCE);
  mnl_attr_nest_end(message, filter);
}

static int run_sweep(struct sweep s, struct err *err) {
  char space[MESSAGE_SIZE];
  struct mnl_socket *listing = mnl_socket_open2(NETLINK_NETFILTER, SOCK_CLOEXEC);
  s.deleting = listing ? mnl_socket_open2(NETLINK_NETFILTER, SOCK_CLOEXEC) : NULL;
  struct nlmsghdr *message = put_request(space, IPCTNL_MSG_CT_GET, NLM_F_DUMP);
  put_filter(message, &s);
  int rc = !s.deleting || exchange(listing, message, on_flow, &s) < 0 ? err_errno(err, errno, "reading the conntrack table") : 0;
  if (s.deleting)
    mnl_socket_close(s.deleting);
  if (listing)
    mnl_socket_close(listing);
  return rc;
}

int flows_forget(uint8_t protocol, bool (*ends)(void *arg, const struct flow *flow), void *arg, struct err *err) {
  return run_sweep((struct sweep){.protocol = protocol, .ends = ends, .arg = arg}, err);
}

int flows_list_tcp(uint32_t endpoint, void (*each)(void *arg, const struct flow *flow), void *arg, struct err *err) {
  return run_sweep((struct sweep){.protocol = IPPROTO_TCP, .endpoint = endpoint, .each = each, .arg = arg}, err);
}
