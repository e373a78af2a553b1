/* Fetches one file.
 *
 *   stdin    three lines: an https URL, the SHA-256 of the content in hex or nothing, the path of the file
 *   stdout   "changed" or "same"; or why it failed, with exit code 1
 *
 * The file is replaced by rename(2), after its whole content was checked. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/crypto/crypto.h"
#include "common/curl_setup.h"

#define SIZE_MAX_BYTES (INT64_C(10) << 30)
#define SLOW_SECONDS 60L /* less than 1 KB/s for so long ends it */

struct target {
  FILE *file;
  int64_t size;
  struct crypto_sha256 hash;
};

static size_t on_data(char *data, size_t size, size_t count, void *arg) {
  struct target *t = arg;
  t->size += (int64_t)(size * count);
  if (t->size > SIZE_MAX_BYTES)
    return 0;
  crypto_sha256_add(&t->hash, data, size * count);
  return fwrite(data, 1, size * count, t->file);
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
    return printf("no memory\n"), -1;
  curl_setup(curl, url, "https", why);
  curl_easy_setopt(curl, CURLOPT_FOLLOWLOCATION, 1L);
  curl_easy_setopt(curl, CURLOPT_MAXREDIRS, 5L);
  curl_easy_setopt(curl, CURLOPT_FAILONERROR, 1L);
  curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, 1000L);
  curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, SLOW_SECONDS);
  curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_data);
  curl_easy_setopt(curl, CURLOPT_WRITEDATA, t);
  CURLcode rc = curl_easy_perform(curl);
  curl_easy_cleanup(curl);
  if (rc == CURLE_OK)
    return 0;
  if (t->size > SIZE_MAX_BYTES)
    printf("it is larger than 10 GiB\n");
  else
    printf("%s\n", ferror(t->file) ? strerror(errno) : *why ? why : curl_easy_strerror(rc));
  return -1;
}

/* Of the file that is there; "": none. */
static void hash_of(const char *path, char out[65]) {
  static char data[65536];
  uint8_t sum[32];
  struct crypto_sha256 hash;
  size_t n;
  FILE *f = fopen(path, "re");
  out[0] = 0;
  if (!f)
    return;
  crypto_sha256_start(&hash);
  while ((n = fread(data, 1, sizeof data, f)) > 0)
    crypto_sha256_add(&hash, data, n);
  crypto_sha256_end(&hash, sum);
  if (!ferror(f))
    crypto_hex(sum, sizeof sum, out);
  (void)fclose(f);
}

int main(void) {
  char url[2100], wanted[80], path[PATH_MAX], temporary[PATH_MAX + 8], found[65], old[65];
  uint8_t sum[32];
  struct target t = {.size = 0};
  read_line(url, sizeof url);
  read_line(wanted, sizeof wanted);
  read_line(path, sizeof path);
  hash_of(path, old);
  if (*wanted && strcmp(wanted, old) == 0)
    return printf("same\n") < 0;
  snprintf(temporary, sizeof temporary, "%s.new", path);
  unlink(temporary);
  int fd = open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0644);
  t.file = fd < 0 ? NULL : fdopen(fd, "w");
  if (!t.file) {
    printf("%s: %s\n", temporary, strerror(errno));
    return 1;
  }
  crypto_sha256_start(&t.hash);
  int rc = download_to(url, &t);
  if (rc == 0 && (fflush(t.file) != 0 || fchmod(fd, 0644) < 0 || fsync(fd) < 0)) {
    printf("%s: %s\n", temporary, strerror(errno));
    rc = -1;
  }
  (void)fclose(t.file);
  crypto_sha256_end(&t.hash, sum);
  crypto_hex(sum, sizeof sum, found);
  if (rc == 0 && *wanted && strcmp(wanted, found) != 0) {
    printf("its SHA-256 is %s, not %s\n", found, wanted);
    rc = -1;
  }
  if (rc == 0 && rename(temporary, path) < 0) {
    printf("%s: %s\n", path, strerror(errno));
    rc = -1;
  }
  if (rc < 0) {
    unlink(temporary);
    return 1;
  }
  printf("%s\n", strcmp(old, found) == 0 ? "same" : "changed");
  return 0;
}
