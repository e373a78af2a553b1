/* Sends one message to one receiver.
 *
 *   stdin    {"alert": {"id", "cluster", "text", "state", "since", "diagnosis", "kind"}, "receiver": {"type", "address"}, "apprise": PROGRAM}
 *            type: "webhook", "apprise", "heartbeat" (without "alert"), or "email" with "from", "smtp", "smtp_user" and "smtp_password"
 *   stdout   nothing, or one line that says why it failed. It never has the address, which may be a secret */
#include <curl/curl.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "common/alloc.h"
#include "common/buf.h"
#include "common/crypto/crypto.h"
#include "common/json.h"
#include "common/packages/version.h"
#include "orca-apiserver/helpers/notify/apprise.h"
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

static void request_url(CURL *curl, const char *url) {
  long status = 0;
  curl_easy_setopt(curl, CURLOPT_URL, url);
  curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "http,https");
  CURLcode rc = curl_easy_perform(curl);
  curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
  if (rc != CURLE_OK)
    puts(curl_easy_strerror(rc));
  else if (status < 200 || status > 299)
    printf("HTTP status %ld\n", status);
}

static void send_heartbeat(const char *url) {
  CURL *curl = client_new();
  request_url(curl, url);
  curl_easy_cleanup(curl);
}

static void send_webhook(const char *webhook, const json_t *alert) {
  const char *url;
  enum message_form form = message_form(webhook, &url);
  struct buf body = BUF_INIT(INPUT_MAX);
  CURL *curl = client_new();
  struct curl_slist *headers =
      curl_slist_append(NULL, form == MESSAGE_NTFY ? "Content-Type: text/plain; charset=utf-8" : "Content-Type: application/json");
  if (headers && message_body(form, alert, &body) == 0) {
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(curl, CURLOPT_POSTFIELDS, buf_str(&body));
    curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE, (long)body.len);
    request_url(curl, url);
  } else {
    puts("not enough memory for the message");
  }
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

static void send_mail(const json_t *receiver, const json_t *alert) {
  const char *email = json_text(receiver, "address"), *from = *json_text(receiver, "from") ? json_text(receiver, "from") : email,
             *server = json_text(receiver, "smtp");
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
    curl_easy_setopt(curl, CURLOPT_USE_SSL,
                     (long)(*json_text(receiver, "smtp_user") ? CURLUSESSL_ALL : CURLUSESSL_TRY)); /* no password without TLS */
    if (*json_text(receiver, "smtp_user")) {
      curl_easy_setopt(curl, CURLOPT_USERNAME, json_text(receiver, "smtp_user"));
      curl_easy_setopt(curl, CURLOPT_PASSWORD, json_text(receiver, "smtp_password"));
    }
    curl_easy_setopt(curl, CURLOPT_MAIL_FROM, from);
    curl_easy_setopt(curl, CURLOPT_MAIL_RCPT, receivers);
    curl_easy_setopt(curl, CURLOPT_READFUNCTION, read_mail);
    curl_easy_setopt(curl, CURLOPT_READDATA, &reader);
    curl_easy_setopt(curl, CURLOPT_UPLOAD, 1L);
    rc = curl_easy_perform(curl);
  }
  if (rc != CURLE_OK)
    puts(curl_easy_strerror(rc));
  curl_slist_free_all(receivers);
  curl_easy_cleanup(curl);
  buf_free(&mail);
}

static int carry_out(const json_t *request) {
  const json_t *alert = json_object_get(request, "alert"), *receiver = json_object_get(request, "receiver");
  const char *type = json_text(receiver, "type"), *address = json_text(receiver, "address");
  struct err err;
  if (strcmp(type, "heartbeat") == 0)
    send_heartbeat(address);
  else if (alert && strcmp(type, "webhook") == 0)
    send_webhook(address, alert);
  else if (alert && strcmp(type, "email") == 0)
    send_mail(receiver, alert);
  else if (!alert || strcmp(type, "apprise") != 0)
    return -1;
  else if (apprise_send(json_text(request, "apprise"), address, alert, &err) < 0)
    puts(err.msg);
  return 0;
}

int main(int argc, char **argv) {
  if (version_print_if_requested("orca-notify", argc, argv))
    return 0;

  crypto_private_process();
  json_t *request = json_loadf(stdin, 0, NULL);
  int rc = curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK ? carry_out(request) : -1;
  if (rc < 0)
    puts("orca-notify received an invalid message");
  json_decref(request);
  curl_global_cleanup();
  return rc == 0 ? 0 : 1;
}
