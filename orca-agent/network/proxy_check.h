/* Checks that a proxy's event loop runs. The check connects to the HTTP port and closes its own side; the proxy responds by closing the other. A
 * connection alone proves nothing, because the kernel accepts it for a hung proxy. A request would appear in the proxy's logs and metrics.
 *
 * Time is counted in calls, so that a stall of the agent itself is not held against the proxy. Threads: the loop's. */
#ifndef ORCA_AGENT_NETWORK_PROXY_CHECK_H
#define ORCA_AGENT_NETWORK_PROXY_CHECK_H

#include <stdbool.h>
#include <stdint.h>

#define PROXY_CHECK_EVERY 2u /* calls from one connection to the next */
#define PROXY_CHECK_DEAD 7u  /* calls without a response; longer than a restart of the proxy takes */

struct proxy_check {
  int fd; /* -1: no connection is open */
  bool has_closed;
  unsigned since_connect;
  unsigned silence; /* calls since the last response, up to PROXY_CHECK_DEAD */
};

#define PROXY_CHECK_INIT ((struct proxy_check){.fd = -1, .since_connect = PROXY_CHECK_EVERY, .silence = PROXY_CHECK_DEAD})

/* Call it with each beat of the election. address: in host byte order. Returns whether the proxy has responded lately. */
bool proxy_check_run(struct proxy_check *check, uint32_t address, uint16_t port);
void proxy_check_stop(struct proxy_check *check); /* the struct is as after PROXY_CHECK_INIT */

#endif
