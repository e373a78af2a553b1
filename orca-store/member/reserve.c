#include "orca-store/member/reserve.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <unistd.h>

#include "common/alloc.h"
#include "orca-store/log/disk.h"

#define SIZE (2 * DISK_COPY_LEAST)
#define PIECE ((size_t)1 << 20) /* random and long enough that no file system can compress or deduplicate it */

static int open_dir(const char *dir) {
  return open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

void reserve_release(const char *dir) {
  int fd = open_dir(dir);
  if (fd < 0)
    return;
  struct disk *disk = disk_posix();
  if (disk->copy_room(disk, fd) < DISK_COPY_LEAST && unlinkat(fd, "reserve", 0) == 0)
    syncfs(fd); /* the blocks are free after this sync; if it fails, the start reports the error */
  close(fd);
}

/* Fills the file. Returns its length. */
static uint64_t fill(int fd) {
  uint64_t done = 0;
  void *piece = xmalloc(PIECE);
  for (size_t have = 0; have < PIECE;) {
    ssize_t n = getrandom((char *)piece + have, PIECE - have, 0);
    have += n > 0 ? (size_t)n : 0;
  }
  for (ssize_t n; done < SIZE && (n = write(fd, piece, PIECE)) > 0;)
    done += (uint64_t)n;
  free(piece);
  return done;
}

void reserve_keep(const char *dir) {
  int fd = open_dir(dir);
  if (fd < 0)
    return;
  struct disk *disk = disk_posix();
  uint64_t room = disk->copy_room(disk, fd);
  int file = room == UINT64_MAX || room < 2 * SIZE ? -1 : openat(fd, "reserve", O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (file >= 0) {
    if (fill(file) < SIZE)
      unlinkat(fd, "reserve", 0); /* the space was used meanwhile: the next start tries again */
    close(file);
  }
  close(fd);
}
