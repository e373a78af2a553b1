/* image push, list, rm. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/image_ref.h"
#include "common/json.h"
#include "common/spec/spec.h"
#include "orcactl/core/api.h"
#include "orcactl/images/image_push.h"
#include "orcactl/infra/current_project.h"
#include "orcactl/setup/run_program.h"
#include "orcactl/terminal/table.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"

/* --project, else the token's only one, else the current directory's. Returns the exit code. */
static int find_project(struct ctl *ctl, char out[64]) {
  const char *given = ctl_value(ctl, "project");
  struct err err;
  json_t *session = NULL;
  if (!given && api_call(ctl, "GET", "/api/v1/session", NULL, &session, &err) < 0)
    return ctl_fail(ctl, &err);
  const json_t *projects = json_object_get(session, "projects");
  const char *name = given;
  if (!name)
    name = json_array_size(projects) == 1 ? json_as_text(json_array_get(projects, 0)) : current_project_name(ctl);

  bool valid = name && spec_name_valid(name);
  snprintf(out, 64, "%.63s", valid ? name : "");
  json_decref(session);
  return valid ? CTL_OK : ctl_usage(ctl, "specify the image's project with -p PROJECT (lowercase letters, digits and hyphens)");
}

/* Returns the descriptor of a file without a name. The program `docker` knows the user's contexts and DOCKER_HOST. */
static int save_from_docker(const char *name, const char *platform, struct err *err) {
  const char *folder = getenv("TMPDIR"), *last = strrchr(name, '/');
  char path[PATH_MAX], tagged[700];
  snprintf(path, sizeof path, "%.4000s/orca-image-XXXXXX", folder && *folder ? folder : "/var/tmp");
  snprintf(tagged, sizeof tagged, "%.680s%s", name, strchr(last ? last : name, ':') ? "" : ":latest"); /* else all tags are saved */
  const char *const argv[] = {"docker", "save", tagged, platform ? "--platform" : NULL, platform, NULL};
  int fd = mkostemp(path, O_CLOEXEC);
  if (fd < 0)
    return err_errno(err, errno, "%.300s (set TMPDIR to use another directory)", path);
  unlink(path);
  if (run_program_into(argv, fd, err) == 0)
    return fd;
  close(fd);
  if (err->sys_errno == ENOENT)
    err_set(err, ERR_INVALID, "`docker` is not installed: if you use another builder, save the image to a file and pass --archive FILE");
  return -1;
}

static int open_archive(const struct ctl *ctl, struct err *err) {
  const char *file = ctl_value(ctl, "archive");
  if (!file)
    return save_from_docker(ctl->argv[0], ctl_value(ctl, "platform"), err);
  int fd = open(file, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  return fd < 0 ? err_errno(err, errno, "%.300s", file) : fd;
}

static void print_pushed(struct ctl *ctl, const char *project, const json_t *reply) {
  const json_t *image = json_object_get(reply, "image");
  if (ctl->output == CTL_JSON)
    ctl_print_json(ctl, reply);
  else
    printf("Pushed %s to %s for project %s: %s of %s sent. Run `orcactl deploy` to roll it out.\n", ctl->argv[0], CLEAN(json_text(image, "node")),
           project, BYTES(json_int(reply, "bytes_sent")), BYTES(json_int(image, "size")));
}

int cmd_image_push(struct ctl *ctl) {
  const char *name = ctl->argv[0];
  char project[64];
  struct image_ref ref;
  struct saved_image image;
  struct err err;
  json_t *reply;
  if (image_ref_is_id(name) || image_ref_parse(name, &ref) < 0 || *ref.digest)
    return ctl_usage(ctl, "expected NAME or NAME:TAG, as in the service's `image`: name the image with `docker tag`");
  if (ctl_value(ctl, "archive") && ctl_value(ctl, "platform"))
    return ctl_usage(ctl, "--platform cannot be used with --archive");
  int code = find_project(ctl, project);
  if (code != CTL_OK)
    return code;
  int fd = open_archive(ctl, &err);
  if (fd < 0)
    return ctl_fail(ctl, &err);
  if (saved_image_read(fd, name, &image, &err) < 0 || image_push(ctl, project, name, &image, &reply, &err) < 0) {
    code = ctl_fail(ctl, &err);
  } else {
    print_pushed(ctl, project, reply);
    json_decref(reply);
  }
  buf_free(&image.text);
  close(fd);
  return code;
}

static void nodes_cell(struct table *t, const json_t *image) {
  const json_t *nodes = json_object_get(image, "nodes");
  AUTO_BUF struct buf names = BUF_INIT(4096);
  view_join(nodes, &names);

  if (!json_is_array(nodes))
    table_cell(t, TABLE_PLAIN, json_text(image, "node"));
  else if (names.len)
    table_cell(t, TABLE_PLAIN, buf_str(&names));
  else
    table_cell(t, TABLE_RED, "none: push it again");
}

static void row(struct table *t, const json_t *one) {
  table_cell(t, TABLE_PLAIN, json_text(one, "project"));
  table_cell(t, TABLE_PLAIN, json_text(one, "name"));
  table_cell(t, TABLE_PLAIN, json_text(one, "architecture"));
  table_cell(t, TABLE_PLAIN, BYTES(json_int(one, "size")));
  table_cell(t, TABLE_PLAIN, json_flag(one, "in_use") ? "yes" : "no");
  nodes_cell(t, one);
  table_cell(t, TABLE_PLAIN, json_flag(one, "in_backup") ? "yes" : "no");
  table_cell(t, TABLE_PLAIN, AGE(json_text(one, "pushed")));
  table_cell(t, TABLE_PLAIN, json_text(one, "pushed_by"));
  if (t->wide)
    table_cell(t, TABLE_PLAIN, json_text(one, "id"));
}

int cmd_image_list(struct ctl *ctl) {
  static const struct table_form form = {
      row, {"PROJECT", "IMAGE", "ARCH", ">SIZE", "USED", "NODES", "BACKUP", "AGE", "BY", "+ID"}, .minor = "BY,ARCH,BACKUP"};
  char project[64] = "", path[128];
  int code = ctl_value(ctl, "project") ? find_project(ctl, project) : CTL_OK;
  snprintf(path, sizeof path, "/api/v1/images%s%s", *project ? "?project=" : "", project);
  return code != CTL_OK ? code : view_list(ctl, path, "images", &form, NULL);
}

int cmd_image_rm(struct ctl *ctl) {
  char project[64];
  struct err err;
  int code = find_project(ctl, project);
  if (code != CTL_OK)
    return code;
  struct buf path = BUF_INIT(1024);
  buf_printf(&path, "/api/v1/images?project=%s", project);
  if (api_add_query(&path, "name", ctl->argv[0]) < 0) {
    code = ctl_usage(ctl, "the image's name is too long");
  } else if (api_call(ctl, "DELETE", buf_str(&path), NULL, NULL, &err) < 0) {
    code = ctl_fail(ctl, &err);
  } else {
    ctl_say(ctl, "%s: removed; the next garbage collection frees its disk space\n", CLEAN(ctl->argv[0]));
    ctl_print_done(ctl, "removed", json_pack("[s]", ctl->argv[0]));
  }
  buf_free(&path);
  return code;
}
