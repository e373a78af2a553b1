/* Reads and changes nftables rules with the program `nft`, which needs CAP_NET_ADMIN. The loop never waits for it: on a busy node it can take
 * seconds. Each table has one owner with one call at a time, so the changes to a table stay in order. Threads: the loop's. */
#ifndef ORCA_AGENT_NETWORK_NFTABLES_H
#define ORCA_AGENT_NETWORK_NFTABLES_H

#include <stdbool.h>

#include "common/child.h"
#include "orca-agent/network/table_summary.h"

/* output: what nft has listed, without counters; "" after an error. err: NULL after a success. May start the next call. */
typedef void nftables_fn(void *arg, const char *output, const struct err *err);

/* All zeroes is idle. The struct must not move while it is busy. */
struct nftables_call {
  struct loop *loop;
  nftables_fn *done; /* NULL: idle */
  void *arg;
  bool has_errors; /* the output includes stderr */
  struct child nft;
  struct loop_timer not_started;
  struct err error;
};

/* Runs commands as one transaction: all of them take effect at once, or none does. Calls `done` once, never before it returns. */
void nftables_run(struct nftables_call *call, struct loop *loop, const char *commands, nftables_fn *done, void *arg);
/* The same for a listing that is compared as text: it has no warnings, and an error has no details. */
void nftables_list(struct nftables_call *call, struct loop *loop, const char *commands, nftables_fn *done, void *arg);
bool nftables_is_busy(const struct nftables_call *call);
void nftables_cancel(struct nftables_call *call); /* `done` is not called; the commands may have taken effect */

/* These ask the kernel about a chain of the family ip. They start no program, and take microseconds. Both are false if the kernel does not say. */
bool nftables_has_chain(const char *table, const char *chain);
bool nftables_lacks_chain(const char *table, const char *chain);

/* Reads an IPv4 nftables table from the kernel, without starting a program. A missing table or set is empty. `set` may be NULL.
 * Returns false if the kernel does not answer, or if a transaction has interrupted the read. */
bool nftables_summarize(const char *table, const char *set, struct table_summary *ret);

#endif
