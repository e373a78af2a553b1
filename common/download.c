#include "common/download.h"

#include "common/curl_setup.h"

#define SECONDS_MAX 300L
#define REDIRECTS_MAX 5L

static size_t on_data(char *data, size_t size, size_t count, void *arg) {
  return buf_add(arg, data, size * count) == 0 ? size * count : 0;
}

int download(const char *url, struct buf *to, struct err *err) {
  char why[CURL_ERROR_SIZE];
  CURL *curl = curl_easy_init();
  if (!curl)
    return err_set(err, ERR_MEMORY, "out of memory for a download");
  curl_setup(curl, url, "https", why);
  curl_easy_setopt(curl, CURLOPT_FOLLOWLOCATION, 1L);
  curl_easy_setopt(curl, CURLOPT_MAXREDIRS, REDIRECTS_MAX);
  curl_easy_setopt(curl, CURLOPT_FAILONERROR, 1L);
  curl_easy_setopt(curl, CURLOPT_TIMEOUT, SECONDS_MAX);
  curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_data);
  curl_easy_setopt(curl, CURLOPT_WRITEDATA, to);
  CURLcode rc = curl_easy_perform(curl);
  curl_easy_cleanup(curl);
  if (buf_failed(to))
    return err_set(err, ERR_TOO_LARGE, "%.200s: larger than %zu bytes", url, to->cap);
  return rc == CURLE_OK ? 0 : err_set(err, ERR_UNAVAILABLE, "%.200s: %.200s", url, *why ? why : curl_easy_strerror(rc));
}
