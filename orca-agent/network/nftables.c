#include "orca-agent/network/nftables.h"

#include <assert.h>
#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <string.h>
#include <sys/wait.h>

#include "common/crypto/crypto.h"

#define TIMEOUT_S 30
#define OUTPUT_MAX ((size_t)8 << 20)
#define MESSAGE_MAX 32768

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

/* ---- queries over netlink ---- */

struct query {
  uint16_t type, flags;
  const char *table;
  uint16_t name_type; /* the attribute for `name` */
  const char *name;   /* of a chain or set; NULL: the whole table */
  mnl_cb_t on_message;
  void *arg;
};

static int exchange(struct mnl_socket *socket, const struct query *query) {
  alignas(struct nlmsghdr) char space[MESSAGE_MAX] = "";
  struct nlmsghdr *message = mnl_nlmsg_put_header(space);
  message->nlmsg_type = NFNL_SUBSYS_NFTABLES << 8 | query->type;
  message->nlmsg_flags = NLM_F_REQUEST | query->flags;

  struct nfgenmsg *header = mnl_nlmsg_put_extra_header(message, sizeof *header);
  header->nfgen_family = NFPROTO_IPV4;
  mnl_attr_put_strz(message, NFTA_CHAIN_TABLE, query->table); /* rules and set elements use the same attribute number */
  if (query->name)
    mnl_attr_put_strz(message, query->name_type, query->name);
  if (mnl_socket_sendto(socket, message, message->nlmsg_len) < 0)
    return -1;

  /* The kernel queues each part of a dump while the previous part is received. */
  int rc;
  do {
    ssize_t len = mnl_socket_recvfrom(socket, space, sizeof space);
    rc = len < 0 ? MNL_CB_ERROR : mnl_cb_run(space, (size_t)len, 0, 0, query->on_message, query->arg);
  } while (rc == MNL_CB_OK && query->flags & NLM_F_DUMP);
  return rc < 0 ? -1 : 0;
}

/* Returns 0, or -1 with errno. */
static int ask_kernel(const struct query *query) {
  struct mnl_socket *socket = mnl_socket_open2(NETLINK_NETFILTER, SOCK_CLOEXEC | SOCK_NONBLOCK);
  if (!socket)
    return -1;

  int rc = exchange(socket, query);
  int why = errno;
  mnl_socket_close(socket);
  errno = why;
  return rc;
}

static int get_chain(const char *table, const char *chain) {
  return ask_kernel(&(struct query){.type = NFT_MSG_GETCHAIN, .table = table, .name_type = NFTA_CHAIN_NAME, .name = chain});
}

bool nftables_has_chain(const char *table, const char *chain) {
  return get_chain(table, chain) == 0;
}

bool nftables_lacks_chain(const char *table, const char *chain) {
  return get_chain(table, chain) < 0 && errno == ENOENT;
}

/* Other attributes, such as the previous rule's handle, depend on how the kernel has split the dump. */
static int hash_rule_attribute(const struct nlattr *attribute, void *arg) {
  struct table_summary *summary = arg;
  uint16_t type = mnl_attr_get_type(attribute);

  if (type == NFTA_RULE_CHAIN || type == NFTA_RULE_EXPRESSIONS)
    summary->checksum = crypto_crc32c(summary->checksum, mnl_attr_get_payload(attribute), mnl_attr_get_payload_len(attribute));
  return MNL_CB_OK;
}

static int on_rule(const struct nlmsghdr *message, void *arg) {
  struct table_summary *summary = arg;
  summary->rules++;
  return mnl_attr_parse(message, sizeof(struct nfgenmsg), hash_rule_attribute, summary);
}

static int count_element(const struct nlattr *element, void *arg) {
  struct table_summary *summary = arg;
  (void)element;
  summary->elements++;
  return MNL_CB_OK;
}

static int count_elements(const struct nlattr *attribute, void *summary) {
  if (mnl_attr_get_type(attribute) != NFTA_SET_ELEM_LIST_ELEMENTS)
    return MNL_CB_OK;

  return mnl_attr_parse_nested(attribute, count_element, summary);
}

static int on_elements(const struct nlmsghdr *message, void *summary) {
  return mnl_attr_parse(message, sizeof(struct nfgenmsg), count_elements, summary);
}

bool nftables_summarize(const char *table, const char *set, struct table_summary *ret) {
  struct table_summary summary = {0};

  const struct query rules = {.type = NFT_MSG_GETRULE, .flags = NLM_F_DUMP, .table = table, .on_message = on_rule, .arg = &summary};
  if (ask_kernel(&rules) < 0)
    return false;

  const struct query elements = {NFT_MSG_GETSETELEM, NLM_F_DUMP, table, NFTA_SET_ELEM_LIST_SET, set, on_elements, &summary};
  if (set && ask_kernel(&elements) < 0 && errno != ENOENT)
    return false;

  *ret = summary;
  return true;
}
