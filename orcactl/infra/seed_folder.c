#include "orcactl/infra/seed_folder.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <inttypes.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/crypto/crypto.h"
#include "common/file.h"
#include "common/file_source.h"
#include "common/json.h"
#include "common/spec/rules/spec_files.h"
#include "orcactl/core/api.h"
#include "orcactl/import/engine.h"

#define PART_MAX ((size_t)8 << 20)
#define STOP_IT "stop what writes to it, with `docker compose stop`, and deploy again"

/* ---- its state ---- */

static int by_name(const FTSENT **a, const FTSENT **b) {
  return strcmp((*a)->fts_name, (*b)->fts_name);
}

/* A hash that changes with any file. Fails for what can't be read. */
static int fingerprint(const char *folder, uint8_t out[32], struct err *err) {
  char *top = xstrdup(folder);
  FTS *walk = fts_open((char *[]){top, NULL}, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR, by_name);
  struct crypto_sha256 hash;
  int rc = walk ? 0 : err_errno(err, errno, "%s", folder);
  crypto_sha256_start(&hash);
  for (const FTSENT *e; rc == 0 && (e = fts_read(walk));) {
    int cause = e->fts_info == FTS_DNR || e->fts_info == FTS_ERR || e->fts_info == FTS_NS        ? e->fts_errno
                : e->fts_info == FTS_F && faccessat(AT_FDCWD, e->fts_path, R_OK, AT_EACCESS) < 0 ? errno
                                                                                                 : 0;
    if (cause) {
      rc = err_set(err, ERR_IO, "%.250s: %s: %s", e->fts_path, strerror(cause),
                   cause == ENOENT ? STOP_IT : "deploy as a user who can read all of the folder, such as root");
      break;
    }
    const struct stat *st = e->fts_statp;
    const int64_t facts[] = {(int64_t)st->st_ino, st->st_size, st->st_mtim.tv_sec, st->st_mtim.tv_nsec, st->st_ctim.tv_sec, st->st_ctim.tv_nsec};
    crypto_sha256_add(&hash, e->fts_path, e->fts_pathlen + 1u);
    crypto_sha256_add(&hash, facts, sizeof facts);
  }
  crypto_sha256_end(&hash, out);
  if (walk)
    fts_close(walk);
  free(top);
  return rc;
}

/* A folder above it counts only for containers of Compose: others, such as the one that orcactl may run in, mount much that they never write. */
static bool writes_to(const json_t *container, const char *folder) {
  bool of_compose = *json_text(json_object_get(container, "Labels"), "com.docker.compose.project"), found = false;
  json_each(mount, json_object_get(container, "Mounts")) {
    char *source = json_flag(mount, "RW") && strcmp(json_text(mount, "Type"), "bind") == 0 ? realpath(json_text(mount, "Source"), NULL) : NULL;
    found |= source && (path_below(folder, source) || (of_compose && strcmp(source, "/") != 0 && path_below(source, folder)));
    free(source);
  }
  return found;
}

/* Where Docker does not answer this user, only changes show that the folder is in use. */
static int check_containers(const char *folder, struct err *err) {
  const char *host = getenv("DOCKER_HOST");
  char *real = realpath(folder, NULL);
  struct err no_docker;
  json_t *containers =
      real ? engine_get(host && strncmp(host, "unix://", 7) == 0 ? host + 7 : "/run/docker.sock", "/containers/json", &no_docker) : NULL;
  int rc = 0;
  json_each(one, containers) {
    const char *name = json_as_text(json_array_get(json_object_get(one, "Names"), 0));
    if (rc == 0 && writes_to(one, real))
      rc = err_set(err, ERR_CONFLICT, "%.200s is mounted in the running container %.100s: " STOP_IT, folder, name + (*name == '/'));
  }
  json_decref(containers);
  free(real);
  return rc;
}

int seed_folder_check(const char *folder, struct err *err) {
  uint8_t unused[32];
  return check_containers(folder, err) < 0 ? -1 : fingerprint(folder, unused, err);
}

/* ---- sending ---- */

struct upload {
  struct ctl *ctl;
  char path[400]; /* of the requests, with the first parameters */
  uint64_t sent;
  int part; /* a file in memory with the bytes that follow */
  size_t part_len;
};

/* more: further parameters. */
static int send_part(struct upload *u, const char *more, struct err *err) {
  char path[600];
  snprintf(path, sizeof path, "%s&offset=%" PRIu64 "%.120s", u->path, u->sent, more);
  if (lseek(u->part, 0, SEEK_SET) < 0)
    return err_errno(err, errno, "memory for the archive");
  if (api_upload(u->ctl, path, u->part, NULL, err) < 0)
    return -1;
  u->sent += u->part_len;
  u->part_len = 0;
  return ftruncate(u->part, 0) < 0 || lseek(u->part, 0, SEEK_SET) < 0 ? err_errno(err, errno, "memory for the archive") : 0;
}

/* Leaves the last part in u->part. Docker stops reading at the two blocks of zeros that end an archive, so tar must write nothing after them, and
 * the last part must have the second. */
static int send_all_but_last(struct upload *u, int archive, struct err *err) {
  uint8_t piece[1 << 16];
  for (ssize_t n; (n = read(archive, piece, sizeof piece));) {
    if (n < 0 && errno == EINTR)
      continue;
    if (n < 0)
      return err_errno(err, errno, "tar");
    if (u->part_len + (size_t)n > PART_MAX && send_part(u, "", err) < 0)
      return -1;
    if (file_write_all(u->part, piece, (size_t)n) < 0)
      return err_errno(err, errno, "memory for the archive");
    u->part_len += (size_t)n;
  }
  return 0;
}

/* Without the environment, whose TAR_OPTIONS could leave files out. */
static int start_tar(const char *folder, int out, pid_t *ret, struct err *err) {
  static const char exclude[] = "--exclude=./" SPEC_SEED_STATE;
  const char *const argv[] = {
      "tar",  "--create", "--file=-", "--format=gnu", "--blocking-factor=1", "--numeric-owner", "--warning=no-file-ignored", exclude, "--directory",
      folder, ".",        NULL};
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_adddup2(&actions, out, STDOUT_FILENO);
  int failed = posix_spawnp(ret, "tar", &actions, NULL, (char *const *)(uintptr_t)argv, (char *[]){NULL});
  posix_spawn_file_actions_destroy(&actions);
  return failed ? err_errno(err, failed, "tar") : 0;
}

/* 1: tar has not read all of it. */
static int pack(struct upload *u, const char *folder, struct err *err) {
  int ends[2], status = -1;
  pid_t pid;
  if (pipe2(ends, O_CLOEXEC) < 0)
    return err_errno(err, errno, "pipe");
  int started = start_tar(folder, ends[1], &pid, err);
  close(ends[1]);
  int rc = started < 0 ? -1 : send_all_but_last(u, ends[0], err);
  if (started == 0 && rc < 0)
    kill(pid, SIGKILL);
  close(ends[0]);
  while (started == 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR)
    continue;
  return rc < 0 ? -1 : status != 0;
}

static int send_folder(struct upload *u, const char *folder, struct err *err) {
  uint8_t before[32], after[32];
  char top[120];
  struct stat st;
  if (stat(folder, &st) < 0)
    return err_errno(err, errno, "%s", folder);
  int rc = fingerprint(folder, before, err) < 0 ? -1 : pack(u, folder, err);
  if (rc < 0 || fingerprint(folder, after, err) < 0 || check_containers(folder, err) < 0)
    return -1;
  if (memcmp(before, after, sizeof before) != 0)
    return err_set(err, ERR_CONFLICT, "%.250s has changed while it was read: " STOP_IT, folder);
  if (rc)
    return err_set(err, ERR_IO, "tar could not read all of %.250s", folder);
  snprintf(top, sizeof top, "&last=true&uid=%u&gid=%u&mode=%u", st.st_uid, st.st_gid, st.st_mode & 07777);
  return send_part(u, top, err);
}

int seed_folder_send(struct ctl *ctl, const char *folder, const char *project, const char *name, uint64_t *ret_bytes, struct err *err) {
  struct upload u = {.ctl = ctl};
  uint32_t id;
  if (crypto_random(&id, sizeof id, err) < 0)
    return -1;
  if ((u.part = memfd_create("seed", MFD_CLOEXEC)) < 0)
    return err_errno(err, errno, "memory for the archive");
  snprintf(u.path, sizeof u.path, "/api/v1/volumes/%.130s/seed?project=%.63s&upload=%" PRIu32, name, project, id);
  int rc = send_folder(&u, folder, err);
  close(u.part);
  if (rc == 0)
    *ret_bytes = u.sent;
  return rc;
}
