#include "common/logs/line_joiner.h"

bool line_joiner_must_end(const struct line_joiner *j, int64_t ns, size_t len) {
  return j->ns && (j->ns != ns || j->text.len + len > LOG_LINE_MAX);
}

void line_joiner_add(struct line_joiner *j, int64_t ns, const void *text, size_t len) {
  if (!j->ns)
    j->text = BUF_INIT(LOG_LINE_MAX + 1);
  j->ns = ns;
  buf_add(&j->text, text, len);
}

void line_joiner_clear(struct line_joiner *j) {
  buf_free(&j->text);
  j->ns = 0;
}
