#include "orca-agent/wasm/wasm_image.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/stat.h>

#include "common/alloc.h"
#include "common/child.h"
#include "common/spec/rules/spec_wasm.h"
#include "common/subprocess.h"

#define PROGRAM "orca-wasm"
#define LIBRARY "libwasmtime.so"
#define PREFIX PROGRAM ":"
#define TIMEOUT (60 * NS_PER_SEC)
#define OUTPUT_MAX ((size_t)4096)

/* FNV-1a */
static uint64_t mix(uint64_t hash, uint64_t value) {
  for (int i = 0; i < 8; i++)
    hash = (hash ^ (value >> 8 * i & 255)) * UINT64_C(1099511628211);
  return hash;
}

static uint64_t mix_file(uint64_t hash, const char *path) {
  struct stat st;
  return stat(path, &st) < 0 ? hash : mix(mix(mix(hash, (uint64_t)st.st_size), (uint64_t)st.st_mtim.tv_sec), (uint64_t)st.st_mtim.tv_nsec);
}

void wasm_image_name(char out[WASM_IMAGE_MAX]) {
  static const char *const files[] = {PROGRAM, LIBRARY};
  /* ldconfig writes its cache with every update of a library, such as libssl. */
  uint64_t hash = mix_file(mix_file(UINT64_C(14695981039346656037), spec_wasm_authorities()), "/etc/ld.so.cache");
  for (int i = 0; i < 2; i++) {
    char path[PATH_MAX];
    struct err err;
    if (subprocess_beside(files[i], path, &err) == 0)
      hash = mix_file(hash, path);
  }
  snprintf(out, WASM_IMAGE_MAX, PREFIX "%016" PRIx64, hash);
}

bool wasm_image_is(const char *image) {
  return strncmp(image, PREFIX, sizeof PREFIX - 1) == 0;
}

struct import {
  struct child process;
  wasm_image_done_fn *done;
  void *arg;
};

static void on_ended(void *arg, const struct child_result *result) {
  struct import *i = arg;
  if (result->late)
    i->done(i->arg, ERR_TIMEOUT, "importing the orca-wasm image into Docker timed out after 1 minute");
  else if (result->status == 0)
    i->done(i->arg, ERR_NONE, "");
  else
    i->done(i->arg, ERR_INTERNAL, *result->output ? result->output : PROGRAM " failed to create its image");
  free(i);
}

void wasm_image_import(struct loop *loop, const char *docker_socket, const char *image, wasm_image_done_fn *done, void *arg) {
  char program[PATH_MAX];
  const char *const argv[] = {program, "import", docker_socket, image, NULL};
  const struct subprocess_options options = {.argv = argv, .output_max = OUTPUT_MAX, .errors_too = true};
  struct err err;
  struct import *i = xmalloc(sizeof *i);
  *i = (struct import){.done = done, .arg = arg};
  if (subprocess_beside(PROGRAM, program, &err) == 0 && child_start(&i->process, loop, &options, TIMEOUT, on_ended, i, &err) == 0)
    return;
  if (err.sys_errno == ENOENT)
    err_set(&err, ERR_NOT_FOUND, "this node cannot run WebAssembly: install the package orca-wasm on it");
  done(arg, err.code, err.msg);
  free(i);
}

void wasm_image_sandbox(const char *image, json_t *host_config) {
  if (!wasm_image_is(image))
    return;
  json_object_set_new(host_config, "ReadonlyRootfs", json_true());
  json_object_set_new(host_config, "CapDrop", json_pack("[s]", "ALL"));
  json_object_set_new(host_config, "SecurityOpt", json_pack("[s]", "no-new-privileges"));
}
