#include "orca-agent/copy_notes/copy_notes.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/file.h"

char *copy_note_read(const struct agent_context *agent, const char *kind, const char *name) {
  AUTO_FREE char *path = xasprintf("%s/%s/%s", files_dir(agent->files), kind, name);
  char text[300];
  if (file_read_start(path, text, sizeof text) <= 0)
    return NULL;

  pb_make_utf8(text);
  return xstrdup(text);
}

int copy_note_set(const struct agent_context *agent, const char *kind, const char *name, const char *text, struct err *err) {
  AUTO_FREE char *directory = xasprintf("%s/%s", files_dir(agent->files), kind);
  AUTO_FREE char *path = xasprintf("%s/%s", directory, name);

  if (!text)
    return unlink(path) == 0 || errno == ENOENT ? 0 : err_errno(err, errno, "%s", path);
  if (file_mkdir_p(directory, 0700, err) < 0)
    return -1;
  return file_write(path, text, strlen(text), 0600, err);
}
