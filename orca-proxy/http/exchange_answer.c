/* What rules change of an instance's answer: its fields, and whether it is compressed. */
#include <stdio.h>

#include "orca-proxy/http/exchange_internal.h"

/* A compressor for the answer, whose fields then tell of it; NULL: it goes on as it is. */
struct compressor *exchange_compressor(struct worker *w, const struct exchange *x, const struct head *h) {
  struct compressor *z = compress_is_worth(h) && w->compressing < COMPRESSING_MAX ? compressor_new(x->coding) : NULL;
  w->compressing += z != NULL;
  return z;
}

/* A strong ETag names the bytes, which are others now (RFC 9110 section 8.8.1). */
static size_t compressed_fields(struct worker *w, enum coding coding, struct head *h, size_t len) {
  char *out = w->fields + len;
  for (unsigned i = 0; i < h->count; i++) {
    struct span value = h->fields[i].value;
    if (span_is_nocase(h->fields[i].name, "etag") && value.len && value.len < 200 && value.at[0] == '"') {
      h->fields[i].named_by_connection = true;
      out += snprintf(out, 256, "ETag: W/%.*s\r\n", (int)value.len, (const char *)value.at);
    }
  }
  rules_drop_field(h, "accept-ranges");
  out += snprintf(out, 128, "Content-Encoding: %s\r\nVary: Accept-Encoding\r\n", compress_name(coding));
  return (size_t)(out - w->fields);
}

struct span exchange_answer_fields(struct worker *w, const struct exchange *x, const struct rules *r, struct head *h, const struct compressor *z) {
  bool https = x->client->https;
  size_t len = rules_answer_fields(r, h, https, w->fields, sizeof w->fields - 1024);
  if (r->cookie && x->endpoint->sticky != x->sticky)
    len += (size_t)snprintf(w->fields + len, 512, "Set-Cookie: %.300s=%016llx; Path=/; HttpOnly; SameSite=Lax%s\r\n", r->cookie,
                            (unsigned long long)x->endpoint->sticky, https ? "; Secure" : "");
  if (r->team) /* a CDN must not serve it to others */
    len += (size_t)snprintf(w->fields + len, 32, "Cache-Control: private\r\n");
  if (*x->request_id)
    len += (size_t)snprintf(w->fields + len, 64, "X-Request-Id: %s\r\n", x->request_id);
  if (z)
    len = compressed_fields(w, x->coding, h, len);
  return (struct span){(const uint8_t *)w->fields, len};
}
