/* orcactl db create: writes a database into the infra directory. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/spec/spec.h"
#include "orcactl/commands/services/cmd_template.h"
#include "orcactl/databases/file_attachment.h"
#include "orcactl/databases/postgres_files.h"
#include "orcactl/import/template.h"
#include "common/cleanup.h"

#define TEXT_MAX ((size_t)1 << 20)

static int attach(void *attachment, struct buf *text, struct err *err) {
  return file_attachment_apply(attachment, text, err);
}

static const char *without_project(const char *service) {
  const char *slash = service ? strchr(service, '/') : NULL;
  return slash ? slash + 1 : service;
}

/* Writes the database, and with --attach also the variable. Returns the exit code. */
static int write_database(struct ctl *ctl, struct template_addition addition) {
  struct err err;
  AUTO(connection_fini) struct connection connection = {0};
  if (database_connection(addition.project, addition.text, &connection, &err) < 0)
    return ctl_fail(ctl, &err);

  const char *variable = ctl_value(ctl, "variable") ? ctl_value(ctl, "variable") : connection.variable;
  struct file_attachment attachment = {addition.project, without_project(ctl_value(ctl, "attach")), variable, connection.url};
  addition.edit = attachment.service ? attach : NULL;
  addition.edit_arg = &attachment;

  int code = template_write(ctl, &addition);
  if (code != CTL_OK || ctl->output == CTL_JSON)
    return code;

  printf("\nServices in the project connect to:\n  %s\n", connection.url);
  if (attachment.service)
    printf("%s/%s gets this URL as %s.\n", addition.project, attachment.service, variable);
  else
    printf("Only services in the project %s can connect. After the deploy, set %s with `orcactl db attach %s/%s SERVICE`.\n", addition.project,
           variable, addition.project, ctl->argv[1]);
  return CTL_OK;
}

static int create_single(struct ctl *ctl, const char *project, const char *name) {
  struct err err;
  AUTO_BUF struct buf text = BUF_INIT(TEXT_MAX);
  if (database_text(ctl->argv[0], name, &text, &err) < 0)
    return ctl_usage(ctl, "%s", err.msg);

  return write_database(ctl, (struct template_addition){.project = project, .text = &text});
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
                                                                   : write_database(ctl, addition);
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

static int check_attach_options(struct ctl *ctl, const char *project_of_service) {
  const char *variable = ctl_value(ctl, "variable"), *project = ctl_value(ctl, "project");
  if (variable && !ctl_value(ctl, "attach"))
    return ctl_usage(ctl, "--variable requires --attach");
  if (variable && connection_check_variable(variable))
    return ctl_usage(ctl, "--variable %s", connection_check_variable(variable));

  if (ctl_value(ctl, "attach") && !project && !project_of_service)
    return ctl_usage(ctl, "--attach requires the service's project: specify PROJECT/NAME, or -p PROJECT");
  if (project && project_of_service && strcmp(project, project_of_service) != 0)
    return ctl_usage(ctl, "only services in the database's project can connect: omit -p");
  return CTL_OK;
}

int cmd_db_create(struct ctl *ctl) {
  const char *service = ctl_value(ctl, "attach");
  AUTO_FREE char *project_of_service = service && strchr(service, '/') ? xstrndup(service, strcspn(service, "/")) : NULL;
  int code = check_attach_options(ctl, project_of_service);
  if (code != CTL_OK)
    return code;

  const char *name = ctl->argv[1], *project = project_of_service ? project_of_service : ctl_value(ctl, "project");
  if (!project)
    project = name;
  if (!spec_name_valid(project))
    return ctl_error(ctl, ERR_INVALID, "invalid project name: use 1 to 63 lowercase letters, digits and hyphens");

  bool has_members = ctl_value(ctl, "replicas") || ctl_value(ctl, "archive") || ctl_value(ctl, "major");
  return has_members ? create_members(ctl, project, name) : create_single(ctl, project, name);
}
