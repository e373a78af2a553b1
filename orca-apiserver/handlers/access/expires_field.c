#include "orca-apiserver/handlers/access/expires_field.h"

#include "common/spec/spec.h"

#define EXPIRES_MAX_MS (INT64_C(3650) * 24 * 3600 * 1000)

void api_read_expires(const struct api_request *r, const json_t *value, struct spec_faults *faults, int64_t *ret_ms) {
  const char *text = json_string_value(value);
  int64_t now = api_now_ms(r->api), at = 0;
  uint64_t age;
  if (json_is_null(value))
    return;

  if (text && spec_parse_duration(text, &age, NULL) == 0)
    at = age < EXPIRES_MAX_MS ? now + (int64_t)age : INT64_MAX;
  else if (!text || api_time_parse(text, &at) < 0)
    at = 0;

  if (at <= now)
    api_fault(faults, "expires", "must be a time in the future (2030-01-02T03:04:05Z), or a duration from now (720h)");
  else if (at > now + EXPIRES_MAX_MS)
    api_fault(faults, "expires", "must be within ten years");
  else
    *ret_ms = at;
}
