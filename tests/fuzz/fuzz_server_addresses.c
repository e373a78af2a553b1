/* Every address that is found in a variable is a valid entry of [service.egress]. */
#include "common/alloc.h"
#include "common/cidr.h"
#include "common/cleanup.h"
#include "common/spec/server_addresses.h"
#include "common/spec/spec.h"
#include "tests/fuzz/fuzz.h"

static void check(void *arg, const char *address) {
  char host[SPEC_EGRESS_HOST];
  uint32_t port;
  struct cidr range;
  (void)arg;

  if (!spec_egress_parse(address, host, &port, &range))
    abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  AUTO_FREE char *text = xstrndup((const char *)data, size);
  server_addresses_find("URL", text, true, check, NULL);
  server_addresses_find("DB_HOST", text, false, check, NULL);
  return 0;
}
