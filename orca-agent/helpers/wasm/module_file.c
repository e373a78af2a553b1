#include "orca-agent/helpers/wasm/module_file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "orca-agent/helpers/wasm/wasmtime_api.h"

#define READ_SIZE ((size_t)1 << 20)

static int read_file(const char *path, struct buf *to, struct err *err) {
  int fd = open(path, O_RDONLY | O_CLOEXEC);
  ssize_t n = -1;
  while (fd >= 0 && (n = buf_read(to, fd, READ_SIZE)) > 0)
    continue;
  int saved = errno;
  if (fd >= 0)
    close(fd);
  return n < 0 ? err_errno(err, saved, "%s", path) : 0;
}

static int is_part(const struct dirent *e) {
  return e->d_name[0] != '.';
}

static int read_parts(const char *path, struct buf *to, struct err *err) {
  struct dirent **parts;
  int count = scandir(path, &parts, is_part, alphasort), rc = 0;
  if (count < 0)
    return err_errno(err, errno, "%s", path);
  for (int i = 0; i < count; i++) {
    char part[PATH_MAX];
    if (rc == 0 && (size_t)snprintf(part, sizeof part, "%s/%s", path, parts[i]->d_name) < sizeof part)
      rc = read_file(part, to, err);
    free(parts[i]);
  }
  free(parts);
  return rc;
}

static int from_text(struct buf *module, struct err *err) {
  wasm_byte_vec_t binary, message;
  wasmtime_error_t *error = wasmtime_wat2wasm((const char *)module->data, module->len, &binary);
  if (error) {
    wasmtime_error_message(error, &message);
    err_set(err, ERR_UNPROCESSABLE, "%.*s", (int)message.size, message.data);
    wasm_byte_vec_delete(&message);
    wasmtime_error_delete(error);
    return -1;
  }
  buf_reset(module);
  buf_add(module, binary.data, binary.size);
  wasm_byte_vec_delete(&binary);
  return 0;
}

int module_read(const char *path, struct buf *to, struct err *err) {
  struct stat st;
  size_t len = strlen(path);
  if (stat(path, &st) < 0)
    return err_errno(err, errno, "%s", path);
  if ((S_ISDIR(st.st_mode) ? read_parts : read_file)(path, to, err) < 0)
    return -1;
  return len > 4 && strcmp(path + len - 4, ".wat") == 0 && to->len ? from_text(to, err) : 0;
}
