/* Sends one alert.
 *
 *   stdin    {"alert": {"id", "cluster", "text", "state", "since", "diagnosis"}, "webhooks": [URL], "email", "from", "smtp", "smtp_user",
 * "smtp_password"} stdout   one line for each receiver that did not get it, without its address: those of webhooks are secrets */
#include <curl/curl.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "common/alloc.h"
#include "common/buf.h"
#include "common/json.h"
#include "orca-apiserver/helpers/notify/message.h"

#define INPUT_MAX ((size_t)1 << 20)
#define LIMIT_MS 20000L

static size_t drop(char *data, size_t size, size_t count, void *arg) {
  (void)data;
  (void)arg;
  return size * count;
}

static CURL *client_new(void) {
  CURL *curl = allocated(curl_easy_init());
  curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, LIMIT_MS);
  curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, drop);
  return curl;
}

static void send_webhook(const char *webhook, size_t number, const json_t *alert) {
  const char *url;
  enum message_form form = message_form(webhook, &url);
  struct buf body = BUF_INIT(INPUT_MAX);
  CURL *curl = client_new();
  struct curl_slist *headers =
      curl_slist_append(NULL, form == MESSAGE_NTFY ? "Content-Type: text/plain; charset=utf-8" : "Content-Type: application/json");
  long status = 0;
  CURLcode rc = CURLE_OUT_OF_MEMORY;
  if (headers && message_body(form, alert, &body) == 0) {
    curl_easy_setopt(curl, CURLOPT_URL, url);
    curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "http,https");
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(curl, CURLOPT_POSTFIELDS, buf_str(&body));
    curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE, (long)body.len);
    rc = curl_easy_perform(curl);
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
  }
  if (rc != CURLE_OK)
    printf("webhook %zu: %s\n", number, curl_easy_strerror(rc));
  else if (status < 200 || status > 299)
    printf("webhook %zu: HTTP status %ld\n", number, status);
  curl_slist_free_all(headers);
  curl_easy_cleanup(curl);
  buf_free(&body);
}

struct reader {
  const struct buf *mail;
  size_t at;
};

static size_t read_mail(char *to, size_t size, size_t count, void *arg) {
  struct reader *r = arg;
  size_t len = r->mail->len - r->at < size * count ? r->mail->len - r->at : size * count;
  memcpy(to, r->mail->data + r->at, len);
  r->at += len;
  return len;
}

static void send_mail(const json_t *request, const json_t *alert) {
  const char *email = json_text(request, "email"), *from = *json_text(request, "from") ? json_text(request, "from") : email,
             *server = json_text(request, "smtp");
  char date[64];
  time_t now = time(NULL);
  struct buf mail = BUF_INIT(INPUT_MAX);
  struct reader reader = {&mail, 0};
  CURL *curl = client_new();
  struct curl_slist *receivers = curl_slist_append(NULL, email);
  CURLcode rc = CURLE_OUT_OF_MEMORY;
  strftime(date, sizeof date, "%a, %d %b %Y %H:%M:%S +0000", gmtime(&now));
  if (receivers && message_mail(alert, from, email, date, &mail) == 0) {
    curl_easy_setopt(curl, CURLOPT_URL, server);
    curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "smtp,smtps");
    curl_easy_setopt(curl, CURLOPT_USE_SSL, (long)(*json_text(request, "smtp_user") ? CURLUSESSL_ALL : CURLUSESSL_TRY)); /* no password without TLS */
    if (*json_text(request, "smtp_user")) {
      curl_easy_setopt(curl, CURLOPT_USERNAME, json_text(request, "smtp_user"));
      curl_easy_setopt(curl, CURLOPT_PASSWORD, json_text(request, "smtp_password"));
    }
    curl_easy_setopt(curl, CURLOPT_MAIL_FROM, from);
    curl_easy_setopt(curl, CURLOPT_MAIL_RCPT, receivers);
    curl_easy_setopt(curl, CURLOPT_READFUNCTION, read_mail);
    curl_easy_setopt(curl, CURLOPT_READDATA, &reader);
    curl_easy_setopt(curl, CURLOPT_UPLOAD, 1L);
    rc = curl_easy_perform(curl);
  }
  if (rc != CURLE_OK)
    printf("e-mail by %s: %s\n", server, curl_easy_strerror(rc));
  curl_slist_free_all(receivers);
  curl_easy_cleanup(curl);
  buf_free(&mail);
}

int main(void) {
  json_error_t error;
  json_t *request = json_loadf(stdin, 0, &error), *webhook;
  const json_t *alert = json_object_get(request, "alert");
  size_t i;
  if (!json_is_object(alert) || curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK) {
    printf("orca-notify got no valid message\n");
    return 1;
  }
  json_array_foreach(json_object_get(request, "webhooks"), i, webhook)
      send_webhook(json_string_value(webhook) ? json_string_value(webhook) : "", i + 1, alert);
  if (*json_text(request, "email"))
    send_mail(request, alert);
  json_decref(request);
  curl_global_cleanup();
  return 0;
}
