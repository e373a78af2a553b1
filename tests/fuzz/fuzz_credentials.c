/* The passwords found in a value are ordered ranges within it, and a value with a password is a secret. */
#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/import/importer.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  AUTO_FREE char *value = xstrndup((const char *)data, size);
  bool is_secret = secret_by_value("SETTING", value);

  struct password_range range = {0};
  for (size_t end = 0; secret_next_password(value, &range); end = range.end) {
    if (range.start <= end || range.end < range.start || range.end > strlen(value))
      abort();
    if (range.start < range.end && !is_secret)
      abort();
  }

  if (secret_in_script("WEBHOOK_URL", value) && !secret_by_value("WEBHOOK_URL", value))
    abort();
  if (secret_by_name(value) != secret_by_value(value, "word"))
    abort();
  return 0;
}
