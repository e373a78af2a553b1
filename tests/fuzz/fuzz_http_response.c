/* HTTP responses, whole and in pieces: the result must not depend on the cuts. The first byte is the size of the pieces. */
#include "common/http/response.h"
#include "tests/fuzz/fuzz.h"

struct result {
  struct http_response response;
  uint8_t *body;
  size_t len;
};

static struct result decode(const uint8_t *data, size_t size, size_t piece) {
  struct result r = {.body = malloc(size)};
  http_response_init(&r.response);

  for (size_t at = 0; at < size; at += piece) {
    size_t n = size - at < piece ? size - at : piece;
    memcpy(r.body + r.len, data + at, n);
    size_t len = http_response_decode(&r.response, r.body + r.len, n);
    if (len > n || (len && r.response.status < 200))
      abort();
    r.len += len;
  }

  http_response_end(&r.response);
  if (r.response.state == HTTP_RESPONSE_DONE ? r.response.status < 200 : !r.response.fault)
    abort();
  return r;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  if (size < 2)
    return 0;

  struct result whole = decode(data + 1, size - 1, size);
  struct result cut = decode(data + 1, size - 1, data[0] % 16 + 1u);
  if (whole.response.state != cut.response.state || whole.response.status != cut.response.status)
    abort();
  if (whole.len != cut.len || memcmp(whole.body, cut.body, whole.len) != 0)
    abort();

  free(whole.body);
  free(cut.body);
  return 0;
}
