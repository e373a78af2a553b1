#include "orca-apiserver/views/image_health.h"

#include <stdio.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/text_elide.h"
#include "orca-apiserver/state/backups/backup_state.h"
#include "orca-apiserver/state/kept_images.h"

enum weight { NO_ROLLBACK = 8, ONE_COPY = 11, INCOMPLETE_BACKUP = 36, NO_COPY = 82 };

struct finding {
  enum weight weight;
  char text[600], remedy[IMAGE_REMEDY_MAX];
};

static void describe_missing(const struct api_cache *cache, const struct kept_image *image, struct finding *ret) {
  const Model__Revision *revision = image->revision;
  ret->weight = image->in_use ? NO_COPY : NO_ROLLBACK;
  snprintf(ret->text, sizeof ret->text, "no reachable node %s the %simage of %.63s/%.63s",
           image_converted_holder(cache, image->copies) ? "can supply" : "has", image->in_use ? "" : "rollback ", revision->project, revision->name);

  if (image->in_use)
    kept_image_remedy(image, ret->remedy);
  else
    snprintf(ret->remedy, sizeof ret->remedy, "to roll back, deploy the earlier version with `orcactl deploy`");
}

/* Returns whether there is something to report. */
static bool review(const struct api_cache *cache, const struct kept_image *image, struct finding *ret) {
  const Model__ImageCopies *copies = image->copies;
  if (!copies)
    return false;

  const char *source = image_source(cache, copies, "");
  if (!source) {
    describe_missing(cache, image, ret);
    return true;
  }
  if (image_source(cache, copies, source))
    return false;

  const char *remedy = "add a node with free disk space that the project may use: `orcactl node add`";
  if (cache->tables[API_NODES].count == 1) {
    const Model__Backup *backup = backup_newest_of_cluster(cache);
    if (!image->in_use || image_is_in_backup(backup, image->id))
      return false;
    if (!backup && revision_manual_image_id(cache, image->revision, image->container)) /* its owner knows where it is, and expects no backup */
      return false;
    remedy = "add a node, or back up the cluster with `orcactl backup key` (the first time) or `orcactl backup create _/cluster`";
  } else if (copies->copying_to) {
    remedy = "the image is being replicated; no action is needed";
  } else if (copies->n_converted_on) {
    remedy = "Docker's classic image store cannot supply this image: use the containerd image store on a second node, or back up the cluster";
  }

  ret->weight = ONE_COPY;
  text_format_elided(ret->text, sizeof ret->text, "the %simage of %.63s/%.63s exists only on %.63s%s%s", image->in_use ? "" : "rollback ",
                     image->revision->project, image->revision->name, source, copies->error ? ": " : "", PB_STR(copies->error));
  text_format_elided(ret->remedy, sizeof ret->remedy, "%s", remedy);
  return true;
}

/* Returns NULL if no image is missing. The caller frees the text. */
static char *backup_problem(const struct api_cache *cache) {
  const Model__Backup *backup = backup_newest_of_cluster(cache);
  if (!backup || !backup->missing_images || !backup->gap) /* without a gap, the next backup is already due */
    return NULL;
  return xasprintf("the cluster's last backup lacks an image: %s", backup->missing_images);
}

void image_health_summary(struct health_summary *summary, const struct api_cache *cache, bool (*sees)(void *arg, const char *project), void *arg,
                          struct api_json *problems) {
  AUTO(kept_images_fini) struct kept_images kept = kept_images_find(cache);
  for (size_t i = 0; i < kept.count; i++) {
    const char *project = kept.list[i].revision->project;
    struct finding finding;
    if ((summary->project && strcmp(summary->project, project) != 0) || (sees && !sees(arg, project)))
      continue;
    if (!review(cache, &kept.list[i], &finding))
      continue;

    /* On a single server everything has one copy, which only `doctor` mentions. */
    if (finding.weight != ONE_COPY || cache->tables[API_NODES].count > 1)
      health_summary_add(summary, (int)finding.weight, "%s", finding.text);
    if (finding.weight == NO_COPY) {
      AUTO_FREE char *text = xasprintf("%s: run %s", finding.text, finding.remedy);
      api_json_str(problems, NULL, text);
    }
  }

  AUTO_FREE char *problem = sees ? NULL : backup_problem(cache);
  if (problem)
    health_summary_add(summary, INCOMPLETE_BACKUP, "%s", problem);
}

void image_health_check(struct doctor_report *report, const struct api_cache *cache) {
  AUTO(kept_images_fini) struct kept_images kept = kept_images_find(cache);
  for (size_t i = 0; i < kept.count; i++) {
    struct finding finding;
    if (review(cache, &kept.list[i], &finding))
      doctor_add(report, finding.weight == NO_COPY ? DOCTOR_WRONG : DOCTOR_WARNING, "images", finding.remedy, "%s", finding.text);
  }

  AUTO_FREE char *problem = backup_problem(cache);
  if (problem)
    doctor_add(report, DOCTOR_WARNING, "images", "fix the cause, then run `orcactl backup create _/cluster`", "%s", problem);
}

void image_copies_json(const struct api_cache *cache, const char *id, struct api_json *json) {
  api_json_bool(json, "in_backup", image_is_in_backup(backup_newest_of_cluster(cache), id));

  const Model__ImageCopies *copies = image_copies_get(cache, id);
  if (!copies) {
    api_json_null(json, "nodes");
    return;
  }

  struct api_records nodes = api_records(cache, API_NODES);
  api_json_array(json, "nodes");
  for (const Model__Node *node; (node = api_next(&nodes));) {
    bool has_it = image_is_in_docker_of(copies, node->name) || names_contain(copies->cached_on, copies->n_cached_on, node->name);
    if (has_it && api_node_is_ready(cache, node->name))
      api_json_str(json, NULL, node->name);
  }
  api_json_array_end(json);
}
