#include "orca-agent/network/rtnetlink.h"

#include <arpa/inet.h>
#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/if_link.h>
#include <linux/neighbour.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"

#define MESSAGE_SIZE 1024u
#define ANSWER_SIZE 32768u /* the most that the kernel puts into one */
#define MAX_LIST 65536u
#define DUMP_TRIES 20u

struct rtnetlink {
  struct mnl_socket *socket; /* NULL after an error: what is left of an answer would be taken for the next one */
  uint8_t v6[NETWORK_V6_START];
};

static int connect_kernel(struct rtnetlink *nl) {
  if (nl->socket)
    return 0;
  nl->socket = mnl_socket_open2(NETLINK_ROUTE, SOCK_CLOEXEC);
  return nl->socket && mnl_socket_bind(nl->socket, 0, MNL_SOCKET_AUTOPID) == 0 ? 0 : errno;
}

static void disconnect(struct rtnetlink *nl) {
  if (nl->socket)
    mnl_socket_close(nl->socket);
  nl->socket = NULL;
}

struct rtnetlink *rtnetlink_open(struct err *err) {
  struct rtnetlink *nl = xcalloc(1, sizeof *nl);
  int failed = connect_kernel(nl);
  if (!failed)
    return nl;
  err_errno(err, failed, "rtnetlink");
  rtnetlink_close(nl);
  return NULL;
}

void rtnetlink_use_v6(struct rtnetlink *nl, const uint8_t v6[NETWORK_V6_START]) {
  memcpy(nl->v6, v6, sizeof nl->v6);
}

void rtnetlink_close(struct rtnetlink *nl) {
  if (!nl)
    return;
  disconnect(nl);
  free(nl);
}

void kernel_state_fini(struct kernel_state *state) {
  free(state->links);
  free(state->entries);
  *state = (struct kernel_state){0};
}

/* ---- messages ---- */

static int exchange(struct mnl_socket *socket, struct nlmsghdr *message, mnl_cb_t each, void *arg) {
  static unsigned sequence;
  char answer[ANSWER_SIZE];
  message->nlmsg_seq = ++sequence;
  if (mnl_socket_sendto(socket, message, message->nlmsg_len) < 0)
    return errno;
  int more = MNL_CB_OK;
  while (more > MNL_CB_STOP) {
    ssize_t len = mnl_socket_recvfrom(socket, answer, sizeof answer);
    if (len < 0)
      return errno;
    more = mnl_cb_run(answer, (size_t)len, message->nlmsg_seq, mnl_socket_get_portid(socket), each, arg);
  }
  return more < 0 ? errno : 0;
}

/* Sends a request and passes each message of the answer to `each`, until the last or an error. Returns 0 or an errno value. */
static int request(struct rtnetlink *nl, struct nlmsghdr *message, mnl_cb_t each, void *arg) {
  int failed = connect_kernel(nl);
  if (!failed)
    failed = exchange(nl->socket, message, each, arg);
  if (failed)
    disconnect(nl);
  return failed;
}

static int dump(struct rtnetlink *nl, uint16_t type, uint8_t family, mnl_cb_t each, void *arg) {
  char space[MESSAGE_SIZE];
  struct nlmsghdr *message = mnl_nlmsg_put_header(space);
  message->nlmsg_type = type;
  message->nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP;
  /* Every rtnetlink dump header starts with the address family. RTM_GETLINK with a struct ndmsg makes the kernel log a warning. */
  struct rtgenmsg *header = mnl_nlmsg_put_extra_header(message, type == RTM_GETLINK ? sizeof(struct ifinfomsg) : sizeof(struct ndmsg));
  header->rtgen_family = family;
  return request(nl, message, each, arg);
}

static int change(struct rtnetlink *nl, struct nlmsghdr *message, uint16_t flags) {
  message->nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK | flags;
  return request(nl, message, NULL, NULL);
}

/* ---- reading ---- */

struct attributes {
  const struct nlattr *list[256];
};

static int note_attribute(const struct nlattr *attribute, void *arg) {
  struct attributes *all = arg;
  unsigned type = mnl_attr_get_type(attribute);
  if (type < sizeof all->list / sizeof *all->list)
    all->list[type] = attribute;
  return MNL_CB_OK;
}

static uint32_t u32_of(const struct attributes *all, unsigned type) {
  return all->list[type] && mnl_attr_get_payload_len(all->list[type]) == sizeof(uint32_t) ? mnl_attr_get_u32(all->list[type]) : 0;
}

/* Returns whether the address, of either family, concerns the private network: of IPv6 only its own. */
static bool read_address(const struct kernel_state *state, const struct attributes *all, unsigned type, uint8_t family, uint32_t *ret) {
  const uint8_t *data = all->list[type] ? mnl_attr_get_payload(all->list[type]) : NULL;
  *ret = 0;
  if (family != AF_INET6) {
    *ret = ntohl(u32_of(all, type));
    return true;
  }
  if (!data || mnl_attr_get_payload_len(all->list[type]) != NETWORK_V6_SIZE || memcmp(data, state->v6, sizeof state->v6) != 0)
    return false;
  memcpy(ret, data + sizeof state->v6, sizeof *ret);
  *ret = ntohl(*ret);
  return true;
}

/* Returns the prefix of the IPv4 range that it belongs to. */
static unsigned prefix_of(uint8_t family, unsigned prefix) {
  return family != AF_INET6 ? prefix : prefix > 8 * NETWORK_V6_START ? prefix - 8 * NETWORK_V6_START : 0;
}

static void read_mac(const struct attributes *all, unsigned type, uint8_t out[NETWORK_MAC_SIZE]) {
  if (all->list[type] && mnl_attr_get_payload_len(all->list[type]) == NETWORK_MAC_SIZE)
    memcpy(out, mnl_attr_get_payload(all->list[type]), NETWORK_MAC_SIZE);
}

/* Ends a dump that has more than MAX_LIST items. */
static int too_many(void) {
  errno = ENOMEM;
  return MNL_CB_ERROR;
}

static void read_vxlan(const struct nlattr *info, struct kernel_link *link) {
  struct attributes kind = {0}, data = {0};
  mnl_attr_parse_nested(info, note_attribute, &kind);
  link->is_vxlan = kind.list[IFLA_INFO_KIND] && kind.list[IFLA_INFO_DATA] && mnl_attr_validate(kind.list[IFLA_INFO_KIND], MNL_TYPE_NUL_STRING) >= 0 &&
                   strcmp(mnl_attr_get_str(kind.list[IFLA_INFO_KIND]), "vxlan") == 0;
  if (!link->is_vxlan)
    return;
  mnl_attr_parse_nested(kind.list[IFLA_INFO_DATA], note_attribute, &data);
  link->vni = u32_of(&data, IFLA_VXLAN_ID);
  link->local = ntohl(u32_of(&data, IFLA_VXLAN_LOCAL));
  link->udp_port = data.list[IFLA_VXLAN_PORT] ? ntohs(mnl_attr_get_u16(data.list[IFLA_VXLAN_PORT])) : 0;
  link->learning = data.list[IFLA_VXLAN_LEARNING] && mnl_attr_get_u8(data.list[IFLA_VXLAN_LEARNING]);
}

static bool has_hairpin(const struct nlattr *info) {
  struct attributes kind = {0}, port = {0};
  mnl_attr_parse_nested(info, note_attribute, &kind);
  if (kind.list[IFLA_INFO_SLAVE_DATA])
    mnl_attr_parse_nested(kind.list[IFLA_INFO_SLAVE_DATA], note_attribute, &port);
  return port.list[IFLA_BRPORT_MODE] && mnl_attr_get_u8(port.list[IFLA_BRPORT_MODE]);
}

static int on_link(const struct nlmsghdr *message, void *arg) {
  struct kernel_state *state = arg;
  const struct ifinfomsg *header = mnl_nlmsg_get_payload(message);
  struct attributes all = {0};
  mnl_attr_parse(message, sizeof *header, note_attribute, &all);
  if (state->link_count == MAX_LIST)
    return too_many();
  struct kernel_link *link = &ARRAY_PUSH(state->links, state->link_count, state->link_size);
  *link = (struct kernel_link){
      .index = header->ifi_index, .master = (int)u32_of(&all, IFLA_MASTER), .up = header->ifi_flags & IFF_UP, .mtu = u32_of(&all, IFLA_MTU)};
  if (all.list[IFLA_IFNAME])
    strncpy(link->name, mnl_attr_get_str(all.list[IFLA_IFNAME]), sizeof link->name - 1);
  read_mac(&all, IFLA_ADDRESS, link->mac);
  if (all.list[IFLA_LINKINFO])
    read_vxlan(all.list[IFLA_LINKINFO], link);
  link->hairpin = link->master && all.list[IFLA_LINKINFO] && has_hairpin(all.list[IFLA_LINKINFO]);
  return MNL_CB_OK;
}

static int add_entry(struct kernel_state *state, struct kernel_entry entry) {
  if (state->entry_count == MAX_LIST)
    return too_many();
  ARRAY_PUSH(state->entries, state->entry_count, state->entry_size) = entry;
  return MNL_CB_OK;
}

static int on_address(const struct nlmsghdr *message, void *arg) {
  const struct ifaddrmsg *header = mnl_nlmsg_get_payload(message);
  struct attributes all = {0};
  uint32_t address;
  mnl_attr_parse(message, sizeof *header, note_attribute, &all);
  if (!read_address(arg, &all, all.list[IFA_LOCAL] ? IFA_LOCAL : IFA_ADDRESS, header->ifa_family, &address))
    return MNL_CB_OK;
  struct kernel_entry entry = {.kind = header->ifa_family == AF_INET6 ? KERNEL_ADDRESS6 : KERNEL_ADDRESS, .link = (int)header->ifa_index};
  entry.range = (struct overlay_range){address, prefix_of(header->ifa_family, header->ifa_prefixlen)};
  return add_entry(arg, entry);
}

static int on_route(const struct nlmsghdr *message, void *arg) {
  const struct rtmsg *header = mnl_nlmsg_get_payload(message);
  struct attributes all = {0};
  mnl_attr_parse(message, sizeof *header, note_attribute, &all);
  uint32_t table = all.list[RTA_TABLE] ? u32_of(&all, RTA_TABLE) : header->rtm_table;
  uint32_t address, via;
  bool of_address = header->rtm_family == AF_INET6 && header->rtm_protocol == RTPROT_KERNEL; /* comes and goes with it */
  if (table != RT_TABLE_MAIN || header->rtm_flags & RTM_F_CLONED || of_address || !read_address(arg, &all, RTA_DST, header->rtm_family, &address))
    return MNL_CB_OK;
  read_address(arg, &all, RTA_GATEWAY, header->rtm_family, &via);
  struct kernel_entry entry = {.kind = header->rtm_family == AF_INET6 ? KERNEL_ROUTE6 : KERNEL_ROUTE, .link = (int)u32_of(&all, RTA_OIF)};
  entry.range = (struct overlay_range){address, prefix_of(header->rtm_family, header->rtm_dst_len)};
  entry.via = via;
  return add_entry(arg, entry);
}

static int on_neighbour(const struct nlmsghdr *message, void *arg) {
  const struct ndmsg *header = mnl_nlmsg_get_payload(message);
  bool is_forward = header->ndm_family == AF_BRIDGE;
  struct attributes all = {0};
  uint32_t address;
  if (!(header->ndm_state & NUD_PERMANENT) || (is_forward && !(header->ndm_flags & NTF_SELF)))
    return MNL_CB_OK;
  mnl_attr_parse(message, sizeof *header, note_attribute, &all);
  if ((is_forward && !all.list[NDA_DST]) /* of a bridge */ || !read_address(arg, &all, NDA_DST, header->ndm_family, &address))
    return MNL_CB_OK;
  enum kernel_entry_kind kind = is_forward ? KERNEL_FORWARD : header->ndm_family == AF_INET6 ? KERNEL_NEIGHBOUR6 : KERNEL_NEIGHBOUR;
  struct kernel_entry entry = {.kind = kind, .link = header->ndm_ifindex};
  read_mac(&all, NDA_LLADDR, entry.mac);
  if (is_forward)
    entry.via = address;
  else
    entry.range = (struct overlay_range){address, 32};
  return add_entry(arg, entry);
}

int rtnetlink_read(struct rtnetlink *nl, struct kernel_state *ret, struct err *err) {
  static const struct {
    const char *name;
    uint16_t type;
    uint8_t family;
    mnl_cb_t each;
  } dumps[] = {{"links", RTM_GETLINK, AF_UNSPEC, on_link},
               {"addresses", RTM_GETADDR, AF_INET, on_address},
               {"routes", RTM_GETROUTE, AF_INET, on_route},
               {"neighbours", RTM_GETNEIGH, AF_INET, on_neighbour},
               {"forwarding entries", RTM_GETNEIGH, AF_BRIDGE, on_neighbour},
               {"IPv6 addresses", RTM_GETADDR, AF_INET6, on_address},
               {"IPv6 routes", RTM_GETROUTE, AF_INET6, on_route},
               {"IPv6 neighbors", RTM_GETNEIGH, AF_INET6, on_neighbour}};
  ret->link_count = ret->entry_count = 0;
  memcpy(ret->v6, nl->v6, sizeof ret->v6);
  for (size_t n = 0; n < sizeof dumps / sizeof *dumps && (ret->v6[0] || dumps[n].family != AF_INET6); n++) {
    size_t links = ret->link_count, entries = ret->entry_count;
    int failed = EINTR;
    /* EINTR: something changed while the kernel listed it, and the list may have gaps. */
    for (unsigned tries = 0; failed == EINTR && tries < DUMP_TRIES; tries++) {
      ret->link_count = links;
      ret->entry_count = entries;
      failed = dump(nl, dumps[n].type, dumps[n].family, dumps[n].each, ret);
    }
    if (failed)
      return err_errno(err, failed, "listing this server's %s", dumps[n].name);
  }
  return 0;
}

/* ---- links ---- */

static struct ifinfomsg *put_link(struct nlmsghdr *message, uint16_t type, int index) {
  message->nlmsg_type = type;
  struct ifinfomsg *header = mnl_nlmsg_put_extra_header(message, sizeof *header);
  header->ifi_index = index;
  return header;
}

static void put_up(struct ifinfomsg *header) {
  header->ifi_flags = header->ifi_change = IFF_UP;
}

int rtnetlink_create_link(struct rtnetlink *nl, struct kernel_link *link, struct err *err) {
  char space[MESSAGE_SIZE];
  struct nlmsghdr *message = mnl_nlmsg_put_header(space);
  put_up(put_link(message, RTM_NEWLINK, 0));
  mnl_attr_put_strz(message, IFLA_IFNAME, link->name);
  mnl_attr_put_u32(message, IFLA_MTU, link->mtu);
  mnl_attr_put(message, IFLA_ADDRESS, sizeof link->mac, link->mac);
  struct nlattr *info = mnl_attr_nest_start(message, IFLA_LINKINFO);
  mnl_attr_put_strz(message, IFLA_INFO_KIND, link->is_vxlan ? "vxlan" : "bridge");
  if (link->is_vxlan) {
    struct nlattr *data = mnl_attr_nest_start(message, IFLA_INFO_DATA);
    mnl_attr_put_u32(message, IFLA_VXLAN_ID, link->vni);
    mnl_attr_put_u16(message, IFLA_VXLAN_PORT, htons(link->udp_port));
    mnl_attr_put_u8(message, IFLA_VXLAN_LEARNING, link->learning);
    if (link->local)
      mnl_attr_put_u32(message, IFLA_VXLAN_LOCAL, htonl(link->local));
    mnl_attr_nest_end(message, data);
  }
  mnl_attr_nest_end(message, info);
  int failed = change(nl, message, NLM_F_CREATE | NLM_F_EXCL);
  if (failed)
    return err_errno(err, failed, "creating the %s %s", link->is_vxlan ? "VXLAN device" : "bridge", link->name);
  link->index = (int)if_nametoindex(link->name);
  return link->index ? 0 : err_errno(err, errno, "the %s %s", link->is_vxlan ? "VXLAN device" : "bridge", link->name);
}

int rtnetlink_set_master(struct rtnetlink *nl, int index, int bridge, struct err *err) {
  char space[MESSAGE_SIZE];
  struct nlmsghdr *message = mnl_nlmsg_put_header(space);
  put_up(put_link(message, RTM_NEWLINK, index));
  mnl_attr_put_u32(message, IFLA_MASTER, (uint32_t)bridge);
  int failed = change(nl, message, 0);
  return failed && failed != ENODEV ? err_errno(err, failed, "connecting a device to its bridge") : 0; /* its container may just have ended */
}

int rtnetlink_set_hairpin(struct rtnetlink *nl, int index, struct err *err) {
  char space[MESSAGE_SIZE] = "";
  struct nlmsghdr *message = mnl_nlmsg_put_header(space);
  put_link(message, RTM_NEWLINK, index);
  struct nlattr *info = mnl_attr_nest_start(message, IFLA_LINKINFO), *port = mnl_attr_nest_start(message, IFLA_INFO_SLAVE_DATA);
  mnl_attr_put_u8(message, IFLA_BRPORT_MODE, 1);
  mnl_attr_nest_end(message, port);
  mnl_attr_nest_end(message, info);
  int failed = change(nl, message, 0);
  bool has_left = failed == ENODEV || failed == EOPNOTSUPP; /* its container has just ended */
  return failed && !has_left ? err_errno(err, failed, "changing the port of a bridge") : 0;
}

int rtnetlink_create_wireguard(struct rtnetlink *nl, const char *name, struct err *err) {
  char space[MESSAGE_SIZE];
  struct nlmsghdr *message = mnl_nlmsg_put_header(space);
  put_link(message, RTM_NEWLINK, 0);
  mnl_attr_put_strz(message, IFLA_IFNAME, name);
  struct nlattr *info = mnl_attr_nest_start(message, IFLA_LINKINFO);
  mnl_attr_put_strz(message, IFLA_INFO_KIND, "wireguard");
  mnl_attr_nest_end(message, info);
  int failed = change(nl, message, NLM_F_CREATE | NLM_F_EXCL);
  return failed ? err_errno(err, failed, "creating the WireGuard device %s", name) : 0;
}

int rtnetlink_change_link(struct rtnetlink *nl, const struct kernel_link *link, struct err *err) {
  char space[MESSAGE_SIZE];
  struct nlmsghdr *message = mnl_nlmsg_put_header(space);
  put_up(put_link(message, RTM_NEWLINK, link->index));
  mnl_attr_put_u32(message, IFLA_MTU, link->mtu);
  int failed = change(nl, message, 0);
  return failed ? err_errno(err, failed, "changing the device %s", link->name) : 0;
}

int rtnetlink_remove_link(struct rtnetlink *nl, const char *name, struct err *err) {
  char space[MESSAGE_SIZE];
  struct nlmsghdr *message = mnl_nlmsg_put_header(space);
  put_link(message, RTM_DELLINK, 0);
  mnl_attr_put_strz(message, IFLA_IFNAME, name);
  int failed = change(nl, message, 0);
  return failed && failed != ENODEV ? err_errno(err, failed, "removing the device %s", name) : 0;
}

/* ---- entries ---- */

static bool is_v6(const struct kernel_entry *entry) {
  return entry->kind >= KERNEL_ADDRESS6;
}

static uint8_t put_prefix(const struct kernel_entry *entry) {
  return (uint8_t)(entry->range.prefix + (is_v6(entry) ? 8 * NETWORK_V6_START : 0));
}

static void put_ip(const struct rtnetlink *nl, struct nlmsghdr *message, const struct kernel_entry *entry, uint16_t type, uint32_t address) {
  uint8_t whole[NETWORK_V6_SIZE];
  uint32_t in_order = htonl(address);
  memcpy(whole, nl->v6, NETWORK_V6_START);
  memcpy(whole + NETWORK_V6_START, &in_order, sizeof in_order);
  if (is_v6(entry))
    mnl_attr_put(message, type, sizeof whole, whole);
  else
    mnl_attr_put_u32(message, type, in_order);
}

/* An IPv6 address of this network is nobody else's: it can be used at once, without asking. */
static void put_address(const struct rtnetlink *nl, struct nlmsghdr *message, const struct kernel_entry *entry) {
  struct ifaddrmsg *header = mnl_nlmsg_put_extra_header(message, sizeof *header);
  *header = (struct ifaddrmsg){.ifa_family = is_v6(entry) ? AF_INET6 : AF_INET,
                               .ifa_prefixlen = put_prefix(entry),
                               .ifa_flags = is_v6(entry) ? IFA_F_NODAD : 0,
                               .ifa_index = (unsigned)entry->link};
  put_ip(nl, message, entry, IFA_LOCAL, entry->range.address);
  put_ip(nl, message, entry, IFA_ADDRESS, entry->range.address);
}

static void put_route(const struct rtnetlink *nl, struct nlmsghdr *message, const struct kernel_entry *entry, uint32_t source) {
  struct rtmsg *header = mnl_nlmsg_put_extra_header(message, sizeof *header);
  *header = (struct rtmsg){.rtm_family = is_v6(entry) ? AF_INET6 : AF_INET,
                           .rtm_dst_len = put_prefix(entry),
                           .rtm_table = RT_TABLE_MAIN,
                           .rtm_protocol = RTPROT_STATIC,
                           .rtm_scope = entry->via ? RT_SCOPE_UNIVERSE : RT_SCOPE_LINK,
                           .rtm_type = RTN_UNICAST,
                           .rtm_flags = entry->via ? RTNH_F_ONLINK : 0};
  put_ip(nl, message, entry, RTA_DST, entry->range.address);
  mnl_attr_put_u32(message, RTA_OIF, (uint32_t)entry->link);
  if (entry->via)
    put_ip(nl, message, entry, RTA_GATEWAY, entry->via);
  if (source)
    put_ip(nl, message, entry, RTA_PREFSRC, source);
}

static void put_neighbour(const struct rtnetlink *nl, struct nlmsghdr *message, const struct kernel_entry *entry) {
  bool is_forward = entry->kind == KERNEL_FORWARD;
  struct ndmsg *header = mnl_nlmsg_put_extra_header(message, sizeof *header);
  *header = (struct ndmsg){.ndm_family = is_forward     ? AF_BRIDGE
                                         : is_v6(entry) ? AF_INET6
                                                        : AF_INET,
                           .ndm_ifindex = entry->link,
                           .ndm_state = NUD_PERMANENT,
                           .ndm_flags = is_forward ? NTF_SELF : 0};
  mnl_attr_put(message, NDA_LLADDR, sizeof entry->mac, entry->mac);
  put_ip(nl, message, entry, NDA_DST, is_forward ? entry->via : entry->range.address);
}

static int change_entry(struct rtnetlink *nl, const struct kernel_entry *entry, uint32_t source, bool add, struct err *err) {
  static const char *const names[] = {"address", "route", "neighbour", "forwarding entry", "IPv6 address for", "IPv6 route for", "IPv6 neighbor for"};
  char space[MESSAGE_SIZE], range[20];
  struct nlmsghdr *message = mnl_nlmsg_put_header(space);
  switch (entry->kind) {
  case KERNEL_ADDRESS:
  case KERNEL_ADDRESS6:
    message->nlmsg_type = add ? RTM_NEWADDR : RTM_DELADDR;
    put_address(nl, message, entry);
    break;
  case KERNEL_ROUTE:
  case KERNEL_ROUTE6:
    message->nlmsg_type = add ? RTM_NEWROUTE : RTM_DELROUTE;
    put_route(nl, message, entry, source);
    break;
  case KERNEL_NEIGHBOUR:
  case KERNEL_NEIGHBOUR6:
  case KERNEL_FORWARD:
    message->nlmsg_type = add ? RTM_NEWNEIGH : RTM_DELNEIGH;
    put_neighbour(nl, message, entry);
    break;
  }
  int failed = change(nl, message, add ? NLM_F_CREATE | NLM_F_REPLACE : 0);
  if (!failed || (add && failed == EEXIST) || (!add && (failed == ENOENT || failed == ESRCH || failed == EADDRNOTAVAIL)))
    return 0;
  overlay_print(entry->kind == KERNEL_FORWARD ? (struct overlay_range){entry->via, 32} : entry->range, range);
  return err_errno(err, failed, "%s the %s %s", add ? "adding" : "removing", names[entry->kind], range);
}

int rtnetlink_add(struct rtnetlink *nl, const struct kernel_entry *entry, uint32_t source, struct err *err) {
  return change_entry(nl, entry, source, true, err);
}

int rtnetlink_remove(struct rtnetlink *nl, const struct kernel_entry *entry, struct err *err) {
  return change_entry(nl, entry, 0, false, err);
}
