#include "orca-agent/wasm/wasm_image.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/stat.h>
#include <sys/wait.h>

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

void wasm_image_name(char out[WASM_IMAGE_MAX]) {
  static const char *const files[] = {PROGRAM, LIBRARY};
  uint64_t hash = UINT64_C(14695981039346656037);
  for (int i = 0; i < 2; i++) {
    char path[PATH_MAX];
    struct stat st;
    struct err err;
    if (subprocess_beside(files[i], path, &err) == 0 && stat(path, &st) == 0)
      hash = mix(mix(mix(hash, (uint64_t)st.st_size), (uint64_t)st.st_mtim.tv_sec), (uint64_t)st.st_mtim.tv_nsec);
  }
  snprintf(out, WASM_IMAGE_MAX, PREFIX "%016" PRIx64, hash);
}

bool wasm_image_is(const char *image) {
  return strncmp(image, PREFIX, sizeof PREFIX - 1) == 0;
}

struct import {
  struct loop *loop;
  struct subprocess process;
  struct loop_io io;
  struct loop_timer timer;
  wasm_image_done_fn *done;
  void *arg;
};

static void end(struct import *i, bool late) {
  struct buf output = BUF_INIT(OUTPUT_MAX);
  wasm_image_done_fn *done = i->done;
  void *arg = i->arg;
  loop_io_remove(i->loop, &i->io);
  loop_timer_cancel(i->loop, &i->timer);
  int status = subprocess_finish(&i->process, &output);
  free(i);
  const char *why = buf_str(&output);
  if (late)
    done(arg, ERR_TIMEOUT, "Docker has not taken the image of orca-wasm within a minute");
  else if (WIFEXITED(status) && WEXITSTATUS(status) == 0)
    done(arg, ERR_NONE, "");
  else
    done(arg, ERR_INTERNAL, *why ? why : PROGRAM " failed to make its image");
  buf_free(&output);
}

static void on_ended(void *arg, uint32_t events) {
  (void)events;
  end(arg, false);
}

static void on_late(void *arg) {
  end(arg, true);
}

int wasm_image_import(struct loop *loop, const char *docker_socket, const char *image, wasm_image_done_fn *done, void *arg, struct err *err) {
  char program[PATH_MAX];
  struct import *i = calloc(1, sizeof *i);
  if (!i)
    return err_set(err, ERR_MEMORY, "no memory");
  *i = (struct import){.loop = loop, .io = {.cb = on_ended, .arg = i}, .timer = {.cb = on_late, .arg = i}, .done = done, .arg = arg};
  int rc = subprocess_beside(PROGRAM, program, err);
  const char *const argv[] = {program, "import", docker_socket, image, NULL};
  if (rc == 0 &&
      (rc = subprocess_start(&i->process, &(struct subprocess_options){.argv = argv, .input = "", .output_max = OUTPUT_MAX, .errors_too = true},
                             err)) < 0 &&
      err->sys_errno == ENOENT)
    err_set(err, ERR_NOT_FOUND, "this node can't run WebAssembly: install the package orca-wasm on it");
  if (rc < 0) {
    free(i);
    return -1;
  }
  if (loop_io_add(loop, &i->io, i->process.ended, EPOLLIN, err) == 0) {
    loop_timer_in(loop, &i->timer, TIMEOUT);
    return 0;
  }
  loop_io_remove(loop, &i->io);
  subprocess_finish(&i->process, NULL);
  free(i);
  return -1;
}

void wasm_image_sandbox(const char *image, json_t *host_config) {
  if (!wasm_image_is(image))
    return;
  json_object_set_new(host_config, "ReadonlyRootfs", json_true());
  json_object_set_new(host_config, "CapDrop", json_pack("[s]", "ALL"));
  json_object_set_new(host_config, "SecurityOpt", json_pack("[s]", "no-new-privileges"));
}
