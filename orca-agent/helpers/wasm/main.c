/* orca-wasm: runs a WebAssembly module. Agents start it in a container for each instance of a service; `orcactl wasm run` starts it on this machine.
 */
#include <getopt.h>
#include <libgen.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/packages/version.h"
#include "common/spec/rules/spec_wasm.h"
#include "orca-agent/helpers/wasm/cgi.h"
#include "orca-agent/helpers/wasm/compile.h"
#include "orca-agent/helpers/wasm/curl_api.h"
#include "orca-agent/helpers/wasm/image.h"
#include "orca-agent/helpers/wasm/module_file.h"
#include "orca-agent/helpers/wasm/request_log.h"
#include "orca-agent/helpers/wasm/server.h"
#include "orca-agent/helpers/wasm/wasmtime_api.h"

#define FOLDERS_MAX 256

static const char usage[] = "usage: orca-wasm serve [OPTION…] MODULE [ARGUMENT…]   serve HTTP, with a new instance per request\n"
                            "       orca-wasm call [OPTION…] MODULE [ARGUMENT…]    run the module once, attached to stdin, stdout and stderr\n"
                            "       orca-wasm binary FILE.wat                      convert a module from text to binary format\n"
                            "       orca-wasm import DOCKER_SOCKET NAME:TAG        import the runtime image into Docker\n"
                            "MODULE: a file, or a directory that contains its parts\n"
                            "  --address IP          (serve) default 0.0.0.0\n"
                            "  --port N              (serve) default 8080\n"
                            "  --trigger-port N      (serve) port for events and messages; default none\n"
                            "  --memory BYTES        memory limit per instance; default 16 MiB, or 64 MiB for a component\n"
                            "  --fuel N              approximate instruction limit per call; default unlimited\n"
                            "  --timeout-ms N        timeout per call; default 10000\n"
                            "  --concurrency N       maximum concurrent calls; default 64\n"
                            "  --cache PATH          dedicated cache directory for compiled modules; default " SPEC_WASM_CACHE ", if it exists\n"
                            "  --folder PATH         directory that the module may access; repeatable\n";

struct settings {
  struct wasm_options module;
  struct server_options server;
  const char *folders[FOLDERS_MAX + 1];
  size_t folder_count;
};

static int number(const char *text, uint64_t most, uint64_t *ret) {
  char *end;
  *ret = strtoull(text, &end, 10);
  return *text < '0' || *text > '9' || *end || *ret > most ? -1 : 0;
}

/* A module sees a file by its folder. Returns -1 for the root folder: the module would reach the container's /proc. */
static int add_folder(struct settings *s, const char *path) {
  struct stat st;
  static char kept[FOLDERS_MAX][PATH_MAX];
  bool is_file = stat(path, &st) == 0 && !S_ISDIR(st.st_mode);
  if (s->folder_count == FOLDERS_MAX || snprintf(kept[s->folder_count], PATH_MAX, "%s", path) >= PATH_MAX)
    return -1;
  const char *folder = is_file ? dirname(kept[s->folder_count]) : kept[s->folder_count];
  if (strspn(folder, "/") == strlen(folder))
    return -1;
  for (size_t i = 0; i < s->folder_count; i++)
    if (strcmp(s->folders[i], folder) == 0)
      return 0;
  s->folders[s->folder_count++] = folder;
  return 0;
}

/* Returns -1 when the value is none for the option. */
static int set_option(struct settings *s, int option, const char *value) {
  uint64_t n = 0;
  int rc = 0;
  switch (option) {
  case 'a':
    s->server.address = value;
    break;
  case 'k':
    s->module.cache = value;
    break;
  case 'p':
    rc = number(value, 65535, &n);
    s->server.port = (uint16_t)n;
    break;
  case 't':
    rc = number(value, 65535, &n);
    s->server.trigger_port = (uint16_t)n;
    break;
  case 'm':
    rc = number(value, UINT64_C(4) << 30, &s->module.memory);
    break;
  case 'f':
    rc = number(value, INT64_MAX, &s->module.fuel);
    break;
  case 'd':
    rc = number(value, UINT64_C(86400000), &s->module.timeout_ms);
    break;
  case 'c':
    rc = number(value, 1000, &n);
    s->server.threads = s->module.concurrency = (uint32_t)n;
    rc = n ? rc : -1;
    break;
  default:
    rc = add_folder(s, value);
  }
  return rc;
}

/* Returns the index of MODULE in argv, or -1 after a message. */
static int read_options(int argc, char **argv, struct settings *s) {
  static const struct option options[] = {
      {"address", 1, NULL, 'a'},    {"port", 1, NULL, 'p'},        {"trigger-port", 1, NULL, 't'}, {"memory", 1, NULL, 'm'}, {"fuel", 1, NULL, 'f'},
      {"timeout-ms", 1, NULL, 'd'}, {"concurrency", 1, NULL, 'c'}, {"folder", 1, NULL, 'o'},       {"cache", 1, NULL, 'k'},  {0}};
  for (int option, index = 0; (option = getopt_long(argc, argv, "+", options, &index)) != -1;) {
    if (option == '?')
      return -1;
    if (set_option(s, option, optarg) < 0) {
      fprintf(stderr, "orca-wasm: --%s %s: invalid value\n", options[index].name, optarg);
      return -1;
    }
  }
  if (optind == argc)
    fputs(usage, stderr);
  return optind < argc ? optind : -1;
}

/* Runs it with this process's stdin, stdout, stderr and environment. Returns the exit code. */
static int call_once(struct wasm_module *module, struct err *err) {
  struct cgi_env env;
  struct buf input = BUF_INIT(SERVER_BODY_MAX);
  ssize_t n = 0;
  if (cgi_env_own(environ, &env, err) < 0)
    return -1;
  while (!isatty(STDIN_FILENO) && (n = buf_read(&input, STDIN_FILENO, 65536)) > 0)
    continue;
  const char *method = getenv("REQUEST_METHOD"), *target = getenv("REQUEST_URI");
  struct cgi_request request = {.method = method ? method : "GET", .target = target ? target : "/"};
  struct wasm_call call = {.names = env.names,
                           .values = env.values,
                           .env_count = env.count,
                           .input = input.data,
                           .input_len = input.len,
                           .request = &request,
                           .output = BUF_INIT(WASM_OUTPUT_MAX),
                           .log = BUF_INIT(WASM_LOG_MAX)};
  if (n < 0) {
    err_set(err, ERR_TOO_LARGE, "stdin is unreadable or larger than %zu MiB", SERVER_BODY_MAX >> 20);
    return -1;
  }
  wasm_module_call(module, &call);
  if (call.log.len)
    fwrite(call.log.data, 1, call.log.len, stderr);
  if (call.output.len)
    fwrite(call.output.data, 1, call.output.len, stdout);
  char why[300];
  wasm_outcome_explain(&call, why, sizeof why);
  if (call.outcome != WASM_OK && call.outcome != WASM_EXITED)
    fprintf(stderr, "orca-wasm: %s\n", why);
  int code = call.outcome == WASM_OK ? 0 : call.outcome == WASM_EXITED ? call.exit_code & 255 : 1;
  buf_free(&call.output);
  buf_free(&call.log);
  buf_free(&input);
  cgi_env_free(&env);
  return fflush(stdout) == 0 ? code : err_set(err, ERR_IO, "failed to write to stdout");
}

static int run(int argc, char **argv, struct err *err) {
  bool serve = strcmp(argv[1], "serve") == 0;
  struct settings s = {.module = {.timeout_ms = 10000, .concurrency = 64, .cache = SPEC_WASM_CACHE},
                       .server = {.address = "0.0.0.0", .port = 8080, .threads = 64}};
  int at = read_options(argc - 1, argv + 1, &s) + 1;
  if (at <= 0)
    return 2;
  s.module.folders = s.folders;
  s.module.args = (const char *const *)argv + at + 1;
  signal(SIGPIPE, SIG_IGN); /* TLS writes to sockets without MSG_NOSIGNAL */
  struct buf binary = BUF_INIT(MODULE_MAX);
  if (wasmtime_load(err) < 0 || module_read(argv[at], &binary, err) < 0)
    return -1;
  if (!s.module.memory)
    s.module.memory = is_component(binary.data, binary.len) ? SPEC_WASM_COMPONENT_MEMORY : SPEC_WASM_MEMORY;
  struct wasm_module *module = wasm_module_new(binary.data, binary.len, &s.module, err);
  buf_free(&binary);
  if (!module)
    return err_context(err, "%s", argv[at]);
  int rc = serve ? server_run(module, &s.server, err) : call_once(module, err);
  if (!serve) /* else threads may still use it */
    wasm_module_free(module);
  return rc;
}

static int print_binary(const char *path, struct err *err) {
  struct buf binary = BUF_INIT(MODULE_MAX);
  int rc = wasmtime_load(err) < 0 ? -1 : module_read(path, &binary, err);
  if (rc == 0 && (fwrite(binary.data, 1, binary.len, stdout) != binary.len || fflush(stdout) != 0))
    rc = err_set(err, ERR_IO, "failed to write to stdout");
  buf_free(&binary);
  return rc;
}

int main(int argc, char **argv) {
  struct err err;
  int rc;
  if (argc == 2 && strcmp(argv[1], "--version") == 0) {
    printf("orca-wasm %s, wasmtime %s\n", orca_version, WASMTIME_VERSION);
    return 0;
  }
  if (argc >= 2 && (strcmp(argv[1], "serve") == 0 || strcmp(argv[1], "call") == 0)) {
    rc = run(argc, argv, &err);
  } else if (argc == 3 && strcmp(argv[1], "binary") == 0) {
    rc = print_binary(argv[2], &err);
  } else if (argc == 4 && strcmp(argv[1], "import") == 0) {
    rc = wasmtime_load(&err) < 0 || curl_load(&err) < 0 ? -1 : image_import(argv[2], argv[3], &err);
  } else {
    fputs(usage, argc == 2 && strcmp(argv[1], "--help") == 0 ? stdout : stderr);
    return argc == 2 && strcmp(argv[1], "--help") == 0 ? 0 : 2;
  }
  if (rc < 0)
    fprintf(stderr, "orca-wasm: %s\n", err.msg);
  return rc < 0 ? 1 : rc;
}
