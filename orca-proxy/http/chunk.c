#include "orca-proxy/http/chunk.h"

#include <string.h>

#include "orca-proxy/http/head.h"

#define EXTENSION_MAX 256

enum {
  SIZE,
  SIZE_BLANK, /* only an extension may follow spaces */
  NAME_START,
  NAME,
  NAME_BLANK,
  VALUE_START,
  VALUE,
  QUOTED,
  ESCAPED,
  QUOTED_END,
  SIZE_LF,
  DATA,
  DATA_CR,
  DATA_LF,
  TRAILER,
  TRAILER_LF,
  DONE
};

void chunk_init(struct chunk_decoder *d) {
  *d = (struct chunk_decoder){.trailers = BUF_INIT(CHUNK_TRAILERS_MAX), .line = BUF_INIT(CHUNK_TRAILERS_MAX)};
}

void chunk_fini(struct chunk_decoder *d) {
  buf_free(&d->trailers);
  buf_free(&d->line);
}

static int hex(uint8_t c) {
  if (c >= '0' && c <= '9')
    return c - '0';
  c |= 0x20;
  return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

static bool is_token_char(uint8_t c) {
  return (c >= '0' && c <= '9') || ((c | 0x20) >= 'a' && (c | 0x20) <= 'z') || (c && c < 0x80 && strchr("!#$%&'*+-.^_`|~", c));
}

static bool is_line_char(uint8_t c) {
  return (c >= 0x20 || c == '\t') && c != 0x7f;
}

/* A trailer must not change the meaning of the head (RFC 9110 section 6.5.1): drop fields that the proxy interprets. */
static int keep_trailer(struct chunk_decoder *d, const uint8_t *line, size_t len) {
  size_t name = 0;
  while (name < len && is_token_char(line[name]))
    name++;
  if (name == 0 || name == len || line[name] != ':')
    return -1;
  size_t from = name + 1;
  while (from < len && (line[from] == ' ' || line[from] == '\t'))
    from++;
  while (len > from && (line[len - 1] == ' ' || line[len - 1] == '\t'))
    len--;
  if (field_id_of((struct span){line, name}) == FIELD_OTHER) {
    buf_add(&d->trailers, line, name);
    buf_add_str(&d->trailers, ": ");
    buf_add(&d->trailers, line + from, len - from);
    buf_add_str(&d->trailers, "\r\n");
  }
  return buf_failed(&d->trailers) ? -1 : 0;
}

/* chunk-ext = *( BWS ";" BWS token [ BWS "=" BWS ( token / quoted-string ) ] ), RFC 9112 section 7.1.1. It is checked and dropped. -1: refused. */
static int extension(struct chunk_decoder *d, uint8_t c) {
  bool blank = c == ' ' || c == '\t', token = is_token_char(c);
  if (++d->skipped > EXTENSION_MAX)
    return -1;
  switch (d->state) {
  case SIZE_BLANK:
    return c == ';' ? NAME_START : blank ? SIZE_BLANK : -1;
  case NAME_START:
    return token ? NAME : blank ? NAME_START : -1;
  case NAME:
    return token ? NAME : c == '=' ? VALUE_START : c == ';' ? NAME_START : c == '\r' ? SIZE_LF : blank ? NAME_BLANK : -1;
  case NAME_BLANK:
    return c == '=' ? VALUE_START : c == ';' ? NAME_START : blank ? NAME_BLANK : -1;
  case VALUE_START:
    return c == '"' ? QUOTED : token ? VALUE : blank ? VALUE_START : -1;
  case VALUE:
    return token ? VALUE : c == ';' ? NAME_START : c == '\r' ? SIZE_LF : blank ? SIZE_BLANK : -1;
  case QUOTED:
    return c == '"' ? QUOTED_END : c == '\\' ? ESCAPED : (c >= 0x20 && c != 0x7f) || c == '\t' ? QUOTED : -1;
  case ESCAPED:
    return (c >= 0x20 && c != 0x7f) || c == '\t' ? QUOTED : -1;
  default:
    return c == ';' ? NAME_START : c == '\r' ? SIZE_LF : blank ? SIZE_BLANK : -1;
  }
}

static enum chunk_result step(struct chunk_decoder *d, uint8_t c) {
  switch (d->state) {
  case SIZE: {
    int v = hex(c);
    if (v >= 0) {
      if (++d->digits > 15)
        return CHUNK_BAD;
      d->left = d->left << 4 | (unsigned)v;
      return CHUNK_MORE;
    }
    if (!d->digits)
      return CHUNK_BAD;
    if (c == '\r')
      d->state = SIZE_LF;
    else if (c == ';')
      d->state = NAME_START;
    else if (c == ' ' || c == '\t')
      d->state = SIZE_BLANK;
    else
      return CHUNK_BAD;
    return CHUNK_MORE;
  }
  case SIZE_BLANK:
  case NAME_START:
  case NAME:
  case NAME_BLANK:
  case VALUE_START:
  case VALUE:
  case QUOTED:
  case ESCAPED:
  case QUOTED_END: {
    int next = extension(d, c);
    if (next < 0)
      return CHUNK_BAD;
    d->state = (uint8_t)next;
    return CHUNK_MORE;
  }
  case SIZE_LF:
    if (c != '\n')
      return CHUNK_BAD;
    d->state = d->left ? DATA : TRAILER;
    return CHUNK_MORE;
  case DATA_CR:
    if (c != '\r')
      return CHUNK_BAD;
    d->state = DATA_LF;
    return CHUNK_MORE;
  case DATA_LF:
    if (c != '\n')
      return CHUNK_BAD;
    d->state = SIZE;
    d->digits = 0;
    d->skipped = 0;
    return CHUNK_MORE;
  case TRAILER:
    if (++d->trailer_bytes > CHUNK_TRAILERS_MAX)
      return CHUNK_BAD;
    if (c == '\r')
      d->state = TRAILER_LF;
    else if (!is_line_char(c) || buf_add_byte(&d->line, c) < 0)
      return CHUNK_BAD;
    return CHUNK_MORE;
  case TRAILER_LF:
    if (c != '\n')
      return CHUNK_BAD;
    if (d->line.len == 0) {
      d->state = DONE;
      return CHUNK_DONE;
    }
    if (keep_trailer(d, d->line.data, d->line.len) < 0)
      return CHUNK_BAD;
    buf_reset(&d->line);
    d->state = TRAILER;
    return CHUNK_MORE;
  default: /* unreachable: DATA is handled by the caller, and nothing is decoded after DONE */
    return CHUNK_BAD;
  }
}

/* Returns the length, without its CRLF, of a valid trailer line that lies wholly at the start of the data, or 0. Such a line need not be collected
 * byte by byte, and every gRPC response has one. */
static size_t whole_trailer(const struct chunk_decoder *d, const uint8_t *data, size_t len) {
  size_t n = 0;
  if (d->state != TRAILER || d->line.len)
    return 0;

  while (n < len && is_line_char(data[n]))
    n++;
  return len - n >= 2 && data[n] == '\r' && data[n + 1] == '\n' && d->trailer_bytes + n < CHUNK_TRAILERS_MAX ? n : 0;
}

enum chunk_result chunk_decode(struct chunk_decoder *d, uint8_t *data, size_t len, size_t *used, uint8_t **ret_at, size_t *ret_len) {
  size_t i = 0, out = 0, gathered = 0;
  enum chunk_result r = CHUNK_MORE;
  while (i < len && r == CHUNK_MORE) {
    size_t trailer = whole_trailer(d, data + i, len - i);
    if (trailer) {
      r = keep_trailer(d, data + i, trailer) < 0 ? CHUNK_BAD : CHUNK_MORE;
      d->trailer_bytes += trailer + 1; /* as step() counts them */
      i += trailer + 2;
      continue;
    }
    if (d->state != DATA) {
      r = step(d, data[i++]);
      continue;
    }
    size_t run = len - i < d->left ? len - i : (size_t)d->left;
    if (gathered == 0)
      out = i;
    else if (out + gathered != i)
      memmove(data + out + gathered, data + i, run);
    gathered += run;
    i += run;
    d->left -= run;
    if (d->left == 0)
      d->state = DATA_CR;
  }
  *used = i;
  *ret_at = data + out;
  *ret_len = gathered;
  return r;
}

size_t chunk_head(char out[CHUNK_HEAD_MAX], size_t len) {
  static const char digits[] = "0123456789abcdef";
  char text[16];
  size_t n = 0;
  do
    text[n++] = digits[len & 15];
  while (len >>= 4);
  for (size_t i = 0; i < n; i++)
    out[i] = text[n - 1 - i];
  out[n] = '\r';
  out[n + 1] = '\n';
  return n + 2;
}
