#include "orca-apiserver/helpers/notify/message.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "common/json.h"

static bool host_is(const char *url, const char *host) {
  const char *at = strstr(url, "://");
  size_t len = strlen(host);
  return at && strncmp(at + 3, host, len) == 0 && (at[3 + len] == '/' || at[3 + len] == ':' || !at[3 + len]);
}

enum message_form message_form(const char *webhook, const char **ret_url) {
  static const struct {
    const char *prefix, *host;
    enum message_form form;
  } known[] = {{"slack+", "hooks.slack.com", MESSAGE_SLACK}, {"discord+", "discord.com", MESSAGE_DISCORD}, {"ntfy+", "ntfy.sh", MESSAGE_NTFY}};
  *ret_url = webhook;
  for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
    size_t len = strlen(known[i].prefix);
    if (strncmp(webhook, known[i].prefix, len) == 0) {
      *ret_url = webhook + len;
      return known[i].form;
    }
    if (host_is(webhook, known[i].host))
      return known[i].form;
  }
  return MESSAGE_JSON;
}

/* "[production] Resolved: shop/db is down" */
static int add_line(const json_t *alert, struct buf *to) {
  buf_printf(to, "[%s] %s", json_text(alert, "cluster"), json_text(alert, "text"));
  return buf_failed(to) ? -1 : 0;
}

static int add_json(json_t *json, struct buf *to) { /* takes json */
  char *text = json ? json_dumps(json, JSON_COMPACT) : NULL;
  int rc = text ? buf_add_str(to, text) : -1;
  free(text);
  json_decref(json);
  return rc;
}

/* Slack reads <!channel> as a mention, and <URL|words> as a link. */
static json_t *for_slack(const char *line) {
  struct buf text = BUF_INIT(5 * strlen(line) + 1);
  for (; *line; line++)
    if (strchr("<>&", *line))
      buf_add_str(&text, *line == '<' ? "&lt;" : *line == '>' ? "&gt;" : "&amp;");
    else
      buf_add_byte(&text, (uint8_t)*line);
  json_t *json = buf_failed(&text) ? NULL : json_pack("{s:s}", "text", buf_str(&text));
  buf_free(&text);
  return json;
}

/* Some of Apprise's channels read @everyone and <@ID> as mentions. A space of no width after the @ keeps them from it. */
static int add_without_mentions(const char *line, struct buf *to) {
  for (const char *at = line; *at; at++) {
    buf_add_byte(to, (uint8_t)*at);
    if (*at == '@' && (at == line || !isalnum((unsigned char)at[-1]) || strncmp(at, "@everyone", 9) == 0 || strncmp(at, "@here", 5) == 0))
      buf_add_str(to, "\xe2\x80\x8b");
  }
  return buf_failed(to) ? -1 : 0;
}

int message_body(enum message_form form, const json_t *alert, struct buf *to) {
  struct buf line = BUF_INIT(8192);
  int rc = add_line(alert, &line);
  if (rc == 0 && *json_text(alert, "diagnosis"))
    rc = buf_printf(&line, "\n%s", json_text(alert, "diagnosis"));
  if (rc == 0 && form == MESSAGE_NTFY)
    rc = buf_add_str(to, buf_str(&line));
  else if (rc == 0 && form == MESSAGE_APPRISE)
    rc = add_without_mentions(buf_str(&line), to);
  else if (rc == 0 && form == MESSAGE_JSON)
    rc = add_json(json_copy((json_t *)(uintptr_t)alert), to);
  else if (rc == 0) /* nobody is mentioned, whatever a text contains */
    rc = add_json(
        form == MESSAGE_SLACK ? for_slack(buf_str(&line)) : json_pack("{s:s, s:{s:[]}}", "content", buf_str(&line), "allowed_mentions", "parse"), to);
  buf_free(&line);
  return rc;
}

int message_mail(const json_t *alert, const char *from, const char *to_address, const char *date, struct buf *to) {
  struct buf line = BUF_INIT(4096);
  if (add_line(alert, &line) < 0) {
    buf_free(&line);
    return -1;
  }
  for (size_t i = 0; i < line.len; i++) /* the text is one line of the subject */
    if (line.data[i] < ' ')
      line.data[i] = ' ';
  buf_printf(to,
             "Date: %s\r\nFrom: orca <%s>\r\nTo: <%s>\r\nSubject: %s\r\nMIME-Version: 1.0\r\nContent-Type: text/plain; charset=utf-8\r\n"
             "Content-Transfer-Encoding: 8bit\r\n\r\n%s\r\n\r\n",
             date, from, to_address, buf_str(&line), buf_str(&line));
  for (const char *at = json_text(alert, "diagnosis"); *at; at += strcspn(at, "\n"), at += *at != 0) /* a line of a mail has at most 998 bytes */
    for (size_t left = strcspn(at, "\n"), n; left; at += n, left -= n) {
      n = left;
      while (n > 900 || (n < left && (at[n] & 0xc0) == 0x80))
        n--;
      buf_printf(to, "%.*s\r\n", (int)n, at);
    }
  buf_printf(to, "Since: %s\r\nID: %s\r\n", json_text(alert, "since"), json_text(alert, "id"));
  buf_free(&line);
  return buf_failed(to) ? -1 : 0;
}
