/* Fetches one file.
 *
 *   stdin    four lines: an https URL; the SHA-256 of the content in hex, or nothing; the most bytes that it may have; the ranges and ports that
 *            are closed to it (address_rule.h)
 *   3        an empty file, for the content
 *   4        the file that it is to replace, if there is one
 *   stdout   "changed" or "same"; or why it failed, with exit code 1. "same" leaves 3 with any content
 *
 * It has no access to the folders: the agent gives the file its name, after its whole content was checked. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/crypto/crypto.h"
#include "common/curl_setup.h"
#include "common/file.h"
#include "common/helper/helper.h"
#include "common/packages/version.h"
#include "orca-agent/helpers/fetch/address_rule.h"

#define NEW_FILE HELPER_FIRST_FILE
#define OLD_FILE (HELPER_FIRST_FILE + 1)
#define SLOW_SECONDS 60L /* less than 1 KB/s for so long ends it */

struct target {
  int64_t size, size_max;
  int write_error;
  struct crypto_sha256 hash;
  struct address_rule rule;
  const char *refused; /* what the last address was; NULL: it was allowed */
};

static size_t on_data(char *data, size_t size, size_t count, void *arg) {
  struct target *t = arg;
  t->size += (int64_t)(size * count);
  if (t->size > t->size_max)
    return 0;
  crypto_sha256_add(&t->hash, data, size * count);
  t->write_error = file_write_all(NEW_FILE, data, size * count) < 0 ? errno : 0;
  return t->write_error ? 0 : size * count;
}

/* For every connection, so that neither a redirect nor a name's second answer gets around the rule. */
static curl_socket_t on_connect(void *arg, curlsocktype purpose, struct curl_sockaddr *address) {
  struct target *t = arg;
  (void)purpose;
  t->refused = address_rule_refuses(&t->rule, &address->addr);
  return t->refused ? CURL_SOCKET_BAD : socket(address->family, address->socktype | SOCK_CLOEXEC, address->protocol);
}

static void read_line(char *out, size_t size) {
  if (!fgets(out, (int)size, stdin))
    out[0] = 0;
  out[strcspn(out, "\n")] = 0;
}

static int download_to(const char *url, struct target *t) {
  char why[CURL_ERROR_SIZE];
  CURL *curl = curl_easy_init();
  if (!curl)
    return printf("out of memory\n"), -1;
  curl_setup(curl, url, "https", why);
  curl_easy_setopt(curl, CURLOPT_FOLLOWLOCATION, 1L);
  curl_easy_setopt(curl, CURLOPT_MAXREDIRS, 5L);
  curl_easy_setopt(curl, CURLOPT_FAILONERROR, 1L);
  curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, 1000L);
  curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, SLOW_SECONDS);
  curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_data);
  curl_easy_setopt(curl, CURLOPT_WRITEDATA, t);
  curl_easy_setopt(curl, CURLOPT_OPENSOCKETDATA, t);
  CURLcode rc = curl_easy_setopt(curl, CURLOPT_OPENSOCKETFUNCTION, on_connect);
  if (rc == CURLE_OK)
    rc = curl_easy_perform(curl);
  curl_easy_cleanup(curl);
  if (rc == CURLE_OK)
    return 0;
  if (t->size > t->size_max)
    printf("the file is larger than the %" PRId64 " MiB available for it on this node: see the limits in docs/services/assets.md\n",
           t->size_max >> 20);
  else if (t->refused && rc == CURLE_COULDNT_CONNECT)
    printf("the URL points to %s, which is not allowed for assets: serve the file from another address\n", t->refused);
  else
    printf("%s\n", t->write_error ? strerror(t->write_error) : *why ? why : curl_easy_strerror(rc));
  return -1;
}

/* Of the file that is there; "": none. */
static void hash_old(char out[65]) {
  static char data[65536];
  uint8_t sum[32];
  struct crypto_sha256 hash;
  ssize_t n;
  crypto_sha256_start(&hash);
  while ((n = read(OLD_FILE, data, sizeof data)) > 0)
    crypto_sha256_add(&hash, data, (size_t)n);
  crypto_sha256_end(&hash, sum);
  out[0] = 0;
  if (n == 0)
    crypto_hex(sum, sizeof sum, out);
}

int main(int argc, char **argv) {
  if (version_print_if_requested("orca-fetch", argc, argv))
    return 0;

  char url[2100], wanted[80], most[32], closed[512], found[65], old[65];
  uint8_t sum[32];
  struct target t = {.size = 0};
  read_line(url, sizeof url);
  read_line(wanted, sizeof wanted);
  read_line(most, sizeof most);
  read_line(closed, sizeof closed);
  t.size_max = strtoll(most, NULL, 10);
  if (fcntl(NEW_FILE, F_GETFD) < 0 || !*closed || !address_rule_parse(closed, &t.rule))
    return printf("orca-fetch received an invalid task: restart orca-agent\n"), 1;
  hash_old(old);
  if (*wanted && strcmp(wanted, old) == 0)
    return printf("same\n") < 0;
  crypto_sha256_start(&t.hash);
  int rc = download_to(url, &t);
  crypto_sha256_end(&t.hash, sum);
  crypto_hex(sum, sizeof sum, found);
  if (rc < 0)
    return 1;
  if (*wanted && strcmp(wanted, found) != 0)
    return printf("its SHA-256 is %s, not %s\n", found, wanted), 1;
  if (fsync(NEW_FILE) < 0)
    return printf("%s\n", strerror(errno)), 1;
  return printf("%s\n", strcmp(old, found) == 0 ? "same" : "changed") < 0;
}
