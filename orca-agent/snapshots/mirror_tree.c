#include "orca-agent/snapshots/mirror_tree.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/fs.h>
#include <search.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <time.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/loop.h"
#include "orca-agent/snapshots/mirror_content.h"
#include "orca-agent/snapshots/mirror_index.h"
#include "orca-agent/snapshots/mirror_metadata.h"
#include "orca-agent/snapshot_space.h"
#include "orca-agent/volumes/change_scan.h"

#define DEPTH_MAX 400u                /* each level holds two descriptors */
#define DEFERRED_MAX ((off_t)4 << 30) /* bytes; the duration of a live pass must still predict that of the pause */
#define OPEN_FLAGS (O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC)

/* A file with several hard links that this pass has mirrored. */
struct linked_file {
  dev_t device;
  ino_t inode, copy_inode;
  char copy_path[];
};

struct walk {
  struct mirror_pass *pass;
  struct mirror_index known, verified; /* by the previous pass, and by this one */
  void *linked;                        /* tsearch(3) tree of struct linked_file: sources and their copies */
  int64_t begun_ns;
  uint64_t missing_bytes;
  char path[PATH_MAX]; /* of the current entry in the copy */
  unsigned depth;
  struct err *err;
};

/* One name in a source directory and in its copy. */
struct pair {
  int source_directory, copy_directory;
  const char *name;
  bool tracked;             /* the file system updates ctime reliably */
  struct stat source, copy; /* copy.st_mode is 0 if there is no copy */
};

struct listing {
  struct dirent **names;
  int count;
};

static int mirror_children(struct walk *w, int source, int copy);

/* ---- concurrent changes ---- */

static bool is_settled(const struct walk *w, const struct pair *e, const struct stat *st) {
  return e->tracked && change_time_of(st) < w->begun_ns - CHANGE_SLACK_S * NS_PER_SEC;
}

/* st: the status after the entry was read. A ctime in the future comes from a clock that was set back, not from a write during the pass. */
static void note_status(struct walk *w, const struct pair *e, const struct stat *st) {
  w->pass->unsettled += !is_settled(w, e, st);
  w->pass->disturbed |= change_time_of(st) != change_time_of(&e->source);
  w->pass->disturbed |= change_time_of(st) >= w->begun_ns && change_time_of(st) <= change_mark_now().wall_ns;
}

/* An entry that the application has just removed or replaced is a change, not an error. */
static int source_failed(struct walk *w, int error) {
  if (error != ENOENT && error != ENOTDIR && error != ELOOP && error != ESTALE && error != EINVAL && error != ENXIO)
    return err_errno(w->err, error, "opening");

  w->pass->unsettled++;
  w->pass->disturbed = true;
  return 0;
}

static int remove_copy(struct walk *w, struct pair *e) {
  if (e->copy.st_mode && file_remove_tree(w->path) < 0)
    return err_errno(w->err, errno, "removing the outdated copy");

  e->copy = (struct stat){0};
  return 0;
}

static int finish_opened(struct walk *w, const struct pair *e, int source, int copy) {
  struct stat after;
  if (mirror_metadata_basic(&e->source, e->copy_directory, e->name, w->err) < 0)
    return -1;
  if (mirror_metadata_extended(source, copy, w->err) < 0)
    return -1;

  if (fstat(source, &after) < 0)
    return source_failed(w, errno);
  note_status(w, e, &after);
  return 0;
}

/* ---- hard links ---- */

static int by_inode(const void *left, const void *right) {
  const struct linked_file *a = left, *b = right;
  if (a->device != b->device)
    return a->device < b->device ? -1 : 1;
  return (a->inode > b->inode) - (a->inode < b->inode);
}

static const struct linked_file *find_linked(const struct walk *w, const struct stat *st) {
  const struct linked_file key = {.device = st->st_dev, .inode = st->st_ino};
  struct linked_file *const *found = st->st_nlink > 1 ? tfind(&key, &w->linked, by_inode) : NULL;
  return found ? *found : NULL;
}

static void remember_linked(struct walk *w, const struct stat *st, ino_t copy_inode) {
  if (st->st_nlink < 2 || find_linked(w, st))
    return;

  size_t size = strlen(w->path) + 1;
  struct linked_file *file = xmalloc(sizeof *file + size);
  *file = (struct linked_file){.device = st->st_dev, .inode = st->st_ino, .copy_inode = copy_inode};
  memcpy(file->copy_path, w->path, size);
  allocated(tsearch(file, &w->linked, by_inode));
}

static int mirror_hard_link(struct walk *w, struct pair *e, const struct linked_file *first) {
  note_status(w, e, &e->source);
  if (e->copy.st_ino == first->copy_inode)
    return 0;

  if (remove_copy(w, e) < 0)
    return -1;
  return link(first->copy_path, w->path) < 0 ? err_errno(w->err, errno, "creating a hard link") : 0;
}

/* ---- regular files ---- */

/* The pause compares every unsettled file again. A live pass only warms the page cache and reduces the writes during the pause. */
static bool can_defer(const struct walk *w, const struct pair *e, int source, int copy) {
  if (w->pass->paused || !e->tracked || is_settled(w, e, &e->source))
    return false;

  return e->source.st_size <= DEFERRED_MAX - w->pass->deferred_bytes && mirror_content_is_warm(source, e->source.st_size, copy);
}

static int copy_content(struct walk *w, const struct pair *e, int source, int copy) {
  if (e->copy.st_size > e->source.st_size && ftruncate(copy, e->source.st_size) < 0)
    return err_errno(w->err, errno, "setting the size");
  if (!e->source.st_size)
    return 0;

  if (ioctl(copy, FICLONE, source) == 0)
    return 0;

  /* Without reflinks, refuse a copy that cannot fit before writing any of it. */
  if (snapshot_space_check_fd(copy, w->missing_bytes, w->err) < 0)
    return -1;
  w->missing_bytes = 0;

  if (can_defer(w, e, source, copy)) {
    w->pass->deferred_bytes += e->source.st_size;
    return 0;
  }
  return mirror_content(source, e->source.st_size, copy, e->copy.st_size, w->pass->write_behind, w->err);
}

static int copy_file(struct walk *w, struct pair *e) {
  struct stat opened;
  AUTO_CLOSE int source = openat(e->source_directory, e->name, O_RDONLY | OPEN_FLAGS);
  if (source < 0)
    return source_failed(w, errno);

  /* A slow write sets ctime when it begins. Seeking for data waits for the inode lock that the write holds; on XFS, reading does. */
  if (e->tracked && lseek(source, 0, SEEK_DATA) < 0 && errno != ENXIO && errno != ESPIPE)
    return source_failed(w, errno);
  if (fstat(source, &opened) < 0)
    return source_failed(w, errno);
  if (!S_ISREG(opened.st_mode) || opened.st_ino != e->source.st_ino)
    return source_failed(w, ESTALE);
  e->source = opened;

  /* A write through mmap updates ctime only if the page is clean. */
  bool indexed = !w->pass->paused && is_settled(w, e, &e->source);
  if (indexed && sync_file_range(source, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER) < 0)
    return err_errno(w->err, errno, "flushing");

  AUTO_CLOSE int copy = openat(e->copy_directory, e->name, O_RDWR | O_CREAT | OPEN_FLAGS, 0600);
  if (copy < 0)
    return err_errno(w->err, errno, "opening the copy");
  if (fstat(copy, &e->copy) < 0)
    return err_errno(w->err, errno, "reading the copy's status");
  if (copy_content(w, e, source, copy) < 0)
    return -1;

  w->pass->compared++;
  if (indexed)
    mirror_index_add(&w->verified, &e->source, &e->copy);
  return finish_opened(w, e, source, copy);
}

static int mirror_file(struct walk *w, struct pair *e) {
  const struct linked_file *first = find_linked(w, &e->source);
  if (first)
    return mirror_hard_link(w, e, first);

  /* The copy is still linked to a name whose source is a different file now. */
  if (find_linked(w, &e->copy) && remove_copy(w, e) < 0)
    return -1;

  if (e->copy.st_mode && e->copy.st_size == e->source.st_size && mirror_index_has(&w->known, &e->source, &e->copy))
    mirror_index_add(&w->verified, &e->source, &e->copy);
  else if (copy_file(w, e) < 0)
    return -1;

  if (e->copy.st_mode) {
    remember_linked(w, &e->source, e->copy.st_ino);
    remember_linked(w, &e->copy, e->copy.st_ino);
  }
  return 0;
}

/* ---- other types ---- */

static int mirror_symlink(struct walk *w, struct pair *e) {
  static char wanted[PATH_MAX], present[PATH_MAX];
  ssize_t len = readlinkat(e->source_directory, e->name, wanted, sizeof wanted - 1);
  if (len < 0)
    return source_failed(w, errno);
  wanted[len] = 0;

  if (readlinkat(e->copy_directory, e->name, present, sizeof present) != len || memcmp(wanted, present, (size_t)len) != 0) {
    if (remove_copy(w, e) < 0)
      return -1;
    if (symlinkat(wanted, e->copy_directory, e->name) < 0)
      return err_errno(w->err, errno, "creating a symbolic link");
  }

  note_status(w, e, &e->source);
  return mirror_metadata_basic(&e->source, e->copy_directory, e->name, w->err);
}

static int mirror_special(struct walk *w, const struct pair *e) {
  if (!e->copy.st_mode && mknodat(e->copy_directory, e->name, e->source.st_mode, e->source.st_rdev) < 0)
    return err_errno(w->err, errno, "creating a special file");

  return mirror_metadata_basic(&e->source, e->copy_directory, e->name, w->err);
}

static int mirror_directory(struct walk *w, const struct pair *e) {
  AUTO_CLOSE int source = openat(e->source_directory, e->name, O_RDONLY | O_DIRECTORY | OPEN_FLAGS);
  if (source < 0)
    return source_failed(w, errno);

  if (!e->copy.st_mode && mkdirat(e->copy_directory, e->name, 0700) < 0)
    return err_errno(w->err, errno, "creating a directory");
  AUTO_CLOSE int copy = openat(e->copy_directory, e->name, O_RDONLY | O_DIRECTORY | OPEN_FLAGS);
  if (copy < 0)
    return err_errno(w->err, errno, "opening the copy");

  if (mirror_children(w, source, copy) < 0)
    return -1;

  /* The directory may be a mount point. */
  struct pair opened = *e;
  opened.tracked = change_is_tracked(source);
  return finish_opened(w, &opened, source, copy);
}

/* ---- the walk ---- */

static int mirror_entry(struct walk *w, struct pair *e) {
  if (fstatat(e->source_directory, e->name, &e->source, AT_SYMLINK_NOFOLLOW) < 0)
    return source_failed(w, errno);
  if (fstatat(e->copy_directory, e->name, &e->copy, AT_SYMLINK_NOFOLLOW) < 0 && errno != ENOENT)
    return err_errno(w->err, errno, "reading the copy's status");

  bool other_type = (e->source.st_mode & S_IFMT) != (e->copy.st_mode & S_IFMT) || e->source.st_rdev != e->copy.st_rdev;
  if (other_type && remove_copy(w, e) < 0)
    return -1;
  if (!e->copy.st_mode && snapshot_space_check_fd(e->copy_directory, 0, w->err) < 0)
    return -1;

  switch (e->source.st_mode & S_IFMT) {
  case S_IFREG:
    return mirror_file(w, e);
  case S_IFDIR:
    return mirror_directory(w, e);
  case S_IFLNK:
    return mirror_symlink(w, e);
  default:
    return mirror_special(w, e);
  }
}

static int is_child(const struct dirent *entry) {
  return strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
}

static int by_name(const struct dirent **a, const struct dirent **b) {
  return strcmp((*a)->d_name, (*b)->d_name);
}

static void listing_fini(struct listing *listing) {
  for (int i = 0; i < listing->count; i++)
    free(listing->names[i]);
  free(listing->names);
}

static int enter(struct walk *w, const char *name) {
  size_t len = strlen(w->path);
  if (w->depth == DEPTH_MAX || len + 1 + strlen(name) >= sizeof w->path)
    return err_set(w->err, ERR_TOO_LARGE, "the directories are nested too deeply");

  snprintf(w->path + len, sizeof w->path - len, "/%s", name);
  w->depth++;
  return 0;
}

static void leave(struct walk *w) {
  *strrchr(w->path, '/') = 0;
  w->depth--;
}

static int remove_deleted(struct walk *w, const struct listing *wanted, int copy) {
  AUTO(listing_fini) struct listing present = {0};
  present.count = scandirat(copy, ".", &present.names, is_child, by_name);
  if (present.count < 0)
    return err_errno(w->err, errno, "listing the copy");

  for (int i = 0, at = 0; i < present.count; i++) {
    const char *name = present.names[i]->d_name;
    while (at < wanted->count && strcmp(wanted->names[at]->d_name, name) < 0)
      at++;
    if (at < wanted->count && strcmp(wanted->names[at]->d_name, name) == 0)
      continue;

    if (enter(w, name) < 0)
      return -1;
    if (file_remove_tree(w->path) < 0)
      return err_errno(w->err, errno, "removing the outdated copy");
    leave(w);
  }
  return 0;
}

/* After an error, w->path is the entry that has failed. */
static int mirror_children(struct walk *w, int source, int copy) {
  AUTO(listing_fini) struct listing wanted = {0};
  wanted.count = scandirat(source, ".", &wanted.names, is_child, by_name);
  if (wanted.count < 0)
    return source_failed(w, errno);
  if (remove_deleted(w, &wanted, copy) < 0)
    return -1;

  bool tracked = change_is_tracked(source);
  for (int i = 0; i < wanted.count; i++) {
    struct pair e = {.source_directory = source, .copy_directory = copy, .name = wanted.names[i]->d_name, .tracked = tracked};
    if (enter(w, e.name) < 0)
      return -1;
    if (mirror_entry(w, &e) < 0)
      return -1;
    leave(w);
  }
  return 0;
}

static void walk_fini(struct walk *w) {
  mirror_index_fini(&w->known);
  mirror_index_fini(&w->verified);
  tdestroy(w->linked, free);
}

int mirror_tree(const char *from, const char *to, struct mirror_pass *pass, struct err *err) {
  AUTO_CLOSE int source = open(from, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (source < 0)
    return err_errno(err, errno, "%s", from);
  AUTO_CLOSE int copy = open(to, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (copy < 0)
    return err_errno(err, errno, "%s", to);

  AUTO(walk_fini) struct walk w = {.pass = pass, .known = mirror_index_new(), .verified = mirror_index_new(), .err = err};
  AUTO_FREE char *index = xasprintf("%s/" MIRROR_INDEX, to);
  if (mirror_index_take(&w.known, index, err) < 0)
    return -1;

  struct timespec now;
  clock_gettime(CLOCK_REALTIME_COARSE, &now); /* the clock of file timestamps */
  w.begun_ns = (int64_t)now.tv_sec * NS_PER_SEC + now.tv_nsec;
  w.missing_bytes = pass->missing_bytes;
  snprintf(w.path, sizeof w.path, "%s", to);
  if (mirror_children(&w, source, copy) < 0)
    return err->code == ERR_NO_SPACE ? -1 : err_context(err, "%.150s", w.path + strlen(to));

  return mirror_index_save(&w.verified, index, err);
}

int mirror_clear(const char *to, struct err *err) {
  AUTO_CLOSE int copy = open(to, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (copy < 0)
    return err_errno(err, errno, "%s", to);

  struct walk w = {.err = err};
  snprintf(w.path, sizeof w.path, "%s", to);
  return remove_deleted(&w, &(struct listing){0}, copy);
}
