/* Which copies of named volumes a container gets, and when it may start on them. The masters' records decide both (VolumeBinding in node.proto). */
#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/spec/engines/data_directory.h"
#include "common/spec/rules/spec_image_volumes.h"
#include "common/spec/volume_record.h"
#include "orca-agent/core/core_internal.h"

#define SAME_DIRECTORY " runs a database server on the same data directory: stop it, or set another directory in `command`"
#define USED_BY_OTHER_PROJECT "another project" SAME_DIRECTORY

void agent_copy_name(const struct agent_core *core, const char *copy, char out[AGENT_NAME_MAX]) {
  if (image_volume_is_anonymous(copy))
    snprintf(out, AGENT_NAME_MAX, "%.64s", copy);
  else
    snprintf(out, AGENT_NAME_MAX, "orca-%s-%.223s", core->cluster8, copy);
}

const Node__VolumeBinding *agent_assignment_binding(const Node__Assignment *assigned, const char *source) {
  for (size_t n = 0; assigned && n < assigned->n_volumes; n++)
    if (strcmp(PB_STR(assigned->volumes[n]->source), source) == 0)
      return assigned->volumes[n];
  return NULL;
}

void agent_assignment_copy(const Node__Assignment *assigned, const char *source, char out[VOLUME_COPY_MAX]) {
  const Node__VolumeBinding *binding = agent_assignment_binding(assigned, source);
  if (binding)
    snprintf(out, VOLUME_COPY_MAX, "%s", PB_STR(binding->copy));
  else
    volume_plain_copy(out, PB_STR(assigned->instance->project), source);
}

void agent_volume_name(const struct agent_core *core, const Node__Assignment *assigned, const char *source, char out[AGENT_NAME_MAX]) {
  char copy[VOLUME_COPY_MAX];
  agent_assignment_copy(assigned, source, copy);
  agent_copy_name(core, copy, out);
}

bool agent_assignment_may_create(const Node__Assignment *assigned, const Model__Volume *volume) {
  const Node__VolumeBinding *binding = agent_assignment_binding(assigned, PB_STR(volume->source));
  return !binding || PB_GET(binding, fill, false) || spec_volume_storage(volume) != MODEL__VOLUME_STORAGE__STORAGE_DOCKER;
}

/* ---- what containers have ---- */

void agent_container_add_volume(struct agent_container *c, const char *name) {
  if (c->volume_count < AGENT_CONTAINER_VOLUMES)
    c->volumes[c->volume_count++] = crypto_crc32c(0, name, strlen(name));
}

/* Ignores repeated and trailing slashes, which Docker removes. The checksum of a path can be continued with a path below it. */
static uint32_t add_path(uint32_t checksum, const char *path) {
  while (*(path += strspn(path, "/"))) {
    size_t len = strcspn(path, "/");
    checksum = crypto_crc32c(crypto_crc32c(checksum, "/", 1), path, len);
    path += len;
  }
  return checksum;
}

void agent_binds_add(struct agent_binds *binds, const char *target, const char *resolved_source) {
  if (binds->count == AGENT_CONTAINER_BINDS)
    return;

  binds->list[binds->count].target = add_path(0, target);
  binds->list[binds->count++].source = add_path(0, resolved_source);
}

static bool has_volume(const struct agent_container *c, const char *name) {
  uint32_t sum = crypto_crc32c(0, name, strlen(name));
  for (size_t n = 0; n < c->volume_count; n++)
    if (c->volumes[n] == sum)
      return true;
  return c->volume_count == AGENT_CONTAINER_VOLUMES;
}

/* A container that is being created, or has not been inspected yet, has the copies of its assignment. */
static bool will_have(const struct agent_instance *i, const char *copy) {
  char bound[VOLUME_COPY_MAX];
  const Model__ServiceSpec *spec = agent_instance_spec(i);
  if (i->op != AGENT_OP_PREPARE && i->op != AGENT_OP_CREATE && (i->c.state == AGENT_C_NONE || i->c.ours))
    return false;
  for (size_t n = 0; spec && n < spec->n_volumes; n++) {
    agent_assignment_copy(i->assigned, PB_STR(spec->volumes[n]->source), bound);
    if (strcmp(bound, copy) == 0)
      return true;
  }
  return false;
}

bool agent_core_uses_copy(const struct agent_core *core, const char *copy) {
  char name[AGENT_NAME_MAX];
  agent_copy_name(core, copy, name);
  for (size_t n = 0; n < core->count; n++) {
    const struct agent_instance *i = core->instances[n];
    if ((i->c.state != AGENT_C_NONE && i->c.volume_count && has_volume(&i->c, name)) || will_have(i, copy))
      return true;
  }
  return false;
}

bool agent_instance_has_other_copies(const struct agent_core *core, const struct agent_instance *i) {
  char name[AGENT_NAME_MAX];
  const Model__ServiceSpec *spec = agent_instance_spec(i);
  for (size_t n = 0; spec && i->c.volume_count && n < spec->n_volumes; n++) {
    agent_volume_name(core, i->assigned, PB_STR(spec->volumes[n]->source), name);
    if (!has_volume(&i->c, name))
      return true;
  }
  return false;
}

bool agent_instance_lacks_image_volume(const struct agent_instance *i) {
  for (size_t n = 0; !*i->sidecar && i->c.volume_count && n < i->assigned->n_volumes; n++) {
    const char *copy = PB_STR(i->assigned->volumes[n]->copy);
    if (image_volume_is_anonymous(copy) && !has_volume(&i->c, copy))
      return !agent_instance_is_job(i) && !i->completed;
  }
  return false;
}

/* ---- waiting ---- */

/* Does not set a retry: the master sends the assignment again when a record changes. */
bool agent_instance_waits_for_volume(struct agent_step *s, struct agent_instance *i, bool may_fill) {
  for (size_t n = 0; i->assigned && n < i->assigned->n_volumes; n++) {
    const Node__VolumeBinding *binding = i->assigned->volumes[n];
    bool fill = PB_GET(binding, fill, false), named = volume_copy_name_valid(PB_STR(binding->copy));
    if (named && (!binding->wait || (fill && may_fill)))
      continue;
    agent_instance_set_phase(s, i, named && fill ? MODEL__PHASE__PHASE_CREATING : MODEL__PHASE__PHASE_WAITING, "%s",
                             binding->wait ? binding->wait : "invalid volume copy name");
    i->prepared &= named && fill;
    return true;
  }
  return false;
}

static bool shares_own_volume(const struct agent_core *core, const struct agent_instance *i, const struct agent_instance *other) {
  char name[AGENT_NAME_MAX];
  const Model__ServiceSpec *spec = agent_instance_spec(i);
  bool presumed = !other->c.detailed && !other->c.volume_count && strcmp(other->service, i->service) == 0; /* it has not been inspected yet */
  for (size_t n = 0; spec && n < spec->n_volumes; n++) {
    agent_volume_name(core, i->assigned, PB_STR(spec->volumes[n]->source), name);
    if (!PB_GET(spec->volumes[n], shared, false) && (presumed || has_volume(&other->c, name)))
      return true;
  }
  return false;
}

/* A replica that restarts has already run beside the others, so it does not wait for one that is being stopped. */
static bool may_precede(const struct agent_instance *other, const struct agent_instance *i) {
  if (strcmp(other->project, i->project) != 0)
    return false;
  if (other->want == AGENT_WANT_NONE)
    return true;
  if (other->want == AGENT_WANT_KEEP || i->c.state != AGENT_C_CREATED)
    return false;

  bool is_deleted = !agent_instance_spec(other); /* its service may have been renamed; it also writes while it drains */
  return is_deleted || (other->want == AGENT_WANT_STOP && strcmp(other->service, i->service) == 0);
}

/* Returns whether `i` is a one-off container that can write to the files of the database that `other` runs, or can write to as well. */
static bool excludes(const struct agent_instance *i, const struct agent_instance *other) {
  const Model__OneOff *own = agent_instance_one_off(i), *others = agent_instance_one_off(other);
  if (!own || !own->exclusive || i == other || strcmp(i->project, other->project) != 0)
    return false;

  const char *database = others && others->exclusive ? PB_STR(others->source) : other->service;
  return strcmp(PB_STR(own->source), database) == 0;
}

static bool may_run(const struct agent_instance *i) {
  return i->c.state == AGENT_C_RUNNING || i->c.state == AGENT_C_UNKNOWN || i->op == AGENT_OP_START;
}

/* Returns NULL if the container's service was deleted, or if the container belongs to an earlier assignment. It is then about to be removed. */
static const Model__ServiceSpec *container_spec(const struct agent_instance *i) {
  const Model__ServiceSpec *spec = agent_instance_spec(i);
  return spec && (!i->c.ours || agent_instance_is_of_assigned(i)) ? spec : NULL;
}

/* A server keeps its directory between restarts. The second server gets no container, because an agent without a master would start it. */
static bool is_ahead_of(const struct agent_core *core, const struct agent_instance *other, const struct agent_instance *i) {
  if (may_run(other))
    return true;
  if (i->c.state != AGENT_C_NONE || other->want != AGENT_WANT_RUN || !container_spec(other))
    return false;
  if (*other->sidecar && agent_core_instance_of(core, other) == i) /* it starts only after `i` */
    return false;

  return other->op == AGENT_OP_CREATE || (other->c.state != AGENT_C_NONE && other->phase != MODEL__PHASE__PHASE_EXITED);
}

/* Members and restores use different copies of one volume. */
static bool may_have_same_copy(const struct agent_core *core, const struct agent_instance *other, const struct agent_instance *i,
                               const char *source) {
  char own[AGENT_NAME_MAX], others[AGENT_NAME_MAX];
  agent_volume_name(core, i->assigned, source, own);
  if (other->c.volume_count)
    return has_volume(&other->c, own);
  if (!container_spec(other))
    return !other->c.detailed;

  agent_volume_name(core, other->assigned, source, others);
  return strcmp(own, others) == 0;
}

/* Returns the checksum of the directory's host path, without symbolic links once the instance has been prepared. */
static uint32_t resolved_directory(const struct agent_instance *i, const struct data_directory *directory) {
  const struct agent_binds *binds = i->c.state != AGENT_C_NONE && i->c.binds.count ? &i->c.binds : &i->prepared_binds;
  uint32_t target = add_path(0, directory->target);

  for (size_t n = 0; n < binds->count; n++)
    if (binds->list[n].target == target)
      return add_path(binds->list[n].source, directory->suffix);
  return add_path(add_path(0, directory->source), directory->suffix);
}

static bool may_use_directory(const struct agent_core *core, const struct agent_instance *other, const struct agent_instance *i,
                              const struct data_directory *own) {
  bool same_project = strcmp(other->project, i->project) == 0;
  if (!own->is_host_path && !(same_project && may_have_same_copy(core, other, i, own->source)))
    return false;

  /* A container without a spec may be a server. If it belongs to another project, it blocks only an instance that was already blocked. */
  if (!container_spec(other))
    return same_project || strcmp(i->reason, USED_BY_OTHER_PROJECT) == 0;

  struct data_directory others;
  if (!data_directory_find(container_spec(other), &others))
    return false;

  AUTO_FREE char *id = others.id;
  if (strcmp(own->id, id) == 0)
    return true;

  bool are_comparable = own->is_host_path && others.is_host_path && strcmp(own->family, others.family) == 0;
  return are_comparable && resolved_directory(i, own) == resolved_directory(other, &others);
}

/* Returns the instance that keeps `i` from using its data directory, or NULL. */
static const struct agent_instance *directory_holder(const struct agent_core *core, const struct agent_instance *i) {
  struct data_directory own;
  if (!data_directory_find(agent_instance_spec(i), &own))
    return NULL;

  const struct agent_instance *holder = NULL;
  for (size_t n = 0; n < core->count && !holder; n++) {
    const struct agent_instance *other = core->instances[n];
    if (other != i && is_ahead_of(core, other, i) && may_use_directory(core, other, i, &own))
      holder = other;
  }

  free(own.id);
  return holder;
}

static bool is_leaving(const struct agent_instance *i) {
  return i->want != AGENT_WANT_RUN || !container_spec(i) || i->assigned->instance->desired != MODEL__DESIRED__DESIRED_RUN;
}

/* Lock files such as postmaster.pid do not work across PID namespaces. */
bool agent_instance_waits_for_data_directory(struct agent_step *s, struct agent_instance *i) {
  const struct agent_instance *holder = directory_holder(s->core, i);
  if (!holder)
    return false;

  char why[sizeof i->reason];
  if (strcmp(holder->project, i->project) != 0)
    agent_copy(why, sizeof why, USED_BY_OTHER_PROJECT);
  else if (is_leaving(holder))
    snprintf(why, sizeof why, "waiting for %.100s to stop: it may use the same data directory", holder->id);
  else
    snprintf(why, sizeof why, "%.100s" SAME_DIRECTORY, holder->id);

  /* A waiting job would block a rollout that depends on it, or take the directory during the service's next one. */
  if (agent_instance_is_job(i) && !agent_instance_is_job(holder) && !is_leaving(holder)) {
    agent_instance_fail(s, i, "start", why);
    return true;
  }

  agent_instance_set_phase(s, i, MODEL__PHASE__PHASE_WAITING, "%s", why);
  i->next_try = s->now.mono_ns + AGENT_LOST_RETRY;
  i->prepared = false;
  return true;
}

/* Prevents two containers from writing to one volume. The scheduler normally stops an instance before it starts the replacement, but cannot do so
 * for an instance that is missing from a restored cluster state, or whose node was lost and has returned. */
bool agent_instance_waits_for_predecessor(struct agent_step *s, struct agent_instance *i) {
  for (size_t n = 0; n < s->core->count; n++) {
    const struct agent_instance *other = s->core->instances[n];
    if (!may_run(other))
      continue;

    bool precedes = i->assigned && i->assigned->n_volumes && may_precede(other, i) && shares_own_volume(s->core, i, other);
    if (precedes || excludes(i, other) || excludes(other, i)) {
      agent_instance_set_phase(s, i, MODEL__PHASE__PHASE_WAITING, "waiting for %.100s to stop: it uses the same volume", other->id);
      i->next_try = s->now.mono_ns + AGENT_LOST_RETRY;
      return true;
    }
  }
  return agent_instance_waits_for_data_directory(s, i);
}

bool agent_instance_has_standby(const struct agent_instance *i) {
  for (size_t n = 0; i->assigned && n < i->assigned->n_volumes; n++)
    if (i->assigned->volumes[n]->has_standby)
      return true;
  return i->assigned ? spec_replicates(agent_instance_spec(i)) : i->c.has_standby;
}

bool agent_instance_waits_for_masters(struct agent_step *s, struct agent_instance *i) {
  int64_t until = s->core->first_list_ns + AGENT_VOLUMES_WAIT;
  /* AGENT_EV_REPORTED brings the next try. */
  if (agent_instance_has_standby(i) && !s->core->counted) {
    agent_instance_set_phase(s, i, MODEL__PHASE__PHASE_WAITING, "waiting for a master: the service may have failed over to a standby copy");
    return true;
  }
  if (i->want != AGENT_WANT_KEEP || !i->c.volume_count || s->now.mono_ns >= until)
    return false;
  agent_instance_set_phase(s, i, MODEL__PHASE__PHASE_WAITING, "waiting for a master: the volumes may have been restored elsewhere");
  i->next_try = until;
  return true;
}
