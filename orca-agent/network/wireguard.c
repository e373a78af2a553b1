#include "orca-agent/network/wireguard.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <net/if.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/child.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/file.h"
#include "common/log.h"

#define KEY_TEXT 45 /* base64 and a NUL */
#define KEY_DAYS 30
#define CONFIG_MAX ((size_t)64 << 10)
#define TIMEOUT (30 * NS_PER_SEC)
#define FALLBACK_START (10 * NS_PER_SEC)
#define FALLBACK_POLL (200 * NS_PER_MS)
#define FALLBACK "wireguard-go" /* a file of RUN_DIR, which orca-wireguard.path looks for */

struct wireguard {
  struct agent_context *agent;
  char private_key[KEY_TEXT], public_key[KEY_TEXT];
  char next_public[KEY_TEXT]; /* of the next key; "": there is none */
  struct buf applied;         /* configuration of the device, or the one that `wg` is loading */
  int index;                  /* of the device that has it */
  struct loop_timer delay;    /* delays loading the configuration, or polls for wireguard-go */
  int64_t fallback_asked_at;  /* 0: wireguard-go is not awaited */
  struct child wg;
  struct err error; /* of `wg`, until wireguard_set_up() has returned it */
  void (*configured)(void *arg);
  void *arg;
};

/* ---- keys ---- */

static void key_path(const struct wireguard *w, const char *name, char out[PATH_MAX]) {
  snprintf(out, PATH_MAX, "%.4000s/wireguard.%s", files_dir(w->agent->files), name);
}

static int make_public(const char private_key[KEY_TEXT], char out[KEY_TEXT]) {
  uint8_t secret[32], public_bytes[32];
  size_t len;
  int rc = crypto_from_base64(private_key, strlen(private_key), secret, sizeof secret, &len) == 0 && len == sizeof secret &&
                   crypto_scalarmult_base(public_bytes, secret) == 0
               ? 0
               : -1;
  if (rc == 0)
    crypto_base64(public_bytes, sizeof public_bytes, out);
  crypto_wipe(secret, sizeof secret);
  return rc;
}

/* Returns the file's age in seconds; -1: there is none, or it is no key. */
static int64_t read_key(const struct wireguard *w, const char *name, char private_key[KEY_TEXT], char public_key[KEY_TEXT]) {
  char path[PATH_MAX];
  struct stat st;
  key_path(w, name, path);
  int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
  ssize_t n = fd >= 0 ? read(fd, private_key, KEY_TEXT - 1) : -1;
  bool ok = n == KEY_TEXT - 1 && fstat(fd, &st) == 0;
  if (fd >= 0)
    close(fd);
  private_key[ok ? n : 0] = 0;
  if (!ok || make_public(private_key, public_key) < 0)
    return -1;
  int64_t age = loop_wall(w->agent->loop) / NS_PER_SEC - st.st_mtim.tv_sec;
  return age > 0 ? age : 0;
}

static int make_key(const struct wireguard *w, const char *name, struct err *err) {
  char path[PATH_MAX], text[KEY_TEXT];
  uint8_t secret[32];
  if (crypto_random(secret, sizeof secret, err) < 0)
    return -1;
  crypto_base64(secret, sizeof secret, text);
  key_path(w, name, path);
  int rc = file_write(path, text, KEY_TEXT - 1, 0600, err);
  crypto_wipe(secret, sizeof secret);
  crypto_wipe(text, sizeof text);
  return rc;
}

static void report_key(struct wireguard *w) {
  w->agent->node.wireguard_key = w->next_public[0] ? w->next_public : w->public_key;
  w->agent->report.node_dirty = true;
}

/* Generates the next key when rotation is due, and activates it once the masters have distributed it. Returns whether it was activated. */
static bool rotate(struct wireguard *w, const Node__Overlay *overlay) {
  char unused[KEY_TEXT], from[PATH_MAX], to[PATH_MAX];
  struct err err;
  const char *told = "";
  bool has_rotated = false;
  for (size_t i = 0; i < overlay->n_nodes; i++)
    if (strcmp(PB_STR(overlay->nodes[i]->name), w->agent->core->node) == 0)
      told = PB_STR(overlay->nodes[i]->wireguard_key);
  if (!w->next_public[0] && read_key(w, "key", unused, w->public_key) > INT64_C(86400) * KEY_DAYS) {
    if (make_key(w, "next", &err) < 0 || read_key(w, "next", unused, w->next_public) < 0)
      log_warn("failed to rotate the WireGuard key", "error", err.msg);
    report_key(w);
  }
  if (w->next_public[0] && strcmp(told, w->next_public) == 0) {
    key_path(w, "next", from);
    key_path(w, "key", to);
    if (rename(from, to) == 0 && read_key(w, "key", w->private_key, w->public_key) >= 0) {
      w->next_public[0] = 0;
      has_rotated = true;
      log_info("rotated the WireGuard key");
      report_key(w);
    }
  }
  crypto_wipe(unused, sizeof unused);
  return has_rotated;
}

/* ---- the device ---- */

/* Only wireguard-go can have it: the unit that runs it waits for this file. */
static int ask_for_fallback(const struct wireguard *w, const char *device, struct err *err) {
  char path[PATH_MAX], text[64];
  int len = snprintf(text, sizeof text, "DEVICE=%s\n", device);
  snprintf(path, sizeof path, "%.4000s/" FALLBACK, w->agent->daemon->config.run_dir);
  int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0644);
  bool ok = fd >= 0 && write(fd, text, (size_t)len) == len;
  int why = errno;
  if (fd >= 0)
    close(fd);
  return ok ? 0 : err_errno(err, why, "%s", path);
}

bool wireguard_fallback_is_starting(int64_t asked_at, int64_t now) {
  return asked_at && now - asked_at < FALLBACK_START;
}

static int await_fallback(struct wireguard *w, const char *device, struct err *err) {
  int64_t now = loop_now(w->agent->loop);
  if (!wireguard_fallback_is_starting(w->fallback_asked_at, now) && ask_for_fallback(w, device, err) < 0)
    return -1;
  if (!w->fallback_asked_at)
    w->fallback_asked_at = now;

  if (!wireguard_fallback_is_starting(w->fallback_asked_at, now))
    return err_set(err, ERR_UNAVAILABLE,
                   "the kernel does not support WireGuard: install the package wireguard-go, which orca-wireguard.service runs");

  loop_timer_in(w->agent->loop, &w->delay, FALLBACK_POLL);
  return 0;
}

static void on_configured(void *arg, const struct child_result *result) {
  struct wireguard *w = arg;
  const char *said = result->late ? "timed out" : result->output;

  if (result->late || result->status) {
    err_set(&w->error, ERR_INTERNAL, "wg: %.*s", (int)strcspn(said, "\n"), said);
    buf_reset(&w->applied);
  }
  w->configured(w->arg);
}

static void on_delay_ended(void *arg) {
  struct wireguard *w = arg;
  w->configured(w->arg);
}

/* Returns 1 when `wg` was started, and 0 when the device has the configuration. */
static int configure(struct wireguard *w, const Node__Overlay *overlay, const struct network_plan *plan, int index, struct err *err) {
  AUTO(buf_wipe) struct buf config = BUF_INIT(CONFIG_MAX);
  wireguard_config(overlay, plan, w->private_key, &config);
  if (buf_failed(&config))
    return err_set(err, ERR_MEMORY, "out of memory for WireGuard");
  if (index == w->index && strcmp(buf_str(&config), buf_str(&w->applied)) == 0)
    return 0;

  const char *const argv[] = {"wg", "syncconf", plan->tunnel.name, "/dev/stdin", NULL};
  const struct subprocess_options options = {.argv = argv, .input = buf_str(&config), .output_max = 4096, .errors_too = true};
  if (child_start(&w->wg, w->agent->loop, &options, TIMEOUT, on_configured, w, err) < 0)
    return err->sys_errno == ENOENT ? err_set(err, ERR_UNSUPPORTED, "wg not found on this node: install the package wireguard-tools") : -1;

  struct buf before = w->applied;
  w->applied = config;
  w->index = index;
  config = before;
  return 1;
}

static int remove_device(struct wireguard *w, const struct network_plan *plan, struct rtnetlink *rtnetlink, const struct kernel_state *has,
                         struct err *err) {
  char path[PATH_MAX];
  if (!kernel_link_named(has, plan->tunnel.name))
    return 0;
  snprintf(path, sizeof path, "%.4000s/" FALLBACK, w->agent->daemon->config.run_dir);
  unlink(path);
  buf_reset(&w->applied);
  return rtnetlink_remove_link(rtnetlink, plan->tunnel.name, err) < 0 ? -1 : 1;
}

/* Its address, whose prefix makes the kernel add the route to the other nodes' ones. */
static int complete_device(const struct network_plan *plan, struct rtnetlink *rtnetlink, const struct kernel_state *has, int index, struct err *err) {
  const struct kernel_link *link = kernel_link_named(has, plan->tunnel.name);
  struct kernel_link wanted = plan->tunnel;
  struct kernel_entry own = {.kind = KERNEL_ADDRESS, .link = index, .range = {plan->tunnel.local, overlay_node_slice(plan->subnet, 0).prefix}};
  bool changed = !link || !link->up || link->mtu != wanted.mtu, there = false;
  wanted.index = index;
  for (size_t i = 0; i < has->entry_count; i++)
    there |= has->entries[i].kind == KERNEL_ADDRESS && has->entries[i].link == index && has->entries[i].range.address == own.range.address;
  if ((changed && rtnetlink_change_link(rtnetlink, &wanted, err) < 0) || (!there && rtnetlink_add(rtnetlink, &own, 0, err) < 0))
    return -1;
  return changed || !there;
}

int wireguard_set_up(struct wireguard *w, const Node__Overlay *overlay, const struct network_plan *plan, struct rtnetlink *rtnetlink,
                     const struct kernel_state *has, struct err *err) {
  const char *device = plan->tunnel.name;
  if (wireguard_is_busy(w))
    return 0;
  if (w->error.code != ERR_NONE) {
    *err = w->error;
    w->error = (struct err){0};
    return -1;
  }

  if (!plan->encrypted) {
    w->fallback_asked_at = 0;
    return remove_device(w, plan, rtnetlink, has, err);
  }

  bool has_rotated = rotate(w, overlay);
  int index = (int)if_nametoindex(device);
  if (!index) {
    if (rtnetlink_create_wireguard(rtnetlink, device, err) < 0)
      return err->sys_errno == EOPNOTSUPP ? await_fallback(w, device, err) : -1;
    index = (int)if_nametoindex(device);
  }
  w->fallback_asked_at = 0;

  const struct kernel_link *link = kernel_link_named(has, device);
  int64_t delay = wireguard_config_delay(overlay, plan->node, !link || !link->up, has_rotated);
  if (delay)
    loop_timer_in(w->agent->loop, &w->delay, delay);

  int changed = delay ? 1 : configure(w, overlay, plan, index, err);
  if (changed < 0)
    return -1;

  int completed = complete_device(plan, rtnetlink, has, index, err);
  return completed < 0 ? -1 : changed || completed;
}

bool wireguard_is_busy(const struct wireguard *w) {
  return w->wg.running || loop_timer_is_set(&w->delay);
}

void wireguard_on_configured(struct wireguard *w, void (*configured)(void *arg), void *arg) {
  w->configured = configured;
  w->arg = arg;
}

/* ---- life ---- */

struct wireguard *wireguard_open(struct agent_context *agent, struct err *err) {
  struct wireguard *w = xcalloc(1, sizeof *w);
  char unused[KEY_TEXT];
  w->agent = agent;
  w->applied = BUF_INIT(CONFIG_MAX);
  w->delay = (struct loop_timer){.cb = on_delay_ended, .arg = w};
  if (read_key(w, "key", w->private_key, w->public_key) < 0 &&
      (make_key(w, "key", err) < 0 || read_key(w, "key", w->private_key, w->public_key) < 0)) {
    free(w);
    return NULL;
  }
  if (read_key(w, "next", unused, w->next_public) < 0)
    w->next_public[0] = 0;
  crypto_wipe(unused, sizeof unused);
  report_key(w);
  return w;
}

void wireguard_close(struct wireguard *w) {
  if (!w)
    return;
  loop_timer_cancel(w->agent->loop, &w->delay);
  child_cancel(&w->wg);
  buf_wipe(&w->applied);
  crypto_wipe(w->private_key, sizeof w->private_key);
  w->agent->node.wireguard_key = NULL;
  free(w);
}
