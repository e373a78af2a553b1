/* Parts of a repository's address: "git@github.com:acme/shop.git", "https://github.com/acme/shop". Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_GIT_ADDRESS_H
#define ORCA_COMMON_SPEC_GIT_ADDRESS_H

#include <stdbool.h>

#define GIT_NAME_MAX 256

/* The address without host and ".git": "acme/shop"; also from "acme/shop" itself. false: nothing is left, or it is too long. */
bool git_address_name(const char *address, char out[GIT_NAME_MAX]);
/* Where the host's web pages and API are: "https://github.com". http:// stays http, with its port; the port of SSH is left out. false: it has no
 * host.
 */
bool git_address_web(const char *address, char out[GIT_NAME_MAX]);
/* Whether both name one repository, also over another protocol or port. */
bool git_address_same(const char *a, const char *b);

#endif
