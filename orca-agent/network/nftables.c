#include "orca-agent/network/nftables.h"

#include <assert.h>
#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <string.h>
#include <sys/wait.h>

#define TIMEOUT_S 30
#define OUTPUT_MAX ((size_t)8 << 20)

static void deliver(struct nftables_call *call, const char *output, const struct err *err) {
  nftables_fn *done = call->done;
  call->done = NULL;
  done(call->arg, err ? "" : output, err);
}

static int check_result(const struct child_result *result, bool has_errors, struct err *err) {
  if (result->late)
    return err_set(err, ERR_TIMEOUT, "nft timed out after %d s and was killed", TIMEOUT_S);
  if (!WIFEXITED(result->status))
    return err_set(err, ERR_INTERNAL, "nft was killed by signal %d", WTERMSIG(result->status));
  if (result->status && !has_errors)
    return err_set(err, ERR_INTERNAL, "nft failed to list the firewall rules");
  if (result->status)
    return err_set(err, ERR_INTERNAL, "nft: %.*s", (int)strcspn(result->output, "\n"), result->output);
  if (result->len + 1 >= OUTPUT_MAX)
    return err_set(err, ERR_TOO_LARGE, "nft printed more than %zu bytes", OUTPUT_MAX);
  return 0;
}

static void on_ended(void *arg, const struct child_result *result) {
  struct nftables_call *call = arg;
  struct err err;
  deliver(call, result->output, check_result(result, call->has_errors, &err) < 0 ? &err : NULL);
}

static void on_not_started(void *arg) {
  struct nftables_call *call = arg;
  const struct err err = call->error;
  deliver(call, "", &err);
}

static void start(struct nftables_call *call, struct loop *loop, const char *commands, bool with_errors, nftables_fn *done, void *arg) {
  static const char *const argv[] = {"nft", "--stateless", "-f", "-", NULL};
  const struct subprocess_options options = {.argv = argv, .input = commands, .output_max = OUTPUT_MAX, .errors_too = with_errors};

  assert(!nftables_is_busy(call));
  *call =
      (struct nftables_call){.loop = loop, .done = done, .arg = arg, .has_errors = with_errors, .not_started = {.cb = on_not_started, .arg = call}};
  if (child_start(&call->nft, loop, &options, TIMEOUT_S * NS_PER_SEC, on_ended, call, &call->error) == 0)
    return;

  if (call->error.sys_errno == ENOENT)
    err_set(&call->error, ERR_UNSUPPORTED, "nft not found on this node: install the package nftables");
  loop_timer_in(loop, &call->not_started, 0);
}

void nftables_run(struct nftables_call *call, struct loop *loop, const char *commands, nftables_fn *done, void *arg) {
  start(call, loop, commands, true, done, arg);
}

void nftables_list(struct nftables_call *call, struct loop *loop, const char *commands, nftables_fn *done, void *arg) {
  start(call, loop, commands, false, done, arg);
}

bool nftables_is_busy(const struct nftables_call *call) {
  return call->done != NULL;
}

void nftables_cancel(struct nftables_call *call) {
  if (!nftables_is_busy(call))
    return;

  child_cancel(&call->nft);
  loop_timer_cancel(call->loop, &call->not_started);
  call->done = NULL;
}

/* Returns 0, or -1 with errno. */
static int get_chain(const char *table, const char *chain) {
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
    return -1;

  ssize_t len = mnl_socket_sendto(socket, message, message->nlmsg_len) < 0 ? -1 : mnl_socket_recvfrom(socket, space, sizeof space);
  int rc = len < 0 || mnl_cb_run(space, (size_t)len, 0, 0, NULL, NULL) < 0 ? -1 : 0;
  int why = errno;
  mnl_socket_close(socket);
  errno = why;
  return rc;
}

bool nftables_has_chain(const char *table, const char *chain) {
  return get_chain(table, chain) == 0;
}

bool nftables_lacks_chain(const char *table, const char *chain) {
  return get_chain(table, chain) < 0 && errno == ENOENT;
}
