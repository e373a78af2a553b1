#include "orca-agent/network/client_ip_rule.h"

#include <arpa/inet.h>
#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <netinet/ip.h>
#include <stddef.h>

#include "common/cleanup.h"
#include "common/overlay/client_ip.h"

#define COMMENT "orca-agent substitutes the client address from the IP option"
#define USERDATA_COMMENT 0
#define EXPRESSION_COUNT 3

static_assert(CLIENT_IP_ADDRESS_OFFSET == CLIENT_IP_OPTION_OFFSET + NFT_REG32_SIZE, "the address must land in the second register");

struct attribute {
  uint16_t type; /* 0 ends a list */
  uint32_t value;
};

static struct nlmsghdr *put_message(void *at, uint16_t type, uint16_t flags) {
  struct nlmsghdr *message = mnl_nlmsg_put_header(at);
  message->nlmsg_type = type;
  message->nlmsg_flags = NLM_F_REQUEST | flags;

  struct nfgenmsg *header = mnl_nlmsg_put_extra_header(message, sizeof *header);
  header->nfgen_family = NFPROTO_IPV4;
  header->res_id = htons(NFNL_SUBSYS_NFTABLES);
  return message;
}

static void put_expression(struct nlmsghdr *rule, const char *name, const struct attribute *attributes) {
  struct nlattr *element = mnl_attr_nest_start(rule, NFTA_LIST_ELEM);
  mnl_attr_put_strz(rule, NFTA_EXPR_NAME, name);

  struct nlattr *data = mnl_attr_nest_start(rule, NFTA_EXPR_DATA);
  for (; attributes->type; attributes++)
    mnl_attr_put_u32(rule, attributes->type, htonl(attributes->value));

  mnl_attr_nest_end(rule, data);
  mnl_attr_nest_end(rule, element);
}

static void put_load(struct nlmsghdr *rule, uint32_t first_register, uint32_t offset, uint32_t len) {
  const struct attribute load[] = {{NFTA_PAYLOAD_DREG, first_register},
                                   {NFTA_PAYLOAD_BASE, NFT_PAYLOAD_NETWORK_HEADER},
                                   {NFTA_PAYLOAD_OFFSET, offset},
                                   {NFTA_PAYLOAD_LEN, len},
                                   {0}};
  put_expression(rule, "payload", load);
}

static struct nlmsghdr *put_rule(void *at, const char *table, const char *chain) {
  static const struct attribute snat[] = {{NFTA_NAT_TYPE, NFT_NAT_SNAT}, {NFTA_NAT_FAMILY, NFPROTO_IPV4}, {NFTA_NAT_REG_ADDR_MIN, NFT_REG32_01}, {0}};
  static const struct {
    uint8_t type, len;
    char text[sizeof COMMENT];
  } comment = {USERDATA_COMMENT, sizeof COMMENT, COMMENT};

  struct nlmsghdr *rule = put_message(at, NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG_NEWRULE, NLM_F_CREATE | NLM_F_ACK);
  mnl_attr_put_strz(rule, NFTA_RULE_TABLE, table);
  mnl_attr_put_strz(rule, NFTA_RULE_CHAIN, chain);
  mnl_attr_put(rule, NFTA_RULE_USERDATA, sizeof comment, &comment);

  /* nft lists the first load as the address. The second load overwrites that register with its last four bytes. */
  struct nlattr *expressions = mnl_attr_nest_start(rule, NFTA_RULE_EXPRESSIONS);
  put_load(rule, NFT_REG32_01, offsetof(struct iphdr, saddr), NFT_REG32_SIZE);
  put_load(rule, NFT_REG32_00, CLIENT_IP_OPTION_OFFSET, 2 * NFT_REG32_SIZE);
  put_expression(rule, "nat", snat);
  mnl_attr_nest_end(rule, expressions);
  return rule;
}

int client_ip_rule_insert(const char *table, const char *chain, struct err *err) {
  alignas(struct nlmsghdr) char space[4096] = "";
  size_t len = put_message(space, NFNL_MSG_BATCH_BEGIN, 0)->nlmsg_len;
  len += put_rule(space + len, table, chain)->nlmsg_len;
  len += put_message(space + len, NFNL_MSG_BATCH_END, 0)->nlmsg_len;

  AUTO_CLOSE int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_NETFILTER);
  if (fd < 0)
    return err_errno(err, errno, "open a netfilter socket");
  if (send(fd, space, len, 0) < 0)
    return err_errno(err, errno, "send the nftables rule for client IP addresses");

  /* The kernel has processed the batch during send(). */
  ssize_t received = recv(fd, space, sizeof space, 0);
  if (received < 0 || mnl_cb_run(space, (size_t)received, 0, 0, NULL, NULL) < 0)
    return err_errno(err, errno, "insert the nftables rule for client IP addresses");
  return 0;
}

static int count_expression(const struct nlattr *expression, void *count) {
  (void)expression;
  ++*(size_t *)count;
  return MNL_CB_OK;
}

static int inspect_attribute(const struct nlattr *attribute, void *found) {
  if (mnl_attr_get_type(attribute) != NFTA_RULE_EXPRESSIONS)
    return MNL_CB_OK;

  size_t count = 0;
  int rc = mnl_attr_parse_nested(attribute, count_expression, &count);
  *(bool *)found |= count == EXPRESSION_COUNT;
  return rc;
}

static int inspect_rule(const struct nlmsghdr *rule, void *found) {
  return mnl_attr_parse(rule, sizeof(struct nfgenmsg), inspect_attribute, found);
}

bool client_ip_rule_is_missing(const char *table, const char *chain) {
  alignas(struct nlmsghdr) char space[8192] = "";
  struct nlmsghdr *request = put_message(space, NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG_GETRULE, NLM_F_DUMP);
  mnl_attr_put_strz(request, NFTA_RULE_TABLE, table);
  mnl_attr_put_strz(request, NFTA_RULE_CHAIN, chain);

  AUTO_CLOSE int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_NETFILTER);
  if (fd < 0)
    return false;
  if (send(fd, space, request->nlmsg_len, 0) < 0)
    return false;

  bool found = false;
  ssize_t received = recv(fd, space, sizeof space, 0);
  return received > 0 && mnl_cb_run(space, (size_t)received, 0, 0, inspect_rule, &found) >= 0 && !found;
}
