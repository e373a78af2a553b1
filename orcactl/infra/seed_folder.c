#include "orcactl/infra/seed_folder.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/file_source.h"
#include "common/json.h"
#include "common/spec/seed/seed_document.h"
#include "common/spec/rules/spec_files.h"
#include "common/tar.h"
#include "orcactl/import/engine.h"
#include "orcactl/infra/seed_index.h"
#include "orcactl/infra/seed_stream.h"
#include "orcactl/setup/run_program.h"

#define STOP_IT "stop the containers that write to it with `docker compose stop`, then deploy again"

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
                   cause == ENOENT ? STOP_IT : "deploy as a user who can read the whole directory, such as root");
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

/* Starts the archive with the volume's state file, which is the base of later syncs. */
static int send_state(struct seed_stream *stream, const char *folder, const char *version, struct err *err) {
  AUTO(seed_document_free) struct seed_document state = {.header = pb_new(&model__seed_state__descriptor)};
  state.header->digest = xstrdup(version);
  if (seed_index_scan(folder, &state.files, err) < 0)
    return -1;

  AUTO_BUF struct buf encoded = BUF_INIT(SEED_DOCUMENT_MAX);
  if (seed_document_encode(&state, &encoded, err) < 0)
    return -1;

  static const char padding[TAR_BLOCK];
  char header[TAR_BLOCK];
  tar_write_header(SPEC_SEED_STATE, 0600, encoded.len, header);
  if (seed_stream_write(stream, header, sizeof header, err) < 0)
    return -1;
  if (seed_stream_write(stream, encoded.data, encoded.len, err) < 0)
    return -1;
  return seed_stream_write(stream, padding, tar_padding(encoded.len), err);
}

/* Without the environment, whose TAR_OPTIONS could leave files out. Docker stops reading at the two zero blocks that end an archive,
 * so tar must not pad it. */
static int start_tar(const char *folder, int out, pid_t *ret, struct err *err) {
  static const char exclude[] = "--exclude=./" SPEC_SEED_STATE "*";
  const char *const argv[] = {
      "tar",  "--create", "--file=-", "--format=gnu", "--blocking-factor=1", "--numeric-owner", "--warning=no-file-ignored", exclude, "--directory",
      folder, ".",        NULL};
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_adddup2(&actions, out, STDOUT_FILENO);
  int failed = posix_spawnp(ret, "tar", &actions, NULL, (char *const *)(uintptr_t)argv, (char *[]){NULL});
  posix_spawn_file_actions_destroy(&actions);
  return failed ? run_program_start_error("tar", failed, err) : 0;
}

/* 1: tar has not read all of it. */
static int pack(struct seed_stream *u, const char *folder, struct err *err) {
  int ends[2], status = -1;
  pid_t pid;
  if (pipe2(ends, O_CLOEXEC) < 0)
    return err_errno(err, errno, "pipe");
  int started = start_tar(folder, ends[1], &pid, err);
  close(ends[1]);
  int rc = started < 0 ? -1 : seed_stream_copy(u, ends[0], UINT64_MAX, err);
  if (started == 0 && rc < 0)
    kill(pid, SIGKILL);
  close(ends[0]);
  while (started == 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR)
    continue;
  return rc < 0 ? -1 : status != 0;
}

static int send_folder(struct seed_stream *u, const char *folder, const char *version, struct err *err) {
  uint8_t before[32], after[32];
  char top[120];
  struct stat st;
  if (stat(folder, &st) < 0)
    return err_errno(err, errno, "%s", folder);
  if (fingerprint(folder, before, err) < 0)
    return -1;
  if (version && send_state(u, folder, version, err) < 0)
    return -1;

  int rc = pack(u, folder, err);
  if (rc < 0 || fingerprint(folder, after, err) < 0 || check_containers(folder, err) < 0)
    return -1;
  if (memcmp(before, after, sizeof before) != 0)
    return err_set(err, ERR_CONFLICT, "%.250s changed while it was being read: " STOP_IT, folder);
  if (rc)
    return err_set(err, ERR_IO, "tar could not read all of %.250s", folder);
  snprintf(top, sizeof top, "&uid=%u&gid=%u&mode=%u", st.st_uid, st.st_gid, st.st_mode & 07777);
  return seed_stream_finish(u, top, NULL, err);
}

int seed_folder_send(struct ctl *ctl, const char *folder, const json_t *row, uint64_t *ret_bytes, struct err *err) {
  AUTO(seed_stream_close) struct seed_stream stream = SEED_STREAM_INIT;
  if (seed_stream_open(&stream, ctl, row, "seed", err) < 0)
    return -1;
  if (send_folder(&stream, folder, json_text_or_null(row, "seed_version"), err) < 0)
    return -1;

  *ret_bytes = stream.sent;
  return 0;
}
