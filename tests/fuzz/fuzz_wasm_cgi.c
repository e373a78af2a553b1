/* What a module prints becomes the head of a response: no line of it may end where the module did not end it, or the client would read another
 * response. */
#include <string.h>

#include "orca-agent/helpers/wasm/cgi.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  struct cgi_answer answer;
  struct buf head = BUF_INIT(1 << 20);
  struct err err;
  if (cgi_answer_read(data, size, &answer, &head, &err) == 0) {
    if (answer.status < 200 || answer.status > 599 || answer.body + answer.body_len != data + size || memmem(head.data, head.len, "\r\n\r\n", 4))
      __builtin_trap();
    for (size_t i = 0; i < head.len; i++)
      if ((head.data[i] == '\n') != (i > 0 && head.data[i - 1] == '\r'))
        __builtin_trap();
  }
  buf_free(&head);
  return 0;
}
