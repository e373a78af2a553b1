#include "orca-apiserver/access/command_access.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/formats/command_file.h"

bool command_is_visible(const struct api_cache *cache, const Model__InfraCommand *command, const struct api_principal *who) {
  char project[64];
  return *command_project(command, project) ? api_auth_sees(cache, who, project) : !api_auth_is_limited(cache, who);
}

static enum api_permission permission_for(const Model__InfraCommand *command) {
  if (command->restart)
    return API_PERM_OPERATE;
  return command->reboot ? API_PERM_ADMIN : API_PERM_DEPLOY;
}

int command_check_permission(const struct api_cache *cache, const Model__InfraCommand *command, const struct api_principal *who, struct err *err) {
  /* A record without a token runs as the infra repository, so no other internal principal may create one. */
  bool can_be_recorded = *who->token_id || api_auth_is_cluster_admin(cache, who);
  enum api_permission permission = permission_for(command);
  if (can_be_recorded && api_auth_allows(who, permission) && command_is_visible(cache, command, who))
    return 0;

  char project[64];
  command_project(command, project);
  return err_set(err, ERR_DENIED, COMMAND_FILE ": %s requires the role %s for %s%s: use such a token, or deploy one project with -p PROJECT",
                 command->id, api_role_text(api_role_for(permission)), *project ? "project " : "all projects", project);
}

void command_set_caller(Model__CommandRun *run, const struct api_principal *who) {
  run->by = xstrdup(who->name);
  if (!*who->token_id)
    return;

  const ProtobufCBinaryData hash = {sizeof who->hash, xmemdup(who->hash, sizeof who->hash)};
  run->token_id = xstrdup(who->token_id);
  PB_SET(run, token_hash, hash);
}

bool command_caller(const struct api_cache *cache, const Model__CommandRun *run, int64_t now_ms, struct api_principal *ret) {
  if (!run->token_id) {
    *ret = api_principal_of_cluster(PB_STR(run->by));
    return true;
  }

  struct api_principal who = {0};
  if (run->token_hash.len != sizeof who.hash)
    return false;
  snprintf(who.token_id, sizeof who.token_id, "%s", run->token_id);
  memcpy(who.hash, run->token_hash.data, sizeof who.hash);

  struct err ignored;
  if (!api_auth_renew(cache, now_ms, &who) || command_check_permission(cache, run->command, &who, &ignored) < 0)
    return false;

  *ret = who;
  return true;
}
