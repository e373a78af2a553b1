/* Follows the output of a job's run. Threads: none. */
#ifndef ORCA_ORCACTL_LOGS_H
#define ORCA_ORCACTL_LOGS_H

#include "orcactl/core/ctl.h"

enum run_output {
  RUN_OUTPUT_PRINTED,
  RUN_OUTPUT_EMPTY,
  RUN_OUTPUT_INCOMPLETE,  /* some lines may be missing */
  RUN_OUTPUT_UNAVAILABLE, /* no line could be read */
};

/* Prints the output of a run of a job (PROJECT/NAME) until it ends, also over restarts of the apiserver. */
enum run_output logs_follow_run(struct ctl *ctl, const char *job, long long run);

#endif
