/* Requests to a service with the team login. No login cookie is forwarded, and an unknown visitor gets a well-formed refusal. */
#include "orca-proxy/http/team_login.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  static struct head h;
  static uint8_t path[HEAD_MAX], cookies[HEAD_MAX], out[TEAM_RESPONSE_MAX];
  struct target t;
  const char *why;
  if (head_parse_request(&h, data, size) != HEAD_OK || !target_parse(&t, &h, path, &why))
    return 0;

  struct team_request request;
  team_request_read(&request, &h, &t, "shop/web", size % 2);
  (void)team_request_is_cross_origin(&request, &h);

  team_strip_credentials(&h, cookies);
  if (head_cookie(&h, "orca").at || head_cookie(&h, "orca-team").at || head_cookie(&h, "__Host-orca-team").at)
    abort();

  size_t len = team_response(&request, &(Node__Visitor)NODE__VISITOR__INIT, (uint8_t[32]){0}, "n1", out);
  if (head_parse_answer(&h, out, len, false) != HEAD_OK || h.status < 300)
    abort();

  len = team_response_retry(&request, "n1", out);
  if (head_parse_answer(&h, out, len, false) != HEAD_OK || h.status < 300)
    abort();
  return 0;
}
