/* Warns before a deploy of databases that its checkpoints would omit. Threads: pure functions. */
#ifndef ORCA_APISERVER_DEPLOY_CHECKS_CHECKPOINT_WARNINGS_H
#define ORCA_APISERVER_DEPLOY_CHECKS_CHECKPOINT_WARNINGS_H

#include "common/spec/spec.h"

/* Calls `warn` for each database on an uncovered bind mount, if a service of its project takes checkpoints. The text is borrowed. */
void checkpoint_warnings(const struct spec_set *set, void (*warn)(void *arg, const char *text), void *arg);

#endif
