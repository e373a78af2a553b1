/* Runs a program without a shell. Threads: none. */
#ifndef ORCA_ORCACTL_RUN_PROGRAM_H
#define ORCA_ORCACTL_RUN_PROGRAM_H

#include "common/buf.h"
#include "common/err.h"

/* The path that starts this orcactl again. In the standalone bundle, /proc/self/exe is the dynamic loader, so its launcher sets ORCACTL_LAUNCHER. */
const char *run_program_self(void);
/* Describes the errno of a failed posix_spawnp(), and keeps it in err->sys_errno. Returns -1. */
int run_program_start_error(const char *program, int error, struct err *err);

/* argv ends with NULL; argv[0] is looked up in PATH. Waits until it ends; -1 unless its exit code is 0. */
int run_program(const char *const *argv, struct err *err);
/* The same, with this descriptor as its stdout. */
int run_program_into(const char *const *argv, int output, struct err *err);
/* The same, with `input` on its stdin. */
int run_program_with_input(const char *const *argv, const char *input, struct err *err);
/* The same; what it prints, to stderr too, is appended to `output`. */
int run_program_quietly(const char *const *argv, const char *input, struct buf *output, struct err *err);

#endif
