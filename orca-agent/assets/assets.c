#include "orca-agent/assets/assets.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/child.h"
#include "common/crypto/crypto.h"
#include "common/file.h"
#include "common/list.h"
#include "common/log.h"
#include "common/subprocess.h"

#define PROGRAM "orca-fetch"
#define FETCH_TIMEOUT (3600 * NS_PER_SEC)
#define LOOK_EVERY (30 * NS_PER_SEC)
#define RETRY_S 300          /* after a refresh that has failed */
#define UNUSED_S (24 * 3600) /* a folder that no instance has is removed after this time */
#define OUTPUT_MAX ((size_t)4096)

struct fetch {
  struct assets *all;
  Model__Asset *asset; /* a copy */
  struct child process;
  assets_done_fn *done; /* NULL: a refresh */
  void *arg;
  struct fetch *next;
};

struct assets {
  struct agent *a;
  struct fetch *running;
  struct loop_timer refresh_timer;
  char dir[PATH_MAX];
};

/* ---- names ---- */

void asset_folder(const char *dir, const Model__Asset *asset, char out[PATH_MAX]) {
  uint8_t sum[32];
  char hex[65];
  struct crypto_sha256 hash;
  crypto_sha256_start(&hash);
  crypto_sha256_add(&hash, PB_STR(asset->url), strlen(PB_STR(asset->url)) + 1);
  crypto_sha256_add(&hash, PB_STR(asset->sha256), strlen(PB_STR(asset->sha256)));
  crypto_sha256_end(&hash, sum);
  crypto_hex(sum, sizeof sum, hex);
  snprintf(out, PATH_MAX, "%.3000s/assets/%.32s", dir, hex);
}

/* The last part of its URL: the file's name in that folder. */
static void asset_file_name(const Model__Asset *asset, char out[256]) {
  const char *url = PB_STR(asset->url), *path = strstr(url, "://");
  size_t len = strcspn(url, "?#"), from = len;
  while (from && url[from - 1] != '/')
    from--;
  bool is_host = path && (size_t)(path + 3 - url) == from;
  snprintf(out, 256, "%.*s", (int)(len - from < 200 ? len - from : 200), url + from);
  if (is_host || !*out || strcmp(out, ".") == 0 || strcmp(out, "..") == 0)
    snprintf(out, 256, "file");
}

static void path_of(const struct assets *all, const Model__Asset *asset, char out[PATH_MAX]) {
  char folder[PATH_MAX], name[256];
  asset_folder(all->dir, asset, folder);
  asset_file_name(asset, name);
  snprintf(out, PATH_MAX, "%.3800s/%.250s", folder, name);
}

/* ---- one fetch ---- */

static void on_signalled(void *arg, const struct docker_reply *reply) {
  (void)arg;
  if (reply->code != ERR_NONE)
    log_warn("a container did not get the signal about its new asset", "error", reply->message);
}

static void tell_instance(struct agent *a, const struct agent_instance *i, const Model__Asset *asset) {
  if (i->c.state != AGENT_C_RUNNING)
    return;
  if (asset->on_change == MODEL__ASSET_CHANGE__ASSET_CHANGE_SIGNAL) {
    docker_ask(a->docker, on_signalled, NULL, 30 * NS_PER_SEC, NULL, "POST", "/containers/%s/kill?signal=%.20s", i->c.id,
               asset->signal ? asset->signal : "SIGHUP");
  } else if (asset->on_change == MODEL__ASSET_CHANGE__ASSET_CHANGE_RESTART) {
    struct agent_event ev = {.kind = AGENT_EV_VERDICT, .instance = i->id, .container_id = i->c.id, .started_ms = i->c.started_ns / NS_PER_MS};
    ev.verdict = i->verdict;
    snprintf(ev.verdict.reason, sizeof ev.verdict.reason, "its asset %.100s has changed", PB_STR(asset->url));
    agent_event(a, &ev);
  }
}

static bool is_same(const Model__Asset *a, const Model__Asset *b) {
  return strcmp(PB_STR(a->url), PB_STR(b->url)) == 0 && strcmp(PB_STR(a->sha256), PB_STR(b->sha256)) == 0;
}

static void tell_users(struct agent *a, const Model__Asset *asset) {
  for (size_t n = 0; n < a->core.count; n++) {
    const Model__ServiceSpec *spec = agent_instance_spec(a->core.instances[n]);
    for (size_t k = 0; spec && k < spec->n_assets; k++)
      if (is_same(spec->assets[k], asset)) {
        tell_instance(a, a->core.instances[n], spec->assets[k]);
        break;
      }
  }
}

static void on_ended(void *fetch, const struct child_result *result) {
  struct fetch *f = fetch;
  struct agent *a = f->all->a;
  char why[500], text[400];
  LIST_UNLINK(f->all->running, f);
  snprintf(text, sizeof text, "%.390s", result->late ? "it takes longer than an hour" : result->output);
  text[strcspn(text, "\n")] = 0;
  pb_make_utf8(text);
  bool well = !result->late && result->status == 0;
  snprintf(why, sizeof why, "asset %.90s: %s", PB_STR(f->asset->url), *text ? text : PROGRAM " has failed");
  if (f->done) {
    f->done(f->arg, well ? ERR_NONE : ERR_UNAVAILABLE, well ? "" : why);
  } else if (!well) {
    log_warn("an asset was not fetched again", "error", why);
  } else if (strcmp(text, "changed") == 0 && !a->closing) {
    log_info("an asset has changed", "url", f->asset->url);
    tell_users(a, f->asset);
  }
  pb_free(f->asset);
  free(f);
}

static int make_folder(const struct assets *all, const Model__Asset *asset, struct err *err) {
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%.3000s/assets", all->dir);
  if (mkdir(path, 0711) < 0 && errno != EEXIST)
    return err_errno(err, errno, "%s", path);
  asset_folder(all->dir, asset, path);
  if (mkdir(path, 0755) < 0 && errno != EEXIST)
    return err_errno(err, errno, "%s", path);
  return 0;
}

static int start(struct assets *all, const Model__Asset *asset, assets_done_fn *done, void *arg, struct err *err) {
  char program[PATH_MAX], path[PATH_MAX];
  if (make_folder(all, asset, err) < 0 || subprocess_beside(PROGRAM, program, err) < 0)
    return -1;
  path_of(all, asset, path);
  char *input = xasprintf("%s\n%s\n%s\n", PB_STR(asset->url), PB_STR(asset->sha256), path);
  const struct subprocess_options options = {.argv = (const char *[]){program, NULL}, .input = input, .output_max = OUTPUT_MAX, .errors_too = true};
  struct fetch *f = xmalloc(sizeof *f);
  *f = (struct fetch){.all = all, .done = done, .arg = arg, .next = all->running};
  int rc = child_start(&f->process, all->a->loop, &options, FETCH_TIMEOUT, on_ended, f, err);
  free(input);
  if (rc < 0) {
    free(f);
    return -1;
  }
  f->asset = (Model__Asset *)pb_clone(&asset->base);
  all->running = f;
  return 0;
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
  struct err err;
  for (; w->at < w->spec->n_assets; w->at++) {
    path_of(w->all, w->spec->assets[w->at], path);
    if (access(path, F_OK) == 0)
      continue;
    if (start(w->all, w->spec->assets[w->at], on_fetched, w, &err) < 0)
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

static bool is_running(const struct assets *all, const Model__Asset *asset) {
  for (const struct fetch *f = all->running; f; f = f->next)
    if (is_same(f->asset, asset))
      return true;
  return false;
}

/* The folder's time is that of the last attempt. */
static void refresh(struct assets *all, const Model__Asset *asset, int64_t now_s) {
  char folder[PATH_MAX], path[PATH_MAX];
  struct stat st;
  struct err err;
  asset_folder(all->dir, asset, folder);
  path_of(all, asset, path);
  int64_t every_s = (int64_t)PB_GET(asset, refresh_ms, 0) / 1000;
  if (!every_s || is_running(all, asset) || stat(folder, &st) < 0 || now_s - st.st_mtim.tv_sec < (access(path, F_OK) < 0 ? RETRY_S : every_s))
    return;
  if (start(all, asset, NULL, NULL, &err) < 0)
    log_warn("an asset was not fetched again", "url", asset->url, "error", err.msg);
}

static bool is_used(const struct assets *all, const char *folder) {
  char its[PATH_MAX];
  for (size_t n = 0; n < all->a->core.count; n++) {
    const Model__ServiceSpec *spec = agent_instance_spec(all->a->core.instances[n]);
    for (size_t k = 0; spec && k < spec->n_assets; k++) {
      asset_folder(all->dir, spec->assets[k], its);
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
    if (strlen(e->d_name) == 32 && !is_used(all, e->d_name) && fstatat(dirfd(dir), e->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
        now_s - st.st_mtim.tv_sec > UNUSED_S) {
      snprintf(path, sizeof path, "%.3000s/assets/%s", all->dir, e->d_name);
      file_remove_tree(path);
    }
  if (dir)
    closedir(dir);
}

static void on_refresh_timer(void *arg) {
  struct assets *all = arg;
  const struct agent_core *core = &all->a->core;
  int64_t now_s = loop_wall(all->a->loop) / NS_PER_SEC;
  loop_timer_in(all->a->loop, &all->refresh_timer, LOOK_EVERY);
  for (size_t n = 0; n < core->count; n++) {
    const Model__ServiceSpec *spec = agent_instance_spec(core->instances[n]);
    for (size_t k = 0; spec && k < spec->n_assets; k++)
      refresh(all, spec->assets[k], now_s);
  }
  if (core->have_desired)
    sweep(all, now_s);
}

struct assets *assets_open(struct agent *a) {
  struct assets *all = xcalloc(1, sizeof *all);
  all->a = a;
  all->refresh_timer = (struct loop_timer){.cb = on_refresh_timer, .arg = all};
  snprintf(all->dir, sizeof all->dir, "%.3000s", files_dir(a->files));
  loop_timer_in(a->loop, &all->refresh_timer, LOOK_EVERY);
  return all;
}

void assets_close(struct assets *all) {
  if (!all)
    return;
  while (all->running) {
    child_cancel(&all->running->process);
    on_ended(all->running, &(struct child_result){.late = true});
  }
  loop_timer_cancel(all->a->loop, &all->refresh_timer);
  free(all);
}
