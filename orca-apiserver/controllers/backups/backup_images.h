/* The images in a backup of the cluster. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_CONTROLLERS_BACKUPS_BACKUP_IMAGES_H
#define ORCA_APISERVER_CONTROLLERS_BACKUPS_BACKUP_IMAGES_H

#include "orca-apiserver/state/cache.h"
#include "proto/node.pb-c.h"

/* Returns the images for a task, which owns them afterwards. NULL: the cluster has none to save or to evict from the image cache. */
Node__BackupImages *backup_images_wanted(const struct api_cache *cache);
/* Records the saved images, and marks the backup as incomplete if it lacks one. saved may be NULL. */
void backup_images_record(const struct api_cache *cache, const Node__BackupImages *saved, Model__Backup *backup);

#endif
