/* GET / and /web/{name}: the files of the web page, which `make web` builds. Each one has a compressed copy beside it. */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/subprocess.h"
#include "orca-apiserver/rest/routes.h"

#define FILE_MAX ((off_t)8 << 20)

static const char policy[] = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; "
                             "form-action 'none'; frame-ancestors 'none'";
static const char missing[] = "This build of orca does not include the web UI because npm was not installed. Run `make web`, or install the "
                              "Debian packages.\n"
                              "You can still use orcactl and the API at /api/v1/.\n";

/* Name and value in turn. The first two are left out for files that are not compressed. */
static const char *const page_headers[] = {"Content-Encoding",
                                           "gzip",
                                           "Vary",
                                           "Accept-Encoding",
                                           "Cache-Control",
                                           "no-cache",
                                           "Content-Security-Policy",
                                           policy,
                                           "Referrer-Policy",
                                           "no-referrer",
                                           "X-Frame-Options",
                                           "DENY",
                                           "Cross-Origin-Opener-Policy",
                                           "same-origin",
                                           NULL};
/* Their names contain a hash of their content. */
static const char *const asset_headers[] = {"Content-Encoding",        "gzip",          "Vary",
                                            "Accept-Encoding",         "Cache-Control", "public, max-age=31536000, immutable",
                                            "Content-Security-Policy", policy,          NULL};

/* In /usr/share/orca/web beside /usr/libexec/orca, and in build/share/orca/web beside build/bin. */
static int open_file(const char *name, const char *suffix) {
  static const char *const folders[] = {"../../share/orca/web", "../share/orca/web"};
  for (size_t i = 0; i < sizeof folders / sizeof *folders; i++) {
    char relative[API_PARAM_MAX + 64], path[PATH_MAX];
    struct err err;
    snprintf(relative, sizeof relative, "%s/%s%s", folders[i], name, suffix);
    int fd = subprocess_beside(relative, path, &err) == 0 ? open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW) : -1;
    if (fd >= 0)
      return fd;
  }
  return -1;
}

static int read_all(int fd, struct buf *out) {
  struct stat info;
  char chunk[16384];
  ssize_t n = fstat(fd, &info) == 0 && S_ISREG(info.st_mode) && info.st_size <= FILE_MAX ? 0 : -1;
  while (n >= 0 && (n = read(fd, chunk, sizeof chunk)) > 0)
    buf_add(out, chunk, (size_t)n);
  return n < 0 || buf_failed(out) ? -1 : 0;
}

static const char *type_of(const char *name) {
  static const struct {
    const char *ending, *type;
  } types[] = {{".html", "text/html; charset=utf-8"},
               {".js", "text/javascript; charset=utf-8"},
               {".css", "text/css; charset=utf-8"},
               {".svg", "image/svg+xml"},
               {".txt", "text/plain; charset=utf-8"}};
  const char *dot = strrchr(name, '.');
  for (size_t i = 0; dot && i < sizeof types / sizeof *types; i++)
    if (strcmp(dot, types[i].ending) == 0)
      return types[i].type;
  return NULL;
}

/* False: there is no such file. */
static bool reply_file(struct api_request *r, const char *name, const char *const *headers) {
  const char *accepted = api_request_header(r, "Accept-Encoding"), *type = type_of(name);
  bool compressed = accepted && strstr(accepted, "gzip");
  int fd = type ? open_file(name, compressed ? ".gz" : "") : -1;
  if (fd < 0)
    return false;
  int rc = read_all(fd, &r->out);
  close(fd);
  if (rc < 0) {
    buf_reset(&r->out);
    api_fail_with(r, ERR_IO, "%s can't be read on the master", name);
    return true;
  }
  r->headers = compressed ? headers : headers + 2;
  api_reply_text(r, 200, type);
  return true;
}

void api_get_page(struct api_request *r) {
  if (reply_file(r, "index.html", page_headers))
    return;
  buf_add_str(&r->out, missing);
  api_reply_text(r, 501, "text/plain; charset=utf-8");
}

void api_get_page_file(struct api_request *r) {
  bool named = r->param[0] != '.' && strspn(r->param, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.") == strlen(r->param);
  if (!named || !reply_file(r, r->param, asset_headers))
    api_fail_with(r, ERR_NOT_FOUND, "web UI file not found: %.100s", r->param);
}
