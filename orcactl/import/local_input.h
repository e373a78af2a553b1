/* Files of this machine, and orcactl's environment, as the input of a Compose project. Threads: none. */
#ifndef ORCA_ORCACTL_LOCAL_INPUT_H
#define ORCA_ORCACTL_LOCAL_INPUT_H

#include "common/compose/compose.h"
#include "orcactl/core/ctl.h"

struct local_input {
  struct compose_input input;
  struct folder_source folder;
  struct file_source on_disk; /* the functions of `folder`, while it also serves stdin as the file "-" */
  struct buf piped;
  json_t *environment;
  char *shown;
  char *files[CTL_GIVEN_MAX + 1], *env_files[CTL_GIVEN_MAX + 1];
  const char *profiles[CTL_GIVEN_MAX + 1];
};

/* files: as the user has typed them; the project's folder is that of the first, which may be the folder itself. None: the current folder. Takes
 * --project, --profile, --env-file and --env from ctl. Close it also after a failure. */
int local_input_open(struct local_input *ret, const struct ctl *ctl, const char *const *files, size_t count, struct err *err);
void local_input_close(struct local_input *local);

#endif
