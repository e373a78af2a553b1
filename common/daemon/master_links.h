/* A node daemon's conversations with the node gateways (:6881) of all masters.
 *
 * One connected master is the primary: the daemon sends it its full hello, its reports and its requests. The others get a short hello, after which
 * they can call the daemon as well.
 *
 *   connected ──there is no primary──▶ primary ──disconnected, or master_links_move()──▶ the next connected master is the primary at once
 *       │
 *       └──there is one──▶ standby: ops.hello, repeated when it ends
 *
 * The masters are those of the cluster's list, which they send and a file keeps. An entry of node.toml counts until a list arrives, and again once
 * it was edited: so neither a removed master nor a replaced key is trusted after a restart. Threads: the loop's. */
#ifndef ORCA_COMMON_DAEMON_MASTER_LINKS_H
#define ORCA_COMMON_DAEMON_MASTER_LINKS_H

#include "common/daemon/daemon.h"
#include "common/daemon/masters.h"

struct master_links;

struct master_links_ops {
  /* This master is the primary from now on. */
  void (*primary)(void *arg, struct bus_conn *conn);
  /* It is not any more. Calls to it have failed if it is disconnected; else the owner cancels those that belong to its hello. `primary` follows at
   * once if another master is connected. */
  void (*lost)(void *arg, struct bus_conn *conn, const struct err *why);
  /* Makes the short hello, a stream, with bus_call(conn, …, 0, stream, stream_arg). */
  struct bus_call *(*hello)(void *arg, struct bus_conn *conn, const struct bus_call_ops *stream, void *stream_arg);
  /* A call of any master. */
  void (*call)(void *arg, struct bus_conn *conn, struct bus_call *call, const uint8_t *body, size_t len);
};

/* folder: of STATE_DIR, where the daemon keeps its files; it exists. ops is borrowed. */
struct master_links *master_links_open(struct daemon *d, struct bus *bus, const char *folder, const struct master_links_ops *ops, void *arg,
                                       struct err *err);
void master_links_free(struct master_links *m); /* accepts NULL; calls no `lost` */

struct bus_conn *master_links_primary(const struct master_links *m); /* NULL: no master is connected */
/* For calls to the primary. If no master is connected, they fail soon, with ERR_UNAVAILABLE. */
struct bus_conn *master_links_for_call(const struct master_links *m);
/* The i-th connected master, the primary too; NULL: there are fewer. */
struct bus_conn *master_links_connected(const struct master_links *m, size_t i);
/* The primary is connected but can't do its work: another connected master takes its place. false: there is no other, or all have just
 * been tried. */
bool master_links_move(struct master_links *m, const struct err *why);
/* The cluster's list, from a master: connects to new ones and leaves those that are not in it, soon. An empty list is ignored. -1: it is in use, but
 * not on disk; that was logged, and is tried again with the next list. */
int master_links_follow(struct master_links *m, const struct master_list *list, struct err *err);

#endif
