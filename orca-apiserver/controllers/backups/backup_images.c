#include "orca-apiserver/controllers/backups/backup_images.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-apiserver/state/kept_images.h"
#include "orca-apiserver/state/backups/backup_state.h"

Node__BackupImages *backup_images_wanted(const struct api_cache *cache) {
  AUTO(kept_images_fini) struct kept_images kept = kept_images_find(cache);
  const Model__Backup *previous = backup_newest_of_cluster(cache);
  if (!kept.count && !(previous && previous->n_images))
    return NULL;

  Node__BackupImages *images = pb_new(&node__backup_images__descriptor);
  images->ids = xcalloc(kept.count, sizeof *images->ids);
  for (size_t i = 0; i < kept.count; i++)
    if (kept_image_needs_backup(&kept.list[i]) && !names_contain(images->ids, images->n_ids, kept.list[i].id))
      images->ids[images->n_ids++] = xstrdup(kept.list[i].id);
  return images;
}

static void mark_incomplete(Model__Backup *backup, const char *reason) {
  api_set_text(&backup->missing_images, reason);
  if (backup->gap)
    return;

  AUTO_FREE char *detail = xasprintf("%s: %s", backup_gap_text(MODEL__BACKUP_GAP__GAP_IMAGES), reason);
  PB_SET(backup, gap, MODEL__BACKUP_GAP__GAP_IMAGES);
  api_set_text(&backup->gap_detail, detail);
}

void backup_images_record(const struct api_cache *cache, const Node__BackupImages *saved, Model__Backup *backup) {
  size_t capacity = backup->n_images;
  for (size_t i = 0; saved && i < saved->n_ids; i++)
    ARRAY_PUSH(backup->images, backup->n_images, capacity) = xstrndup(image_id_digits(saved->ids[i]), IMAGE_BACKUP_DIGITS);

  /* The state is copied after the images, so it may include a deploy that the task did not know. That is no fault if backups are
   * automatic: missing_images without a gap makes the next one due. */
  const char *error = saved ? saved->error : NULL;
  AUTO(kept_images_fini) struct kept_images kept = kept_images_find(cache);
  for (size_t i = 0; i < kept.count; i++) {
    const struct kept_image *image = &kept.list[i];
    if (!kept_image_needs_backup(image) || image_is_in_backup(backup, image->id))
      continue;

    AUTO_FREE char *reason =
        xasprintf("%s/%s: %.300s", image->revision->project, image->revision->name, error ? error : "deployed during the backup");
    if (!error && backup_cluster_is_automatic(cache))
      api_set_text(&backup->missing_images, reason);
    else
      mark_incomplete(backup, reason);
    return;
  }

  if (error)
    mark_incomplete(backup, error);
}
