#include "orca-scheduler/image_placement.h"

#include <stdio.h>

#include "common/bus/pb.h"
#include "common/spec/spec.h"
#include "common/spec/volume_record.h"
#include "common/text_elide.h"
#include "orca-scheduler/node_loss.h"

static const Model__Revision *wanted_revision(const struct sched_service *service) {
  const Model__Job *job = service->job ? service->job->record : NULL;
  const struct sched_revision *revision = service->record ? sched_service_revision(service, service->record->revision)
                                          : job           ? sched_service_revision(service, job->revision)
                                                          : NULL;
  return revision ? revision->record : NULL;
}

static bool awaits_lookup(const Model__Revision *revision) {
  return revision && revision->spec && architecture_matters(revision->spec) && !revision->platforms;
}

struct new_volumes {
  bool any, unknown;      /* there is one; another service that names it awaits its lookup */
  uint32_t architectures; /* that those services have in common */
};

static struct new_volumes find_new_volumes(const struct sched_service *service, const struct sched_revision *revision) {
  struct new_volumes found = {.architectures = ARCHITECTURE_ALL};
  for (size_t i = 0; i < service->volume_count && spec_volumes_bind(revision->spec); i++) {
    const struct sched_volume *volume = service->volumes[i];
    if (volume->is_data_directory || volume_exists(volume->itself) || volume->slot_count)
      continue;
    found.any = true;
    for (size_t k = 0; k < volume->user_count; k++) {
      const struct sched_service *user = volume->users[k];
      if (user == service)
        continue;
      found.unknown |= awaits_lookup(wanted_revision(user));
      found.architectures &= architecture_of_revision(wanted_revision(user));
    }
  }
  return found;
}

uint32_t images_foreign(const struct sched_service *service, const struct sched_revision *revision) {
  uint32_t own = architecture_of_revision(revision->record), common = own & find_new_volumes(service, revision).architectures;
  return ARCHITECTURE_ALL & ~(common ? common : own);
}

bool images_block(const struct sched_state *state, const struct sched_service *service, const struct sched_revision *revision,
                  char why[ROLLOUT_TEXT]) {
  const Model__ImagePlatforms *platforms = revision->record->platforms;
  const Model__Placement *placement = revision->spec->placement;
  if (!architecture_is_mixed(state->architectures) || state->simulated || revision->gone || (placement && *PB_STR(placement->node)))
    return false;
  struct new_volumes volumes = find_new_volumes(service, revision);
  if (awaits_lookup(revision->record) || volumes.unknown) {
    snprintf(why, ROLLOUT_TEXT, "waiting for image architecture detection");
    return true;
  }
  if (!volumes.any || !platforms || platforms->known || !platforms->error)
    return false;
  text_format_elided(why, ROLLOUT_TEXT, "cannot choose a node for its new volume because the image's architectures are unknown: %s",
                     platforms->error);
  return true;
}

const char *images_replace(const struct sched_state *state, const struct sched_instance *instance) {
  const Model__InstanceStatus *status = sched_instance_status(instance);
  if (!instance->counted || !status || status->ready || !node_loss_may_move(instance->counted_as))
    return NULL;
  uint32_t runs_on = architecture_of_revision(instance->counted_as->record);
  return (instance->counted->architecture & ~runs_on) && (state->architectures & runs_on) ? "its image is for another architecture" : NULL;
}
