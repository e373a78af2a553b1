#include "orca-agent/trash.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "common/alloc.h"
#include "common/child.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/log.h"

#define EMPTY_EVERY (5 * NS_PER_SEC)
#define RETRY_AFTER (300 * NS_PER_SEC)

struct trash {
  struct loop *loop;
  char *directory;
  struct loop_timer timer;
  struct child remover;
  bool has_failed;
};

static int move_to_trash(const char *agent_dir, const char *path) {
  AUTO_FREE char *directory = xasprintf("%s/trash", agent_dir);
  if (mkdir(directory, 0700) < 0 && errno != EEXIST)
    return -1;

  /* The inode number is unique while the tree exists, and needs no further directory, which a full disk would refuse. */
  struct stat st;
  if (lstat(path, &st) < 0)
    return -1;

  AUTO_FREE char *name = xasprintf("%s/%llu", directory, (unsigned long long)st.st_ino);
  return rename(path, name);
}

void trash_put(const char *agent_dir, const char *path) {
  if (remove(path) == 0 || errno == ENOENT) /* a file, or an empty directory */
    return;

  if (move_to_trash(agent_dir, path) < 0)
    log_warn("failed to delete a directory", "path", path, "error", strerror(errno));
}

int trash_main(const char *directory) {
  DIR *dir = opendir(directory);
  if (!dir) {
    printf("%s", strerror(errno));
    return 1;
  }

  int failure = 0;
  for (const struct dirent *entry; (entry = readdir(dir));) {
    AUTO_FREE char *path = xasprintf("%s/%s", directory, entry->d_name);
    if (entry->d_name[0] != '.' && file_remove_tree(path) < 0)
      failure = errno;
  }
  closedir(dir);

  if (failure)
    printf("%s", strerror(failure));
  return failure != 0;
}

static void schedule(struct trash *trash, const char *error) {
  if (error && !trash->has_failed)
    log_warn("failed to delete unused files", "directory", trash->directory, "error", error);

  trash->has_failed = error != NULL;
  loop_timer_in(trash->loop, &trash->timer, error ? RETRY_AFTER : EMPTY_EVERY);
}

static void on_emptied(void *arg, const struct child_result *result) {
  schedule(arg, result->status ? result->output : NULL);
}

static bool has_entries(const char *directory) {
  DIR *dir = opendir(directory);
  if (!dir)
    return false;

  const struct dirent *entry;
  while ((entry = readdir(dir)) && entry->d_name[0] == '.')
    ;
  bool found = entry != NULL;
  closedir(dir);
  return found;
}

static void on_timer(void *arg) {
  struct trash *trash = arg;
  if (!has_entries(trash->directory)) {
    schedule(trash, NULL);
    return;
  }

  const char *const argv[] = {"/proc/self/exe", "empty-trash", trash->directory, NULL};
  struct err err;
  if (child_start(&trash->remover, trash->loop, &(struct subprocess_options){.argv = argv, .output_max = 256}, 0, on_emptied, trash, &err) < 0)
    schedule(trash, err.msg);
}

struct trash *trash_open(struct loop *loop, const char *agent_dir) {
  struct trash *trash = xmalloc(sizeof *trash);
  *trash = (struct trash){.loop = loop, .directory = xasprintf("%s/trash", agent_dir), .timer = {.cb = on_timer, .arg = trash}};

  /* Created now, while the disk may still have space. */
  if (mkdir(trash->directory, 0700) < 0 && errno != EEXIST)
    schedule(trash, strerror(errno));
  else
    schedule(trash, NULL);
  return trash;
}

void trash_close(struct trash *trash) {
  loop_timer_cancel(trash->loop, &trash->timer);
  child_cancel(&trash->remover);
  free(trash->directory);
  free(trash);
}
