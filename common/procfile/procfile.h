/* Parses a Procfile: one `NAME: COMMAND` line for each process of an application.
 *
 * Blank lines, lines that start with '#', CRLF line endings and a byte-order mark are accepted. Errors give the line number and never quote a
 * command, which may contain a password. Threads: pure functions. */
#ifndef ORCA_COMMON_PROCFILE_PROCFILE_H
#define ORCA_COMMON_PROCFILE_PROCFILE_H

#include <stddef.h>

#include "common/err.h"

#define PROCFILE_MAX ((size_t)64 << 10)
#define PROCFILE_PROCESSES_MAX 32
#define PROCFILE_NAME_MAX 30
#define PROCFILE_COMMAND_MAX 4000
#define PROCFILE_ARGC 3

struct procfile_process {
  char name[PROCFILE_NAME_MAX + 1]; /* lowercased, with '-' for '_', so that it is a valid service name */
  char *command;                    /* a shell command: one line of UTF-8, never empty */
  unsigned line;
};

struct procfile {
  struct procfile_process processes[PROCFILE_PROCESSES_MAX]; /* in the order of the file */
  size_t count;
};

/* Leaves *ret empty on failure. An empty file is valid. */
int procfile_parse(const char *text, size_t len, struct procfile *ret, struct err *err);
void procfile_free(struct procfile *procfile); /* accepts one of all zeroes */

/* Returns the process, borrowed, or NULL. */
const struct procfile_process *procfile_find(const struct procfile *procfile, const char *name);

/* Returns the command with `exec` before its last program, so that the program replaces the shell and receives signals. Returns an unchanged copy
 * if `exec` could change what the command does. The caller frees it. */
char *procfile_script(const char *command);

/* Returns the container command {"/bin/sh", "-c", procfile_script(command)}. Release it with free_strings(argv, PROCFILE_ARGC). */
char **procfile_argv(const char *command);

#endif
