#include "orca-agent/network/firewall_sync.h"

#include <assert.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "orca-agent/network/client_ip_rule.h"
#include "orca-agent/network/firewall.h"
#include "orca-agent/network/host_chains.h"
#include "orca-agent/network/nftables.h"
#include "orca-agent/node/faults.h"

#define CLIENT_IP_RETRY (30 * NS_PER_SEC)
#define CLIENT_IP_FAULT MODEL__NODE_FAULT_KIND__FAULT_UNKNOWN /* shown, but without an effect on placement */
#define MAX_RULES ((size_t)1 << 20)
#define MAX_COMMANDS 8192u

enum step { IDLE, CHECK, COMPARE_TABLES, LOAD, NO_CLIENT_IP, LIST_TABLES, FIND_CHAINS, LIST_CHAINS, INSERT };

struct firewall_sync {
  struct agent_context *agent;
  void (*idle)(void *arg);
  void *arg;
  char table[FIREWALL_NAME_SIZE];

  enum step step;
  struct nftables_call nft;
  struct err error; /* of the last attempt, until firewall_sync_ensure() has returned it */

  char *rules;      /* the commands that make the tables; NULL before the first plan */
  char *listed;     /* the tables as nft lists them; NULL: the kernel may not have `rules` */
  bool is_complete; /* all steps have run since `rules` changed */
  bool is_repair;   /* the steps undo another program's change */

  struct host_chains host_chains;
  bool host_chains_failed;
  int64_t client_ip_retry_at; /* after a failed insert of the client IP rule */
};

static void on_step(void *arg, const char *output, const struct err *err);

static void run(struct firewall_sync *sync, enum step step, const char *commands) {
  sync->step = step;
  if (step == CHECK || step == COMPARE_TABLES || step == LIST_TABLES)
    nftables_list(&sync->nft, sync->agent->loop, commands, on_step, sync);
  else
    nftables_run(&sync->nft, sync->agent->loop, commands, on_step, sync);
}

static void finish(struct firewall_sync *sync) {
  sync->step = IDLE;
  sync->is_complete = sync->listed != NULL;
  sync->idle(sync->arg);
}

static void fail(struct firewall_sync *sync, const struct err *err) {
  assert(!sync->listed);
  sync->error = *err;
  finish(sync);
}

/* ---- the steps ---- */

static void list(struct firewall_sync *sync, enum step step) {
  AUTO_BUF struct buf commands = BUF_INIT(MAX_COMMANDS);

  if (step != LIST_CHAINS) /* the DNS table's set changes with every query */
    buf_printf(&commands, "list table ip %s\nlist chain ip %s-dns input\n", sync->table, sync->table);
  if (step != LIST_CHAINS && sync->host_chains.v6)
    buf_printf(&commands, "list table ip6 %s\n", sync->table);
  if (step == LIST_CHAINS || step == CHECK)
    host_chains_write_lists(&sync->host_chains, &commands);

  /* nft (1.0.6 to 1.1.3) finds only what the last of several `list` commands asks for, unless another command follows. This one changes nothing. */
  buf_printf(&commands, "add table ip %s\n", sync->table);
  run(sync, step, buf_str(&commands));
}

static void load(struct firewall_sync *sync, bool is_repair) {
  nftables_cancel(&sync->nft);
  free(TAKE(sync->listed));
  sync->is_repair = is_repair;
  run(sync, LOAD, sync->rules);
}

/* Removes the rule that drops connections until their address can be translated. */
static void disable_client_ip(struct firewall_sync *sync, const struct err *cause) {
  AUTO_FREE char *text = xasprintf("services see a node's address instead of client IP addresses: %s", cause->msg);
  node_fault_set(sync->agent, CLIENT_IP_FAULT, "", text, "check that the kernel has the module nft_nat; the agent retries automatically");
  sync->client_ip_retry_at = loop_now(sync->agent->loop) + CLIENT_IP_RETRY;

  AUTO_FREE char *command = xasprintf("flush chain ip %s " FIREWALL_CLIENT_CHAIN "\n", sync->table);
  run(sync, NO_CLIENT_IP, command);
}

static void after_load(struct firewall_sync *sync) {
  if (sync->is_repair)
    log_info("private network repaired", "firewall", "restored");

  struct err cause;
  if (client_ip_rule_insert(sync->table, FIREWALL_CLIENT_CHAIN, &cause) < 0) {
    disable_client_ip(sync, &cause);
    return;
  }

  sync->client_ip_retry_at = 0;
  node_fault_clear(sync->agent, CLIENT_IP_FAULT, "");
  list(sync, LIST_TABLES);
}

static void after_check(struct firewall_sync *sync, const char *output) {
  size_t len = strlen(sync->listed); /* the tables come first, then the other programs' chains */
  AUTO_BUF struct buf missing = BUF_INIT(MAX_COMMANDS);

  bool has_tables = strncmp(output, sync->listed, len) == 0;
  if (has_tables)
    host_chains_write_missing(&sync->host_chains, output + len, &missing);

  if (has_tables && !missing.len)
    finish(sync);
  else
    list(sync, COMPARE_TABLES);
}

/* A failure does not end the setup: these chains may drop nothing, and if they do, the node's checks find it. */
static void finish_host_chains(struct firewall_sync *sync, const struct err *err) {
  if (err && !sync->host_chains_failed)
    log_warn("Docker or host firewall rules may block the private network", "error", err->msg);

  sync->host_chains_failed = err != NULL;
  finish(sync);
}

static void insert_missing(struct firewall_sync *sync, const char *output) {
  AUTO_BUF struct buf missing = BUF_INIT(MAX_COMMANDS);
  host_chains_write_missing(&sync->host_chains, output, &missing);

  if (missing.len)
    run(sync, INSERT, buf_str(&missing));
  else
    finish_host_chains(sync, NULL);
}

static void on_step(void *arg, const char *output, const struct err *err) {
  struct firewall_sync *sync = arg;

  if (err && sync->step >= FIND_CHAINS) {
    finish_host_chains(sync, err);
    return;
  }
  if (err && sync->step >= LOAD) {
    fail(sync, err);
    return;
  }

  switch (sync->step) {
  case CHECK:
    after_check(sync, output);
    break;
  case COMPARE_TABLES:
    if (strcmp(output, sync->listed) == 0)
      run(sync, FIND_CHAINS, HOST_CHAINS_LIST);
    else
      load(sync, true);
    break;
  case LOAD:
    after_load(sync);
    break;
  case NO_CLIENT_IP:
    list(sync, LIST_TABLES);
    break;
  case LIST_TABLES:
    sync->listed = xstrdup(output);
    run(sync, FIND_CHAINS, HOST_CHAINS_LIST);
    break;
  case FIND_CHAINS:
    host_chains_note_existing(&sync->host_chains, output);
    list(sync, LIST_CHAINS);
    break;
  case LIST_CHAINS:
    insert_missing(sync, output);
    break;
  case INSERT:
    if (sync->is_complete)
      log_info("private network repaired", "other_chains", "updated");
    finish_host_chains(sync, NULL);
    break;
  case IDLE:
    assert(false);
  }
}

/* ---- requests ---- */

/* A killed nft may still commit its transaction, so only listings are cancelled. */
static bool is_writing(const struct firewall_sync *sync) {
  return sync->step == LOAD || sync->step == NO_CLIENT_IP || sync->step == INSERT;
}

static bool client_ip_needs_repair(const struct firewall_sync *sync) {
  return loop_now(sync->agent->loop) >= sync->client_ip_retry_at && client_ip_rule_is_missing(sync->table, FIREWALL_CLIENT_CHAIN);
}

int firewall_sync_ensure(struct firewall_sync *sync, const struct network_plan *plan, bool api_is_open, struct err *err) {
  if (sync->error.code != ERR_NONE) {
    *err = sync->error;
    sync->error = (struct err){0};
    return -1;
  }

  AUTO_BUF struct buf rules = BUF_INIT(MAX_RULES);
  firewall_write(plan, sync->agent->core->cluster_id, &sync->agent->daemon->config, api_is_open, &rules);
  if (buf_failed(&rules))
    return err_set(err, ERR_MEMORY, "out of memory for firewall rules");

  bool same = sync->rules && strcmp(buf_str(&rules), sync->rules) == 0;
  if (same && sync->step != IDLE)
    return sync->is_complete;
  if (same && sync->listed && !client_ip_needs_repair(sync))
    return 1;
  if (is_writing(sync))
    return 0;

  free(sync->rules);
  sync->rules = xstrdup(buf_str(&rules));
  sync->host_chains = host_chains_of(plan);
  sync->is_complete = false;
  load(sync, false);
  return 0;
}

bool firewall_sync_check(struct firewall_sync *sync) {
  if (sync->step != IDLE)
    return false;

  if (sync->listed)
    list(sync, CHECK);
  return true;
}

bool firewall_sync_has_table(const struct firewall_sync *sync) {
  return nftables_has_chain(sync->table, FIREWALL_CHAIN);
}

void firewall_sync_restore(struct firewall_sync *sync) {
  bool has_loaded = sync->listed || sync->step == LIST_TABLES;
  if (!has_loaded || is_writing(sync) || !nftables_lacks_chain(sync->table, FIREWALL_CHAIN))
    return;

  sync->is_complete = false;
  load(sync, true);
}

struct firewall_sync *firewall_sync_new(struct agent_context *agent, void (*idle)(void *arg), void *arg) {
  struct firewall_sync *sync = xmalloc(sizeof *sync);
  *sync = (struct firewall_sync){.agent = agent, .idle = idle, .arg = arg};
  firewall_name(agent->core->cluster_id, sync->table);
  return sync;
}

void firewall_sync_free(struct firewall_sync *sync) {
  nftables_cancel(&sync->nft);
  free(sync->rules);
  free(sync->listed);
  free(sync);
}
