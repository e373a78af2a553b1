#include "orca-agent/helpers/wasm/image.h"

#include <errno.h>
#include <fcntl.h>
#include <link.h>
#include <stdio.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/http/response.h"
#include "common/tar.h"
#include "common/spec/rules/spec_wasm.h"

#define FILES_MAX 128
#define ANSWER_MAX ((size_t)64 << 10)

struct file {
  char path[100]; /* in the image, without the first slash: as much as a tar header takes */
  int fd;
  uint64_t size;
};

struct image {
  struct file files[FILES_MAX];
  size_t count;
  struct err *err; /* set: a file can't be read */
};

static int add_file(struct image *image, const char *from, const char *to) {
  struct file *f = &image->files[image->count];
  struct stat st;
  if (image->count == FILES_MAX || strlen(to) >= sizeof f->path)
    return err_set(image->err, ERR_INTERNAL, "%s: too many libraries, or a path that is too long", from);
  f->fd = open(from, O_RDONLY | O_CLOEXEC);
  if (f->fd < 0)
    return err_errno(image->err, errno, "%s", from);
  image->count++;
  if (fstat(f->fd, &st) < 0)
    return err_errno(image->err, errno, "%s", from);
  f->size = (uint64_t)st.st_size;
  snprintf(f->path, sizeof f->path, "%s", to);
  return 0;
}

/* Of every library that this process has loaded: wasmtime's stands beside the program, the others where the loader of the image looks for them. */
static int on_library(struct dl_phdr_info *info, size_t size, void *arg) {
  struct image *image = arg;
  const char *name = strrchr(info->dlpi_name, '/');
  char path[256];
  (void)size;
  if (!name) /* the program itself, or the kernel's vdso */
    return 0;
  if (strcmp(name + 1, "libwasmtime.so") == 0)
    return add_file(image, info->dlpi_name, name + 1) < 0;
  if (strncmp(info->dlpi_name, "/lib", 4) == 0 || strncmp(info->dlpi_name, "/usr/lib", 8) == 0)
    return add_file(image, info->dlpi_name, info->dlpi_name + 1) < 0;
  snprintf(path, sizeof path, "lib%.200s", name); /* it came with orca's archive, whose programs look in $ORIGIN/lib */
  return add_file(image, info->dlpi_name, path) < 0;
}

/* The node's, where libcurl looks for them. A node without any has an image without them. */
static int add_authorities(struct image *image) {
  const char *from = spec_wasm_authorities();
  return access(from, R_OK) == 0 ? add_file(image, from, &SPEC_WASM_AUTHORITIES[1]) : 0;
}

static int send_all(int fd, const void *data, size_t len, struct err *err) {
  for (size_t done = 0; done < len;) {
    ssize_t n = send(fd, (const char *)data + done, len - done, MSG_NOSIGNAL);
    if (n < 0 && errno != EINTR)
      return err_errno(err, errno, "failed to send the image to Docker");
    done += n > 0 ? (size_t)n : 0;
  }
  return 0;
}

static int send_file(int fd, const struct file *f, struct err *err) {
  static const char zeroes[TAR_BLOCK];
  char header[TAR_BLOCK];
  off_t at = 0;
  tar_write_header(f->path, 0755, f->size, header);
  if (send_all(fd, header, sizeof header, err) < 0)
    return -1;
  while ((uint64_t)at < f->size) {
    ssize_t n = sendfile(fd, f->fd, &at, f->size - (uint64_t)at);
    if (n == 0)
      return err_set(err, ERR_IO, "%s was truncated while being read", f->path);
    if (n < 0 && errno != EINTR)
      return err_errno(err, errno, "failed to send the image to Docker");
  }
  return send_all(fd, zeroes, tar_padding(f->size), err);
}

/* Docker answers 200 before it has read the image, and says in the body what went wrong. */
static int read_answer(int fd, struct err *err) {
  struct buf answer = BUF_INIT(ANSWER_MAX);
  int status = http_response_read(fd, -1, &answer, err);
  const char *text = buf_str(&answer), *error = strstr(text, "\"error\":\""), *message = strstr(text, "\"message\":\"");
  int rc = 0;
  if (status < 0)
    rc = err_context(err, "Docker");
  else if (error)
    rc = err_set(err, ERR_INTERNAL, "Docker: %.*s", (int)strcspn(error + 9, "\""), error + 9);
  else if (status != 200 && message)
    rc = err_set(err, ERR_INTERNAL, "Docker: %.*s", (int)strcspn(message + 11, "\""), message + 11);
  else if (status != 200)
    rc = err_set(err, ERR_INTERNAL, "Docker: status %d", status);
  buf_free(&answer);
  return rc;
}

static int send_image(int fd, const struct image *image, const char *name, struct err *err) {
  char head[512];
  static const char end[2 * TAR_BLOCK];
  uint64_t size = sizeof end;
  const char *colon = strchr(name, ':');
  for (size_t i = 0; i < image->count; i++)
    size += TAR_BLOCK + image->files[i].size + tar_padding(image->files[i].size);
  int len = snprintf(head, sizeof head,
                     "POST /images/create?fromSrc=-&repo=%.*s&tag=%s HTTP/1.1\r\nHost: docker\r\nContent-Type: application/x-tar\r\n"
                     "Connection: close\r\nContent-Length: %llu\r\n\r\n",
                     colon ? (int)(colon - name) : (int)strlen(name), name, colon ? colon + 1 : "latest", (unsigned long long)size);
  if (len >= (int)sizeof head)
    return err_set(err, ERR_INVALID, "the image name is too long");
  int rc = send_all(fd, head, (size_t)len, err);
  for (size_t i = 0; rc == 0 && i < image->count; i++)
    rc = send_file(fd, &image->files[i], err);
  if (rc == 0)
    rc = send_all(fd, end, sizeof end, err);
  return rc == 0 ? read_answer(fd, err) : -1;
}

int image_import(const char *docker_socket, const char *name, struct err *err) {
  struct sockaddr_un address = {.sun_family = AF_UNIX};
  struct image image = {.err = err};
  int fd = -1, rc = -1;
  if (strlen(docker_socket) >= sizeof address.sun_path)
    return err_set(err, ERR_INVALID, "%s: socket path is too long", docker_socket);
  snprintf(address.sun_path, sizeof address.sun_path, "%s", docker_socket);
  if (add_file(&image, "/proc/self/exe", "orca-wasm") == 0 && dl_iterate_phdr(on_library, &image) == 0 && add_authorities(&image) == 0) {
    fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    rc = fd < 0 || connect(fd, (const struct sockaddr *)&address, sizeof address) < 0 ? err_errno(err, errno, "%s", docker_socket)
                                                                                      : send_image(fd, &image, name, err);
  }
  for (size_t i = 0; i < image.count; i++)
    close(image.files[i].fd);
  if (fd >= 0)
    close(fd);
  return rc;
}
