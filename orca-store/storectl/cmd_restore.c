#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "orca-store/log/disk.h"
#include "orca-store/kv/kv.h"
#include "orca-store/log/log.h"
#include "orca-store/log/snapshot.h"
#include "orca-store/storectl/storectl.h"

#define FOUNDER 1 /* a restored store has one member, with the id of a new cluster's first member */

struct place {
  char store[SNAPSHOT_PATH_MAX], log[SNAPSHOT_PATH_MAX + 16], snapshots[SNAPSHOT_PATH_MAX + 16], kv[SNAPSHOT_PATH_MAX + 16];
};

static int make_folders(struct place *p, const char *state_dir, struct err *err) {
  struct stat st;
  int n = snprintf(p->store, sizeof p->store, "%s/store", state_dir);
  if (n < 0 || (size_t)n >= sizeof p->store - 64)
    return err_set(err, ERR_INVALID, "path too long: %s", state_dir);
  snprintf(p->log, sizeof p->log, "%s/log", p->store);
  snprintf(p->snapshots, sizeof p->snapshots, "%s/snapshots", p->store);
  snprintf(p->kv, sizeof p->kv, "%s/kv", p->store);
  if (stat(p->log, &st) == 0 || stat(p->snapshots, &st) == 0 || stat(p->kv, &st) == 0)
    return err_set(err, ERR_CONFLICT, "%s already contains data: stop orca-store and move that directory away first", p->store);
  if (mkdir(p->store, 0700) < 0 && errno != EEXIST)
    return err_errno(err, errno, "%s", p->store);
  return 0;
}

static int read_all(int fd, uint8_t *to, size_t len, const char *file, struct err *err) {
  for (size_t got = 0; got < len;) {
    ssize_t n = read(fd, to + got, len - got);
    if (n < 0)
      return err_errno(err, errno, "%s", file);
    if (n == 0)
      return err_set(err, ERR_CORRUPT, "%s: the file was truncated while being read", file);
    got += (size_t)n;
  }
  return 0;
}

/* Copies the content to fd `out` (-1: only reads it) and computes *sha256. */
static int read_content(int in, uint64_t size, int out, const char *file, uint8_t sha256[32], struct err *err) {
  static uint8_t chunk[65536];
  struct crypto_sha256 hash;
  crypto_sha256_start(&hash);
  if (lseek(in, 0, SEEK_SET) < 0)
    return err_errno(err, errno, "%s", file);
  for (uint64_t left = size; left;) {
    size_t n = left < sizeof chunk ? (size_t)left : sizeof chunk;
    if (read_all(in, chunk, n, file, err) < 0)
      return -1;
    crypto_sha256_add(&hash, chunk, n);
    for (size_t put = 0; out >= 0 && put < n;) {
      ssize_t m = write(out, chunk + put, n - put);
      if (m < 0)
        return err_errno(err, errno, "copying %s", file);
      put += (size_t)m;
    }
    left -= n;
  }
  crypto_sha256_end(&hash, sha256);
  return 0;
}

/* Checks the whole file before anything is written. */
static int check(const char *file, const char *cluster_id, int *ret_fd, uint64_t *ret_size, struct sctl_trailer *trailer, struct err *err) {
  uint8_t sha256[32], cluster[32];
  struct stat st;
  int fd = open(file, O_RDONLY | O_CLOEXEC);
  if (fd < 0 || fstat(fd, &st) < 0) {
    err_errno(err, errno, "%s", file);
    goto failed;
  }
  if (!S_ISREG(st.st_mode) || st.st_size <= (off_t)sizeof *trailer || lseek(fd, -(off_t)sizeof *trailer, SEEK_END) < 0 ||
      read_all(fd, (uint8_t *)trailer, sizeof *trailer, file, err) < 0 || memcmp(trailer->magic, SCTL_TRAILER_MAGIC, sizeof trailer->magic) != 0) {
    err_set(err, ERR_INVALID, "%s is incomplete or was not created by `orca-storectl snapshot save`", file);
    goto failed;
  }
  crypto_sha256(cluster_id, strlen(cluster_id), cluster);
  if (memcmp(trailer->cluster, cluster, sizeof trailer->cluster) != 0) {
    err_set(err, ERR_INVALID, "%s and node.toml belong to different clusters: restore node.toml and key_dir first", file);
    goto failed;
  }
  *ret_size = (uint64_t)st.st_size - sizeof *trailer;
  if (read_content(fd, *ret_size, -1, file, sha256, err) < 0)
    goto failed;
  if (memcmp(sha256, trailer->sha256, sizeof sha256) != 0) {
    err_set(err, ERR_CORRUPT, "%s is corrupt: SHA-256 does not match", file);
    goto failed;
  }
  *ret_fd = fd;
  return 0;
failed:
  if (fd >= 0)
    close(fd);
  return -1;
}

static int write_snapshot(const struct place *p, const char *file, int fd, uint64_t size, const struct sctl_trailer *trailer,
                          struct snapshot_meta *meta, struct err *err) {
  char path[SNAPSHOT_PATH_MAX];
  uint8_t sha256[32];
  struct kv_state state;
  if (snapshot_begin(disk_posix(), p->snapshots, path, err) < 0)
    return -1;
  int out = open(path, O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC, 0600);
  if (out < 0)
    return err_errno(err, errno, "%s", path);
  int rc = read_content(fd, size, out, file, sha256, err);
  if (close(out) < 0 && rc == 0)
    rc = err_errno(err, errno, "%s", path);
  if (rc < 0 || kv_copy_state(path, &state, err) < 0)
    return -1;
  meta->revision = state.revision;
  meta->raft.index = state.applied_index;
  meta->raft.term = state.applied_term;
  return snapshot_commit(disk_posix(), p->snapshots, path, meta, trailer->sha256, err);
}

/* ---- a copy of all keys, which a store on etcd saved ---- */

struct replay {
  struct kv *kv;
  uint64_t index;
};

static int apply_txn(struct sctl *ctl, void *arg, const Store__Call *txn) {
  struct replay *r = arg;
  struct buf call = BUF_INIT(KV_MAX_TXN), entry = BUF_INIT(2 * KV_MAX_TXN);
  struct kv_result result = {0};
  struct err err;
  (void)ctl;
  int rc = pb_pack(&txn->base, &call) < 0 || kv_command(&entry, 0, call.data, call.len) < 0 ? err_set(&err, ERR_MEMORY, "out of memory") : 0;
  if (rc == 0 && (rc = kv_begin(r->kv, entry.len, 1, &err)) == 0) {
    if ((rc = kv_apply(r->kv, ++r->index, 1, entry.data, entry.len, &result, &err)) < 0)
      kv_abort(r->kv);
    else if ((rc = kv_commit(r->kv, &err)) == 0 && result.err.code) {
      err = result.err;
      rc = -1;
    }
  }
  if (result.reply)
    store__reply__free_unpacked(result.reply, NULL);
  buf_free(&call);
  buf_free(&entry);
  return rc < 0 ? sctl_fail(&err) : 0;
}

static int is_keys(int fd) {
  char start[sizeof SCTL_KEYS_HEADER - 1];
  return pread(fd, start, sizeof start, 0) == (ssize_t)sizeof start && memcmp(start, SCTL_KEYS_HEADER, sizeof start) == 0;
}

/* The file's content as a stream; NULL: no memory. */
static FILE *open_keys(int fd, struct err *err) {
  int own = lseek(fd, 0, SEEK_SET) < 0 ? -1 : fcntl(fd, F_DUPFD_CLOEXEC, 0);
  FILE *file = own < 0 ? NULL : fdopen(own, "r");
  if (!file)
    err_errno(err, errno, "reading the copy");
  if (!file && own >= 0)
    close(own);
  return file;
}

/* Makes the map that a store on Raft would have after writing these keys. */
static int write_map(struct sctl *ctl, const struct place *p, int fd, uint64_t size, struct snapshot_meta *meta, struct err *err) {
  char path[SNAPSHOT_PATH_MAX];
  FILE *file = open_keys(fd, err);
  struct replay r = {.kv = file ? kv_open(p->kv, NULL, err) : NULL};
  uint64_t count;
  int rc = r.kv ? 0 : -1;
  if (rc == 0 && sctl_keys_load(ctl, file, size, apply_txn, &r, &count) != 0)
    rc = err_set(err, ERR_INVALID, "failed to restore the keys");
  if (rc == 0 && (rc = snapshot_begin(disk_posix(), p->snapshots, path, err)) == 0 && (rc = kv_copy(r.kv, path, err)) == 0) {
    meta->revision = kv_state(r.kv)->revision;
    meta->raft.index = r.index;
    meta->raft.term = 1;
    rc = snapshot_commit(disk_posix(), p->snapshots, path, meta, NULL, err);
  }
  kv_close(r.kv);
  if (file)
    (void)fclose(file);
  /* The store makes its map anew, from the snapshot. */
  if (rc == 0 && (kv_discard(p->kv, err) < 0 || rmdir(p->kv) < 0))
    rc = err_set(err, ERR_IO, "failed to remove %s", p->kv);
  return rc;
}

/* Creates a log that continues after the snapshot, as after installing one from a leader. */
static int write_log(const struct place *p, const struct snapshot_meta *meta, struct err *err) {
  struct dlog_options options = {.dir = p->log};
  memcpy(options.cluster_id, meta->cluster_id, sizeof options.cluster_id);
  struct dlog *log;
  struct dlog_found found;
  struct raft_hard hard = {.term = meta->raft.term};
  struct raft_stable stable;
  uint64_t ticket;
  if (dlog_open(&log, &options, &found, err) < 0)
    return -1;
  int rc = dlog_reserve(log, 1, 0, err);
  if (rc == 0)
    rc = dlog_write(log, &hard, NULL, 0, err);
  if (rc == 0)
    rc = dlog_sync(log, &stable, &ticket, err);
  if (rc == 0)
    rc = dlog_reset(log, meta->raft.index, meta->raft.term, err);
  dlog_close(log);
  return rc;
}

struct giving {
  const struct passwd *to;
  const char *dir;
  struct err *err;
  int rc;
};

static void set_file_owner(void *arg, const char *name) {
  struct giving *g = arg;
  char path[SNAPSHOT_PATH_MAX * 2];
  int n = snprintf(path, sizeof path, "%s/%s", g->dir, name);
  if (g->rc == 0 && n > 0 && (size_t)n < sizeof path && lchown(path, g->to->pw_uid, g->to->pw_gid) < 0)
    g->rc = err_errno(g->err, errno, "%s", path);
}

/* Under systemd the store runs as its own user: make it the owner of the files. */
static int set_owner(const struct place *p, struct err *err) {
  struct giving g = {.to = geteuid() == 0 ? getpwnam("orca-store") : NULL, .err = err};
  const char *dirs[] = {p->snapshots, p->log, p->store};
  for (size_t i = 0; g.to && g.rc == 0 && i < sizeof dirs / sizeof *dirs; i++) {
    g.dir = dirs[i];
    if (disk_posix()->list(disk_posix(), g.dir, set_file_owner, &g) < 0)
      return err_errno(err, errno, "%s", g.dir);
  }
  if (g.to && g.rc == 0 && lchown(p->store, g.to->pw_uid, g.to->pw_gid) < 0)
    return err_errno(err, errno, "%s", p->store);
  return g.rc;
}

static int restore_map(struct sctl *ctl, const char *file, int fd, uint64_t size, const struct sctl_trailer *trailer) {
  struct place place;
  struct snapshot_meta meta = {.data_format = KV_FORMAT, .raft = {.members = {.n = 1, .m = {{.id = FOUNDER, .voter = true}}}}};
  struct err err;
  memcpy(meta.cluster_id, trailer->cluster, sizeof meta.cluster_id);
  snprintf(meta.raft.members.m[0].address, RAFT_ADDRESS_MAX, "%s", ctl->config.address);
  int rc = make_folders(&place, ctl->config.state_dir, &err);
  if (rc == 0)
    rc = is_keys(fd) ? write_map(ctl, &place, fd, size, &meta, &err) : write_snapshot(&place, file, fd, size, trailer, &meta, &err);
  if (rc < 0 || write_log(&place, &meta, &err) < 0 || set_owner(&place, &err) < 0)
    return sctl_fail(&err);
  printf(ctl->json ? "{\"revision\":%" PRIu64 "}\n" : "restored the state at revision %" PRIu64 "\n", meta.revision);
  return 0;
}

static int restore_to_etcd(struct sctl *ctl, const char *file, int fd, uint64_t size) {
  struct err err;
  if (!is_keys(fd)) {
    err_set(&err, ERR_UNSUPPORTED, "%s is a snapshot of the built-in store: restore it without [store], then migrate to etcd (docs/cluster/etcd.md)",
            file);
    return sctl_fail(&err);
  }
  FILE *keys = open_keys(fd, &err);
  int rc = keys ? sctl_keys_send(ctl, keys, size) : sctl_fail(&err);
  if (keys)
    (void)fclose(keys);
  return rc;
}

int sctl_restore_keys(struct sctl *ctl, int fd, uint64_t size) {
  struct sctl_trailer trailer = {0};
  uint8_t cluster[32];
  crypto_sha256(ctl->config.cluster_id, strlen(ctl->config.cluster_id), cluster);
  memcpy(trailer.cluster, cluster, sizeof trailer.cluster);
  return ctl->config.store_backend == STORE_ETCD ? restore_to_etcd(ctl, "the copy", fd, size) : restore_map(ctl, "the copy", fd, size, &trailer);
}

int sctl_restore(struct sctl *ctl, const char *file) {
  struct sctl_trailer trailer;
  struct err err;
  uint64_t size;
  int fd;
  if (check(file, ctl->config.cluster_id, &fd, &size, &trailer, &err) < 0)
    return sctl_fail(&err);
  int rc = ctl->config.store_backend == STORE_ETCD ? restore_to_etcd(ctl, file, fd, size) : restore_map(ctl, file, fd, size, &trailer);
  close(fd);
  return rc;
}
