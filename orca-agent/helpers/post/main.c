/* Sends bodies to one address, over one connection as long as that lasts.
 *
 *   stdin    three lines: a URL, a user, a password. With a password alone it is sent as a bearer token; over http:// none is.
 *            Then for each body a line with its length and its path below the URL, and the body
 *   stdout   for each body the status of the answer and the start of its text; 0 and why: there was none
 *
 * It ends with its stdin. */
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/curl_setup.h"
#include "common/packages/version.h"

#define BODY_MAX ((size_t)16 << 20)
#define ANSWER_SECONDS 30L

struct answer {
  char text[200];
  size_t len;
};

static size_t on_data(char *data, size_t size, size_t count, void *arg) {
  struct answer *a = arg;
  for (size_t i = 0; i < size * count && a->len < sizeof a->text - 1; i++)
    a->text[a->len++] = data[i] >= ' ' && data[i] < 0x7f ? data[i] : ' ';
  a->text[a->len] = 0;
  return size * count;
}

static bool read_line(char *out, size_t size) {
  if (!fgets(out, (int)size, stdin))
    return false;
  out[strcspn(out, "\n")] = 0;
  return true;
}

static void log_in(CURL *curl, const char *user, const char *password) {
  if (*user)
    curl_easy_setopt(curl, CURLOPT_USERNAME, user);
  if (*user)
    curl_easy_setopt(curl, CURLOPT_PASSWORD, password);
  else if (*password)
    curl_easy_setopt(curl, CURLOPT_XOAUTH2_BEARER, password);
  curl_easy_setopt(curl, CURLOPT_HTTPAUTH, *user ? CURLAUTH_BASIC : CURLAUTH_BEARER);
}

static void post(CURL *curl, const char *url, const char *why, const char *body, size_t len) {
  struct answer answer = {.len = 0};
  long status = 0;
  curl_easy_setopt(curl, CURLOPT_URL, url);
  curl_easy_setopt(curl, CURLOPT_POSTFIELDS, body);
  curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)len);
  curl_easy_setopt(curl, CURLOPT_WRITEDATA, &answer);
  CURLcode rc = curl_easy_perform(curl);
  if (rc == CURLE_OK)
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
  printf("%ld %s\n", status, rc == CURLE_OK ? answer.text : *why ? why : curl_easy_strerror(rc));
}

int main(int argc, char **argv) {
  if (version_print_if_requested("orca-post", argc, argv))
    return 0;

  char base[1100], user[300], password[4200], line[100], url[1200], why[CURL_ERROR_SIZE];
  if (!read_line(base, sizeof base) || !read_line(user, sizeof user) || !read_line(password, sizeof password))
    return 2;
  CURL *curl = curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK ? curl_easy_init() : NULL;
  struct curl_slist *headers = curl_slist_append(NULL, "Content-Type: application/json");
  char *body = malloc(BODY_MAX);
  if (!curl || !headers || !body)
    return 1;
  headers = curl_slist_append(headers, "Expect:");
  bool is_tls = strncmp(base, "https://", 8) == 0;
  curl_setup(curl, base, is_tls ? "https" : "http", why);
  curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
  curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_data);
  curl_easy_setopt(curl, CURLOPT_TIMEOUT, ANSWER_SECONDS);
  if (is_tls)
    log_in(curl, user, password);
  while (read_line(line, sizeof line)) {
    size_t len = strtoul(line, NULL, 10);
    snprintf(url, sizeof url, "%s%s", base, line + strcspn(line, "/"));
    if (len > BODY_MAX || fread(body, 1, len, stdin) != len)
      break;
    post(curl, url, why, body, len);
    if (fflush(stdout) != 0)
      break;
  }
  free(body);
  curl_slist_free_all(headers);
  curl_easy_cleanup(curl);
  return 0;
}
