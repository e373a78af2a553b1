/* Rate limits for passwords that a stranger cannot use to lock the owner out.
 *
 * A browser in which the user has logged in presents a device token, and has a limit that strangers cannot reach. Other attempts count against their
 * IP address. They also count against the username, but that delays only addresses with a recent failure of their own. An attempt is counted before
 * its password is hashed, so parallel requests gain nothing. Threads: one owner; time is passed in, from a monotonic clock. */
#ifndef ORCA_APISERVER_LOGIN_LIMIT_H
#define ORCA_APISERVER_LOGIN_LIMIT_H

#include <stdbool.h>

#include "orca-apiserver/access/throttle.h"

struct login_attempt {
  uint8_t charged[2][16]; /* throttle keys */
  unsigned count;
};

/* Returns 0 and counts the attempt as a failure, or returns the delay in ms. */
int64_t login_limit_admit(struct api_throttle *throttle, const char *name, const uint8_t address[16], bool known_device, int64_t now_ms,
                          struct login_attempt *ret);
/* Call it unless the password was wrong. */
void login_limit_refund(struct api_throttle *throttle, struct login_attempt *attempt);

#endif
