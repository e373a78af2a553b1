/* Fills the image cache before a backup of the cluster, and serves images from it to nodes. Threads: the loop's. */
#ifndef ORCA_AGENT_IMAGES_IMAGE_BACKUP_H
#define ORCA_AGENT_IMAGES_IMAGE_BACKUP_H

#include "common/bus/bus.h"
#include "proto/node.pb-c.h"

struct image_backup_context {
  struct loop *loop;
  const char *agent_directory; /* STATE_DIR/agent */
  struct bus_conn *(*master)(void *arg);
  /* Takes over the call. The task is borrowed, and lists only the images that the cache has. */
  void (*prepared)(void *arg, struct bus_call *call, const Node__BackupTask *task);
  void *arg;
};

struct image_backup *image_backup_open(const struct image_backup_context *context);
void image_backup_close(struct image_backup *backup); /* accepts NULL; call it while the masters' connections exist */
const char *image_backup_directory(const struct image_backup *backup);

/* Makes the cache hold exactly task->images, as far as possible, then calls `prepared` or fails the call. No backup may be reading the cache. */
void image_backup_prepare(struct image_backup *backup, struct bus_call *call, const Node__BackupTask *task);
/* Starts to delete one batch of the files that none of these images needs. No backup may be reading the cache. */
void image_backup_trim(struct image_backup *backup, const Node__BackupImages *keep);
/* Answers the call with the image's archive, as a stream of Item.exec. */
void image_backup_serve(const struct image_backup *backup, struct bus_call *call, const char *id);

#endif
