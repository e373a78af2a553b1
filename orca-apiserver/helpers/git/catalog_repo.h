/* Reads a template catalog from the default branch of a public repository. Threads: none. */
#ifndef ORCA_GIT_CATALOG_REPO_H
#define ORCA_GIT_CATALOG_REPO_H

#include <jansson.h>

/* For {"home", "repo"}, returns {"templates"}. With "template", "project" and "domain", returns {"text", "deploy", "secrets", "notes", "policy"}.
 * After a failure, the answer has "error". */
json_t *catalog_repo_read(const json_t *request);

#endif
