/* A hello-world function. Build it with:
 *   clang --target=wasm32-wasi --sysroot=/usr -O2 -o hello.wasm hello.c */
#include <stdio.h>
#include <stdlib.h>

int main(void) {
  const char *name = getenv("QUERY_STRING");
  printf("Content-Type: text/plain\n\n"); /* headers, an empty line, then the body */
  printf("Hello, %s!\n", name && *name ? name : "world");
  fprintf(stderr, "greeted somebody\n"); /* stderr goes to the service log */
  return 0;
}
