/* Why lego has failed, from what it has printed. Providers quote requests with their credentials, and everyone who sees the domain reads the error.
 * Threads: a pure function. */
#ifndef ORCA_ACME_LEGO_ERROR_H
#define ORCA_ACME_LEGO_ERROR_H

#include <jansson.h>

#include "common/err.h"

/* Sets *err and returns -1. secrets: an array of texts. Neither they, nor their parts, nor the query of any URL are in the message. */
int lego_error(const char *output, const char *provider, const json_t *secrets, struct err *err);

#endif
