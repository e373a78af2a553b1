/* Collects the files of the infra directory that specs name, while the specs are read. Inside of common/spec only. Threads: one owner. */
#ifndef ORCA_COMMON_SPEC_MOUNT_FILES_H
#define ORCA_COMMON_SPEC_MOUNT_FILES_H

#include "common/file_source.h"
#include "common/spec/spec_set.h"

struct mount_files {
  const struct file_source *source; /* its paths are relative to the infra directory */
  struct spec_set *set;
  size_t bytes, part_bytes; /* of all files so far: of small ones, and of those in parts */
};

/* Makes the reader add files to the set. `files` must outlive the reading. */
void mount_files_attach(struct mount_files *files, struct spec_reader *r);

#endif
