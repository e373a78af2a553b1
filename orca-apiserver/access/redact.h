/* Removes secrets from text that leaves the cluster: what tools answer to MCP clients, what the model gets, and why a check fails.
 *
 * Known values are the secrets within the caller's reach, also their former values, with their lines, passwords in URLs, and their forms in JSON,
 * base64 and URLs, and the values of variables like DB_PASSWORD in specs. What only looks like a secret is removed too: orca's tokens, PEM keys,
 * `password=…`. Threads: the loop's. */
#ifndef ORCA_APISERVER_REDACT_H
#define ORCA_APISERVER_REDACT_H

#include "orca-apiserver/access/auth.h"
#include "orca-apiserver/access/keyring.h"
#include "orca-apiserver/state/cache.h"

#define REDACT_MIN 4u /* bytes: shorter values occur in any text */

struct redactor;

/* Decrypts the secrets of the projects that `who` sees: masking others in a text that it chose would confirm guesses. NULL: one can't be decrypted;
 * then nothing may be sent. */
struct redactor *redactor_new(const struct api_cache *cache, const struct keyring *ring, const struct api_principal *who, struct err *err);
void redactor_free(struct redactor *redactor); /* wipes the values; takes NULL */
/* For values that are in no record. */
void redactor_add(struct redactor *redactor, const char *value, size_t len);
/* Appends the text without secrets: "[redacted]" is in their place. */
void redact(struct redactor *redactor, const char *text, size_t len, struct buf *to);

#endif
