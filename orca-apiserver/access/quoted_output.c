#include "orca-apiserver/access/quoted_output.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-apiserver/state/records.h"

#define QUOTED_MAX 220u
#define REDACTED_MAX ((size_t)1 << 20)

static int redact_output(const struct api_cache *cache, const struct keyring *ring, const char *project, ProtobufCBinaryData output, struct buf *to,
                         struct err *err) {
  const struct api_principal who = api_principal_of_project("apiserver", API_ROLE_DEPLOYER, api_sandbox_origin(cache, project));
  struct redactor *redactor = redactor_new(cache, ring, &who, err);
  if (!redactor)
    return -1;

  redact(redactor, (const char *)output.data, output.len, to);
  redactor_free(redactor);
  return 0;
}

char *redacted_tail(const struct api_cache *cache, const struct keyring *ring, const char *project, ProtobufCBinaryData output, size_t limit) {
  struct err err;
  AUTO_BUF struct buf text = BUF_INIT(REDACTED_MAX);
  if (output.len && redact_output(cache, ring, project, output, &text, &err) < 0)
    return xasprintf("(output withheld: %s)", err.msg);

  char *tail = xstrdup(buf_str(&text) + (text.len > limit ? text.len - limit : 0));
  pb_make_utf8(tail);
  return tail;
}

char *with_quoted_output(const struct api_cache *cache, const struct keyring *ring, const char *project, const char *message,
                         ProtobufCBinaryData output) {
  if (!output.len)
    return xstrdup(message);

  struct err err;
  AUTO_BUF struct buf text = BUF_INIT(REDACTED_MAX);
  if (redact_output(cache, ring, project, output, &text, &err) < 0)
    return xasprintf("%s (output withheld: %s)", message, err.msg);

  size_t end = 0;
  for (size_t i = 0; i < text.len; i++) {
    if (text.data[i] <= ' ' || text.data[i] == 0x7f)
      text.data[i] = ' ';
    else
      end = i + 1;
  }
  if (!end)
    return xstrdup(message);

  size_t begin = end > QUOTED_MAX ? end - QUOTED_MAX : 0;
  char *line = xasprintf("%s: %s%.*s", message, begin ? "..." : "", (int)(end - begin), buf_str(&text) + begin);
  pb_make_utf8(line);
  return line;
}
