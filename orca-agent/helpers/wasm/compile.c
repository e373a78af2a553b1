#include "orca-agent/helpers/wasm/compile.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/buf.h"
#include "orca-agent/helpers/wasm/code_cache.h"

/* Its last line is the cause: "    1: memory has a minimum …". */
int compile_error(wasmtime_error_t *error, const char *what, struct err *err) {
  wasm_byte_vec_t message;
  wasmtime_error_message(error, &message);
  size_t end = message.size;
  while (end && (!message.data[end - 1] || message.data[end - 1] == '\n'))
    end--;
  size_t start = end;
  while (start && message.data[start - 1] != '\n')
    start--;
  while (start < end && strchr(" 0123456789:", message.data[start]))
    start++;
  err_set(err, ERR_UNPROCESSABLE, "%s: %.*s", what, (int)(end - start), message.data + start);
  wasm_byte_vec_delete(&message);
  wasmtime_error_delete(error);
  return -1;
}

static int write_all(int fd, const char *data, size_t len, struct err *err) {
  for (size_t done = 0; done < len;) {
    ssize_t n = write(fd, data + done, len - done);
    if (n < 0 && errno != EINTR)
      return err_errno(err, errno, "the compiled module");
    done += n > 0 ? (size_t)n : 0;
  }
  return 0;
}

bool is_component(const uint8_t *binary, size_t len) {
  static const uint8_t version[] = {0x0d, 0, 1, 0};
  return len >= 8 && memcmp(binary + 4, version, sizeof version) == 0;
}

static int compile_here(const uint8_t *binary, size_t len, wasm_engine_t *engine, int to, struct err *err) {
  struct compiled made = {0};
  wasm_byte_vec_t compiled;
  bool component = is_component(binary, len);
  if (!engine)
    return err_set(err, ERR_UNSUPPORTED, "failed to initialize wasmtime");
  wasmtime_error_t *error =
      component ? wasmtime_component_new(engine, binary, len, &made.component) : wasmtime_module_new(engine, binary, len, &made.module);
  if (error)
    return compile_error(error, "failed to compile the module", err);
  if ((error = component ? wasmtime_component_serialize(made.component, &compiled) : wasmtime_module_serialize(made.module, &compiled)))
    return compile_error(error, "failed to serialize the module", err);
  return write_all(to, compiled.data, compiled.size, err);
}

/* The child's message, or what ended it. */
static int failed(int from, int status, struct err *err) {
  struct buf text = BUF_INIT(sizeof err->msg);
  while (buf_read(&text, from, sizeof err->msg - 1) > 0)
    continue;
  if (text.len)
    err_set(err, ERR_UNPROCESSABLE, "%s", buf_str(&text));
  else
    err_set(err, ERR_UNPROCESSABLE,
            "failed to compile the module: the compiler was killed by signal %d, possibly out of memory: raise [service.resources] memory",
            WTERMSIG(status));
  buf_free(&text);
  return -1;
}

/* Returns a file in memory with the code, or -1. */
static int compile_in_child(const uint8_t *binary, size_t len, compile_engine_fn *engine, const struct wasm_options *options, struct err *err) {
  int file = memfd_create("module", MFD_CLOEXEC), message[2] = {-1, -1}, status = 0, rc = -1;
  pid_t child = file < 0 || pipe2(message, O_CLOEXEC) < 0 ? -1 : fork();
  if (child == 0) {
    if (compile_here(binary, len, engine(options), file, err) < 0) {
      struct err ignored;
      write_all(message[1], err->msg, strlen(err->msg), &ignored);
      _exit(1);
    }
    _exit(0);
  }
  if (message[1] >= 0)
    close(message[1]);
  if (child < 0) {
    err_errno(err, errno, "starting the compiler process");
  } else {
    while (waitpid(child, &status, 0) < 0 && errno == EINTR)
      continue;
    rc = status ? failed(message[0], status, err) : 0;
  }
  if (message[0] >= 0)
    close(message[0]);
  if (rc < 0 && file >= 0)
    close(file);
  return rc < 0 ? -1 : file;
}

/* Takes `file`, which may be -1. */
static int load_code(int file, bool component, const wasm_engine_t *engine, struct compiled *ret, struct err *err) {
  char path[40];
  if (file < 0)
    return -1;
  snprintf(path, sizeof path, "/proc/self/fd/%d", file);
  *ret = (struct compiled){0};
  wasmtime_error_t *error =
      component ? wasmtime_component_deserialize_file(engine, path, &ret->component) : wasmtime_module_deserialize_file(engine, path, &ret->module);
  close(file);
  return error ? compile_error(error, "the compiled module", err) : 0;
}

int compile(const uint8_t *binary, size_t len, compile_engine_fn *engine, const struct wasm_options *options, const wasm_engine_t *parent,
            struct compiled *ret, struct err *err) {
  struct code_cache cache = code_cache_open(binary, len, options);
  int rc = load_code(code_cache_get(&cache), is_component(binary, len), parent, ret, err);
  if (rc < 0) {
    int file = compile_in_child(binary, len, engine, options, err);
    if (file >= 0)
      code_cache_put(&cache, file);
    rc = load_code(file, is_component(binary, len), parent, ret, err);
  }
  code_cache_close(&cache);
  return rc;
}
