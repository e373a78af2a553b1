#include "orcactl/core/foreign_verbs.h"

#include <stddef.h>
#include <string.h>

static const struct foreign_verb_find words[] = {
    {"apply", "deploy", NULL},
    {"up", "deploy", NULL},
    {"diff", "plan", NULL},
    {"describe", "inspect", NULL},
    {"ls", "status", NULL},
    {"list", "status", NULL},
    {"list-units", "status", NULL},
    {"stats", "top", NULL},
    {"undo", "rollback", NULL},
    {"node", "nodes", NULL},
    {"jobs", "job list", NULL},
    {"secret", "secrets", NULL},
    {"tokens", "token list", NULL},
    {"contexts", "context list", NULL},
    {"get", NULL,
     "`orcactl status` lists services and jobs, `ps` instances, `nodes` nodes, `secrets list` secrets, `inspect NAME` has all about one"},
    {"services", NULL, "`orcactl status` lists them"},
    {"service", NULL, "`orcactl status` lists services; verbs take their names: `orcactl restart NAME`"},
    {"containers", NULL, "`orcactl ps` lists them"},
    {"delete", NULL, "`orcactl rm --purge NAME` stops and deletes a service, `orcactl stop NAME` keeps its spec"},
    {"remove", NULL, "`orcactl rm --purge NAME` stops and deletes a service, `orcactl stop NAME` keeps its spec"},
    {"down", NULL, "`orcactl stop --all` (of one project: -p PROJECT) keeps the specs, `orcactl rm --purge NAME...` deletes them"},
    {"create", NULL, "write it into services/PROJECT/service.toml, then `orcactl deploy`; or `orcactl run IMAGE` for one task"},
    {"edit", NULL, "change services/PROJECT/service.toml, then `orcactl deploy`"},
    {"set", NULL, "change services/PROJECT/service.toml, then `orcactl deploy`; secrets: `orcactl secrets set`"},
    {"expose", NULL, "write `domain` or `host_port` into services/PROJECT/service.toml, then `orcactl deploy`"},
    {"rollout", NULL, "`orcactl status --watch` follows rollouts, `restart`, `rollback` and `history` are verbs of their own"},
    {"reload", NULL, "`orcactl restart NAME` replaces the instances, `redeploy` pulls the image again too"},
    {"pull", NULL, "`orcactl redeploy NAME` pulls its image again"},
    {"kill", NULL, "`orcactl restart NAME` replaces its instances, `stop NAME` ends them"},
    {"attach", NULL, "`orcactl logs -f NAME` follows the output, `orcactl exec -it NAME -- sh` opens a shell"},
    {"images", NULL, "`orcactl status` shows the image of each service; those on a node: `docker images` there"},
    {"info", NULL, "`orcactl nodes` shows the machines, `doctor` what is wrong with them, `version` versions"},
    {"cluster-info", NULL, "`orcactl nodes` shows the machines, `doctor` what is wrong with them, `version` versions"},
    {"shutdown", NULL,
     "systemd runs the daemons: `systemctl stop orca-master.target`, or orca-worker.target, on each server; containers keep running"},
    {"server", NULL, "systemd runs the daemons: `systemctl start orca-master.target`, or orca-worker.target, on each server"},
    {"config", NULL, "`orcactl context` chooses the cluster, `orcactl plan` checks the infra directory"},
};

const struct foreign_verb_find *foreign_verb_find(const char *word) {
  for (size_t i = 0; i < sizeof words / sizeof *words; i++)
    if (strcmp(words[i].word, word) == 0)
      return &words[i];
  return NULL;
}

const char *foreign_subverb_find(const char *word) {
  static const char *const pairs[][2] = {{"ls", "list"}, {"delete", "rm"}, {"remove", "rm"}, {"create", "set"}, {"add", "create"}, {"switch", "use"}};
  for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++)
    if (strcmp(pairs[i][0], word) == 0)
      return pairs[i][1];
  return NULL;
}
