#include "orca-apiserver/rest/build_files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/list.h"

#define FOLDER "/var/tmp" /* on disk, unlike /tmp and /run; the unit gives the apiserver its own */
#define UPLOADS_MAX 16u
#define BYTES_MAX ((uint64_t)2 << 30)

static struct build_upload *held;

int build_load_check(struct build_load all, struct build_load own, struct err *err) {
  if (own.count > UPLOADS_MAX / 2 || own.bytes > BYTES_MAX / 2) /* so that one sender leaves room for others */
    return err_set(err, ERR_BUSY, "a token can queue at most %u uploaded builds, totaling %u GiB: try again after a build finishes", UPLOADS_MAX / 2,
                   (unsigned)(BYTES_MAX >> 31));
  if (all.count > UPLOADS_MAX || all.bytes > BYTES_MAX)
    return err_set(err, ERR_BUSY, "a master can queue at most %u uploaded builds, totaling %u GiB: try again after a build finishes", UPLOADS_MAX,
                   (unsigned)(BYTES_MAX >> 30));
  return 0;
}

void build_upload_hold(struct build_upload *upload, const char *by, uint64_t bytes) {
  *upload = (struct build_upload){.bytes = bytes, .next = held};
  snprintf(upload->by, sizeof upload->by, "%s", by);
  held = upload;
}

void build_upload_release(struct build_upload *upload) {
  LIST_UNLINK(held, upload);
  upload->bytes = 0;
}

int build_uploads_fit(const char *by, struct build_load all, struct build_load own, struct err *err) {
  for (const struct build_upload *one = held; one; one = one->next) {
    build_load_add(&all, one->bytes);
    if (strncmp(one->by, by, sizeof one->by - 1) == 0)
      build_load_add(&own, one->bytes);
  }
  return build_load_check(all, own, err);
}

int build_file_new(struct err *err) {
  char path[] = FOLDER "/orca-build-XXXXXX";
  int fd = mkostemp(path, O_CLOEXEC);
  if (fd >= 0 && unlink(path) == 0)
    return fd;
  int why = errno;
  if (fd >= 0)
    close(fd);
  return err_set(err, why == ENOSPC ? ERR_NO_SPACE : ERR_IO, "the master failed to save the build context in " FOLDER ": %s", strerror(why));
}
