#include "orcactl/commands/services/deploy_build.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "common/context/context.h"
#include "common/json.h"
#include "orcactl/commands/services/build_follow.h"
#include "orcactl/core/api.h"
#include "orcactl/infra/infra.h"

static const Model__ServiceSpec *find_built(const struct spec_set *set, size_t *count) {
  const Model__ServiceSpec *found = NULL;
  *count = 0;
  for (size_t i = 0; i < set->service_count; i++)
    if (set->services[i]->build) {
      found = set->services[i];
      ++*count;
    }
  return found;
}

/* Packs the folder while it is being sent. */
static int send_folder(struct ctl *ctl, const char *service, const char *folder, const char *dockerfile, json_t **reply, struct err *err) {
  char path[512];
  struct build_files files;
  int ends[2];
  if (api_service_path(service, "/build-files", "", path, err) < 0)
    return -1;
  if (pipe2(ends, O_CLOEXEC) < 0)
    return err_errno(err, errno, "pipe");
  int rc = context_pack(folder, dockerfile, ends[1], &files, err);
  close(ends[1]);
  if (rc == 0) {
    struct err packing;
    rc = api_upload(ctl, path, ends[0], reply, err);
    close(ends[0]);
    ends[0] = -1;
    if (context_packed(&files, &packing) < 0 && rc == 0) { /* tar also fails when the upload was refused */
      json_decref(*reply);
      *err = packing;
      rc = -1;
    }
  }
  if (ends[0] >= 0)
    close(ends[0]);
  return rc;
}

int deploy_build(struct ctl *ctl, const struct spec_set *set, const json_t *body, const char *folder) {
  char service[130], path[128];
  struct err err;
  json_t *reply = NULL;
  size_t count;
  const Model__ServiceSpec *spec = find_built(set, &count);
  if (count != 1)
    return ctl_usage(ctl, count ? "--build: %zu services have [service.build]: name one" : "--build: none of the services has [service.build]",
                     count);
  snprintf(service, sizeof service, "%s/%s", spec->project, spec->name);
  infra_deploy_path(ctl, "", path);
  if (api_call(ctl, "POST", path, body, NULL, &err) < 0)
    return infra_refused(ctl, set, &err);
  signal(SIGPIPE, SIG_IGN);
  const char *dockerfile = spec->build->dockerfile && *spec->build->dockerfile ? spec->build->dockerfile : "Dockerfile";
  if (send_folder(ctl, service, folder, dockerfile, &reply, &err) < 0)
    return ctl_fail(ctl, &err);
  uint64_t number = (uint64_t)json_int(reply, "build");
  json_decref(reply);
  return build_follow(ctl, service, number, true);
}
