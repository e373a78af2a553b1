#include "orca-agent/network/nftables.h"

#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <string.h>
#include <sys/wait.h>

#include "common/bus/bus.h"
#include "common/subprocess.h"

#define DEADLINE_MS 2000
#define OUTPUT_MAX ((size_t)1 << 20)

/* Returns the exit code. */
static int run(struct bus *bus, const char *const *argv, const char *input, struct buf *output, struct err *err) {
  struct subprocess nft;
  if (bus)
    bus_keep_alive(bus);
  if (subprocess_start(&nft, &(struct subprocess_options){.argv = argv, .input = input, .output_max = OUTPUT_MAX, .errors_too = true}, err) < 0)
    return err->sys_errno == ENOENT ? err_set(err, ERR_UNSUPPORTED, "nft not found on this node: install the package nftables") : -1;
  int status = subprocess_wait(&nft, DEADLINE_MS, output);
  if (status < 0)
    return err_set(err, ERR_TIMEOUT, "nft timed out after %d s and was killed", DEADLINE_MS / 1000);
  if (buf_failed(output))
    return err_set(err, ERR_TOO_LARGE, "nft printed more than %zu bytes", output->cap);
  return WIFEXITED(status) ? WEXITSTATUS(status) : err_set(err, ERR_INTERNAL, "nft was killed by signal %d", WTERMSIG(status));
}

static int refused(struct buf *output, struct err *err) {
  const char *said = buf_str(output);
  return err_set(err, ERR_INTERNAL, "nft: %.*s", (int)strcspn(said, "\n"), said);
}

int nftables_run(struct bus *bus, const char *commands, struct err *err) {
  static const char *const argv[] = {"nft", "-f", "-", NULL};
  struct buf output = BUF_INIT(OUTPUT_MAX);
  int code = run(bus, argv, commands, &output, err);
  if (code > 0)
    code = refused(&output, err);
  buf_free(&output);
  return code;
}

int nftables_list(struct bus *bus, const char *what, struct buf *rules, struct err *err) {
  const char *const argv[] = {"nft", "--stateless", "list", what, NULL};
  int code = run(bus, argv, "", rules, err);
  if (code == 0)
    return 1;
  bool missing = code > 0 && strstr(buf_str(rules), strerror(ENOENT));
  if (code > 0 && !missing)
    code = refused(rules, err);
  buf_reset(rules);
  return missing ? 0 : code;
}

int nftables_read(struct bus *bus, const char *commands, struct buf *listed, struct err *err) {
  static const char *const argv[] = {"nft", "--stateless", "-f", "-", NULL};
  int code = run(bus, argv, commands, listed, err);
  return code > 0 ? refused(listed, err) : code;
}

bool nftables_lacks_chain(const char *table, const char *chain) {
  char space[8192] = "";
  struct nlmsghdr *message = mnl_nlmsg_put_header(space);
  message->nlmsg_type = NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG_GETCHAIN;
  message->nlmsg_flags = NLM_F_REQUEST;
  struct nfgenmsg *header = mnl_nlmsg_put_extra_header(message, sizeof *header);
  header->nfgen_family = NFPROTO_IPV4;
  mnl_attr_put_strz(message, NFTA_CHAIN_TABLE, table);
  mnl_attr_put_strz(message, NFTA_CHAIN_NAME, chain);
  struct mnl_socket *socket = mnl_socket_open2(NETLINK_NETFILTER, SOCK_CLOEXEC | SOCK_NONBLOCK);
  if (!socket)
    return false;
  ssize_t len = mnl_socket_sendto(socket, message, message->nlmsg_len) < 0 ? -1 : mnl_socket_recvfrom(socket, space, sizeof space);
  bool lacks = len > 0 && mnl_cb_run(space, (size_t)len, 0, 0, NULL, NULL) < 0 && errno == ENOENT;
  mnl_socket_close(socket);
  return lacks;
}
