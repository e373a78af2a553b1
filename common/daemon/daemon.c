#include "common/daemon/daemon.h"

#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/crypto/crypto.h"
#include "common/daemon/fdstore.h"
#include "common/file.h"
#include "common/log.h"
#include "common/spec/faults.h"
#include "common/packages/version.h"

#define LARGE_BLOCK (256 << 10)
#define KEY_CHECK NS_PER_SEC
/* A node without agent and proxy looks like a dead machine, so the proxy waits until the agent is back and has had time to connect. */
#define AGENT_WAIT (10 * NS_PER_SEC)
#define PROXY_LATER (2 * NS_PER_SEC)

static void usage(FILE *to, const char *name) {
  fprintf(to,
          "usage: orca-%s -c NODE.toml [-n] [-v]\n"
          "  -c FILE     node configuration file\n"
          "  -n          validate and print the configuration, then exit\n"
          "  -v          verbose logging (repeat for more detail)\n"
          "  --version   print the version\n",
          name);
}

static void print_config(const struct node_config *c) {
  printf(
      "name = \"%s\"\naddress = \"%s\"\nrole = \"%s\"\nstate_dir = \"%s\"\nrun_dir = \"%s\"\nkey_dir = \"%s\"\ndocker = \"%s\"\ncluster = \"%s\"\n",
      c->name, c->address, c->role == NODE_MASTER ? "master" : "worker", c->state_dir, c->run_dir, c->key_dir, c->docker, c->cluster_id);
  for (size_t i = 0; i < c->master_count; i++)
    printf("master = \"%s\" at \"%s\"\n", c->masters[i].name, c->masters[i].address);
  printf("ports: api %u, gateway %u, store %u, raft %u, gossip %u, http %u, https %u\n", c->port_api, c->port_gateway, c->port_store, c->port_raft,
         c->port_gossip, c->port_http, c->port_https);
}

static void on_stop(void *arg, int signo) {
  struct daemon *d = arg;
  log_info("stopping", "signal", strsignal(signo));
  d->stop_signal = signo;
  loop_stop(d->loop);
}

static void on_hup(void *arg, int signo) {
  (void)signo;
  struct daemon *d = arg;
  if (d->on_reload)
    d->on_reload(d->reload_arg);
}

static void feed_watchdog(void *arg) {
  struct daemon *d = arg;
  systemd_notify("WATCHDOG=1", -1);
  loop_timer_in(d->loop, &d->watchdog, d->watchdog_ns);
}

static void start_watchdog(struct daemon *d) {
  const char *usec = getenv("WATCHDOG_USEC"), *pid = getenv("WATCHDOG_PID");
  if (!usec || (pid && strtol(pid, NULL, 10) != getpid()))
    return;
  d->watchdog_ns = (int64_t)(strtoull(usec, NULL, 10) / 3) * NS_PER_US;
  if (d->watchdog_ns <= 0)
    return;
  d->watchdog = (struct loop_timer){.cb = feed_watchdog, .arg = d};
  loop_timer_in(d->loop, &d->watchdog, d->watchdog_ns);
}

static void end_for_new_key(void *arg) {
  struct daemon *d = arg;
  log_info("restarting to load the new key");
  d->stop_signal = SIGTERM;
  loop_stop(d->loop);
}

/* The agent makes its socket when it starts. */
static bool agent_is_from_before_the_switch(const struct node_config *config) {
  char path[4096];
  struct stat mark, agent;
  snprintf(path, sizeof path, "%.4000s/" BUS_KEYS_SWITCHED, config->key_dir);
  if (stat(path, &mark) < 0)
    return false;
  snprintf(path, sizeof path, "%.4000s/agent.sock", config->run_dir);
  return stat(path, &agent) < 0 ||
         (agent.st_mtim.tv_sec == mark.st_mtim.tv_sec ? agent.st_mtim.tv_nsec < mark.st_mtim.tv_nsec : agent.st_mtim.tv_sec < mark.st_mtim.tv_sec);
}

/* Polls, since inotify's instances are few, and shared with all other processes of the user. */
static void check_key(void *arg) {
  struct daemon *d = arg;
  struct bus_key_pair pair;
  struct err err;
  bool replaced = bus_key_public(d->config.key_dir, d->name, pair.public_key, &err) == 0 && strcmp(pair.public_key, d->public_key) != 0 &&
                  bus_key_load(d->config.key_dir, d->name, &pair, &err) == 0; /* without a whole pair it would not start again */
  crypto_wipe(&pair, sizeof pair);
  static int64_t since; /* when the key was last seen unchanged; a process is one daemon */
  if (!replaced || !since)
    since = loop_now(d->loop);
  bool proxy = strcmp(d->name, "proxy") == 0;
  bool ends = replaced && !(proxy && loop_now(d->loop) < since + AGENT_WAIT && agent_is_from_before_the_switch(&d->config));
  if (ends)
    d->key_check.cb = end_for_new_key;
  loop_timer_in(d->loop, &d->key_check, !ends ? KEY_CHECK : proxy ? PROXY_LATER : 0);
}

static void watch_key(struct daemon *d) {
  struct err err;
  d->key_check = (struct loop_timer){.cb = check_key, .arg = d};
  if (bus_key_public(d->config.key_dir, d->name, d->public_key, &err) == 0) /* else daemon_bus() says what is wrong */
    loop_timer_in(d->loop, &d->key_check, KEY_CHECK);
}

static int read_config(struct daemon *d, const char *file) {
  struct spec_faults faults = {0};
  struct err err;
  int rc = node_config_read(file, &d->config, &faults, &err);
  if (rc < 0) {
    struct buf text = BUF_INIT(1 << 16);
    for (size_t i = 0; i < faults.count; i++) {
      spec_fault_print(&faults.list[i], &text);
      buf_add_byte(&text, '\n');
    }
    fprintf(stderr, "%s", buf_str(&text));
    if (!faults.count)
      fprintf(stderr, "orca-%s: %s\n", d->name, err.msg);
    buf_free(&text);
  }
  spec_faults_free(&faults);
  return rc;
}

/* Return large blocks to the system when they are freed. By default glibc keeps blocks of a size that was freed before: after one large file a daemon
 * would stay megabytes larger. */
static void keep_no_large_blocks(void) {
  mallopt(M_MMAP_THRESHOLD, LARGE_BLOCK);
  mallopt(M_TRIM_THRESHOLD, LARGE_BLOCK);
}

bool daemon_start(struct daemon *d, int argc, char **argv, const char *name) {
  static const struct option options[] = {{"version", no_argument, NULL, 'V'}, {"help", no_argument, NULL, 'h'}, {NULL, 0, NULL, 0}};
  *d = (struct daemon){.name = name, .lock_fd = -1};
  keep_no_large_blocks();
  const char *file = NULL;
  bool check_only = false;
  int verbose = 0;
  for (int c; (c = getopt_long(argc, argv, "c:nvh", options, NULL)) != -1;) {
    switch (c) {
    case 'c':
      file = optarg;
      break;
    case 'n':
      check_only = true;
      break;
    case 'v':
      verbose++;
      break;
    case 'V':
      printf("orca-%s %s\n", name, orca_version);
      return false;
    case 'h':
      usage(stdout, name);
      return false;
    default:
      usage(stderr, name);
      d->exit_code = 2;
      return false;
    }
  }
  if (!file || optind != argc) {
    usage(stderr, name);
    d->exit_code = 2;
    return false;
  }
  d->exit_code = 1;
  d->config_file = file;
  if (read_config(d, file) < 0)
    return false;
  if (check_only) {
    print_config(&d->config);
    d->exit_code = 0;
    node_config_free(&d->config);
    return false;
  }
  log_init(name, d->config.name);
  if (verbose)
    log_pin_level(verbose > 1 ? LOG_LEVEL_TRACE : LOG_LEVEL_DEBUG);
  crypto_private_process(); /* keys, tokens and secrets live in it */
  signal(SIGPIPE, SIG_IGN);
  setenv("ZSYS_SIGHANDLER", "false", 1);
  struct err err;
  d->loop = loop_new(NULL, &err);
  if (!d->loop || loop_signal(d->loop, SIGTERM, on_stop, d, &err) < 0 || loop_signal(d->loop, SIGINT, on_stop, d, &err) < 0 ||
      loop_signal(d->loop, SIGHUP, on_hup, d, &err) < 0) {
    daemon_fail(d, &err);
    daemon_fini(d);
    return false;
  }
  start_watchdog(d);
  watch_key(d);
  return true;
}

int daemon_lock(const char *path, const char *what, const char *name, struct err *err) {
  char pid[32] = "";
  int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
  if (fd < 0)
    return err_errno(err, errno, "%s", path);
  if (flock(fd, LOCK_EX | LOCK_NB) < 0) {
    int why = errno;
    ssize_t n = pread(fd, pid, sizeof pid - 1, 0);
    pid[n > 0 ? strcspn(pid, " \n") : 0] = 0;
    close(fd);
    return why == EWOULDBLOCK ? err_set(err, ERR_CONFLICT, "%s is in use by another orca-%s, process %s", what, name, *pid ? pid : "?")
                              : err_errno(err, why, "lock %s", path);
  }
  int len = snprintf(pid, sizeof pid, "%-10ld\n", (long)getpid());
  if (pwrite(fd, pid, (size_t)len, 0) != len && errno != ENOSPC) { /* the pid is only informative: start on a full disk as well */
    err_errno(err, errno, "%s", path);
    close(fd);
    return -1;
  }
  return fd;
}

int daemon_hold(struct daemon *d, struct err *err) {
  char path[4096];
  if (snprintf(path, sizeof path, "%s/%s.lock", d->config.run_dir, d->name) >= (int)sizeof path)
    return err_set(err, ERR_INVALID, "run_dir is too long");
  if (mkdir(d->config.run_dir, 0755) < 0 && errno != EEXIST)
    return err_errno(err, errno, "run_dir %s", d->config.run_dir);
  d->lock_fd = daemon_lock(path, path, d->name, err);
  return d->lock_fd < 0 ? -1 : 0;
}

static void report_peer(void *arg, const char *peer, const char *what) {
  (void)arg;
  log_warn("bus connection rejected", "peer", peer, "what", what);
}

struct bus *daemon_bus(struct daemon *d, struct err *err) {
  struct bus_key_pair keys;
  if (bus_key_load(d->config.key_dir, d->name, &keys, err) < 0)
    return NULL;
  struct bus_config config = {.keys = &keys, .report = report_peer};
  struct bus *bus = bus_new(d->loop, &config, err);
  explicit_bzero(&keys, sizeof keys);
  return bus;
}

void daemon_boot(char out[DAEMON_BOOT_MAX]) {
  const char *given = getenv("ORCA_BOOT_ID"); /* by a unit that hides /proc/sys */
  if (file_read_start("/proc/sys/kernel/random/boot_id", out, DAEMON_BOOT_MAX) <= 0 && given)
    snprintf(out, DAEMON_BOOT_MAX, "%s", given);
  out[strcspn(out, "\n")] = 0;
}

void daemon_ready(struct daemon *d, const char *status) {
  log_info("ready", "version", orca_version, "status", status);
  systemd_notify("READY=1", -1);
  daemon_status(d, status);
}

void daemon_status(struct daemon *d, const char *status) {
  (void)d;
  if (!status)
    return;
  char text[256];
  snprintf(text, sizeof text, "STATUS=%s", status);
  systemd_notify(text, -1);
}

int daemon_run(struct daemon *d) {
  struct err err;
  loop_lag_start(&d->lag, d->loop, d->name, d->config.run_dir);
  int rc = loop_run(d->loop, &err);
  loop_lag_stop(&d->lag);
  loop_timer_cancel(d->loop, &d->key_check);
  systemd_notify("STOPPING=1", -1);
  d->exit_code = rc < 0 ? daemon_fail(d, &err) : 0;
  return d->exit_code;
}

int daemon_fail(struct daemon *d, const struct err *err) {
  log_error(err->msg, "code", err_code_text(err->code));
  d->exit_code = 1;
  return 1;
}

void daemon_fini(struct daemon *d) {
  if (d->lock_fd >= 0)
    close(d->lock_fd);
  d->lock_fd = -1;
  if (d->loop) {
    loop_timer_cancel(d->loop, &d->watchdog);
    loop_timer_cancel(d->loop, &d->key_check);
    loop_free(d->loop);
    d->loop = NULL;
  }
  node_config_free(&d->config);
}
