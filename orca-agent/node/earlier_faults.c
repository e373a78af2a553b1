#include "orca-agent/node/earlier_faults.h"

#include <errno.h>
#include <stdlib.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/log.h"
#include "orca-agent/node/faults.h"

#define EARLIER MODEL__NODE_FAULT_KIND__FAULT_UNKNOWN
#define FILE_MAX ((size_t)1 << 20)

struct earlier_faults {
  char *path;
  Model__NodeStatus *saved; /* content of the file; only `faults` is set */
  struct loop_timer expiry;
};

/* Returns the `peer` that identifies the check's earlier fault, or NULL if its faults are not kept. Only a path uses a valid node name. */
static const char *key_of(Model__NodeFaultKind kind, const char *peer) {
  switch (kind) {
  case MODEL__NODE_FAULT_KIND__FAULT_DISK:
    return "#disk";
  case MODEL__NODE_FAULT_KIND__FAULT_NAMES:
    return "#names";
  case MODEL__NODE_FAULT_KIND__FAULT_OVERLAY:
    return "#overlay";
  case MODEL__NODE_FAULT_KIND__FAULT_ADDRESS:
    return "#address";
  case MODEL__NODE_FAULT_KIND__FAULT_PATH:
    return peer;
  default:
    return NULL;
  }
}

bool fault_is_earlier(const Model__NodeFault *fault) {
  return fault->kind == EARLIER && *PB_STR(fault->peer);
}

/* Returns a new fault as the next process reports it, or NULL if the fault is not kept. */
static Model__NodeFault *as_earlier(const Model__NodeFault *fault) {
  if (fault_is_earlier(fault))
    return (Model__NodeFault *)pb_clone(&fault->base);

  const char *key = key_of(fault->kind, fault->peer);
  if (!key)
    return NULL;

  Model__NodeFault *earlier = pb_new(&model__node_fault__descriptor);
  PB_SET(earlier, kind, EARLIER);
  earlier->peer = xstrdup(key);
  earlier->text = xasprintf("%s (detected before the agent restarted)", fault->text);
  earlier->remedy = xstrdup(fault->remedy);
  return earlier;
}

/* Returns a new status with only the faults that are kept. */
static Model__NodeStatus *faults_to_keep(const Model__NodeStatus *node) {
  Model__NodeStatus *kept = pb_new(&model__node_status__descriptor);
  size_t size = 0;

  for (size_t i = 0; i < node->n_faults; i++) {
    Model__NodeFault *earlier = as_earlier(node->faults[i]);
    if (earlier)
      ARRAY_PUSH(kept->faults, kept->n_faults, size) = earlier;
  }
  return kept;
}

static int write_faults(const char *path, const Model__NodeStatus *faults, struct err *err) {
  AUTO_BUF struct buf packed = BUF_INIT(FILE_MAX);
  if (pb_pack(&faults->base, &packed) < 0)
    return err_set(err, ERR_TOO_LARGE, "too many faults");

  return file_write_unsynced(path, packed.data, packed.len, 0600, err);
}

/* Returns a new status, which is empty if there is no valid file. */
static Model__NodeStatus *read_faults(const char *path) {
  AUTO_BUF struct buf packed = BUF_INIT(FILE_MAX);
  struct err err = {0};
  ProtobufCMessage *saved = NULL;

  if (file_read(path, FILE_NO_LINK, &packed, &err) == 0)
    saved = pb_unpack(&model__node_status__descriptor, packed.data, packed.len, &err);
  if (saved)
    return (Model__NodeStatus *)saved;

  if (err.sys_errno != ENOENT)
    log_warn("failed to read the node faults from before the restart", "path", path, "error", err.msg);
  return pb_new(&model__node_status__descriptor);
}

void earlier_faults_save(struct agent_context *agent) {
  struct earlier_faults *earlier = agent->earlier_faults;
  if (!earlier)
    return;

  AUTO_PB Model__NodeStatus *kept = faults_to_keep(&agent->node);
  if (pb_equal(&kept->base, &earlier->saved->base))
    return;

  struct err err;
  if (write_faults(earlier->path, kept, &err) < 0) {
    log_warn("after a restart, the agent may briefly report outdated node faults", "error", err.msg);
    return;
  }

  pb_free(earlier->saved);
  earlier->saved = TAKE(kept);
}

void earlier_faults_drop(struct agent_context *agent, Model__NodeFaultKind kind, const char *peer) {
  const char *key = key_of(kind, peer);
  if (agent->earlier_faults && key)
    node_fault_clear(agent, EARLIER, key);
}

static void on_expiry(void *arg) {
  struct agent_context *agent = arg;
  AUTO_PB Model__NodeStatus *kept = faults_to_keep(&agent->node);

  for (size_t i = 0; i < kept->n_faults; i++)
    node_fault_clear(agent, EARLIER, kept->faults[i]->peer);
}

void earlier_faults_open(struct agent_context *agent, const char *run_dir) {
  struct earlier_faults *earlier = xmalloc(sizeof *earlier);
  *earlier = (struct earlier_faults){.path = xasprintf("%s/node-faults", run_dir), .expiry = {.cb = on_expiry, .arg = agent}};
  earlier->saved = read_faults(earlier->path);

  for (size_t i = 0; i < earlier->saved->n_faults; i++) {
    const Model__NodeFault *fault = earlier->saved->faults[i];
    if (fault_is_earlier(fault))
      node_fault_set(agent, EARLIER, fault->peer, PB_STR(fault->text), PB_STR(fault->remedy));
  }

  agent->earlier_faults = earlier; /* last, so that the loop above does not rewrite the file */
  loop_timer_in(agent->loop, &earlier->expiry, EARLIER_FAULTS_TTL);
}

void earlier_faults_close(struct agent_context *agent) {
  struct earlier_faults *earlier = TAKE(agent->earlier_faults);
  if (!earlier)
    return;

  loop_timer_cancel(agent->loop, &earlier->expiry);
  pb_free(earlier->saved);
  free(earlier->path);
  free(earlier);
}
