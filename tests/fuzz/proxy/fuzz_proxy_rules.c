/* What rules read of a request or of a load balancer: the PROXY protocol, addresses, cookies, accepted codings, passwords, redirects. A redirect
 * never leads to a host that the rule does not name. */
#include "orca-proxy/http/compress.h"
#include "orca-proxy/http/passwords.h"
#include "orca-proxy/http/target.h"
#include "orca-proxy/l4/proxy_header.h"
#include "orca-proxy/routing/path_rule.h"
#include "orca-proxy/routing/rules.h"
#include "tests/fuzz/fuzz.h"

static void check(bool ok) {
  if (!ok)
    abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  static struct head h;
  static uint8_t room[HEAD_MAX];
  static char out[2 * HEAD_MAX];
  uint8_t addr[16] = {0}, peer[16] = {[10] = 0xff, [11] = 0xff, [12] = 10};
  size_t len;
  enum proxy_header r = proxy_header_parse(data, size, &len, addr);
  check(len <= size && (r == PROXY_HEADER_OK || r == PROXY_HEADER_LOCAL || !len || r == PROXY_HEADER_BAD));
  if (head_parse_request(&h, data, size) != HEAD_OK)
    return 0;
  struct cidr trusted;
  struct target t;
  const char *why;
  check(cidr_parse("10.0.0.0/8", &trusted));
  rules_client_address(&h, &trusted, 1, peer, addr);
  (void)head_cookie(&h, "orca.p.a");
  (void)compress_accepted(&h);
  for (unsigned i = 0; i < h.count; i++)
    password_check_free(password_check_new(h.fields[i].value, "a:$2y$05$tgVMnjUHCAeXm8mCMN8LHequwRgRDpTEPlWyVQHhJaskY0itSYFsy"));
  if (!target_parse(&t, &h, room, &why))
    return 0;
  struct path_rule rules[] = {path_rule_make("/*", "/*", 301), path_rule_make("/a/*", "/*", 301), path_rule_make("https://x/*", "https://y/*", 301)};
  for (size_t i = 0; i < 3; i++) {
    len = path_rule_apply(&rules[i], true, t.host, t.path, t.query, out, sizeof out);
    check(!len || i == 2 ? !len || strncmp(out, "https://y/", 10) == 0 : out[0] == '/' && out[1] != '/' && !strpbrk(out, "\r\n"));
  }
  return 0;
}
