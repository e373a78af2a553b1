/* A service's container as a job, for its release command and for one-off commands. */
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/spec.h"
#include "common/spec/spec_table.h"

#define KEPT_RUNS 60 /* more than revisions are kept, so that a rollback finds the run of its revision */
#define TIMEOUT_MS 600000

/* Clears what a job cannot have: ports, domains, probes and the like. */
static void clear_service_keys(Model__ServiceSpec *spec) {
  for (size_t i = 0; i < spec_service_table.count; i++) {
    const struct spec_key *key = &spec_service_table.keys[i];
    const ProtobufCFieldDescriptor *fd = key->flags & SPEC_OF_SERVICE && spec_key_field(key) ? spec_key_descriptor(spec->base.descriptor, key) : NULL;
    if (!fd)
      continue;
    memset(spec_field(&spec->base, fd), 0, spec_field_size(fd));
    if (fd->quantifier_offset)
      memset((char *)spec + fd->quantifier_offset, 0, fd->label == PROTOBUF_C_LABEL_REPEATED ? sizeof(size_t) : sizeof(protobuf_c_boolean));
  }
}

Model__ServiceSpec *spec_as_job(const Model__ServiceSpec *spec) {
  Model__ServiceSpec job = *spec; /* borrows from spec until it is cloned */
  Model__JobRules rules = MODEL__JOB_RULES__INIT;
  clear_service_keys(&job);
  job.job = &rules;
  return (Model__ServiceSpec *)pb_clone(&job.base);
}

Model__ServiceSpec *spec_release_job(const Model__ServiceSpec *spec) {
  const Model__ReleaseStep *release = spec->release;
  Model__ServiceSpec job = *spec; /* borrows from spec until it is cloned */
  Model__JobRules rules = MODEL__JOB_RULES__INIT;
  if (!release)
    return NULL;
  clear_service_keys(&job);
  job.command = release->command;
  job.n_command = release->n_command;
  if (release->n_entrypoint) {
    job.entrypoint = release->entrypoint;
    job.n_entrypoint = release->n_entrypoint;
  }
  PB_SET(&rules, timeout_ms, PB_GET(release, timeout_ms, TIMEOUT_MS));
  PB_SET(&rules, history, KEPT_RUNS);
  job.job = &rules;
  return (Model__ServiceSpec *)pb_clone(&job.base);
}
