/* Writes the service.toml that `orcactl launch` proposes. The cluster can also deploy it from the application's repository. Threads: pure functions.
 */
#ifndef ORCA_ORCACTL_LAUNCH_FILE_H
#define ORCA_ORCACTL_LAUNCH_FILE_H

#include <stdbool.h>

#include "common/buf.h"
#include "common/procfile/procfile.h"

enum launch_builder { LAUNCH_DOCKERFILE, LAUNCH_GENERATED, LAUNCH_STATIC, LAUNCH_NIXPACKS };

struct launch_file {
  const char *project, *domain;
  unsigned port;
  enum launch_builder builder;
  bool pins_builder; /* the Dockerfile is generated although the sources have a nixpacks.toml */
  const struct procfile *procfile;
};

/* Returns the process that has the build if the Procfile has only workers, borrowed. Returns NULL if the application has a web service. */
const struct procfile_process *launch_file_main_worker(const struct procfile *procfile);

/* Check the result with buf_failed(). */
void launch_file_write(const struct launch_file *file, struct buf *to);

#endif
