/* Answers of DNS servers: whatever they send, the records stay within their lists and their texts are printable. */
#include <stdlib.h>
#include <string.h>

#include "orca-apiserver/helpers/acme/dns_answer.h"
#include "tests/fuzz/fuzz.h"

#define SIZE 4

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  uint8_t addresses[SIZE][16];
  struct dns_caa caa[SIZE];
  if (dns_answer_addresses(data, size, addresses, size ? data[0] % SIZE : 0, SIZE) > SIZE)
    abort();
  int count = dns_answer_caa(data, size, caa, SIZE);
  if (count > SIZE)
    abort();
  for (int i = 0; i < count; i++)
    for (const char *c = caa[i].value; *c; c++)
      if (*c < ' ' || *c == 0x7f || strlen(caa[i].tag) >= sizeof caa[i].tag)
        abort();
  return 0;
}
