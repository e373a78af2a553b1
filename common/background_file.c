#include "common/background_file.h"

#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/file.h"

static void on_written(void *arg);

static void *write_content(void *arg) {
  struct background_file *file = arg;
  if (file_write(file->path, file->writing.data, file->writing.len, 0600, &file->error) == 0)
    file->error.code = ERR_NONE;

  /* Without the notice, later versions would wait forever. */
  allocated(loop_post(file->loop, on_written, file) == 0 ? file : NULL);
  return NULL;
}

static void end_write(struct background_file *file) {
  free(TAKE(file->writing.data));
  if (file->error.code != ERR_NONE)
    file->failed(file->arg, &file->error);
}

static void start_next(struct background_file *file) {
  if (file->writing.data || !file->waiting.data)
    return;

  file->writing = file->waiting;
  file->waiting.data = NULL;
  int why = pthread_create(&file->thread, NULL, write_content, file);
  if (why == 0)
    return;

  err_errno(&file->error, why, "starting a thread to write %s", file->path);
  end_write(file);
}

static void on_written(void *arg) {
  struct background_file *file = arg;
  pthread_join(file->thread, NULL);
  end_write(file);
  start_next(file);
  if (file->idle && !file->writing.data)
    file->idle(file->arg);
}

void background_file_init(struct background_file *file, struct loop *loop, const char *path, void (*failed)(void *arg, const struct err *err),
                          void *arg) {
  *file = (struct background_file){.loop = loop, .path = xstrdup(path), .failed = failed, .arg = arg};
}

void background_file_write(struct background_file *file, const void *data, size_t len) {
  free(file->waiting.data);
  file->waiting = (struct background_content){xmalloc(len + 1), len};
  if (len)
    memcpy(file->waiting.data, data, len);

  start_next(file);
}

void background_file_fini(struct background_file *file) {
  file->idle = NULL;
  while (file->writing.data) {
    pthread_join(file->thread, NULL);
    loop_post_cancel(file->loop, on_written, file);
    end_write(file);
    start_next(file);
  }
  free(TAKE(file->path));
}
