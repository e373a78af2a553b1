#include "orca-apiserver/handlers/monitoring/metrics_text.h"

void metrics_head(struct buf *out, const char *name, const char *type, const char *help) {
  buf_printf(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

/* Most values are valid names, but node names and addresses come from records. */
void metrics_label(struct buf *out, const char *key, const char *value, bool first) {
  buf_printf(out, "%s%s=\"", first ? "{" : ",", key);
  for (; *value; value++) {
    if (*value == '"' || *value == '\\')
      buf_add_byte(out, '\\');
    buf_add_byte(out, *value == '\n' ? ' ' : (uint8_t)*value);
  }
  buf_add_byte(out, '"');
}
