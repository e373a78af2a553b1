/* Return URLs, cookies and codes of the team login. An accepted URL has one unambiguous origin, and no made-up ticket is accepted. */
#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "orca-apiserver/access/login_urls.h"
#include "orca-apiserver/team/visitor_ticket.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  static const struct api_cache cache;
  static const struct keyring keyring = {.master = {.there = true, .id = "first"}};
  AUTO_FREE char *text = xstrndup((const char *)data, size);

  struct return_url url;
  if (return_url_parse(text, &url) && (strpbrk(url.origin, "@\\?#% ") || text[strlen(url.origin)] != '/' || strpbrk(url.path, "\r\n")))
    abort();

  struct err err;
  Node__CheckVisitor check = NODE__CHECK_VISITOR__INIT;
  check.cookie = text;
  check.code = size % 4 ? NULL : text;
  AUTO_PB Node__Visitor *visitor = visitor_check(&(struct ticket_issuer){&cache, &keyring, 1}, &check, &err);
  if (!visitor || visitor->access != NODE__VISITOR_ACCESS__VISITOR_UNKNOWN)
    abort();
  return 0;
}
