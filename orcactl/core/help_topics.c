/* The text that the help, the man page and the command reference share, apart from the command table. */
#include "orcactl/core/ctl_help.h"

const struct ctl_help_entry ctl_sections[] = {
    {"Status and troubleshooting", "status ps explain logs events changes top doctor alerts tui ask"},
    {"Services", "launch deploy deploys commands plan inspect history rollback promote scale restart redeploy stop start pause resume rm down "
                 "undelete open build "
                 "preview template db generate"},
    {"Commands, files and jobs", "exec shell run cp port-forward job queue wasm"},
    {"Volumes and backups", "volume member backup checkpoint restore-cluster operations cleanup drill"},
    {"Git and registries", "repo git drift export webhooks registry image"},
    {"Secrets and access", "secrets user token keys audit login logout whoami web context cert"},
    {"Nodes", "nodes node master setup init join install-service update rebalance whatif"},
    {"Migration", "import adopt"},
    {"Client tools", "version completion help mcp"},
    {0},
};

const struct ctl_help_entry ctl_topics[] = {
    {"Names", "Refer to a service or job as NAME, or as PROJECT/NAME if the name exists in several projects. NAME.NUMBER selects one instance."},
    {"Default project", "Inside services/PROJECT, or in a directory that contains a Compose file, a service or job name refers to that project. Use "
                        "PROJECT/NAME for other projects. A name that exists in only one other project is accepted with a warning, "
                        "except by `shell` and `open` or if the service was recently deleted from this project. The project is also the default for "
                        "volume names, `logs`, `open`, `undelete`, `image push`, `image rm` and `preview create`. These commands do not default to "
                        "it: `secrets`, `run IMAGE`, `undo`, `stop --all`, and `deploy` in an infra directory."},
    {"Durations", "Write a duration as a number with a unit: 500ms, 30s, 10m, 1h30m or 7d."},
    {0},
};

const struct ctl_help_entry ctl_exit_codes[] = {
    {"0", "success"},
    {"1", "the command failed"},
    {"2", "usage error"},
    {"3", "the cluster is unreachable"},
    {"4", "authentication failed or permission denied"},
    {0},
};

const struct ctl_help_entry ctl_variables[] = {
    {"ORCA_CONTEXT", "context to use if --context is not specified"},
    {"ORCA_URL", "cluster URL to use instead of a saved context, for example in CI"},
    {"ORCA_TOKEN", "API token for ORCA_URL; without ORCA_URL or a named context, it replaces the token of the current context"},
    {"ORCA_CA_HASH", "hash of the cluster CA, if ORCA_URL has no publicly trusted certificate"},
    {"ORCA_DIR", "infra directory to use if -C is not specified"},
    {"ORCA_HOME", "directory for contexts and tokens (default: `~/.orca`)"},
    {"ORCA_PACKAGES", "package source for `orcactl setup` if --packages is not specified"},
    {"SSL_CERT_FILE", "CA bundle for verifying publicly trusted certificates"},
    {"BROWSER", "program that `orcactl open` starts"},
    {"NO_COLOR", "disables colored output"},
    {0},
};

const struct ctl_help_entry ctl_files[] = {
    {"~/.orca/config.json", "saved contexts"},
    {"~/.orca/tokens/NAME", "the API token of a context; must not be readable by other users"},
    {0},
};
