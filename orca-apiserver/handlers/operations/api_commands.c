/* GET /commands: the entries of commands.toml that the cluster has accepted, and their results. */
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-apiserver/access/command_access.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/commands/command_runs.h"

static int oldest_first(const void *a, const void *b) {
  const Model__CommandRun *x = *(const Model__CommandRun *const *)a, *y = *(const Model__CommandRun *const *)b;
  if (x->batch != y->batch)
    return x->batch < y->batch ? -1 : 1;
  return (x->position > y->position) - (x->position < y->position);
}

static void run_json(const Model__CommandRun *run, struct api_json *json) {
  api_json_object(json, NULL);
  command_json(run->command, json);
  api_json_str(json, "state", command_state_name(run->state));
  api_json_str(json, "message", PB_STR(run->message));
  api_json_str(json, "by", PB_STR(run->by));
  api_json_str(json, "commit", PB_STR(run->commit));
  api_json_time(json, "accepted", run->accepted_ms);
  api_json_time(json, "started", run->started_ms);
  api_json_time(json, "ended", run->ended_ms);
  api_json_object_end(json);
}

void api_get_commands(struct api_request *r) {
  const struct api_cache *cache = &r->api->cache;
  const char *project = api_request_query(r, "project");
  struct api_records all = api_records(cache, API_COMMANDS);

  AUTO_FREE const Model__CommandRun **list = xcalloc(all.count + 1, sizeof(Model__CommandRun *));
  size_t count = 0;
  for (const Model__CommandRun *run; (run = api_next(&all));) {
    char own[64];
    if (!run->command)
      continue;
    if ((!project || strcmp(project, command_project(run->command, own)) == 0) && command_is_visible(cache, run->command, &r->who))
      list[count++] = run;
  }
  qsort(list, count, sizeof(Model__CommandRun *), oldest_first);

  struct api_json json = api_reply_json(r, 200);
  api_json_array(&json, "commands");
  for (size_t i = 0; i < count; i++)
    run_json(list[i], &json);
  api_json_array_end(&json);
  api_reply_end(r);
}
