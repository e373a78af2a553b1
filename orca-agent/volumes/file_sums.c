#include "orca-agent/volumes/file_sums.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/crypto/crypto.h"
#include "common/file.h"
#include "orca-agent/volumes/volume_paths.h"

#define KEPT_MAX 500000u /* 16 MB; further files are read when they are compared */

struct file_sum {
  uint64_t device, inode;
  int64_t ctime_ns;
  uint64_t crc;
};

struct file_sums {
  struct buf stored; /* the mark's text in COPY_MARK_MAX bytes, then the sums, which are sorted once they are saved */
  int64_t since_ns;
};

struct walk {
  struct change_scan scan;
  struct file_sums *sums;
  int root;
  FILE *to;
  struct err *err;
  bool failed;
};

static int by_inode(const void *left, const void *right) {
  const struct file_sum *a = left, *b = right;
  return a->device != b->device ? (a->device < b->device ? -1 : 1) : (a->inode > b->inode) - (a->inode < b->inode);
}

static size_t count_of(const struct file_sums *sums) {
  return sums->stored.len > COPY_MARK_MAX ? (sums->stored.len - COPY_MARK_MAX) / sizeof(struct file_sum) : 0;
}

static struct file_sums *sums_new(void) {
  struct file_sums *sums = xcalloc(1, sizeof *sums);
  sums->stored = BUF_INIT(COPY_MARK_MAX + KEPT_MAX * sizeof(struct file_sum));
  return sums;
}

struct file_sums *file_sums_new(struct change_mark mark) {
  struct file_sums *sums = sums_new();
  char text[COPY_MARK_MAX] = "";
  change_mark_text(mark, text);
  buf_add(&sums->stored, text, sizeof text);
  sums->since_ns = change_mark_since(text, change_mark_now());
  return sums;
}

struct file_sums *file_sums_load(const char *path, struct err *err) {
  struct file_sums *sums = sums_new();
  if (file_read(path, 0, &sums->stored, err) < 0 && err->sys_errno != ENOENT) {
    file_sums_free(sums);
    return NULL;
  }
  sums->since_ns = count_of(sums) ? change_mark_since(buf_str(&sums->stored), change_mark_now()) : 0;
  return sums;
}

int file_sums_save(struct file_sums *sums, const char *path, struct err *err) {
  if (buf_failed(&sums->stored))
    return err_errno(err, ENOMEM, "saving the checksums");
  qsort(sums->stored.data + COPY_MARK_MAX, count_of(sums), sizeof(struct file_sum), by_inode);
  return file_write_unsynced(path, sums->stored.data, sums->stored.len, 0600, err);
}

void file_sums_free(struct file_sums *sums) {
  if (sums)
    buf_free(&sums->stored);
  free(sums);
}

static struct file_sum identity_of(const struct stat *st) {
  return (struct file_sum){.device = st->st_dev, .inode = st->st_ino, .ctime_ns = change_time_of(st)};
}

static bool is_settled(const struct walk *walk, const struct file_sum *sum) {
  return !walk->scan.untracked && sum->ctime_ns < walk->sums->since_ns;
}

/* -1 with errno, which is ESTALE if the path leads to another file by now. */
static int read_sum(int root, const char *path, struct file_sum *sum) {
  static uint8_t piece[128 << 10];
  const char *name;
  struct stat st;
  ssize_t n = -1;
  int folder = volume_open_parent(root, path, false, &name);
  int fd = folder < 0 ? -1 : openat(folder, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
  if (fd >= 0 && fstat(fd, &st) == 0) {
    errno = ESTALE;
    while (S_ISREG(st.st_mode) && st.st_dev == sum->device && st.st_ino == sum->inode && (n = read(fd, piece, sizeof piece)) > 0)
      sum->crc = crypto_crc32c((uint32_t)sum->crc, piece, (size_t)n);
  }
  int error = errno;
  if (fd >= 0)
    close(fd);
  if (folder >= 0)
    close(folder);
  errno = error;
  return n < 0 ? -1 : 0;
}

/* A file that can't be read now is read again when it is compared, which reports the error. */
static void remember(void *arg, const char *path, const struct stat *st) {
  struct walk *walk = arg;
  struct file_sum sum = identity_of(st);
  if (is_settled(walk, &sum) && count_of(walk->sums) < KEPT_MAX && read_sum(walk->root, path, &sum) == 0)
    buf_add(&walk->sums->stored, &sum, sizeof sum);
}

static void print(void *arg, const char *path, const struct stat *st) {
  struct walk *walk = arg;
  struct file_sum sum = identity_of(st);
  const struct file_sum *known =
      is_settled(walk, &sum) ? bsearch(&sum, walk->sums->stored.data + COPY_MARK_MAX, count_of(walk->sums), sizeof sum, by_inode) : NULL;
  if (known && known->ctime_ns == sum.ctime_ns)
    sum.crc = known->crc;
  else if (!walk->failed && read_sum(walk->root, path, &sum) < 0)
    walk->failed = err_errno(walk->err, errno, "%.200s", path) < 0;
  if (!walk->failed)
    fprintf(walk->to, "%08" PRIx64 " %jd %s\n", sum.crc, (intmax_t)st->st_size, path);
}

static int walk_files(struct walk *walk, const char *root, const char *name) {
  walk->scan.arg = walk;
  if ((walk->root = open(root, O_RDONLY | O_DIRECTORY | O_CLOEXEC)) < 0)
    return err_errno(walk->err, errno, "%s", root);
  int rc = change_scan_walk(&walk->scan, root, name, walk->err);
  close(walk->root);
  return walk->failed ? -1 : rc;
}

int file_sums_read_ahead(struct file_sums *sums, const char *root, const char *name, struct err *err) {
  return walk_files(&(struct walk){.scan = {.found = remember}, .sums = sums, .err = err}, root, name);
}

int file_sums_print(struct file_sums *sums, const char *root, const char *name, FILE *to, struct err *err) {
  return walk_files(&(struct walk){.scan = {.found = print}, .sums = sums, .to = to, .err = err}, root, name);
}
