/* Reads the infra directory and creates the body of a deploy. Threads: none. */
#ifndef ORCA_ORCACTL_INFRA_H
#define ORCA_ORCACTL_INFRA_H

#include "common/spec/spec.h"
#include "orcactl/core/ctl.h"

#define INFRA_PATH_MAX 256

/* Reads the infra directory, prints all errors as file:line:column, keeps only the services named in ctl->argv (all if empty) and replaces ${env.X}.
 * Returns an exit code; CTL_OK: the caller frees *ret and *body. */
int infra_load(struct ctl *ctl, struct spec_set *ret, json_t **body);
/* The same, and moves the services and files that are not selected to the empty set `omitted`, which the caller also frees after a failure. */
int infra_load_selection(struct ctl *ctl, struct spec_set *ret, json_t **body, struct spec_set *omitted);
/* Like infra_load(), for the application in the current directory. service_file: the text of its service.toml, whose services are in `project` by
 * default; NULL: it has a Compose file. */
int infra_load_application(struct ctl *ctl, const struct buf *service_file, const char *project, struct spec_set *ret, json_t **body);
/* Marks the following deploys as deploys of the files at `path`, which keep edits made in the web UI. */
void infra_set_source(struct ctl *ctl, const char *path);
const char *infra_variable(const char *name); /* the value of ${env.NAME}, or NULL */
/* Only reads it and prints its errors. Returns an exit code. */
int infra_check(struct ctl *ctl, const char *dir);
/* The request path of a deploy, with the parameters of --prune and with `more` ("wait=true", or ""). */
void infra_deploy_path(const struct ctl *ctl, const char *more, char out[INFRA_PATH_MAX]);
/* Makes a deploy of named services apply their new secrets, by the paths that follow. */
void infra_choose_secrets(struct ctl *ctl, const struct spec_set *set, const json_t *body);
/* Removes cluster.toml, and moves services that aren't in the list and their files to the empty set `omitted`. -1: a name matches nothing. */
int infra_keep(struct spec_set *set, const char *const *names, int count, struct spec_set *omitted, struct err *err);
bool infra_is_mounted(const struct spec_set *set, const char *sha256);
/* Rewrites paths in the server's errors: "services[2].port" becomes "services/shop/service.toml:12:3: shop/api: port"; the same for jobs. Without the
 * file's position if it is unknown (dir NULL). err (may be NULL) gets the error if there is only one. */
void infra_name_faults(const char *dir, const struct spec_set *set, json_t *details, struct err *err);
/* Does the same after a deploy was refused and returns the exit code. */
int infra_refused(struct ctl *ctl, const struct spec_set *set, struct err *err);

#endif
