/* orcactl db create: writes a database into the infra directory. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "orcactl/commands/services/cmd_template.h"
#include "orcactl/databases/postgres_files.h"
#include "orcactl/import/template.h"
#include "common/cleanup.h"

#define TEXT_MAX ((size_t)1 << 20)

static int create_single(struct ctl *ctl, const char *project, const char *name) {
  struct err err;
  struct buf text = BUF_INIT(TEXT_MAX);
  int code = database_text(ctl->argv[0], name, &text, &err) < 0 ? ctl_usage(ctl, "%s", err.msg)
                                                                : template_write(ctl, &(struct template_addition){.project = project, .text = &text});
  buf_free(&text);

  if (code == CTL_OK && ctl->output != CTL_JSON) {
    AUTO_FREE char *url = database_url(ctl->argv[0], name);
    printf("\nServices in the project connect to:\n  %s\n", url);
  }
  return code;
}

static int create_members(struct ctl *ctl, const char *project, const char *name) {
  const char *major = ctl_value(ctl, "major");
  struct postgres_wish wish = {project,
                               name,
                               0,
                               !major               ? POSTGRES_DEFAULT_MAJOR
                               : strlen(major) == 2 ? (unsigned)strtoul(major, NULL, 10)
                                                    : 0,
                               ctl_value(ctl, "archive"),
                               ctl_value(ctl, "region")};
  if (strcmp(ctl->argv[0], "postgres") != 0)
    return ctl_usage(
        ctl, "--replicas, --archive and --major apply only to postgres: for other databases, set `replicate` on the volume to keep a standby copy");
  if (!(wish.members = postgres_members_option(ctl)))
    return CTL_USAGE;
  struct err err;
  if (postgres_check_wish(&wish, &err) < 0)
    return ctl_usage(ctl, "%s", err.msg);
  struct buf text = BUF_INIT(TEXT_MAX);
  char *folder = xasprintf("%s-image", name);
  struct template_addition addition = {.project = project, .text = &text, .given = json_object(), .files = POSTGRES_IMAGE_FILES, .as = folder};
  int code = postgres_text(&wish, &text, addition.given, &err) < 0 ? ctl_usage(ctl, "%s", err.msg)
             : postgres_check_nodes(ctl, wish.members, &err) < 0   ? ctl_fail(ctl, &err)
                                                                   : template_write(ctl, &addition);
  if (code == CTL_OK && !wish.archive)
    fputs("\nPoint-in-time recovery requires --archive. Replicas do not protect against accidental changes or deletions.\n", stderr);
  else if (code == CTL_OK && *wish.archive == '/')
    fprintf(stderr, "\n%s must be owned by user 999%s. Add it to [policy] allow_host_paths.\n", wish.archive,
            wish.members > 1 ? " and shared by all nodes" : "");
  json_decref(addition.given);
  free(folder);
  buf_free(&text);
  return code;
}

int cmd_db_create(struct ctl *ctl) {
  const char *name = ctl->argv[1], *project = ctl_value(ctl, "project") ? ctl_value(ctl, "project") : name;
  bool has_members = ctl_value(ctl, "replicas") || ctl_value(ctl, "archive") || ctl_value(ctl, "major");
  return has_members ? create_members(ctl, project, name) : create_single(ctl, project, name);
}
