/* import orcastra: what steers a swarm becomes keys of the infra directory. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/file.h"
#include "common/json.h"
#include "common/spec/formats/spec_spelling.h"
#include "common/spec/spec.h"
#include "common/yaml/yaml_read.h"
#include "orcactl/core/ctl.h"
#include "orcactl/import/orcastra.h"
#include "orcactl/import/write_project.h"

/* The service's file, changed. */
static int change_file(const struct spec_place *place, const char *dir, const json_t *keys, bool dry, struct err *err) {
  char path[PATH_MAX];
  struct buf text = BUF_INIT(YAML_FILE_MAX), out = BUF_INIT(2 * YAML_FILE_MAX);
  snprintf(path, sizeof path, "%s/%s", dir, place->file);
  int rc = file_read(path, 0, &text, err);
  if (rc == 0)
    rc = orcastra_add_anchor(&text, place->line, keys, &out, err);
  if (rc == 0 && !dry)
    rc = file_write(path, out.data, out.len, 0644, err);
  buf_free(&text);
  buf_free(&out);
  return rc;
}

/* Files change with each anchor, so the places are read again. */
static int add_anchor(const char *dir, const char *name, const json_t *keys, bool dry, struct err *err) {
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  int rc = spec_read_environment(dir, "", NULL, &set, &faults, err);
  size_t i = 0;
  while (rc == 0 && i < set.service_count && strcmp(PB_STR(set.services[i]->name), name) != 0)
    i++;
  if (rc == 0 && (i == set.service_count || i >= set.place_count))
    rc = err_set(err, ERR_NOT_FOUND, "service not found in %s: run `orcactl import swarm` first", dir);
  if (rc == 0)
    rc = change_file(&set.places[i], dir, keys, dry, err);
  spec_set_free(&set);
  spec_faults_free(&faults);
  return rc;
}

/* At the end of cluster.toml, when it has no such tables. */
static int add_settings(const char *dir, const json_t *cluster, bool dry, struct err *err) {
  char path[PATH_MAX];
  struct buf old = BUF_INIT(YAML_FILE_MAX), new = BUF_INIT(YAML_FILE_MAX);
  snprintf(path, sizeof path, "%s/cluster.toml", dir);
  int rc = file_read(path, 0, &old, err);
  if (rc == 0 && spec_file_to_toml(&spec_cluster_file, cluster, &new) < 0)
    rc = err_set(err, ERR_MEMORY, "out of memory");
  bool there = strstr(buf_str(&old), "[[node]]") || strstr(buf_str(&old), "[rebalance]");
  if (rc == 0 && new.len) {
    printf("%s%s:\n%s", path, dry || there ? " needs these lines" : " now contains these lines", buf_str(&new));
    buf_add_byte(&old, '\n');
    buf_add(&old, new.data, new.len);
    if (!dry && !there)
      rc = file_write(path, old.data, old.len, 0644, err);
  }
  buf_free(&old);
  buf_free(&new);
  return rc;
}

int cmd_import_orcastra(struct ctl *ctl) {
  struct orcastra found;
  struct err err;
  const char *name;
  json_t *keys;
  bool dry = ctl_flag(ctl, "dry-run");
  unsigned left = 0;
  struct folder_source here;
  int read = folder_source_open(&here, ".", false, &err) < 0 ? -1 : orcastra_read(&here.source, ctl->argv[0], &found, &err);
  folder_source_close(&here);
  if (read < 0)
    return ctl_fail(ctl, &err);
  char *dir = import_target_dir(ctl->dir);
  int rc = add_settings(dir, found.cluster, dry, &err);
  json_object_foreach(found.anchors, name, keys) {
    struct err why;
    if (rc < 0)
      break;
    const char *anchor = json_text_or_null(keys, "anchor");
    if (add_anchor(dir, name, keys, dry, &why) == 0)
      printf("%s is anchored to %s\n", name, anchor);
    else if (++left)
      printf("%s was not anchored to %s: %s\n", name, anchor, why.msg);
  }
  if (rc == 0)
    printf("\nNext:\n  orcactl -C %s plan\n", dir);
  int code = rc < 0 ? ctl_fail(ctl, &err) : left ? CTL_FAILED : CTL_OK;
  orcastra_free(&found);
  free(dir);
  return code;
}
