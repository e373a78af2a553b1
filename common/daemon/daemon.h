/* Start and end of a daemon, shared by all of them.
 *
 *   int main(int argc, char **argv) {
 *     struct daemon d;
 *     if (!daemon_start(&d, argc, argv, "agent")) return d.exit_code;     // options, node.toml, logging, loop, signals
 *     … open what is needed with d.loop and d.config; on failure: return daemon_fail(&d, &err);
 *     daemon_ready(&d, "adopted 3 containers");                            // READY=1 to systemd
 *     return daemon_run(&d);                                               // until SIGTERM or SIGINT; then clean up
 *   }
 *
 * Options: -c FILE (node.toml), -n (check the configuration, print it, exit), -v (debug log; twice: trace; without it the log's level is
 * what cluster.toml says, once the daemon has heard of it: log_follow_level), --version, --help.
 * SIGTERM and SIGINT end the loop; SIGHUP calls `on_reload`. SIGPIPE is ignored.
 * A daemon whose key was replaced in key_dir ends as by SIGTERM; its supervisor starts it again, with the new keys of the whole node.
 * The watchdog is fed from the loop when systemd asks for it (WATCHDOG_USEC). */
#ifndef ORCA_COMMON_DAEMON_DAEMON_H
#define ORCA_COMMON_DAEMON_DAEMON_H

#include <stdbool.h>

#include "common/bus/bus.h"
#include "common/daemon/loop_lag.h"
#include "common/err.h"
#include "common/loop.h"
#include "common/spec/node_config.h"

struct daemon {
  const char *name; /* "agent" */
  struct node_config config;
  const char *config_file; /* node.toml; points into argv */
  struct loop *loop;
  int exit_code;
  int stop_signal;              /* which one ended daemon_run(); 0: none */
  void (*on_reload)(void *arg); /* SIGHUP; may stay NULL */
  void *reload_arg;
  struct loop_timer watchdog;
  int64_t watchdog_ns;
  char public_key[BUS_KEY_LEN + 1]; /* at the start; "": there was none */
  struct loop_timer key_check;
  struct loop_lag lag;
  int lock_fd; /* -1: none is held */
};

bool daemon_start(struct daemon *d, int argc, char **argv, const char *name);
/* Ensures that only one process of this daemon runs on the node: holds RUN_DIR/NAME.lock until it ends. ERR_CONFLICT: the message has the pid of the
 * other one. Daemons with a state folder lock that instead. */
int daemon_hold(struct daemon *d, struct err *err);
/* Locks a file and writes the process id into it. Returns its descriptor. ERR_CONFLICT: "WHAT is in use by another orca-NAME". */
int daemon_lock(const char *path, const char *what, const char *name, struct err *err);
/* A bus with this daemon's key (key_dir/NAME.key), reporting to the log. */
struct bus *daemon_bus(struct daemon *d, struct err *err);
/* The kernel's boot_id, by which masters tell a copied machine from the first one; "" if it can't be read. */
#define DAEMON_BOOT_MAX 40
void daemon_boot(char out[DAEMON_BOOT_MAX]);
void daemon_ready(struct daemon *d, const char *status);
void daemon_status(struct daemon *d, const char *status); /* STATUS= to systemd */
int daemon_run(struct daemon *d);                         /* the exit code */
int daemon_fail(struct daemon *d, const struct err *err); /* logs, returns 1 */
void daemon_fini(struct daemon *d);                       /* frees config and loop */

#endif
