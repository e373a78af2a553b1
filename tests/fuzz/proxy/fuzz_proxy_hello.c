/* The first bytes of a connection to the port for HTTPS. */
#include <stdlib.h>
#include <string.h>

#include "orca-proxy/tls/client_hello.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  uint8_t *copy = malloc(size + !size);
  struct span name;
  if (!copy)
    return 0;
  memcpy(copy, data, size);
  if (client_hello_read(copy, size, &name) == CLIENT_HELLO_NAMED && (!name.len || name.at < copy || name.at + name.len > copy + size))
    abort();
  free(copy);
  return 0;
}
