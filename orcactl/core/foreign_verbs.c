#include "orcactl/core/foreign_verbs.h"

#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orcactl/terminal/text.h"

const struct foreign_alias foreign_aliases[] = {
    {"apply", "deploy"},
    {"up", "deploy"},
    {"diff", "plan"},
    {"describe", "inspect"},
    {"ls", "status"},
    {"list", "status"},
    {"list-units", "status"},
    {"stats", "top"},
    {"undo", "undelete"},
    {"env", "preview"},
    {"jobs", "job list"},
    {"secret", "secrets"},
    {"tokens", "token list"},
    {"users", "user list"},
    {"contexts", "context list"},
    {0},
};

const struct foreign_alias foreign_subcommand_aliases[] = {
    {"ls", "list"}, {"delete", "rm"}, {"remove", "rm"}, {"create", "set"}, {"add", "create"}, {"switch", "use"}, {0},
};

const struct foreign_hint foreign_hints[] = {
    {"get services service apps app project projects stack deployments deployment pods namespace namespaces details",
     "use `orcactl status` to list services and jobs, `orcactl ps` for instances, or `orcactl inspect NAME` for details"},
    {"containers container instances machine machines alloc dyno dynos", "use `orcactl ps` to list instances"},
    {"delete remove destroy purge teardown uninstall apps:destroy",
     "use `orcactl rm --purge NAME` to delete a service, or `orcactl down` for a whole project"},
    {"create new apps:create",
     "define the service in services/PROJECT/service.toml or a Compose file and run `orcactl deploy`, or start from `orcactl template list`"},
    {"edit set patch replace annotate", "edit services/PROJECT/service.toml and run `orcactl deploy`; for secrets, use `orcactl secrets set`"},
    {"config var vars variables configmap envify preview:set preview:get preview:unset preview:push preview:pull",
     "to see environment variables, run `orcactl inspect NAME`. To change them, edit `env` in service.toml (`environment` in a Compose file) "
     "and run `orcactl deploy`. Use `orcactl secrets set` for secrets, or `orcactl context use` to switch clusters"},
    {"secrets:get secrets:show secrets:inspect secrets:print secrets:reveal secrets:export",
     "secret values cannot be read back; use `orcactl secrets list` to see their names, or `orcactl secrets set` to replace a value"},
    {"secrets:rotate", "use `orcactl secrets set NAME` to rotate a secret's value, or `orcactl secrets rotate-key` to rotate the encryption key"},
    {"secrets:unset", "use `orcactl secrets rm NAME`"},
    {"secrets:add secrets:put secrets:update", "use `orcactl secrets set NAME`"},
    {"expose domains domain certs certificates ingress routes ssl cert:add cert:create",
     "use `orcactl cert list` to list domains; to publish a service, set `domain` or `host_port` in service.toml and run `orcactl deploy`"},
    {"port ports ips url", "use `orcactl open NAME` for a service's URL, or `orcactl explain NAME` for its routes and ports"},
    {"rollout wait watch", "use `orcactl status --watch` to follow rollouts; see also `orcactl restart`, `orcactl rollback` and `orcactl history`"},
    {"canary", "set `strategy = \"canary\"` under [service.deploy] and deploy, then run `orcactl promote NAME` or `orcactl rollback NAME`"},
    {"releases release revisions versions", "use `orcactl history NAME` to list revisions, or `orcactl deploys` to list deploys"},
    {"revert releases:rollback job:revert", "use `orcactl rollback NAME`"},
    {"reload ps:restart job:restart", "use `orcactl restart NAME`, or `orcactl redeploy NAME` to also pull the image"},
    {"pull", "use `orcactl export` to write the cluster's services to local files, or `orcactl redeploy NAME` to pull an image again"},
    {"push load container:push", "use `orcactl image push IMAGE` to upload an image, or `orcactl deploy` to apply your files"},
    {"kill ps:stop ps:kill", "use `orcactl stop NAME` to stop a service, or `orcactl restart NAME` to replace its instances"},
    {"unpause", "use `orcactl resume NAME`"},
    {"maintenance suspend", "use `orcactl pause NAME`, or set `maintenance = true` in service.toml to serve a maintenance page"},
    {"ps:scale job:scale autoscale resize", "use `orcactl scale NAME N`; configure autoscaling and resource limits in service.toml"},
    {"console ssh sh bash terminal debug ps:exec",
     "use `orcactl shell NAME` for a running container, `orcactl exec NAME -- COMMAND` for a single command, or "
     "`orcactl run --service NAME -it -- sh` for a new container"},
    {"attach tail logs:tail job:logs", "use `orcactl logs -f NAME` to follow the output, or `orcactl shell NAME` to open a shell"},
    {"sftp scp copy ps:copy", "use `orcactl cp NAME:/PATH .`"},
    {"proxy tunnel forward ps:forward",
     "use `orcactl port-forward NAME LOCAL:PORT` for a tunnel, or `orcactl logs --requests NAME` for the reverse proxy's access log"},
    {"images rmi tag", "use `orcactl image list` and `orcactl image rm` for pushed images, or `orcactl status` to see each service's image"},
    {"builds buildx builder buildpacks", "use `orcactl build NAME` to build from git, or `orcactl deploy --build .` to build from a directory"},
    {"info cluster cluster-info system health checks agent-info",
     "use `orcactl nodes` to list servers, `orcactl doctor` to check them, or `orcactl version`"},
    {"servers regions node:list node:ls node:status node:inspect", "use `orcactl nodes`"},
    {"cordon drain taint node:cordon", "use `orcactl node drain NAME`"},
    {"uncordon node:uncordon", "use `orcactl node undrain NAME`"},
    {"label", "use `orcactl node label NAME KEY=VALUE`"},
    {"operator", "use `orcactl master list` to see the Raft members"},
    {"swarm bootstrap provision install", "use `orcactl setup USER@HOST` to create a cluster, or `orcactl node add USER@HOST` to add a server"},
    {"upgrade", "use `orcactl update` to upgrade orca, or `orcactl deploy` to update services"},
    {"shutdown", "run `systemctl stop orca-master.target` (or orca-worker.target) on each server; containers keep running unless you first run "
                 "`orcactl stop --all`"},
    {"server agent daemon",
     "run `systemctl start orca-master.target` (or orca-worker.target) on the server, or `orcactl node add USER@HOST` to add one"},
    {"invite user:add user:create access team teams orgs members acl",
     "use `orcactl user invite NAME --role ROLE` for people, and `orcactl token create --name NAME --role ROLE` for programs"},
    {"token:revoke", "use `orcactl token rm NAME`"},
    {"auth signin signout account", "use `orcactl login HOST`, `orcactl logout` or `orcactl whoami`"},
    {"use switch use-context", "use `orcactl context use NAME`"},
    {"context:show context:current", "use `orcactl whoami`"},
    {"context:create context:add", "use `orcactl login HOST --context NAME`"},
    {"cron crontab cronjob cronjobs schedule scheduler job:create job:add",
     "define a `[[job]]` with a `schedule` in service.toml and run `orcactl deploy`; use `orcactl job list` to list jobs"},
    {"job:status job:inspect", "use `orcactl inspect NAME`, or `orcactl job history NAME` for past runs"},
    {"job:dispatch", "use `orcactl job run NAME`"},
    {"validate check lint job:plan job:validate", "use `orcactl plan` to validate your files and see what would change"},
    {"eval", "use `orcactl explain NAME` to see scheduling decisions"},
    {"addons accessory database databases pg postgres mysql redis mongo",
     "use `orcactl db create KIND NAME`, `orcactl db list` or `orcactl db shell NAME`"},
    {"psql pg:psql redis:cli db:connect db:console db:psql", "use `orcactl db shell NAME`"},
    {"snapshot snapshots restore pg:backups db:backup db:dump",
     "use `orcactl backup create NAME`, `orcactl backup list` or `orcactl backup restore`"},
    {"db:rm db:delete db:destroy db:drop", "use `orcactl rm --purge NAME` to delete the service, then `orcactl volume rm VOLUME` to delete its data"},
    {"volume:create volume:add storage", "declare the volume in service.toml or the Compose file, and run `orcactl deploy`"},
    {"prune gc image:prune volume:prune",
     "use `orcactl cleanup` to free disk space, or `orcactl deploy --prune` to delete services that are no longer in your files"},
    {"network networks", "each project gets a network automatically; use `orcactl ps` to see instance IP addresses"},
    {"dashboard ui browse", "use `orcactl open` for the web UI, or `orcactl tui` for the terminal UI"},
    {"metrics monitor", "use `orcactl top` for metrics, or `orcactl events -f` to follow events"},
    {"pipelines reviewapps environments",
     "use `orcactl preview create NAME` for a preview, or `orcactl deploy --env NAME` for an environment overlay"},
    {"compose docker", "run `orcactl deploy`, `orcactl ps`, `orcactl logs` or `orcactl down` in the directory that contains the Compose file"},
    {"convert", "use `orcactl import compose FILE`"},
    {"search", "use `orcactl template search WORD`"},
    {0},
};

const char *foreign_alias_resolve(const struct foreign_alias *aliases, const char *word) {
  for (const struct foreign_alias *alias = aliases; alias->word; alias++)
    if (strcmp(alias->word, word) == 0)
      return alias->command;
  return word;
}

static const char *find_advice(const char *word) {
  for (const struct foreign_hint *hint = foreign_hints; hint->words; hint++)
    if (text_has_word(hint->words, word))
      return hint->advice;
  return NULL;
}

const char *foreign_hint_find(const char *group, const char *word) {
  AUTO_FREE char *key = group ? xasprintf("%s:%s", group, word) : xstrdup(word);

  /* Heroku's pg:backups:capture falls back to pg:backups, then to pg. */
  while (!find_advice(key) && strchr(key, ':'))
    *strrchr(key, ':') = 0;
  return find_advice(key);
}
