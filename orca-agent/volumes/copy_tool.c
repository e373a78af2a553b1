#include "orca-agent/volumes/copy_tool.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/file.h"
#include "common/subprocess.h"
#include "orca-agent/volumes/change_scan.h"
#include "orca-agent/volumes/file_sums.h"
#include "orca-agent/volumes/volume_paths.h"

#define FAILED 1
#define RSYNC_PARTIAL 23
#define FROM_RECEIVER 20 /* descriptors that `relay` inherits through rsync */
#define TO_RECEIVER 21
#define WORDS_MAX 100u
#define VOLUMES_MAX 64

/* Docker labels the files for SELinux. A filter of attributes replaces rsync's own, which leaves out system.*. */
#define RSYNC_WORDS                                                                                                                                  \
  COPY_RSYNC, "--archive", "--hard-links", "--acls", "--xattrs", "--numeric-ids", "--delete", "--modify-window=-1", "--filter=-x security.selinux",  \
      "--filter=-x system.*"

struct volumes {
  const char *root;
  struct dirent **list;
  int count;
};

static int fail(const struct err *err) {
  fprintf(stderr, "%s\n", err->msg);
  return FAILED;
}

static int is_volume(const struct dirent *entry) {
  return strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
}

static void volumes_fini(struct volumes *v) {
  for (int i = 0; i < v->count; i++)
    free(v->list[i]);
  free(v->list);
}

static int volumes_init(struct volumes *v, const char *root, struct err *err) {
  *v = (struct volumes){.root = root};
  if ((v->count = scandir(root, &v->list, is_volume, alphasort)) < 0)
    return err_errno(err, errno, "%s", root);
  return v->count && v->count <= VOLUMES_MAX ? 0 : err_set(err, ERR_INVALID, "%s has %d volumes", root, v->count);
}

static int open_volume(const struct volumes *v, int n) {
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%.2000s/%s", v->root, v->list[n]->d_name);
  return open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

static int scan_all(const struct volumes *v, struct change_scan *scan, struct err *err) {
  for (int i = 0; i < v->count; i++)
    if (change_scan_walk(scan, v->root, v->list[i]->d_name, err) < 0)
      return -1;
  return 0;
}

/* Copies the volumes to `to`. Returns rsync's exit code; what it prints goes to stderr. */
static int run_rsync(const char *const *options, const struct volumes *v, const char *to, struct err *err) {
  char *words[WORDS_MAX + 1] = {0};
  size_t count = 0;
  posix_spawn_file_actions_t actions;
  pid_t pid;
  int status = 0;
  while (*options)
    words[count++] = xstrdup(*options++);
  for (int i = 0; i < v->count; i++)
    words[count++] = xasprintf("%s/%s", v->root, v->list[i]->d_name);
  words[count++] = xasprintf("%s/", to);
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_adddup2(&actions, STDIN_FILENO, FROM_RECEIVER);
  posix_spawn_file_actions_adddup2(&actions, STDOUT_FILENO, TO_RECEIVER);
  posix_spawn_file_actions_adddup2(&actions, STDERR_FILENO, STDOUT_FILENO);
  int error = posix_spawn(&pid, words[0], &actions, NULL, words, environ);
  if (!error && waitpid(pid, &status, 0) < 0)
    error = errno;
  posix_spawn_file_actions_destroy(&actions);
  while (count)
    free(words[--count]);
  if (error)
    return err_errno(err, error, COPY_RSYNC);
  return WIFEXITED(status) ? WEXITSTATUS(status) : err_set(err, ERR_IO, "rsync was killed by signal %d", WTERMSIG(status));
}

/* ---- before the rounds ---- */

static int measure(const struct volumes *v, struct err *err) {
  struct change_scan scan = {0};
  struct statvfs fs;
  int top = open_volume(v, 0), rc = top < 0 || fstatvfs(top, &fs) < 0 ? -1 : 0, error = errno;
  if (top >= 0)
    close(top);
  if (rc < 0)
    return err_errno(err, error, "%s", v->list[0]->d_name);
  if (scan_all(v, &scan, err) < 0)
    return -1;
  printf("%" PRIu64 " %" PRIu64 "\n", scan.bytes, (uint64_t)fs.f_bavail * fs.f_frsize);
  return 0;
}

/* What it leaves out is sent by the first round. */
static int prefill(const struct volumes *basis, const char *root, struct err *err) {
  int code = run_rsync((const char *const[]){RSYNC_WORDS, "--sparse", "--ignore-existing", "--", NULL}, basis, root, err);
  return code == RSYNC_PARTIAL ? 0 : code;
}

/* ---- texts before rsync's protocol: a length in two bytes, then the bytes; an empty one ends a list ---- */

static void put_text(FILE *to, const char *text) {
  size_t len = strlen(text);
  fputc((int)(len >> 8), to);
  fputc((int)(len & 0xff), to);
  fputs(text, to);
}

static void put_path(void *to, const char *path, const struct stat *st) {
  (void)st;
  put_text(to, path);
}

/* Reads no byte more: the rest is rsync's. */
static bool read_exactly(void *to, size_t len) {
  for (ssize_t n; len; len -= (size_t)n, to = (char *)to + n)
    if ((n = read(STDIN_FILENO, to, len)) <= 0)
      return false;
  return true;
}

/* Returns its length. */
static int get_text(char out[PATH_MAX], struct err *err) {
  uint8_t head[2] = {0};
  bool ok = read_exactly(head, sizeof head);
  size_t len = (size_t)head[0] << 8 | head[1];
  if (!ok || len >= PATH_MAX || !read_exactly(out, len))
    return err_set(err, ERR_IO, "the sender exited before the transfer started");
  out[len] = 0;
  return (int)len;
}

/* ---- the sender ---- */

static int write_to_disk(const struct volumes *v, struct err *err) {
  for (int i = 0; i < v->count; i++) {
    int top = open_volume(v, i), rc = top < 0 ? -1 : syncfs(top), error = errno;
    if (top >= 0)
      close(top);
    if (rc < 0)
      return err_errno(err, error, "flushing %s to disk", v->list[i]->d_name);
  }
  return 0;
}

/* Only a live round has written the pages to the disk, so only its beginning is a new mark. */
static int report(const struct volumes *v, bool live, struct change_mark begun, const char *old_mark, struct err *err) {
  char mark[COPY_MARK_MAX];
  struct change_mark now = change_mark_now();
  change_mark_text(begun, mark);
  struct change_scan scan = {.since_ns = live ? change_mark_since(mark, now) : begun.wall_ns, .ignores_future = !live};
  if (scan_all(v, &scan, err) < 0)
    return -1;
  fprintf(stderr, "\n" COPY_REPORT "%s %s\n", live ? mark : old_mark, scan.changes || (live && scan.untracked) ? COPY_CHANGING : COPY_STILL);
  return 0;
}

/* Call it before looking for changes, so that either this round or the next one notices a concurrent rename. */
static int complete_mark(const struct volumes *v, struct change_mark *mark, struct err *err) {
  char text[COPY_MARK_MAX];
  if (write_to_disk(v, err) < 0)
    return -1;

  change_mark_text(*mark, text);
  struct change_scan scan = {.since_ns = change_mark_since(text, *mark), .wants_layout = true};
  if (scan_all(v, &scan, err) < 0)
    return -1;

  mark->layout = scan.layout;
  return 0;
}

/* Needs a second scan only after a directory was renamed or removed. The receiver accepts a name twice. */
static int find_changes(const struct volumes *v, const char *mark, struct change_scan *scan, struct err *err) {
  scan->wants_layout = true;
  if (scan_all(v, scan, err) < 0)
    return -1;

  scan->layout_changed = scan->since_ns && !change_mark_has_layout(mark, scan->layout);
  return scan->layout_changed ? scan_all(v, scan, err) : 0;
}

static int send_round(const struct volumes *v, const char *kind, const char *mark, struct err *err) {
  char self[PATH_MAX] = "", rsh[PATH_MAX + 32], to[PATH_MAX];
  bool live = strcmp(kind, COPY_LIVE) == 0;
  struct change_mark begun = change_mark_now();
  struct change_scan scan = {.since_ns = change_mark_since(mark, begun), .found = put_path, .arg = stdout};
  if (live && complete_mark(v, &begun, err) < 0)
    return -1;
  if (find_changes(v, mark, &scan, err) < 0)
    return -1;
  put_text(stdout, "");
  if (fflush(stdout) != 0 || ferror(stdout))
    return err_errno(err, errno, "starting the transfer");
  if (subprocess_beside("orca-agent", self, err) < 0)
    return -1;
  snprintf(rsh, sizeof rsh, "--rsh='%s' volume relay", self);
  snprintf(to, sizeof to, "receiver:%.2000s", v->root);
  /* In place, a large file costs only the blocks that have changed. With --sparse rsync writes in small pieces, which is slow. */
  const char *const options[] = {RSYNC_WORDS, "--inplace", scan.sparse ? "--sparse" : "--no-sparse", "--blocking-io", rsh, "--", NULL};
  int code = run_rsync(options, v, to, err);
  return code < 0 || (strcmp(kind, COPY_LAST) != 0 && report(v, live, begun, mark, err) < 0) ? -1 : code;
}

static void pump(int from, int to) {
  static char piece[64 << 10];
  for (ssize_t n; (n = read(from, piece, sizeof piece)) > 0 && file_write_all(to, piece, (size_t)n) == 0;)
    continue;
}

/* Ends with the receiver, as ssh does. words: of the receiver's command, after the program's name. */
static int relay(char **words, struct err *err) {
  FILE *to = fdopen(TO_RECEIVER, "w");
  if (!to)
    return err_errno(err, errno, "the connection to the receiver");
  while (*words)
    put_text(to, *words++);
  put_text(to, "");
  /* NOLINTNEXTLINE(clang-analyzer-unix.Stream): fclose() would close TO_RECEIVER, which pump() still needs */
  pid_t upstream = fflush(to) == 0 ? fork() : -1;
  if (upstream < 0)
    return err_errno(err, errno, "the connection to the receiver");
  if (!upstream) {
    pump(STDIN_FILENO, TO_RECEIVER);
    _exit(0);
  }
  pump(FROM_RECEIVER, STDOUT_FILENO);
  kill(upstream, SIGKILL);
  waitpid(upstream, NULL, 0);
  return 0;
}

/* ---- the receiver ---- */

/* A name of a file with several is removed: in place, rsync would change the others too, though they may be files of their own by now. */
static int make_differ(int root, const char *path, struct err *err) {
  static const struct timespec never[2] = {{.tv_nsec = UTIME_OMIT}, {.tv_sec = 86400, .tv_nsec = 123456789}};
  const char *name;
  struct stat st;
  int folder = volume_open_parent(root, path, false, &name);
  int rc = folder < 0 ? -1 : fstatat(folder, name, &st, AT_SYMLINK_NOFOLLOW);
  if (rc == 0 && S_ISREG(st.st_mode))
    rc = st.st_nlink > 1 ? unlinkat(folder, name, 0) : utimensat(folder, name, never, AT_SYMLINK_NOFOLLOW);
  rc = rc < 0 && errno != ENOENT && errno != ENOTDIR ? err_errno(err, errno, "%.200s", path) : 0;
  if (folder >= 0)
    close(folder);
  return rc;
}

static int receive(const char *root_path, struct err *err) {
  char text[PATH_MAX], *words[WORDS_MAX + 1] = {0};
  size_t count = 0;
  int root = open(root_path, O_RDONLY | O_DIRECTORY | O_CLOEXEC), len;
  if (root < 0)
    return err_errno(err, errno, "%s", root_path);
  while ((len = get_text(text, err)) > 0 && make_differ(root, text, err) == 0)
    continue;
  close(root);
  if (len != 0)
    return -1;
  words[count++] = xstrdup(COPY_RSYNC);
  while (count < WORDS_MAX && (len = get_text(text, err)) > 0)
    words[count++] = xstrdup(text);
  if (len == 0 && count > 2 && strcmp(words[1], "--server") == 0) {
    free(words[count - 1]);
    words[count - 1] = xasprintf("%s/", root_path); /* where the files go is not the sender's choice */
    execv(words[0], words);
    err_errno(err, errno, COPY_RSYNC);
  } else if (len >= 0) {
    err_set(err, ERR_INVALID, "the sender did not request an rsync server");
  }
  while (count)
    free(words[--count]);
  return -1;
}

/* ---- comparing both sides ---- */

static int read_ahead(const struct volumes *v, const char *path, struct err *err) {
  sleep(CHANGE_SLACK_S); /* what the last round has written is to count as settled */
  struct change_mark mark = change_mark_now();
  if (write_to_disk(v, err) < 0)
    return -1;
  struct file_sums *sums = file_sums_new(mark);
  int rc = 0;
  for (int i = 0; rc == 0 && i < v->count; i++)
    rc = file_sums_read_ahead(sums, v->root, v->list[i]->d_name, err);
  rc = rc < 0 ? rc : file_sums_save(sums, path, err);
  file_sums_free(sums);
  return rc;
}

static int print_sums(const struct volumes *v, const char *path, struct err *err) {
  struct file_sums *sums = file_sums_load(path, err);
  int rc = sums ? 0 : -1;
  for (int i = 0; rc == 0 && i < v->count; i++)
    rc = file_sums_print(sums, v->root, v->list[i]->d_name, stdout, err);
  file_sums_free(sums);
  return rc == 0 && (fflush(stdout) != 0 || ferror(stdout)) ? err_errno(err, errno, "printing the checksums") : rc;
}

int copy_tool_main(int argc, char **argv) {
  struct err err;
  struct volumes v = {0};
  int code;
  if (argc == 2 && strcmp(argv[0], "measure") == 0)
    code = volumes_init(&v, argv[1], &err) < 0 ? -1 : measure(&v, &err);
  else if (argc == 3 && strcmp(argv[0], "prefill") == 0)
    code = access(argv[2], F_OK) < 0 ? 0 : volumes_init(&v, argv[2], &err) < 0 ? -1 : prefill(&v, argv[1], &err);
  else if (argc == 4 && strcmp(argv[0], "send") == 0)
    code = volumes_init(&v, argv[1], &err) < 0 ? -1 : send_round(&v, argv[2], argv[3], &err);
  else if (argc == 2 && strcmp(argv[0], "sync") == 0)
    code = volumes_init(&v, argv[1], &err) < 0 ? -1 : write_to_disk(&v, &err);
  else if (argc == 3 && strcmp(argv[0], "read-ahead") == 0)
    code = volumes_init(&v, argv[1], &err) < 0 ? -1 : read_ahead(&v, argv[2], &err);
  else if (argc == 3 && strcmp(argv[0], "sums") == 0)
    code = volumes_init(&v, argv[1], &err) < 0 ? -1 : print_sums(&v, argv[2], &err);
  else if (argc == 2 && strcmp(argv[0], "receive") == 0)
    code = receive(argv[1], &err);
  else if (argc > 3 && strcmp(argv[0], "relay") == 0)
    code = relay(argv + 3, &err);
  else
    return -1;
  volumes_fini(&v);
  return code < 0 ? fail(&err) : code;
}
