/* The HTTP side of auth = "team": reads what a master must check from a request, and writes the forward auth response for the result.
 * docs/internals/team-login.md describes the protocol. Threads: pure functions. */
#ifndef ORCA_PROXY_TEAM_LOGIN_H
#define ORCA_PROXY_TEAM_LOGIN_H

#include "common/spec/team_auth.h"
#include "orca-proxy/http/target.h"
#include "proto/node.pb-c.h"

#define TEAM_USER_HEADER "X-Orca-User"
#define TEAM_RESPONSE_MAX 12288

struct team_request {
  bool https;
  bool is_callback;   /* for TEAM_CALLBACK_PATH, so `ticket` is a code */
  bool is_navigation; /* a browser loads a page, and can follow a redirect to the login */
  bool path_is_cut;
  uint8_t client[16]; /* its IP address */
  char project[64], service[64];
  char origin[TEAM_ORIGIN_MAX];
  char path[TEAM_PATH_MAX];     /* with the query */
  char ticket[TEAM_TICKET_MAX]; /* hex digits; "": missing or malformed */
  char slot[TEAM_SLOT_LEN + 1], verifier[TEAM_CHALLENGE_LEN + 1];
};

static inline bool team_is_callback(const struct target *t) {
  return span_is(t->path, TEAM_CALLBACK_PATH);
}

/* service: "PROJECT/NAME". Sets all but `client`. */
void team_request_read(struct team_request *ret, const struct head *h, const struct target *t, const char *service, bool https);
/* Returns whether a script or form of another origin sent the request. SameSite does not stop those of sibling subdomains. */
bool team_request_is_cross_origin(const struct team_request *request, const struct head *h);

/* Removes orca's login cookies and TEAM_USER_HEADER. room: HEAD_MAX bytes, into which changed fields then point. Call it once per head. */
void team_strip_credentials(struct head *h, uint8_t *room);

/* These return the length of the response in `out`, or 0 if it does not fit. Only an admitted request gets a 2xx status, and a callback never does.
 * visitor: NULL if no master has answered. random: becomes the verifier of a new login. */
size_t team_response(const struct team_request *request, const Node__Visitor *visitor, const uint8_t random[32], const char *node,
                     uint8_t out[TEAM_RESPONSE_MAX]);
/* Makes the client repeat the request, which then reaches the next proxy process. */
size_t team_response_retry(const struct team_request *request, const char *node, uint8_t out[TEAM_RESPONSE_MAX]);

#endif
