/* Quotes the output of a project's container in a stored error, which may reach alerts. Threads: the loop's. */
#ifndef ORCA_APISERVER_ACCESS_QUOTED_OUTPUT_H
#define ORCA_APISERVER_ACCESS_QUOTED_OUTPUT_H

#include "orca-apiserver/access/redact.h"

/* Returns "MESSAGE: " and the end of the output as one line without the project's secrets, or only the message if there is nothing to quote.
 * The caller frees it. */
char *with_quoted_output(const struct api_cache *cache, const struct keyring *ring, const char *project, const char *message,
                         ProtobufCBinaryData output);
/* Returns the last `limit` bytes of the output without the project's secrets. The caller frees it. */
char *redacted_tail(const struct api_cache *cache, const struct keyring *ring, const char *project, ProtobufCBinaryData output, size_t limit);

#endif
