/* Imports the last lines of removed containers that releases without log history kept, each as a packed LogChunk. Threads: the store's. */
#ifndef ORCA_AGENT_HISTORY_LOG_IMPORT_H
#define ORCA_AGENT_HISTORY_LOG_IMPORT_H

#include "orca-agent/history/log_store.h"

/* Moves the directory's files into the store, and removes the directory. Can be repeated after an error or a crash. */
int log_import(struct log_store *store, const char *directory, struct err *err);

#endif
