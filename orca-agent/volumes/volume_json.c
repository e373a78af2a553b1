/* The part of volume_docker.h that only describes copies. */
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/json.h"
#include "common/spec/spec.h"
#include "common/spec/volume_record.h"
#include "orca-agent/volumes/volume_docker.h"

void volume_docker_name(const struct agent_core *core, const char *copy, char out[AGENT_NAME_MAX]) {
  agent_copy_name(core, copy, out);
}

const char *volume_docker_copy(const struct agent_core *core, const char *name) {
  char prefix[AGENT_NAME_MAX];
  agent_copy_name(core, "", prefix);
  size_t len = strlen(prefix);
  return strncmp(name, prefix, len) == 0 && volume_copy_name_valid(name + len) ? name + len : NULL;
}

/* The local driver binds the path in `device` when a container starts; //HOST/SHARE is a network share, not a path. */
static int add_option(const struct agent_core *core, json_t *options, const Model__Pair *option, struct err *err) {
  char real[PATH_MAX], *value = xstrdup(PB_STR(option->value));
  spec_unescape_text(value);
  bool is_path = strcmp(PB_STR(option->key), "device") == 0 && value[0] == '/' && value[1] != '/';
  int rc = is_path ? files_host_path(value, core->cluster, real, err) : 0;
  if (rc == 0 && json_object_set_new(options, PB_STR(option->key), json_string(is_path ? real : value)) < 0)
    rc = err_set(err, ERR_UNPROCESSABLE, "an option, or the path that its device leads to, is not UTF-8");
  free(value);
  return rc;
}

json_t *volume_docker_json(const struct agent_core *core, const char *copy, const char *volume, const Model__Volume *definition, struct err *err) {
  char name[AGENT_NAME_MAX], project[64], source[VOLUME_NAME_MAX], slot[64];
  if (!volume_copy_name_valid(copy) || !volume_id_parse(volume, project, source, slot)) {
    err_set(err, ERR_INVALID, "not the name of a volume's copy");
    return NULL;
  }
  json_t *options = json_object();
  for (size_t i = 0; definition && i < definition->n_options; i++)
    if (add_option(core, options, definition->options[i], err) < 0) {
      err_context(err, "volume %s", source);
      json_decref(options);
      return NULL;
    }
  volume_docker_name(core, copy, name);
  json_t *body = json_pack("{s:s, s:s, s:o, s:{s:s, s:s, s:s, s:s, s:s*}}", "Name", name, "Driver",
                           definition && *PB_STR(definition->driver) ? definition->driver : "local", "DriverOpts", options, "Labels",
                           AGENT_LABEL_CLUSTER, core->cluster_id, AGENT_LABEL_NODE, core->node, AGENT_LABEL_PROJECT, project, AGENT_LABEL_VOLUME,
                           source, AGENT_LABEL_SLOT, *slot ? slot : NULL);
  if (!body)
    err_set(err, ERR_UNPROCESSABLE, "volume %s: the name of its driver is not UTF-8", source);
  return body;
}

json_t *volume_docker_mount(const struct agent_core *core, const Node__VolumeTask *permit, const char *target, bool write) {
  struct err err;
  json_t *body = volume_docker_json(core, PB_STR(permit->copy), PB_STR(permit->volume), permit->from_defined ? NULL : permit->definition, &err);
  json_t *mount = !body ? NULL
                        : json_pack("{s:s, s:O, s:s, s:b, s:{s:b, s:O, s:{s:O, s:O}}}", "Type", "volume", "Source", json_object_get(body, "Name"),
                                    "Target", target, "ReadOnly", !write, "VolumeOptions", "NoCopy", 1, "Labels", json_object_get(body, "Labels"),
                                    "DriverConfig", "Name", json_object_get(body, "Driver"), "Options", json_object_get(body, "DriverOpts"));
  json_decref(body);
  return mount;
}
