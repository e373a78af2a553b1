/* TASK_SCRUB: erases deleted data from a sandbox's volume that no container uses, and flushes it to disk. It can be repeated after an interruption.
 *
 * - SQLite databases are rewritten without their free pages and journals.
 * - The files that seeds have replaced are deleted.
 * - A directory with the subdirectory .orca-rebuilt keeps only that subdirectory's contents. An engine's `sanitize` creates it.
 *
 * Threads: a process of its own, in a tool container. */
#ifndef ORCA_AGENT_VOLUMES_VOLUME_SCRUB_H
#define ORCA_AGENT_VOLUMES_VOLUME_SCRUB_H

#include "common/err.h"

/* Follows no symbolic link. */
int volume_scrub(const char *root, struct err *err);

#endif
