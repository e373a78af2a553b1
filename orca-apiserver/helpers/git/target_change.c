#include "orca-apiserver/helpers/git/target_change.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "common/bus/pb.h"
#include "common/json.h"
#include "common/spec/formats/read_file.h"
#include "common/spec/spec.h"
#include "orca-apiserver/helpers/git/git.h"
#include "orca-apiserver/helpers/git/infra_commit.h"

#define TEXT_MAX ((size_t)1 << 20)
#define PATH "files/cluster.toml"

/* The file's settings; the caller frees them. NULL: err. */
static json_t *parse(const char *text, struct err *err) {
  Model__ClusterSpec *cluster = NULL;
  struct spec_faults faults = {0};
  json_t *settings = NULL;
  if (spec_parse_cluster("cluster.toml", text, strlen(text), &cluster, &faults) < 0)
    spec_faults_err(&faults, err);
  else if (!(settings = spec_cluster_to_json(cluster)))
    err_set(err, ERR_MEMORY, "not enough memory for a change");
  pb_free(cluster);
  spec_faults_free(&faults);
  return settings;
}

static int append(const json_t *present, const json_t *section, struct buf *to, struct err *err) {
  const json_t *targets = json_object_get(section, "targets"), *target = json_array_get(targets, json_array_size(targets) - 1);
  json_each(one, json_object_get(present, "targets")) {
    if (json_equal(one, target))
      return err_set(err, ERR_CONFLICT,
                     "cluster.toml in the repository already has this target: run `orcactl git status` to see whether it is deployed");
  }
  bool is_all = json_object_size(section) == 1 && json_array_size(targets) == 1;
  json_t *whole = present || is_all ? NULL : json_pack("{s:o}", "backup", json_deep_copy(section));
  if (!whole)
    buf_printf(to, "%s[[backup.targets]]\n", to->len ? "\n" : "");
  int rc = spec_json_to_toml(whole ? whole : target, to);
  json_decref(whole);
  return rc < 0 || buf_failed(to) ? err_set(err, ERR_MEMORY, "not enough memory for a change") : 0;
}

int target_change_text(const char *file, const json_t *section, struct buf *to, struct err *err) {
  json_t *before = parse(file, err), *after = NULL;
  if (!before)
    return -1;
  buf_printf(to, "%s%s", file, !*file || file[strlen(file) - 1] == '\n' ? "" : "\n");
  int rc = append(json_object_get(before, "backup"), section, to, err);
  if (rc == 0 && !(after = parse(buf_str(to), err)))
    rc = err_context(err, "cannot append [[backup.targets]] to cluster.toml automatically; add the target in the repository");
  json_decref(before);
  json_decref(after);
  return rc;
}

static int edit(const json_t *task, json_t *paths, struct err *err) {
  struct buf old = BUF_INIT(TEXT_MAX), new = BUF_INIT(2 * TEXT_MAX);
  int rc = access(PATH, F_OK) == 0 ? spec_read_file(AT_FDCWD, PATH, &old, err) : 0;
  if (rc == 0)
    rc = target_change_text(buf_str(&old), json_object_get(task, "backup"), &new, err);
  if (rc == 0)
    rc = home_write(PATH, buf_str(&new), err);
  if (rc == 0 && json_array_append_new(paths, json_string("cluster.toml")) < 0)
    rc = err_set(err, ERR_MEMORY, "not enough memory for a change");
  buf_free(&old);
  buf_free(&new);
  return rc;
}

json_t *target_change_push(const json_t *task) {
  return infra_commit_push(task, edit);
}
