#include "orca-apiserver/helpers/acme/lego_error.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/buf.h"
#include "common/json.h"

#define TEXT_MAX ((size_t)1 << 20)
#define PART_MIN 8u /* shorter parts of a secret occur in any text */
#define HIDDEN '\1' /* in place of a byte of a secret */

static void hide(char *text, const char *original, const char *part, size_t len) {
  for (const char *at = original, *end = original + strlen(original); len && (at = memmem(at, (size_t)(end - at), part, len)); at++)
    memset(text + (at - original), HIDDEN, len);
}

/* Its runs of letters and digits too: they stay as they are when it is escaped for a URL or JSON, or taken apart like "user:password". */
static void hide_secret(char *text, const char *original, const char *secret) {
  hide(text, original, secret, strlen(secret));
  for (const char *at = secret; *at; at += *at != 0) {
    const char *start = at;
    while (isalnum((unsigned char)*at) || *at == '-' || *at == '_')
      at++;
    if ((size_t)(at - start) >= PART_MIN)
      hide(text, original, start, (size_t)(at - start));
  }
}

static void hide_queries(char *text, const char *original) {
  for (const char *at = original; (at = strstr(at, "://"));) {
    size_t len = strcspn(at, " \t\n\"");
    const char *query = memchr(at, '?', len);
    if (query)
      memset(text + (query - original) + 1, HIDDEN, len - (size_t)(query - at) - 1);
    at += len;
  }
}

/* Version 4 begins each message with "2006/01/02 15:04:05 ". */
static bool has_time(const char *line) {
  return strspn(line, "0123456789/") == 10 && line[10] == ' ' && strspn(line + 11, "0123456789:") == 8 && line[19] == ' ';
}

/* The last message is the fatal one, and may have several lines. Version 5 writes: time=… level=ERROR msg=Error error="…". */
static const char *last_message(const char *output) {
  static const char fatal[] = "level=ERROR msg=Error error=";
  const char *found = output;
  for (const char *line = output; *line; line += *line != 0) {
    size_t len = strcspn(line, "\n");
    const char *of_5 = memmem(line, len, fatal, sizeof fatal - 1);
    found = of_5 ? of_5 + sizeof fatal - 1 : has_time(line) ? line + 20 : found;
    line += len;
  }
  return found;
}

static void add_as_one_line(const char *text, struct buf *to) {
  bool space = false;
  for (const char *at = text; *at; at++) {
    bool escaped = at[0] == '\\' && (at[1] == 'n' || at[1] == 't');
    if (escaped || isspace((unsigned char)*at)) {
      at += escaped;
      space = to->len > 0;
      continue;
    }
    if (space)
      buf_add_byte(to, ' ');
    space = false;
    if (*at == HIDDEN && at[1] != HIDDEN)
      buf_add_str(to, "[redacted]");
    else if ((unsigned char)*at >= ' ' && *at != '"' && *at != '\\')
      buf_add_byte(to, (uint8_t)*at);
  }
}

int lego_error(const char *output, const char *provider, const json_t *secrets, struct err *err) {
  static const char *const openings[] = {
      "Could not obtain certificates: ", "obtain certificate: ", "error: ", "resolver: ", "one or more domains had a problem: "};
  if (strstr(output, "unrecognized DNS provider"))
    return err_set(err, ERR_UNSUPPORTED,
                   "the installed lego has no DNS provider %s. Check the name. Debian's build omits some providers, such as cloudflare: for those, "
                   "install the upstream lego release in /usr/local/bin on every master",
                   provider);
  char *text = xstrdup(output);
  struct buf line = BUF_INIT(TEXT_MAX);
  json_each(secret, secrets) hide_secret(text, output, json_as_text(secret));
  hide_queries(text, output);
  add_as_one_line(text + (last_message(output) - output), &line);
  const char *why = buf_str(&line);
  for (size_t i = 0; i < sizeof openings / sizeof *openings; i++)
    if (strncmp(why, openings[i], strlen(openings[i])) == 0)
      why += strlen(openings[i]);
  err_set(err, ERR_UNPROCESSABLE, "lego: %.400s", *why ? why : "failed without an error message");
  buf_free(&line);
  free(text);
  return -1;
}
