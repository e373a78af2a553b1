/* A library for LD_PRELOAD that records the API server's responses, by wrapping its calls to libmicrohttpd. recording.py builds it and reads the
 * records.
 *
 * A record is a struct record, followed by the method, path, content type and body. The library keeps no copy of a body in memory.
 * Threads: only the one that runs libmicrohttpd. */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <microhttpd.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>

#define LOG_BYTES_MAX ((uint64_t)256 << 10) /* tests stream gigabytes of logs */
#define RECENT_SLOTS 1024
#define REAL(name) ((typeof(&name))dlsym(RTLD_NEXT, #name))

struct record {
  uint32_t stream; /* 0: a complete response. Later records of a stream have only this field and a body. */
  uint32_t status;
  uint32_t sizes[4];
};

struct stream {
  uint32_t number;
  uint64_t limit; /* of the recorded bytes */
  MHD_ContentReaderCallback read;
  MHD_ContentReaderFreeCallback release;
  void *arg;
};

static int output = -1;
static MHD_AccessHandlerCallback handler;

/* The request that the handler is processing. All pointers are borrowed. */
static struct exchange {
  const char *method, *path;
  const char *body;
  size_t body_size;
  struct stream *stream;
} current;

/* The supervisor passes the library to every daemon. Their child processes must not inherit it: some are sandboxed, and cannot open it. */
__attribute__((constructor)) static void start(void) {
  const char *directory = getenv("ORCA_TEST_RESPONSES"), *preload = getenv("LD_PRELOAD");
  if (!directory || !preload || strncmp(program_invocation_short_name, "orca-", 5) != 0)
    return;

  const char *others = strchr(preload, ':');
  if (others)
    setenv("LD_PRELOAD", others + 1, 1);
  else
    unsetenv("LD_PRELOAD");

  if (strcmp(program_invocation_short_name, "orca-apiserver") != 0)
    return;

  /* One file per process, so that SIGKILL can truncate only a file's last record. */
  char path[4096];
  snprintf(path, sizeof path, "%s/XXXXXX", directory);
  output = mkostemp(path, O_CLOEXEC);
}

static struct iovec bytes(const void *data, size_t size) {
  return (struct iovec){(void *)(uintptr_t)data, size};
}

static struct iovec text(const char *string) {
  return bytes(string, strlen(string));
}

static void write_record(uint32_t stream, unsigned status, const struct iovec fields[4]) {
  struct record record = {.stream = stream, .status = status};
  for (int i = 0; i < 4; i++)
    record.sizes[i] = (uint32_t)fields[i].iov_len;

  const struct iovec parts[] = {bytes(&record, sizeof record), fields[0], fields[1], fields[2], fields[3]};
  if (writev(output, parts, 5) < 0)
    perror("cannot record an API response");
}

/* Detects polling: a response that differs from a recent one only in its digits. The hash is FNV-1a. */
static bool is_repeated(unsigned status, const struct iovec fields[4]) {
  static uint64_t recent[RECENT_SLOTS];
  uint64_t hash = UINT64_C(14695981039346656037) ^ ((uint64_t)status << 8);

  for (int i = 0; i < 4; i++) {
    const uint8_t *data = fields[i].iov_base;
    for (size_t at = 0; at < fields[i].iov_len; at++)
      if (data[at] < '0' || data[at] > '9')
        hash = (hash ^ data[at]) * UINT64_C(1099511628211);
  }

  bool repeated = recent[hash % RECENT_SLOTS] == hash;
  recent[hash % RECENT_SLOTS] = hash;
  return repeated;
}

static enum MHD_Result on_request(void *arg, struct MHD_Connection *connection, const char *path, const char *method, const char *version,
                                  const char *upload, size_t *upload_size, void **context) {
  current = (struct exchange){.method = method, .path = path};
  enum MHD_Result result = handler(arg, connection, path, method, version, upload, upload_size, context);
  current = (struct exchange){0};
  return result;
}

struct MHD_Daemon *MHD_start_daemon(unsigned flags, uint16_t port, MHD_AcceptPolicyCallback policy, void *policy_arg,
                                    MHD_AccessHandlerCallback access, void *access_arg, ...) {
  handler = access;

  va_list options;
  va_start(options, access_arg);
  struct MHD_Daemon *server = REAL(MHD_start_daemon_va)(flags, port, policy, policy_arg, on_request, access_arg, options);
  va_end(options);
  return server;
}

struct MHD_Response *MHD_create_response_from_buffer(size_t size, void *buffer, enum MHD_ResponseMemoryMode mode) {
  current.body = buffer;
  current.body_size = size;
  return REAL(MHD_create_response_from_buffer)(size, buffer, mode);
}

static ssize_t read_stream(void *arg, uint64_t position, char *to, size_t max) {
  const struct stream *stream = arg;
  ssize_t size = stream->read(stream->arg, position, to, max);

  if (size > 0 && position < stream->limit)
    write_record(stream->number, 0, (struct iovec[4]){[3] = bytes(to, (size_t)size)});
  return size;
}

static void release_stream(void *arg) {
  struct stream *stream = arg;
  if (stream->release)
    stream->release(stream->arg);
  free(stream);
}

struct MHD_Response *MHD_create_response_from_callback(uint64_t size, size_t block_size, MHD_ContentReaderCallback read, void *arg,
                                                       MHD_ContentReaderFreeCallback release) {
  static uint32_t count;
  struct stream *stream = malloc(sizeof *stream);
  if (!stream)
    return NULL;

  *stream = (struct stream){.number = ++count, .read = read, .release = release, .arg = arg};
  current.stream = stream;
  return REAL(MHD_create_response_from_callback)(size, block_size, read_stream, stream, release_stream);
}

static void record_response(unsigned status, const char *type) {
  size_t size = current.body_size;
  if (size && strcmp(type, "application/json") != 0)
    size = 0; /* has no schema, and may be a whole package */

  const struct iovec fields[] = {text(current.method), text(current.path), text(type), bytes(current.body, size)};
  if (current.stream) {
    if (strcmp(type, "text/event-stream") == 0)
      current.stream->limit = strstr(current.path, "/logs") ? LOG_BYTES_MAX : UINT64_MAX;
    write_record(current.stream->number, status, fields);
  } else if (!is_repeated(status, fields)) {
    write_record(0, status, fields);
  }
}

enum MHD_Result MHD_queue_response(struct MHD_Connection *connection, unsigned status, struct MHD_Response *response) {
  const char *type = MHD_get_response_header(response, "Content-Type");
  if (output >= 0 && current.method) /* otherwise, libmicrohttpd itself rejects a malformed request */
    record_response(status, type ? type : "");

  return REAL(MHD_queue_response)(connection, status, response);
}
