/* The gRPC messages of BuildKit's session stream. */
#include <stdint.h>
#include <stdlib.h>

#include "common/cleanup.h"
#include "orca-agent/builds/session_tunnel.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  AUTO_BUF struct buf framed = BUF_INIT(1 << 20);
  AUTO_BUF struct buf plain = BUF_INIT(1 << 20);
  if (buf_add(&framed, data, size) < 0)
    return 0;

  if (session_tunnel_unwrap(&framed, &plain) == 0 && plain.len + framed.len > size)
    abort();
  return 0;
}
