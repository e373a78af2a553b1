/* The function of the WebAssembly tests: what it does depends on the path. Compiled for WASI by test_wasm.py. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static int recurse(volatile int *depth) { /* what it computes is no loop to the compiler */
  ++*depth;
  return *depth - recurse(depth);
}

static void exhaust_memory(void) {
  size_t chunks = 0;
  for (volatile char *chunk; (chunk = malloc(1 << 20)); chunks++) /* volatile: else the compiler leaves it out */
    *chunk = 1;
  fprintf(stderr, "no memory after %zu MiB\n", chunks);
  exit(9);
}

static int print_file(const char *path) {
  char text[256];
  FILE *file = fopen(path, "r");
  if (!file)
    return 4;
  while (fgets(text, sizeof text, file))
    fputs(text, stdout);
  return fclose(file);
}

static const char *variable(const char *name) {
  const char *value = getenv(name);
  return value ? value : "";
}

int main(int argc, char **argv) {
  const char *path = variable("PATH_INFO"), *text = getenv("TEXT");
  char body[4096];
  int depth = 0;
  if (getenv("ORCA_TRIGGER")) { /* a message that says "fail" fails twice */
    size_t n = fread(body, 1, sizeof body - 1, stdin);
    body[n] = 0;
    /* One write for the line, so that a concurrent call cannot split it. */
    static char line[4096];
    setvbuf(stderr, line, _IOFBF, sizeof line);
    fprintf(stderr, "%s attempt %s: %s\n", getenv("ORCA_TRIGGER"), getenv("ORCA_ATTEMPT"), body);
    return strcmp(body, "fail") == 0 && atoi(variable("ORCA_ATTEMPT")) < 3 ? 5 : 0;
  }
  if (strcmp(path, "/loop") == 0)
    for (volatile int forever = 1; forever;)
      continue;
  if (strcmp(path, "/sleep") == 0)
    sleep(100);
  if (strcmp(path, "/recurse") == 0)
    return recurse(&depth);
  if (strcmp(path, "/memory") == 0)
    exhaust_memory();
  if (strcmp(path, "/exit") == 0)
    return 3;
  if (strcmp(path, "/no-headers") == 0)
    return puts("hello") < 0;
  if (strcmp(path, "/missing") == 0)
    printf("Status: 404 Not Found\n");
  printf("Content-Type: text/plain\nX-Method: %s\n\n", getenv("REQUEST_METHOD"));
  if (strcmp(path, "/client") == 0)
    return printf("%s %s\n", variable("REMOTE_ADDR"), variable("REQUEST_SCHEME")) < 0;
  if (strncmp(path, "/file/", 6) == 0)
    return print_file(path + 5);
  printf("%s %s?%s %s\n", text ? text : "-", path, getenv("QUERY_STRING"), argc > 1 ? argv[1] : "-");
  for (size_t n; (n = fread(body, 1, sizeof body, stdin)) > 0;)
    fwrite(body, 1, n, stdout);
  return 0;
}
