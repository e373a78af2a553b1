/* Runs the program of [acme] dns_hook. Threads: none. */
#ifndef ORCA_ACME_DNS_HOOK_H
#define ORCA_ACME_DNS_HOOK_H

#include <stdbool.h>

#include "common/err.h"

/* Returns when it has ended. A program that only the apiserver's user may run is run as a copy, made of the descriptor that the apiserver has sent.
 */
int dns_hook_run(const char *hook, bool present, const char *name, const char *value, struct err *err);

#endif
