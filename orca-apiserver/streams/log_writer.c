#include "orca-apiserver/streams/log_writer.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "orca-apiserver/rest/api.h"

static void add_quoted(struct buf *out, const uint8_t *s, size_t len) {
  static const char hex[] = "0123456789abcdef";
  size_t plain = 0, i = 0;
  buf_add_byte(out, '"');
  while (i < len) {
    uint8_t c = s[i];
    if (c >= 0x20 && c < 0x7f && c != '"' && c != '\\') {
      i++;
      continue;
    }
    size_t more = c >= 0xf0 ? 4 : c >= 0xe0 ? 3 : c >= 0xc0 ? 2 : 1;
    if (c >= 0xc0 && i + more <= len && pb_utf8_valid((const char *)s + i, more)) {
      i += more;
      continue;
    }
    buf_add(out, s + plain, i - plain);
    if (c >= 0x80) {
      buf_add(out, "\xef\xbf\xbd", 3);
    } else if (c == '"' || c == '\\') {
      const char escaped[2] = {'\\', (char)c};
      buf_add(out, escaped, 2);
    } else {
      const char escaped[6] = {'\\', 'u', '0', '0', hex[c >> 4], hex[c & 15]};
      buf_add(out, escaped, 6);
    }
    plain = ++i;
  }
  buf_add(out, s + plain, len - plain);
  buf_add_byte(out, '"');
}

static void time_text(struct buf *out, int64_t ns) {
  char text[32], nanos[16];
  api_time_text(ns / NS_PER_MS, text); /* 2026-01-02T03:04:05.678Z */
  buf_add(out, text, 20);
  snprintf(nanos, sizeof nanos, "%09" PRId64 "Z", ns % NS_PER_SEC);
  buf_add(out, nanos, 10);
}

void log_line_json(struct buf *out, const char *instance, int64_t ns, bool err, const uint8_t *text, size_t len, bool partial) {
  buf_add_str(out, "{\"instance\":\"");
  buf_add_str(out, instance);
  buf_add_str(out, "\",\"time\":\"");
  time_text(out, ns);
  buf_add_str(out, err ? "\",\"stream\":\"stderr\",\"text\":" : "\",\"stream\":\"stdout\",\"text\":");
  add_quoted(out, text, len);
  if (!pb_utf8_valid((const char *)text, len)) {
    char *encoded = xmalloc(CRYPTO_BASE64_LEN(len) + 1);
    crypto_base64(text, len, encoded);
    buf_printf(out, ",\"base64\":\"%s\"", encoded);
    free(encoded);
  }
  if (partial)
    buf_add_str(out, ",\"partial\":true");
  buf_add_byte(out, '}');
}

void log_writer_end_line(struct log_writer *w, struct buf *out) {
  if (w->partial)
    buf_add_byte(out, '\n');
  w->partial = NULL;
}

void log_writer_text(struct log_writer *w, struct buf *out, const void *source, int64_t ns, bool err, const uint8_t *text, size_t len, bool partial) {
  bool continues = w->partial == source && w->partial_err == err;
  if (!continues)
    log_writer_end_line(w, out);
  if (w->timestamps && !continues) {
    time_text(out, ns);
    buf_add_byte(out, ' ');
  }

  buf_add(out, text, len);
  w->partial = partial ? source : NULL;
  w->partial_err = err;
  if (!partial)
    buf_add_byte(out, '\n');
}

void log_writer_note(struct log_writer *w, struct buf *out, enum log_note kind, const char *instance, const char *text) {
  if (w->events) {
    buf_add_str(out, "event: note\ndata: {\"instance\":\"");
    buf_add_str(out, instance);
    buf_add_str(out, "\",\"text\":");
    add_quoted(out, (const uint8_t *)text, strlen(text));
    buf_add_str(out, kind == LOG_NOTE_LINES_MISSING ? ",\"lines_missing\":true}\n\n" : "}\n\n");
    return;
  }

  log_writer_end_line(w, out);
  buf_printf(out, "orca: %s: %s\n", instance, text);
}

void log_writer_notice(struct log_writer *w, struct buf *out, const struct log_notice *notice) {
  if (!w->events) {
    log_writer_note(w, out, LOG_NOTE_LINES_MISSING, notice->instance, notice->text);
    return;
  }

  buf_printf(out, "event: note\ndata: {\"instance\":\"%s\",\"kind\":\"%s\",\"text\":", notice->instance, notice->kind);
  add_quoted(out, (const uint8_t *)notice->text, strlen(notice->text));
  if (*notice->node)
    buf_printf(out, ",\"node\":\"%s\"", notice->node);
  buf_add_str(out, ",\"lines_missing\":true}\n\n");
}
