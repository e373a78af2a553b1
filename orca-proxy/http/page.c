#include "orca-proxy/http/page.h"

#include <stdio.h>
#include <string.h>

#include "common/buf.h"

const char *page_reason(unsigned status) {
  switch (status) {
  case 301:
    return "Moved Permanently";
  case 302:
    return "Found";
  case 303:
    return "See Other";
  case 307:
    return "Temporary Redirect";
  case 308:
    return "Permanent Redirect";
  case 400:
    return "Bad Request";
  case 401:
    return "Unauthorized";
  case 403:
    return "Forbidden";
  case 404:
    return "Not Found";
  case 405:
    return "Method Not Allowed";
  case 408:
    return "Request Timeout";
  case 413:
    return "Content Too Large";
  case 417:
    return "Expectation Failed";
  case 421:
    return "Misdirected Request";
  case 429:
    return "Too Many Requests";
  case 431:
    return "Request Header Fields Too Large";
  case 500:
    return "Internal Server Error";
  case 501:
    return "Not Implemented";
  case 502:
    return "Bad Gateway";
  case 503:
    return "Service Unavailable";
  case 504:
    return "Gateway Timeout";
  case 505:
    return "HTTP Version Not Supported";
  default:
    return "Error";
  }
}

static void escaped(struct buf *b, const char *s, bool html) {
  for (; *s; s++) {
    unsigned char c = (unsigned char)*s;
    if (c < 0x20 || c >= 0x7f)
      buf_add_byte(b, '?');
    else if (html && (c == '<' || c == '>' || c == '&' || c == '"'))
      buf_printf(b, "&#%d;", c);
    else if (!html && (c == '"' || c == '\\')) {
      buf_add_byte(b, '\\');
      buf_add_byte(b, c);
    } else
      buf_add_byte(b, c);
  }
}

enum form { TEXT, HTML, JSON };

/* Returns the first supported type in the client's Accept field. */
static enum form choose(struct span accept) {
  struct span token;
  while (accept.len && head_next_token(&accept, &token)) {
    const uint8_t *semicolon = memchr(token.at, ';', token.len);
    if (semicolon)
      token.len = (size_t)(semicolon - token.at);
    if (token.len > 5 && (span_is_nocase(token, "application/json") || span_is_nocase((struct span){token.at + token.len - 5, 5}, "+json")))
      return JSON;
    if (span_is_nocase(token, "text/html") || span_is_nocase(token, "application/xhtml+xml"))
      return HTML;
  }
  return TEXT;
}

bool page_is_for_browser(struct span accept) {
  return choose(accept) == HTML;
}

/* The codes of gRPC's document "HTTP to gRPC Status Code Mapping"; where the time is over and where there is too much, the more exact ones. */
static unsigned grpc_status(unsigned status) {
  switch (status) {
  case 400:
  case 431:
    return 13; /* INTERNAL */
  case 401:
    return 16; /* UNAUTHENTICATED */
  case 403:
    return 7; /* PERMISSION_DENIED */
  case 404:
    return 12; /* UNIMPLEMENTED */
  case 413:
    return 8; /* RESOURCE_EXHAUSTED */
  case 504:
    return 4; /* DEADLINE_EXCEEDED */
  case 429:
  case 502:
  case 503:
    return 14; /* UNAVAILABLE */
  default:
    return 2; /* UNKNOWN */
  }
}

/* An answer without a body, whose head has what otherwise comes in trailers. The message is percent-encoded where it is not plain ASCII. */
static size_t write_grpc(uint8_t *out, size_t cap, const struct page *page) {
  struct buf message = BUF_INIT(1024);
  for (const char *s = page->detail; *s && message.len < 900; s++)
    if (*s < 0x20 || *s >= 0x7f || *s == '%')
      buf_printf(&message, "%%%02X", (unsigned char)*s);
    else
      buf_add_byte(&message, (uint8_t)*s);
  int n = snprintf((char *)out, cap,
                   "HTTP/1.1 200 OK\r\nContent-Type: application/grpc\r\nContent-Length: 0\r\ngrpc-status: %u\r\ngrpc-message: %s\r\n\r\n",
                   grpc_status(page->status), buf_str(&message));
  buf_free(&message);
  return n > 0 && (size_t)n < cap ? (size_t)n : 0;
}

bool page_is_for_grpc(struct span content_type) {
  return content_type.len >= 16 && span_is_nocase((struct span){content_type.at, 16}, "application/grpc");
}

size_t page_write(uint8_t *out, size_t cap, const struct page *page) {
  unsigned status = page->status;
  if (page->grpc)
    return write_grpc(out, cap, page);
  const char *node = page->node;
  static const char *const types[] = {[TEXT] = "text/plain", [HTML] = "text/html", [JSON] = "application/json"};
  enum form form = choose(page->accept);
  bool own = form == HTML && page->html.len;
  struct buf body = BUF_INIT(PAGE_MAX - 512);
  const char *reason = page_reason(status);
  char short_detail[257];
  snprintf(short_detail, sizeof short_detail, "%s", page->detail);
  switch (form) {
  case TEXT:
    buf_printf(&body, "%u %s: ", status, reason);
    escaped(&body, short_detail, false);
    buf_printf(&body, " (orca-proxy on %s)\n", node);
    break;
  case HTML:
    if (own)
      break;
    buf_printf(&body,
               "<!doctype html><html><head><meta charset=\"utf-8\"><title>%u %s</title></head>"
               "<body style=\"font-family:sans-serif;margin:4em auto;max-width:34em\"><h1>%u %s</h1><p>",
               status, reason, status, reason);
    escaped(&body, short_detail, true);
    buf_add_str(&body, "</p><hr><small>orca-proxy on ");
    escaped(&body, node, true);
    buf_add_str(&body, "</small></body></html>\n");
    break;
  case JSON:
    buf_printf(&body, "{\"status\":%u,\"error\":\"%s\",\"message\":\"", status, reason);
    escaped(&body, short_detail, false);
    buf_add_str(&body, "\",\"by\":\"orca-proxy\",\"node\":\"");
    escaped(&body, node, false);
    buf_add_str(&body, "\"}\n");
    break;
  }
  bool later = (status == 503 || status == 429) && !page->fields;
  struct span content = own ? page->html : (struct span){(const uint8_t *)buf_str(&body), body.len};
  int n = snprintf((char *)out, cap, "HTTP/1.1 %u %s\r\nServer: orca-proxy\r\nContent-Type: %s; charset=utf-8\r\nContent-Length: %zu\r\n%s%s%s%s\r\n",
                   status, reason, types[form], content.len, status < 400 ? "" : "Cache-Control: no-store\r\n", later ? "Retry-After: 1\r\n" : "",
                   page->fields ? page->fields : "", page->keep_alive ? "" : "Connection: close\r\n");
  size_t len = n > 0 ? (size_t)n : cap, more = page->to_head ? 0 : content.len;
  bool fits = len < cap && more <= cap - len;
  if (fits)
    memcpy(out + len, content.at, more);
  buf_free(&body);
  return fits ? len + more : 0;
}
