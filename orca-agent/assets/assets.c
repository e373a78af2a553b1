#include "orca-agent/assets/assets.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/child.h"
#include "common/crypto/crypto.h"
#include "common/file.h"
#include "common/list.h"
#include "common/log.h"
#include "common/spec/rules/spec_assets.h"
#include "common/text_elide.h"
#include "orca-agent/assets/asset_room.h"
#include "orca-agent/network/device_names.h"
#include "orca-agent/trash.h"

#define PROGRAM "orca-fetch"
#define FETCH_TIMEOUT (3600 * NS_PER_SEC)
#define LOOK_EVERY (30 * NS_PER_SEC)
#define RETRY_S 300          /* after a refresh that has failed */
#define UNUSED_S (24 * 3600) /* a folder that no instance has, or a file that a killed agent left unfinished, is removed after this time */
#define OUTPUT_MAX ((size_t)4096)

#define AT_ONCE 4u
#define UNFINISHED ".new" /* after the name of an asset's folder: beside it, where no container sees it */

struct waiter {
  assets_done_fn *done;
  void *arg;
  struct waiter *next;
};

/* One for each asset, however many instances wait for it. */
struct fetch {
  struct assets *all;
  Model__Asset *asset;    /* a copy */
  struct child process;   /* does not run yet while the fetch waits for its turn */
  int64_t room;           /* bytes that it may write */
  struct waiter *waiters; /* NULL: a refresh */
  struct fetch *next;
};

struct assets {
  struct agent_context *agent;
  struct fetch *fetches; /* the oldest first */
  struct loop_timer refresh_timer, turn_timer;
  char dir[PATH_MAX];
};

/* ---- names ---- */

static void hash_asset(struct crypto_sha256 *hash, const Model__Asset *asset) {
  crypto_sha256_add(hash, PB_STR(asset->url), strlen(PB_STR(asset->url)) + 1);
  crypto_sha256_add(hash, PB_STR(asset->sha256), strlen(PB_STR(asset->sha256)));
}

static void folder_of_hash(const char *dir, struct crypto_sha256 *hash, char out[PATH_MAX]) {
  uint8_t sum[32];
  char hex[65];
  crypto_sha256_end(hash, sum);
  crypto_hex(sum, sizeof sum, hex);
  snprintf(out, PATH_MAX, "%.3000s/assets/%.32s", dir, hex);
}

static void asset_folder(const char *dir, const Model__Asset *asset, char out[PATH_MAX]) {
  struct crypto_sha256 hash;
  crypto_sha256_start(&hash);
  hash_asset(&hash, asset);
  folder_of_hash(dir, &hash, out);
}

/* For an asset that is alone at its target, this is its own folder. */
bool asset_target_folder(const char *dir, const Model__ServiceSpec *spec, size_t n, char out[PATH_MAX]) {
  struct crypto_sha256 hash;
  size_t first = SIZE_MAX;
  crypto_sha256_start(&hash);
  for (size_t k = 0; k < spec->n_assets; k++) {
    if (strcmp(PB_STR(spec->assets[k]->target), PB_STR(spec->assets[n]->target)) != 0)
      continue;
    if (first == SIZE_MAX)
      first = k;
    else
      crypto_sha256_add(&hash, "", 1);
    hash_asset(&hash, spec->assets[k]);
  }
  folder_of_hash(dir, &hash, out);
  return first == n;
}

static void path_of(const struct assets *all, const Model__Asset *asset, char out[PATH_MAX]) {
  char folder[PATH_MAX], name[256];
  asset_folder(all->dir, asset, folder);
  spec_asset_file_name(asset, name);
  snprintf(out, PATH_MAX, "%.3800s/%.250s", folder, name);
}

static void unfinished_path_of(const struct assets *all, const Model__Asset *asset, char out[PATH_MAX]) {
  char folder[PATH_MAX];
  asset_folder(all->dir, asset, folder);
  snprintf(out, PATH_MAX, "%.3800s" UNFINISHED, folder);
}

/* ---- folders of several assets ---- */

/* Makes the asset's current file appear in the folder of its target. One that was not fetched yet is left out. */
static int link_into_target(const struct assets *all, const Model__ServiceSpec *spec, size_t n, struct err *err) {
  char from[PATH_MAX], folder[PATH_MAX], to[PATH_MAX], unfinished[PATH_MAX], name[256];
  struct stat current, there;
  path_of(all, spec->assets[n], from);
  asset_target_folder(all->dir, spec, n, folder);
  spec_asset_file_name(spec->assets[n], name);
  snprintf(to, sizeof to, "%.3800s/%.250s", folder, name);
  snprintf(unfinished, sizeof unfinished, "%.3800s" UNFINISHED, folder);
  if (stat(from, &current) < 0)
    return errno == ENOENT ? 0 : err_errno(err, errno, "%s", from);
  if (stat(to, &there) == 0 && there.st_ino == current.st_ino)
    return 0;
  if ((mkdir(folder, 0755) < 0 && errno != EEXIST) || (unlink(unfinished) < 0 && errno != ENOENT) || link(from, unfinished) < 0 ||
      rename(unfinished, to) < 0)
    return err_errno(err, errno, "%s", to);
  return 0;
}

static void renew_link(const struct assets *all, const Model__ServiceSpec *spec, size_t n) {
  struct err err;
  if (link_into_target(all, spec, n, &err) < 0)
    log_warn("failed to update an asset at its target path", "error", err.msg);
}

/* ---- one fetch ---- */

static void on_signalled(void *arg, const struct docker_reply *reply) {
  (void)arg;
  if (reply->code != ERR_NONE)
    log_warn("failed to signal a container about an updated asset", "error", reply->message);
}

static void tell_instance(struct agent_context *agent, const struct agent_instance *i, const Model__Asset *asset) {
  if (i->c.state != AGENT_C_RUNNING)
    return;
  if (asset->on_change == MODEL__ASSET_CHANGE__ASSET_CHANGE_SIGNAL) {
    docker_ask(agent->docker, on_signalled, NULL, 30 * NS_PER_SEC, NULL, "POST", "/containers/%s/kill?signal=%.20s", i->c.id,
               asset->signal ? asset->signal : "SIGHUP");
  } else if (asset->on_change == MODEL__ASSET_CHANGE__ASSET_CHANGE_RESTART) {
    struct agent_event ev = {.kind = AGENT_EV_VERDICT, .instance = i->id, .container_id = i->c.id, .started_ms = i->c.started_ns / NS_PER_MS};
    ev.verdict = i->verdict;
    snprintf(ev.verdict.reason, sizeof ev.verdict.reason, "asset %.100s changed", PB_STR(asset->url));
    agent_event(agent, &ev);
  }
}

static bool is_same(const Model__Asset *a, const Model__Asset *b) {
  return strcmp(PB_STR(a->url), PB_STR(b->url)) == 0 && strcmp(PB_STR(a->sha256), PB_STR(b->sha256)) == 0;
}

static void tell_users(const struct assets *all, const Model__Asset *asset) {
  struct agent_context *agent = all->agent;
  for (size_t n = 0; n < agent->core->count; n++) {
    const Model__ServiceSpec *spec = agent_instance_spec(agent->core->instances[n]);
    const Model__Asset *used = NULL;
    for (size_t k = 0; spec && k < spec->n_assets; k++)
      if (is_same(spec->assets[k], asset)) {
        renew_link(all, spec, k);
        used = used ? used : spec->assets[k];
      }
    if (used)
      tell_instance(agent, agent->core->instances[n], used);
  }
}

/* cause: "" after success. */
static void end_fetch(struct fetch *f, bool changed, const char *cause) {
  struct assets *all = f->all;
  char why[500], path[PATH_MAX];
  LIST_UNLINK(all->fetches, f);
  unfinished_path_of(all, f->asset, path);
  if (unlink(path) < 0 && errno != ENOENT)
    log_warn("failed to remove a partial asset download", "path", path, "error", strerror(errno));
  text_format_elided(why, sizeof why, "asset %.90s: %s", PB_STR(f->asset->url), cause);
  pb_make_utf8(why);
  if (!f->waiters && *cause) {
    log_warn("failed to refresh an asset", "error", why);
  } else if (!f->waiters && changed && !all->agent->closing) {
    log_info("an asset has changed", "url", f->asset->url);
    tell_users(all, f->asset);
  }
  for (struct waiter *w; (w = f->waiters); free(w)) {
    f->waiters = w->next;
    w->done(w->arg, *cause ? ERR_UNAVAILABLE : ERR_NONE, *cause ? why : "");
  }
  pb_free(f->asset);
  free(f);
  loop_timer_in(all->agent->loop, &all->turn_timer, 0);
}

static void on_ended(void *fetch, const struct child_result *result) {
  struct fetch *f = fetch;
  char text[400], from[PATH_MAX], to[PATH_MAX];
  snprintf(text, sizeof text, "%.390s", result->late ? "the download timed out after 1 hour" : result->output);
  text[strcspn(text, "\n")] = 0;
  unfinished_path_of(f->all, f->asset, from);
  path_of(f->all, f->asset, to);
  bool changed = strcmp(text, "changed") == 0;
  if (result->late || result->status != 0 || (!changed && strcmp(text, "same") != 0))
    end_fetch(f, false, *text ? text : PROGRAM " failed");
  else if (changed && rename(from, to) < 0)
    end_fetch(f, false, strerror(errno));
  else
    end_fetch(f, changed, "");
}

static int make_folder(const struct assets *all, const Model__Asset *asset, struct err *err) {
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%.3000s/assets", all->dir);
  if (mkdir(path, 0711) < 0 && errno != EEXIST)
    return err_errno(err, errno, "%s", path);
  asset_folder(all->dir, asset, path);
  if ((mkdir(path, 0755) < 0 && errno != EEXIST) || utimensat(AT_FDCWD, path, NULL, 0) < 0) /* refresh() reads the time */
    return err_errno(err, errno, "%s", path);
  return 0;
}

/* The text for orca-fetch, with the ports and ranges that are closed to it. The caller frees it. */
static char *task_of(const struct fetch *f) {
  const struct agent_context *agent = f->all->agent;
  const struct node_config *config = &agent->daemon->config;
  char v4[20] = "", v6[NETWORK_V6_TEXT_SIZE] = "";
  if (agent->core->overlay.subnet.prefix) {
    overlay_print(agent->core->overlay.subnet, v4);
    network_v6_print(config->cluster_id, agent->core->overlay.subnet, v6);
  }
  return xasprintf("%s\n%s\n%" PRId64 "\n%u %u %u %u %u %s %s\n", PB_STR(f->asset->url), PB_STR(f->asset->sha256), f->room, config->port_api,
                   config->port_gateway, config->port_store, config->port_raft, config->port_gossip, v4, v6);
}

static int run_program(struct fetch *f, int file, struct err *err) {
  char path[PATH_MAX];
  path_of(f->all, f->asset, path);
  int old = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
  if (old < 0 && errno != ENOENT)
    return err_errno(err, errno, "%s", path);
  char *input = task_of(f);
  const struct subprocess_options options = {
      .helper = PROGRAM, .input = input, .files = {file, old < 0 ? 0 : old}, .output_max = OUTPUT_MAX, .errors_too = true};
  int rc = child_start(&f->process, f->all->agent->loop, &options, FETCH_TIMEOUT, on_ended, f, err);
  free(input);
  if (old >= 0)
    close(old);
  return rc;
}

/* 0: it runs, or waits for the room that running fetches were promised. */
static int start(struct fetch *f, int64_t promised, struct err *err) {
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%.3000s/assets", f->all->dir);
  int64_t stored = make_folder(f->all, f->asset, err) < 0 ? -1 : assets_stored_bytes(path, err);
  if (stored < 0)
    return -1;
  f->room = asset_room(stored, promised);
  if (!f->room)
    return promised ? 0
                    : err_set(err, ERR_NO_SPACE,
                              "this node has reached its asset limit of %" PRId64
                              " GiB: use fewer assets or another node. Unused assets are deleted after a day",
                              ASSETS_BYTES_MAX >> 30);
  unfinished_path_of(f->all, f->asset, path);
  /* A new file: the program of an earlier agent may still write to the one that is there. */
  int file = unlink(path) < 0 && errno != ENOENT ? -1 : open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
  int rc = file < 0 || fchmod(file, 0644) < 0 ? err_errno(err, errno, "%s", path) : run_program(f, file, err);
  if (file >= 0)
    close(file);
  return rc;
}

/* Fetches start in their order, so those that run come first. */
static void on_turn(void *arg) {
  struct assets *all = arg;
  struct err err;
  int64_t promised = 0;
  unsigned count = 0;
  for (struct fetch *f = all->fetches; f && count < AT_ONCE; f = f->next, count++) {
    if (!f->process.running && start(f, promised, &err) < 0) {
      end_fetch(f, false, err.msg); /* sets the timer again */
      return;
    }
    if (!f->process.running)
      return;
    promised += f->room;
  }
}

/* The asset's fetch, which is begun if there is none. */
static struct fetch *fetch_of(struct assets *all, const Model__Asset *asset) {
  struct fetch **at = &all->fetches;
  while (*at && !is_same((*at)->asset, asset))
    at = &(*at)->next;
  if (!*at) {
    *at = xmalloc(sizeof **at);
    **at = (struct fetch){.all = all, .asset = (Model__Asset *)pb_clone(&asset->base)};
    loop_timer_in(all->agent->loop, &all->turn_timer, 0);
  }
  return *at;
}

/* ---- before a container is created ---- */

struct wanted {
  struct assets *all;
  Model__ServiceSpec *spec; /* a copy */
  size_t at;
  assets_done_fn *done;
  void *arg;
};

static void fetch_next(struct wanted *w);

static void finish(struct wanted *w, enum err_code code, const char *why) {
  w->done(w->arg, code, why);
  pb_free(w->spec);
  free(w);
}

static void on_fetched(void *arg, enum err_code code, const char *why) {
  struct wanted *w = arg;
  if (code != ERR_NONE) {
    finish(w, code, why);
    return;
  }
  w->at++;
  fetch_next(w);
}

static void fetch_next(struct wanted *w) {
  char path[PATH_MAX];
  for (; w->at < w->spec->n_assets; w->at++) {
    path_of(w->all, w->spec->assets[w->at], path);
    if (access(path, F_OK) == 0)
      continue;
    struct fetch *f = fetch_of(w->all, w->spec->assets[w->at]);
    struct waiter *waiter = xmalloc(sizeof *waiter);
    *waiter = (struct waiter){.done = on_fetched, .arg = w, .next = f->waiters};
    f->waiters = waiter;
    return;
  }
  struct err err;
  for (size_t n = 0; n < w->spec->n_assets; n++)
    if (link_into_target(w->all, w->spec, n, &err) < 0) {
      finish(w, err.code, err.msg);
      return;
    }
  finish(w, ERR_NONE, "");
}

void assets_fetch(struct assets *all, const Model__ServiceSpec *spec, assets_done_fn *done, void *arg) {
  struct wanted *w = xmalloc(sizeof *w);
  *w = (struct wanted){.all = all, .spec = (Model__ServiceSpec *)pb_clone(&spec->base), .done = done, .arg = arg};
  fetch_next(w);
}

/* ---- refreshing ---- */

/* The folder's time is that of the last attempt. */
static void refresh(struct assets *all, const Model__Asset *asset, int64_t now_s) {
  char folder[PATH_MAX], path[PATH_MAX];
  struct stat st;
  asset_folder(all->dir, asset, folder);
  path_of(all, asset, path);
  int64_t every_s = (int64_t)PB_GET(asset, refresh_ms, 0) / 1000;
  if (every_s && stat(folder, &st) == 0 && now_s - st.st_mtim.tv_sec >= (access(path, F_OK) < 0 ? RETRY_S : every_s))
    fetch_of(all, asset);
}

static bool is_used(const struct assets *all, const char *folder) {
  char its[PATH_MAX];
  for (size_t n = 0; n < all->agent->core->count; n++) {
    const Model__ServiceSpec *spec = agent_instance_spec(all->agent->core->instances[n]);
    for (size_t k = 0; spec && k < spec->n_assets; k++) {
      asset_folder(all->dir, spec->assets[k], its);
      if (strcmp(strrchr(its, '/') + 1, folder) == 0)
        return true;
      asset_target_folder(all->dir, spec, k, its);
      if (strcmp(strrchr(its, '/') + 1, folder) == 0)
        return true;
    }
  }
  return false;
}

static void sweep(const struct assets *all, int64_t now_s) {
  char path[PATH_MAX];
  struct stat st;
  snprintf(path, sizeof path, "%.3000s/assets", all->dir);
  DIR *dir = opendir(path);
  for (struct dirent *e; dir && (e = readdir(dir));)
    if (strlen(e->d_name) >= 32 && !is_used(all, e->d_name) && fstatat(dirfd(dir), e->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
        now_s - st.st_mtim.tv_sec > UNUSED_S) {
      snprintf(path, sizeof path, "%.3000s/assets/%s", all->dir, e->d_name);
      trash_put(all->dir, path);
    }
  if (dir)
    closedir(dir);
}

static void on_refresh_timer(void *arg) {
  struct assets *all = arg;
  const struct agent_core *core = all->agent->core;
  int64_t now_s = loop_wall(all->agent->loop) / NS_PER_SEC;
  loop_timer_in(all->agent->loop, &all->refresh_timer, LOOK_EVERY);
  for (size_t n = 0; n < core->count; n++) {
    const Model__ServiceSpec *spec = agent_instance_spec(core->instances[n]);
    for (size_t k = 0; spec && k < spec->n_assets; k++) {
      renew_link(all, spec, k); /* an earlier agent may have ended between a download and this */
      refresh(all, spec->assets[k], now_s);
    }
  }
  if (core->have_desired)
    sweep(all, now_s);
}

struct assets *assets_open(struct agent_context *agent) {
  struct assets *all = xcalloc(1, sizeof *all);
  all->agent = agent;
  all->refresh_timer = (struct loop_timer){.cb = on_refresh_timer, .arg = all};
  all->turn_timer = (struct loop_timer){.cb = on_turn, .arg = all};
  snprintf(all->dir, sizeof all->dir, "%.3000s", files_dir(agent->files));
  loop_timer_in(agent->loop, &all->refresh_timer, LOOK_EVERY);
  return all;
}

void assets_close(struct assets *all) {
  if (!all)
    return;
  while (all->fetches) {
    child_cancel(&all->fetches->process);
    end_fetch(all->fetches, false, "the agent is shutting down");
  }
  loop_timer_cancel(all->agent->loop, &all->turn_timer);
  loop_timer_cancel(all->agent->loop, &all->refresh_timer);
  free(all);
}
