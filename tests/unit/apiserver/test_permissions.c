/* Compares the permissions of routes.c with the table below, for every route, role and project. A new route needs a line here. */
#include <limits.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/unit/apiserver/world.h"

enum scope {
  NAMED,   /* is about a thing of project shop: for a token of another project it is not there (404) */
  LIST,    /* a token of another project gets it without what is in shop */
  SAME,    /* the same for each token of that role; says nothing of projects */
  MAKES,   /* makes something in project shop, which need not be there: another project's token is denied (403) */
  CLUSTER, /* of the whole cluster: each token of some projects is denied (403) */
  SIGNED,  /* takes no token, and refuses a body without a signature (401) */
  USER,    /* requires a user's browser session: every token is denied (403) */
  ABSENT,  /* says nothing of projects, and is not there (404) */
};

/* Who may is written down a second time, on purpose. A new route needs a line here:
 *   {"GET /api/v1/things/{name}", 'v', NAMED, "/api/v1/things/api", QUERY or NULL, BODY or NULL} */
static const struct {
  const char *route;
  char needs; /* o open, m metrics (open on loopback), v viewer, d deployer, a admin */
  enum scope scope;
  const char *path, *query, *body; /* query: "key=value" */
} expected[] = {
    {"GET /api/v1/health", 'o', SAME, "/api/v1/health", NULL, NULL},
    {"GET /", 'o', SAME, "/", NULL, NULL},
    {"GET /web/{name}", 'o', ABSENT, "/web/none.js", NULL, NULL},
    {"GET /api/v1/session", 'v', SAME, "/api/v1/session", NULL, NULL},
    {"POST /api/v1/session", 'v', SAME, "/api/v1/session", NULL, NULL},
    {"DELETE /api/v1/session", 'o', SAME, "/api/v1/session", NULL, NULL},
    {"POST /api/v1/session/link", 'v', SAME, "/api/v1/session/link", NULL, NULL},
    {"POST /api/v1/session/by-link", 'o', SAME, "/api/v1/session/by-link", NULL, NULL},
    {"GET /api/v1/session/login", 'o', ABSENT, "/api/v1/session/login", NULL, NULL},
    {"GET /api/v1/session/callback", 'o', ABSENT, "/api/v1/session/callback", NULL, NULL},
    {"GET /metrics", 'm', LIST, "/metrics", NULL, NULL},
    {"GET /metrics/nodes", 'm', LIST, "/metrics/nodes", NULL, NULL},
    {"GET /api/v1/metrics/history", 'v', LIST, "/api/v1/metrics/history", NULL, NULL},
    {"GET /api/v1/openapi.json", 'o', SAME, "/api/v1/openapi.json", NULL, NULL},
    {"POST /api/v1/deploy", 'd', MAKES, "/api/v1/deploy", NULL, "{\"services\":[{\"name\":\"api\",\"project\":\"shop\",\"image\":\"y\"}]}"},
    {"POST /api/v1/rehearsals", 'd', MAKES, "/api/v1/rehearsals", NULL, "{\"services\":[{\"name\":\"api\",\"project\":\"shop\",\"image\":\"y\"}]}"},
    {"GET /api/v1/deploys", 'v', LIST, "/api/v1/deploys", NULL, NULL},
    {"GET /api/v1/deploys/{name}", 'v', NAMED, "/api/v1/deploys/0a1b2c3d", NULL, NULL},
    {"GET /api/v1/status", 'v', LIST, "/api/v1/status", NULL, NULL},
    {"GET /api/v1/services/{name}", 'v', NAMED, "/api/v1/services/api", NULL, NULL},
    {"DELETE /api/v1/services/{name}", 'd', NAMED, "/api/v1/services/api", "project=shop", NULL},
    {"GET /api/v1/services/{name}/explain", 'v', NAMED, "/api/v1/services/api/explain", NULL, NULL},
    {"GET /api/v1/services/{name}/history", 'v', NAMED, "/api/v1/services/api/history", NULL, NULL},
    {"GET /api/v1/services/{name}/whatif", 'v', NAMED, "/api/v1/services/api/whatif", "replicas=2", NULL},
    {"GET /api/v1/whatif", 'v', LIST, "/api/v1/whatif", "node_add=true", NULL},
    {"GET /api/v1/services/{name}/exec", 'd', NAMED, "/api/v1/services/api/exec", "cmd=true", NULL},
    {"GET /api/v1/services/{name}/logs", 'v', NAMED, "/api/v1/services/api/logs", NULL, NULL},
    {"POST /api/v1/services/{name}/run", 'd', NAMED, "/api/v1/services/api/run", NULL, "{}"},
    {"GET /api/v1/services/{name}/port-forward", 'd', NAMED, "/api/v1/services/api/port-forward", "port=80", NULL},
    {"GET /api/v1/services/{name}/files", 'd', NAMED, "/api/v1/services/api/files", "path=/etc", NULL},
    {"POST /api/v1/services/{name}/pause", 'd', NAMED, "/api/v1/services/api/pause", NULL, NULL},
    {"POST /api/v1/services/{name}/resume", 'd', NAMED, "/api/v1/services/api/resume", NULL, NULL},
    {"POST /api/v1/services/{name}/scale", 'd', NAMED, "/api/v1/services/api/scale", NULL, "{\"replicas\":2}"},
    {"POST /api/v1/services/{name}/stop", 'd', NAMED, "/api/v1/services/api/stop", NULL, NULL},
    {"POST /api/v1/services/{name}/start", 'd', NAMED, "/api/v1/services/api/start", NULL, NULL},
    {"POST /api/v1/services/{name}/restart", 'd', NAMED, "/api/v1/services/api/restart", NULL, NULL},
    {"POST /api/v1/services/{name}/redeploy", 'd', NAMED, "/api/v1/services/api/redeploy", NULL, NULL},
    {"POST /api/v1/services/{name}/promote", 'd', NAMED, "/api/v1/services/api/promote", NULL, NULL},
    {"POST /api/v1/services/{name}/rollback", 'd', NAMED, "/api/v1/services/api/rollback", "to=1", NULL},
    {"POST /api/v1/services/{name}/data-rollback", 'a', NAMED, "/api/v1/services/api/data-rollback", NULL, NULL},
    {"GET /api/v1/checkpoints", 'v', LIST, "/api/v1/checkpoints", NULL, NULL},
    {"DELETE /api/v1/checkpoints/{name}", 'a', NAMED, "/api/v1/checkpoints/5f3a9c01", NULL, NULL},
    {"DELETE /api/v1/projects/{name}", 'd', NAMED, "/api/v1/projects/shop", NULL, NULL},
    {"POST /api/v1/stop", 'a', LIST, "/api/v1/stop", NULL, NULL},
    {"GET /api/v1/jobs", 'v', LIST, "/api/v1/jobs", NULL, NULL},
    {"GET /api/v1/jobs/{name}", 'v', NAMED, "/api/v1/jobs/nightly", NULL, NULL},
    {"GET /api/v1/jobs/{name}/explain", 'v', NAMED, "/api/v1/jobs/nightly/explain", NULL, NULL},
    {"DELETE /api/v1/jobs/{name}", 'd', NAMED, "/api/v1/jobs/nightly", NULL, NULL},
    {"GET /api/v1/jobs/{name}/attach", 'd', NAMED, "/api/v1/jobs/nightly/attach", NULL, NULL},
    {"POST /api/v1/jobs/{name}/run", 'd', NAMED, "/api/v1/jobs/nightly/run", NULL, NULL},
    {"POST /api/v1/jobs/{name}/stop", 'd', NAMED, "/api/v1/jobs/nightly/stop", NULL, NULL},
    {"POST /api/v1/jobs/{name}/start", 'd', NAMED, "/api/v1/jobs/nightly/start", NULL, NULL},
    {"GET /api/v1/tasks", 'v', LIST, "/api/v1/tasks", NULL, NULL},
    {"POST /api/v1/tasks", 'd', MAKES, "/api/v1/tasks", NULL, "{\"image\":\"x:1\",\"project\":\"shop\"}"},
    {"GET /tasks", 'v', LIST, "/tasks", NULL, NULL},
    {"POST /tasks", 'd', MAKES, "/tasks", NULL, "{\"image\":\"x:1\",\"project\":\"shop\"}"},
    {"GET /api/v1/events", 'v', LIST, "/api/v1/events", NULL, NULL},
    {"GET /api/v1/cluster/addresses", 'v', CLUSTER, "/api/v1/cluster/addresses", NULL, NULL},
    {"POST /api/v1/cluster/addresses/{name}/drill", 'a', CLUSTER, "/api/v1/cluster/addresses/192.0.2.50/drill", NULL, NULL},
    {"POST /api/v1/ask", 'v', SAME, "/api/v1/ask", NULL, "{\"question\":\"Is all well?\"}"},
    {"POST /api/v1/generate", 'd', SAME, "/api/v1/generate", NULL, "{\"question\":\"a web server\"}"},
    {"POST /mcp", 'v', SAME, "/mcp", NULL, "{\"jsonrpc\":\"2.0\",\"id\":1,\"method\":\"ping\"}"},
    {"GET /api/v1/changes", 'v', LIST, "/api/v1/changes", "since=365d", NULL},
    {"GET /api/v1/crashes", 'v', LIST, "/api/v1/crashes", "since=365d", NULL},
    {"GET /api/v1/top", 'v', LIST, "/api/v1/top", NULL, NULL},
    {"GET /api/v1/certificates", 'v', LIST, "/api/v1/certificates", NULL, NULL},
    {"GET /api/v1/certificates/{name}", 'v', NAMED, "/api/v1/certificates/a.test", NULL, NULL},
    {"GET /api/v1/certificates/{name}/dns", 'v', NAMED, "/api/v1/certificates/a.test/dns", NULL, NULL},
    {"POST /api/v1/certificates/{name}/retry", 'd', MAKES, "/api/v1/certificates/a.test/retry", NULL, NULL},
    {"POST /api/v1/certificates/{name}/renew", 'd', MAKES, "/api/v1/certificates/a.test/renew", NULL, NULL},
    {"PUT /api/v1/certificates/{name}", 'd', MAKES, "/api/v1/certificates/a.test", NULL, "{\"chain\":\"x\",\"key\":\"y\"}"},
    {"DELETE /api/v1/certificates/{name}", 'd', MAKES, "/api/v1/certificates/a.test", NULL, NULL},
    {"POST /api/v1/session/password", 'o', SAME, "/api/v1/session/password", NULL, NULL},
    {"POST /api/v1/session/challenge", 'o', SAME, "/api/v1/session/challenge", NULL, NULL},
    {"POST /api/v1/session/passkey", 'o', SAME, "/api/v1/session/passkey", NULL, NULL},
    {"POST /api/v1/session/recovery", 'o', SAME, "/api/v1/session/recovery", NULL, NULL},
    {"POST /api/v1/session/invitation", 'o', SAME, "/api/v1/session/invitation", NULL, NULL},
    {"POST /api/v1/session/invitation/accept", 'o', SAME, "/api/v1/session/invitation/accept", NULL, NULL},
    {"POST /api/v1/session/cli", 'o', SAME, "/api/v1/session/cli", NULL, NULL},
    {"GET /api/v1/session/cli", 'o', SAME, "/api/v1/session/cli", NULL, NULL},
    {"POST /api/v1/account/tokens", 'v', USER, "/api/v1/account/tokens", NULL, NULL},
    {"DELETE /api/v1/account/tokens/{name}", 'v', ABSENT, "/api/v1/account/tokens/ci", NULL, NULL},
    {"GET /api/v1/account", 'v', SAME, "/api/v1/account", NULL, NULL},
    {"PUT /api/v1/account/password", 'v', USER, "/api/v1/account/password", NULL, NULL},
    {"DELETE /api/v1/account/password", 'v', USER, "/api/v1/account/password", NULL, NULL},
    {"PUT /api/v1/account/totp", 'v', USER, "/api/v1/account/totp", NULL, NULL},
    {"DELETE /api/v1/account/totp", 'v', USER, "/api/v1/account/totp", NULL, NULL},
    {"POST /api/v1/account/passkeys", 'v', USER, "/api/v1/account/passkeys", NULL, NULL},
    {"DELETE /api/v1/account/passkeys/{name}", 'v', USER, "/api/v1/account/passkeys/0123456789abcdef", NULL, NULL},
    {"POST /api/v1/account/recovery-codes", 'v', USER, "/api/v1/account/recovery-codes", NULL, NULL},
    {"GET /api/v1/users", 'a', LIST, "/api/v1/users", NULL, NULL},
    {"POST /api/v1/users", 'a', MAKES, "/api/v1/users", NULL, "{\"name\":\"new\",\"role\":\"viewer\",\"projects\":[\"shop\"]}"},
    {"PUT /api/v1/users/{name}", 'a', NAMED, "/api/v1/users/anna", NULL, NULL},
    {"POST /api/v1/users/{name}/reset", 'a', NAMED, "/api/v1/users/anna/reset", NULL, NULL},
    {"DELETE /api/v1/users/{name}", 'a', NAMED, "/api/v1/users/anna", NULL, NULL},
    {"GET /api/v1/tokens", 'a', LIST, "/api/v1/tokens", NULL, NULL},
    {"POST /api/v1/tokens", 'a', MAKES, "/api/v1/tokens", NULL, "{\"name\":\"new\",\"role\":\"viewer\",\"projects\":[\"shop\"]}"},
    {"GET /api/v1/tokens/{name}", 'a', NAMED, "/api/v1/tokens/ci", NULL, NULL},
    {"DELETE /api/v1/tokens/{name}", 'a', NAMED, "/api/v1/tokens/ci", NULL, NULL},
    {"GET /api/v1/webhooks", 'a', LIST, "/api/v1/webhooks", NULL, NULL},
    {"POST /api/v1/webhooks", 'a', NAMED, "/api/v1/webhooks", NULL,
     "{\"repo\":\"a/b\",\"service_name\":\"shop/api\",\"secret\":\"0123456789abcdef\"}"},
    {"POST /api/v1/webhooks/github", 'o', SIGNED, "/api/v1/webhooks/github", NULL, NULL},
    {"POST /api/v1/webhooks/gitlab", 'o', SIGNED, "/api/v1/webhooks/gitlab", NULL, NULL},
    {"POST /api/v1/webhooks/gitea", 'o', SIGNED, "/api/v1/webhooks/gitea", NULL, NULL},
    {"POST /api/v1/webhooks/generic", 'o', SIGNED, "/api/v1/webhooks/generic", NULL, NULL},
    {"PUT /api/v1/webhooks/{name}", 'a', NAMED, "/api/v1/webhooks/k3v7xq2a", NULL, "{\"branch\":\"next\"}"},
    {"DELETE /api/v1/webhooks/{name}", 'a', NAMED, "/api/v1/webhooks/k3v7xq2a", NULL, NULL},
    {"POST /api/v1/webhooks/{name}/test", 'a', NAMED, "/api/v1/webhooks/k3v7xq2a/test", NULL, NULL},
    {"GET /api/v1/registries", 'a', LIST, "/api/v1/registries", NULL, NULL},
    {"POST /api/v1/registries", 'a', NAMED, "/api/v1/registries", "project=shop", "{\"host\":\"r.example\",\"username\":\"a\",\"password\":\"b\"}"},
    {"DELETE /api/v1/registries/{name}", 'a', NAMED, "/api/v1/registries/r.example", "project=shop", NULL},
    {"GET /api/v1/images", 'v', LIST, "/api/v1/images", NULL, NULL},
    {"POST /api/v1/images/check", 'd', NAMED, "/api/v1/images/check", "project=shop", "{}"},
    {"POST /api/v1/images/layers/{name}", 'd', NAMED, "/api/v1/images/layers/00", "project=shop", NULL},
    {"POST /api/v1/images", 'd', NAMED, "/api/v1/images", "project=shop", "{}"},
    {"DELETE /api/v1/images", 'd', NAMED, "/api/v1/images", "project=shop", NULL},
    {"GET /api/v1/modules", 'd', NAMED, "/api/v1/modules", "project=shop", NULL},
    {"POST /api/v1/modules/parts", 'd', NAMED, "/api/v1/modules/parts", "project=shop", "{\"parts\":[]}"},
    {"GET /api/v1/git", 'v', CLUSTER, "/api/v1/git", NULL, NULL},
    {"POST /api/v1/git/deploy", 'a', CLUSTER, "/api/v1/git/deploy", NULL, NULL},
    {"GET /api/v1/git/projects/{name}", 'v', MAKES, "/api/v1/git/projects/shop", NULL, NULL},
    {"POST /api/v1/git/projects/{name}", 'd', MAKES, "/api/v1/git/projects/shop", NULL, NULL},
    {"GET /api/v1/repositories", 'v', LIST, "/api/v1/repositories", NULL, NULL},
    {"GET /api/v1/projects/{name}/repository", 'v', NAMED, "/api/v1/projects/shop/repository", NULL, NULL},
    {"PUT /api/v1/projects/{name}/repository", 'd', NAMED, "/api/v1/projects/shop/repository", NULL, "{\"repo\":\"https://git.test/acme/app\"}"},
    {"DELETE /api/v1/projects/{name}/repository", 'd', NAMED, "/api/v1/projects/shop/repository", NULL, NULL},
    {"POST /api/v1/projects/{name}/repository/inspect", 'd', NAMED, "/api/v1/projects/shop/repository/inspect", NULL, NULL},
    {"POST /api/v1/projects/{name}/repository/sync", 'd', NAMED, "/api/v1/projects/shop/repository/sync", NULL, NULL},
    {"GET /api/v1/projects/{name}/commit-statuses", 'v', NAMED, "/api/v1/projects/shop/commit-statuses", NULL, NULL},
    {"PUT /api/v1/projects/{name}/commit-statuses", 'a', NAMED, "/api/v1/projects/shop/commit-statuses", NULL, NULL},
    {"DELETE /api/v1/projects/{name}/commit-statuses", 'a', NAMED, "/api/v1/projects/shop/commit-statuses", NULL, NULL},
    {"GET /api/v1/projects/{name}/preview-data", 'v', NAMED, "/api/v1/projects/shop/preview-data", NULL, NULL},
    {"PUT /api/v1/projects/{name}/preview-data", 'a', NAMED, "/api/v1/projects/shop/preview-data", NULL, NULL},
    {"POST /api/v1/git/outline", 'd', MAKES, "/api/v1/git/outline", NULL,
     "{\"project\":\"shop\",\"build\":{\"repo\":\"https://git.invalid/a.git\"}}"},
    {"POST /api/v1/catalogs/list", 'd', SAME, "/api/v1/catalogs/list", NULL, "{}"},
    {"POST /api/v1/catalogs/render", 'd', MAKES, "/api/v1/catalogs/render", NULL, "{\"project\":\"shop\"}"},
    {"GET /api/v1/templates", 'v', SAME, "/api/v1/templates", NULL, NULL},
    {"POST /api/v1/templates/{name}", 'd', MAKES, "/api/v1/templates/gitea", NULL, "{\"project\":\"shop\",\"domain\":\"a.test\"}"},
    {"POST /api/v1/templates/databases/{name}", 'd', MAKES, "/api/v1/templates/databases/redis", NULL, "{\"project\":\"shop\",\"name\":\"db\"}"},
    {"POST /api/v1/env-file/parse", 'd', SAME, "/api/v1/env-file/parse", NULL, NULL},
    {"POST /api/v1/compose/outline", 'd', SAME, "/api/v1/compose/outline", NULL, NULL},
    {"POST /api/v1/git/services/{name}", 'd', NAMED, "/api/v1/git/services/api", NULL, "{\"toml\":\"\"}"},
    {"POST /api/v1/git/backup-targets", 'a', CLUSTER, "/api/v1/git/backup-targets", NULL, "{\"type\":\"local\",\"path\":\"/mnt\"}"},
    {"POST /api/v1/git/key", 'a', CLUSTER, "/api/v1/git/key", NULL, NULL},
    {"GET /api/v1/drift", 'v', CLUSTER, "/api/v1/drift", NULL, NULL},
    {"GET /api/v1/audit", 'a', LIST, "/api/v1/audit", NULL, NULL},
    {"GET /api/v1/doctor", 'a', CLUSTER, "/api/v1/doctor", NULL, NULL},
    {"GET /api/v1/cluster/info", 'v', LIST, "/api/v1/cluster/info", NULL, NULL},
    {"GET /api/v1/services/{name}/builds", 'v', NAMED, "/api/v1/services/api/builds", NULL, NULL},
    {"POST /api/v1/services/{name}/build", 'd', NAMED, "/api/v1/services/api/build", NULL, NULL},
    {"POST /api/v1/services/{name}/build-files", 'd', NAMED, "/api/v1/services/api/build-files", NULL, NULL},
    {"GET /api/v1/builds", 'v', LIST, "/api/v1/builds", NULL, NULL},
    {"POST /api/v1/builds", 'd', SAME, "/api/v1/builds", NULL, NULL},
    {"POST /api/v1/services/{name}/team-login", 'v', NAMED, "/api/v1/services/api/team-login", NULL, "{}"},
    {"GET /api/v1/services/{name}/build-output", 'v', NAMED, "/api/v1/services/api/build-output", NULL, NULL},
    {"GET /api/v1/environments", 'v', LIST, "/api/v1/environments", NULL, NULL},
    {"POST /api/v1/environments", 'd', NAMED, "/api/v1/environments", NULL, "{\"name\":\"pr-7\",\"from\":\"shop\"}"},
    {"DELETE /api/v1/environments/{name}", 'd', NAMED, "/api/v1/environments/pr-1", NULL, NULL},
    {"GET /api/v1/volumes", 'v', LIST, "/api/v1/volumes", NULL, NULL},
    {"GET /api/v1/volumes/{name}", 'v', ABSENT, "/api/v1/volumes/data", "project=shop", NULL},
    {"DELETE /api/v1/volumes/{name}", 'a', CLUSTER, "/api/v1/volumes/data", NULL, NULL},
    {"POST /api/v1/volumes/{name}/seed", 'd', NAMED, "/api/v1/volumes/data/seed", "project=shop", NULL},
    {"POST /api/v1/volumes/{name}/sync", 'd', NAMED, "/api/v1/volumes/data/sync", "project=shop", NULL},
    {"POST /api/v1/services/{name}/members/replace", 'a', CLUSTER, "/api/v1/services/api/members/replace", NULL, "{\"member\":1}"},
    {"POST /api/v1/volumes/{name}/reset", 'a', CLUSTER, "/api/v1/volumes/data/reset", NULL, "{}"},
    {"POST /api/v1/volumes/{name}/revert", 'a', CLUSTER, "/api/v1/volumes/data/revert", NULL, "{}"},
    {"POST /api/v1/volumes/{name}/failover", 'a', CLUSTER, "/api/v1/volumes/data/failover", NULL, "{}"},
    {"POST /api/v1/volumes/{name}/rename", 'a', CLUSTER, "/api/v1/volumes/data/rename", NULL, "{\"to\":\"shop/files\"}"},
    {"POST /api/v1/volumes/{name}/move", 'a', CLUSTER, "/api/v1/volumes/data/move", NULL, "{\"node\":\"n1\"}"},
    {"POST /api/v1/cluster/rebalance", 'a', CLUSTER, "/api/v1/cluster/rebalance", NULL, NULL},
    {"GET /api/v1/cluster/update", 'a', CLUSTER, "/api/v1/cluster/update", NULL, NULL},
    {"POST /api/v1/cluster/update", 'a', CLUSTER, "/api/v1/cluster/update", NULL, "{\"version\":\"0.2.0-1\"}"},
    {"POST /api/v1/cluster/cleanup", 'a', CLUSTER, "/api/v1/cluster/cleanup", "dry_run=true", NULL},
    {"GET /api/v1/nodes", 'v', LIST, "/api/v1/nodes", NULL, NULL},
    {"GET /api/v1/cluster/nodes", 'v', LIST, "/api/v1/cluster/nodes", NULL, NULL},
    {"POST /api/v1/cluster/nodes/{name}/drain", 'a', CLUSTER, "/api/v1/cluster/nodes/n1/drain", NULL, NULL},
    {"POST /api/v1/cluster/nodes/{name}/reboot", 'a', CLUSTER, "/api/v1/cluster/nodes/n1/reboot", NULL, NULL},
    {"POST /api/v1/cluster/nodes/{name}/accept", 'a', CLUSTER, "/api/v1/cluster/nodes/n1/accept", NULL, NULL},
    {"POST /api/v1/cluster/nodes/{name}/undrain", 'a', CLUSTER, "/api/v1/cluster/nodes/n1/undrain", NULL, NULL},
    {"PUT /api/v1/cluster/nodes/{name}/labels", 'a', CLUSTER, "/api/v1/cluster/nodes/n1/labels", NULL, "{\"labels\":{\"a\":\"b\"}}"},
    {"DELETE /api/v1/cluster/nodes/{name}", 'a', CLUSTER, "/api/v1/cluster/nodes/n1", NULL, NULL},
    {"GET /api/v1/cluster/keys", 'a', CLUSTER, "/api/v1/cluster/keys", NULL, NULL},
    {"PUT /api/v1/cluster/nodes/{name}/next-keys", 'a', CLUSTER, "/api/v1/cluster/nodes/n1/next-keys", NULL, "{\"keys\":{}}"},
    {"PUT /api/v1/cluster/nodes/{name}/keys", 'a', CLUSTER, "/api/v1/cluster/nodes/n1/keys", NULL, "{\"keys\":{}}"},
    {"POST /api/v1/cluster/rotate-ca", 'a', CLUSTER, "/api/v1/cluster/rotate-ca", NULL, NULL},
    {"GET /api/v1/cluster/masters", 'v', LIST, "/api/v1/cluster/masters", NULL, NULL},
    {"POST /api/v1/cluster/masters/{name}/promote", 'a', CLUSTER, "/api/v1/cluster/masters/n1/promote", NULL, NULL},
    {"DELETE /api/v1/cluster/masters/{name}", 'a', CLUSTER, "/api/v1/cluster/masters/n1", NULL, NULL},
    {"POST /api/v1/cluster/witnesses", 'a', CLUSTER, "/api/v1/cluster/witnesses", NULL, "{\"name\":\"n2\"}"},
    {"GET /api/v1/cluster/join", 'a', CLUSTER, "/api/v1/cluster/join", NULL, NULL},
    {"GET /api/v1/cluster/join-requirements", 'a', CLUSTER, "/api/v1/cluster/join-requirements", NULL, NULL},
    {"GET /api/v1/cluster/install", 'o', SAME, "/api/v1/cluster/install", NULL, NULL},
    {"GET /api/v1/cluster/packages/{name}", 'a', ABSENT, "/api/v1/cluster/packages/x.deb", NULL, NULL},
    {"POST /api/v1/cluster/join", 'a', CLUSTER, "/api/v1/cluster/join", NULL, "{\"name\":\"n2\"}"},
    {"GET /api/v1/cluster/join/{name}", 'a', CLUSTER, "/api/v1/cluster/join/n1", NULL, NULL},
    {"GET /api/v1/export", 'v', LIST, "/api/v1/export", NULL, NULL},
    {"GET /api/v1/removed", 'v', LIST, "/api/v1/removed", NULL, NULL},
    {"GET /api/v1/alerts", 'v', LIST, "/api/v1/alerts", NULL, NULL},
    {"POST /api/v1/alerts/test", 'a', CLUSTER, "/api/v1/alerts/test", NULL, NULL},
    {"POST /api/v1/alerts/{name}/silence", 'd', NAMED, "/api/v1/alerts/service-down.shop.api/silence", NULL, NULL},
    {"GET /api/v1/queues", 'v', LIST, "/api/v1/queues", NULL, NULL},
    {"POST /api/v1/queues/{name}", 'd', NAMED, "/api/v1/queues/orders", "project=shop", "{\"body\":\"x\"}"},
    {"DELETE /api/v1/queues/{name}", 'd', NAMED, "/api/v1/queues/orders", "project=shop", NULL},
    {"GET /api/v1/backups", 'v', LIST, "/api/v1/backups", NULL, NULL},
    {"POST /api/v1/backups", 'd', NAMED, "/api/v1/backups", "project=shop", "{\"service\":\"api\"}"},
    {"POST /api/v1/backups/key", 'a', CLUSTER, "/api/v1/backups/key", NULL, NULL},
    {"GET /api/v1/backups/{name}", 'v', NAMED, "/api/v1/backups/shop.api.1", NULL, NULL},
    {"POST /api/v1/backups/{name}/restore", 'a', NAMED, "/api/v1/backups/shop.api.1/restore", NULL, "{}"},
    {"POST /api/v1/backups/{name}/verify", 'a', NAMED, "/api/v1/backups/shop.api.1/verify", NULL, NULL},
    {"GET /api/v1/backup-settings", 'a', CLUSTER, "/api/v1/backup-settings", NULL, NULL},
    {"GET /api/v1/backup-scan", 'a', CLUSTER, "/api/v1/backup-scan", NULL, NULL},
    {"POST /api/v1/backup-scan", 'a', CLUSTER, "/api/v1/backup-scan", NULL, "{}"},
    {"POST /api/v1/backup-init", 'a', CLUSTER, "/api/v1/backup-init", NULL, "{\"target\":\"/mnt\"}"},
    {"GET /api/v1/recovery", 'a', CLUSTER, "/api/v1/recovery", NULL, NULL},
    {"POST /api/v1/recovery", 'a', CLUSTER, "/api/v1/recovery", NULL, "{}"},
    {"POST /api/v1/recovery/lost-path", 'a', CLUSTER, "/api/v1/recovery/lost-path", NULL, "{}"},
    {"GET /api/v1/commands", 'v', LIST, "/api/v1/commands", NULL, NULL},
    {"GET /api/v1/operations", 'v', LIST, "/api/v1/operations", NULL, NULL},
    {"GET /api/v1/operations/{name}", 'v', NAMED, "/api/v1/operations/db-upgrade-2", NULL, NULL},
    {"POST /api/v1/operations/{name}/cancel", 'd', NAMED, "/api/v1/operations/db-upgrade-2/cancel", NULL, NULL},
    {"POST /api/v1/services/{name}/database-attach", 'd', NAMED, "/api/v1/services/api/database-attach", NULL, "{\"service\":\"api\"}"},
    {"POST /api/v1/services/{name}/database-upgrade", 'd', NAMED, "/api/v1/services/api/database-upgrade", NULL, "{\"to\":18}"},
    {"POST /api/v1/services/{name}/database-import", 'd', NAMED, "/api/v1/services/api/database-import", NULL, "{\"from\":\"shop/api\"}"},
    {"POST /api/v1/database-restore", 'd', MAKES, "/api/v1/database-restore", NULL,
     "{\"from\":\"db\",\"service\":{\"name\":\"new\",\"project\":\"shop\",\"image\":\"y\"}}"},
    {"POST /api/v1/backup-restore", 'a', NAMED, "/api/v1/backup-restore", NULL, "{\"backups\":[\"shop.api.1\"]}"},
    {"POST /api/v1/backup-drill", 'a', LIST, "/api/v1/backup-drill", NULL, NULL},
    {"POST /api/v1/cluster/nodes/{name}/drill", 'a', CLUSTER, "/api/v1/cluster/nodes/n1/drill", NULL, NULL},
    {"POST /api/v1/operations/{name}/retry", 'a', CLUSTER, "/api/v1/operations/restore-cluster-1/retry", NULL, NULL},
    {"GET /api/v1/secrets", 'd', LIST, "/api/v1/secrets", NULL, NULL},
    {"POST /api/v1/secrets", 'd', NAMED, "/api/v1/secrets", "project=shop", "{\"secrets\":{\"A\":\"b\"}}"},
    {"POST /api/v1/secrets/encrypted", 'd', NAMED, "/api/v1/secrets/encrypted", "project=shop", "{\"file\":\"x\"}"},
    {"POST /api/v1/secrets/rotate-key", 'a', CLUSTER, "/api/v1/secrets/rotate-key", NULL, NULL},
    {"GET /api/v1/secrets/{name}", 'd', NAMED, "/api/v1/secrets/DB_URL", "project=shop", NULL},
    {"PUT /api/v1/secrets/{name}", 'd', NAMED, "/api/v1/secrets/DB_URL", "project=shop", "{\"value\":\"x\"}"},
    {"DELETE /api/v1/secrets/{name}", 'd', NAMED, "/api/v1/secrets/DB_URL", "project=shop", NULL},
};
#define EXPECTED (sizeof expected / sizeof expected[0])

static int level_of(char needs) {
  return needs == 'o' ? 0 : needs == 'v' || needs == 'm' ? 1 : needs == 'd' ? 2 : 3;
}

static size_t row_of(const struct api_route *route) {
  char text[160];
  snprintf(text, sizeof text, "%s %s", route->method, route->path);
  for (size_t i = 0; i < EXPECTED; i++)
    if (strcmp(expected[i].route, text) == 0)
      return i;
  fail_msg("%s is not in the table of test_permissions.c: add {\"%s\", WHO, SCOPE, PATH, QUERY, BODY}, as you mean it and not as routes.c says it",
           text, text);
  return 0;
}

/* Everything there is, in project shop. What a token of project other may read must not hold the word. */
static void fill(struct world *w) {
  static const char *const roles[] = {"viewer", "deployer", "admin"};
  char id[64], text[64];
  for (size_t i = 0; i < 3; i++) {
    put_token(w, roles[i], (snprintf(text, sizeof text, "secret-%s", roles[i]), text), roles[i], NULL, 0);
    snprintf(id, sizeof id, "%s-mine", roles[i]);
    snprintf(text, sizeof text, "secret-%s-mine", roles[i]);
    put_token(w, id, text, roles[i], "shop", 0);
    snprintf(id, sizeof id, "%s-other", roles[i]);
    snprintf(text, sizeof text, "secret-%s-other", roles[i]);
    put_token(w, id, text, roles[i], "other", 0);
  }
  put_token(w, "spare", "secret-spare", "admin", NULL, 0);
  put_token(w, "ci", "secret-ci", "deployer", "shop", 0);
  put_token(w, "expired", "secret-expired", "admin", NULL, 1);
  put_token(w, "nobody", "secret-nobody", "superuser", NULL, 0);
  json_decref(
      answer_to(w, "POST", "/api/v1/users", "secret-spare", "{\"name\":\"anna\",\"role\":\"viewer\",\"projects\":[\"shop\"]}", NULL, NULL, 200));
  put_service(w, "shop", "api", 2, 1);
  put_revision(w, "shop", "api", 1, "x:1", "a.test");
  put_revision(w, "shop", "api", 2, "x:2", "a.test");
  put_rollout(w, "shop", "api", MODEL__ROLLOUT_STATE__ROLLOUT_FAILED, 2, 1);
  put_instance(w, "shop", "api", 1, 2, "n1", MODEL__DESIRED__DESIRED_RUN);
  put_status(w, "shop", "api", 1, "n1", MODEL__PHASE__PHASE_RUNNING, true);

  char *triggers[] = {TEXT("queue:orders")};
  Model__ServiceSpec function = MODEL__SERVICE_SPEC__INIT;
  function.project = TEXT("shop");
  function.name = TEXT("function");
  PB_SET(&function, runtime, MODEL__RUNTIME__RUNTIME_WASM);
  function.triggers = triggers;
  function.n_triggers = 1;
  put_service(w, "shop", "function", 1, 1);
  put_spec(w, 1, &function);

  put_job(w, "shop", "nightly", 1, "shop:1");

  char key[KEY_MAX];
  Model__JobRun run = MODEL__JOB_RUN__INIT;
  run.project = TEXT("shop");
  run.name = TEXT("nightly");
  PB_SET(&run, number, 1);
  key_numbered(key, KEY_JOB_RUNS, "shop", "nightly", 1);
  put(w, key, &run.base);
  Model__Node node = MODEL__NODE__INIT;
  node.name = TEXT("n1");
  node.address = TEXT("127.0.0.1");
  put(w, "/nodes/n1", &node.base);
  Model__Master master = MODEL__MASTER__INIT;
  master.name = TEXT("n1");
  put(w, "/masters/n1", &master.base);
  Model__Event event = MODEL__EVENT__INIT;
  event.kind = TEXT("service.deployed");
  event.project = TEXT("shop");
  event.service = TEXT("api");
  PB_SET(&event, ms, T0);
  key_event(key, KEY_HISTORY_APISERVER, T0, 0);
  put(w, key, &event.base);
  Model__AuditEntry entry = MODEL__AUDIT_ENTRY__INIT;
  entry.project = TEXT("shop");
  entry.target = TEXT("shop/api");
  PB_SET(&entry, ms, T0);
  key_event(key, KEY_AUDIT, T0, 0);
  put(w, key, &entry.base);
  Model__Certificate own = MODEL__CERTIFICATE__INIT;
  PB_SET(&own, own, 1);
  put(w, "/certs/a.test", &own.base);
  Model__Webhook hook = MODEL__WEBHOOK__INIT;
  hook.id = TEXT("k3v7xq2a");
  hook.repo = TEXT("acme/shop");
  hook.project = TEXT("shop");
  hook.service = TEXT("api");
  put(w, "/webhooks/k3v7xq2a", &hook.base);
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  spec.project = TEXT("shop");
  spec.name = TEXT("old");
  spec.image = TEXT("x:1");
  Model__Service service = MODEL__SERVICE__INIT;
  service.project = TEXT("shop");
  service.name = TEXT("old");
  Model__Revision revision = MODEL__REVISION__INIT;
  revision.spec = &spec;
  Model__Removed removed = MODEL__REMOVED__INIT;
  removed.service = &service;
  removed.revision = &revision;
  PB_SET(&removed, removed_ms, INT64_MAX / 2);
  key_service(key, KEY_REMOVED, "shop", "old");
  put(w, key, &removed.base);
  Model__DeployedService deployed = MODEL__DEPLOYED_SERVICE__INIT, *entries[] = {&deployed};
  deployed.project = TEXT("shop");
  deployed.name = TEXT("api");
  Model__Deploy deploy = MODEL__DEPLOY__INIT;
  deploy.id = TEXT("0a1b2c3d");
  deploy.services = entries;
  deploy.n_services = 1;
  put(w, KEY_DEPLOYS "0a1b2c3d", &deploy.base);
  Model__Operation operation = MODEL__OPERATION__INIT;
  operation.id = TEXT("restore-cluster-1");
  operation.kind = TEXT("restore-cluster");
  put(w, KEY_OPERATIONS "restore-cluster-1", &operation.base);
  operation.id = TEXT("db-upgrade-2");
  operation.kind = TEXT("db-upgrade");
  operation.projects = (char *[]){TEXT("shop")};
  operation.n_projects = 1;
  put(w, KEY_OPERATIONS "db-upgrade-2", &operation.base);
  Model__Checkpoint checkpoint = MODEL__CHECKPOINT__INIT;
  checkpoint.project = TEXT("shop");
  checkpoint.id = checkpoint.snapshot = TEXT("5f3a9c01");
  PB_SET(&checkpoint, complete, true);
  put(w, KEY_CHECKPOINTS "shop/5f3a9c01", &checkpoint.base);
  Model__Alert alert = MODEL__ALERT__INIT;
  alert.id = TEXT("service-down.shop.api");
  alert.project = TEXT("shop");
  key_named(key, KEY_ALERTS, alert.id);
  put(w, key, &alert.base);
  Model__QueueMessage message = MODEL__QUEUE_MESSAGE__INIT;
  message.project = TEXT("shop");
  message.queue = TEXT("orders");
  message.id = TEXT("1-1");
  put(w, KEY_QUEUES "shop/orders/1-1", &message.base);
  Model__Backup backup = MODEL__BACKUP__INIT;
  backup.project = TEXT("shop");
  backup.service = TEXT("api");
  PB_SET(&backup, number, 1);
  PB_SET(&backup, ended_ms, T0);
  key_numbered(key, KEY_BACKUPS, "shop", "api", 1);
  put(w, key, &backup.base);
  Model__Preview preview = MODEL__PREVIEW__INIT;
  preview.name = TEXT("pr-1");
  preview.from = TEXT("shop");
  put(w, KEY_PREVIEWS "pr-1", &preview.base);
  Model__RepositoryLink link = MODEL__REPOSITORY_LINK__INIT;
  link.project = TEXT("shop");
  link.repo = TEXT("https://git.test/acme/app");
  put(w, KEY_REPOSITORIES "shop", &link.base);
  put(w, KEY_SECRETS ".git/key.shop", &(Model__Secret)MODEL__SECRET__INIT.base); /* without one, its deployers' encrypted files are refused */
  Model__Build build = MODEL__BUILD__INIT;
  build.project = TEXT("shop");
  build.service = TEXT("api");
  PB_SET(&build, number, 1);
  key_numbered(key, KEY_BUILDS, "shop", "api", 1);
  put(w, key, &build.base);
  Model__Registry registry = MODEL__REGISTRY__INIT;
  registry.host = TEXT("r.example");
  registry.project = TEXT("shop");
  put(w, "/registries/shop/r.example", &registry.base);
  Model__Secret secret = MODEL__SECRET__INIT;
  secret.project = TEXT("shop");
  secret.name = TEXT("DB_URL");
  PB_SET(&secret, version, 1);
  key_secret(key, "shop", "DB_URL");
  put(w, key, &secret.base);
}

struct answer {
  int status; /* -1: not yet */
  bool says_shop;
};

static struct answer ask_row(const struct api_route *route, size_t row, const char *token) {
  struct world *w = world_new();
  fill(w);
  char key[32] = "", *equals = NULL;
  if (expected[row].query) {
    snprintf(key, sizeof key, "%s", expected[row].query);
    equals = strchr(key, '=');
    *equals++ = 0;
  }
  struct api_request *r = ask(w, route->method, expected[row].path, token,
                              expected[row].body ? expected[row].body
                              : route->takes     ? "{}"
                                                 : NULL,
                              *key ? key : NULL, equals);
  struct answer a = {.status = r->answered ? r->status : -1};
  a.says_shop = r->out.len && strstr(buf_str(&r->out), "shop");
  if (r->stream) {
    struct buf piece = BUF_INIT(1 << 20);
    r->stream->fill(r->stream_arg, &piece);
    a.says_shop = a.says_shop || (piece.len && strstr(buf_str(&piece), "shop"));
    buf_free(&piece);
  }
  api_request_unref(r);
  world_free(w);
  return a;
}

static bool is_refusal(int status) {
  return status == 401 || status == 403 || status == 404 || status == 405;
}

static void every_route_role_and_project(void **state) {
  (void)state;
  static const struct {
    const char *token;
    int level;       /* 0 nobody, 1 viewer, 2 deployer, 3 admin */
    bool is_another; /* of project other */
  } who[] = {{NULL, 0, false},
             {"wrong", 0, false},
             {"secret-expired", 0, false},
             {"secret-nobody", 0, false},
             {"secret-viewer", 1, false},
             {"secret-viewer-mine", 1, false},
             {"secret-viewer-other", 1, true},
             {"secret-deployer", 2, false},
             {"secret-deployer-mine", 2, false},
             {"secret-deployer-other", 2, true},
             {"secret-admin", 3, false},
             {"secret-admin-mine", 3, false},
             {"secret-admin-other", 3, true}};
  for (size_t i = 0; i < api_route_count; i++)
    for (size_t k = 0; k < sizeof who / sizeof who[0]; k++) {
      size_t row = row_of(&api_routes[i]);
      int level = level_of(expected[row].needs), want = 0;
      enum scope scope = expected[row].scope;
      bool limited = who[k].token && (strstr(who[k].token, "-mine") || who[k].is_another);
      struct answer a = ask_row(&api_routes[i], row, who[k].token);
      if (scope == SIGNED || (level && !who[k].level))
        want = 401;
      else if (who[k].level >= level && (scope == ABSENT || (scope == NAMED && who[k].is_another)))
        want = 404;
      else if (who[k].level < level || scope == USER || (scope == MAKES && who[k].is_another) || (scope == CLUSTER && limited))
        want = 403;
      if (want ? a.status != want : is_refusal(a.status))
        fail_msg("%s with token %s: %d, not %d", expected[row].route, who[k].token ? who[k].token : "none", a.status, want);
      if (who[k].is_another && scope == LIST && a.says_shop)
        fail_msg("%s tells token %s of project shop", expected[row].route, who[k].token);
    }
}

static void every_row_has_a_route(void **state) {
  (void)state;
  for (size_t row = 0; row < EXPECTED; row++) {
    bool found = false;
    for (size_t i = 0; i < api_route_count; i++)
      found = found || row_of(&api_routes[i]) == row;
    if (!found)
      fail_msg("%s is in the table of test_permissions.c, and not in routes.c", expected[row].route);
  }
}

/* ---- what does not build ---- */

/* The compiler's exit code for a table of one route that asks for `permission`, by the macro of routes.c itself. */
static int compile(const char *permission) {
  char dir[] = "/tmp/orca-routes-XXXXXX", path[64], line[2048];
  assert_non_null(mkdtemp(dir));
  snprintf(path, sizeof path, "%s/one.c", dir);
  FILE *to = fopen(path, "w"), *from = fopen("orca-apiserver/rest/routes.c", "r");
  assert_non_null(to);
  assert_non_null(from);
  bool in_table = false, told = false;
  while (fgets(line, sizeof line, from)) {
    if (strstr(line, "const struct api_route api_routes[]")) {
      fprintf(to, "%s  ROUTE(\"GET\", \"/x\", %s api_get_health, \"\", NULL, \"Health\", \"\")\n", line, permission);
      in_table = told = true;
    } else if (strncmp(line, "};", 2) == 0) {
      in_table = false;
    }
    if (!in_table)
      fputs(line, to);
  }
  assert_true(told);
  fclose(from);
  fclose(to);
  char include[PATH_MAX + 16] = "-I", self[PATH_MAX] = "";
  assert_true(readlink("/proc/self/exe", self, sizeof self - 1) > 0);
  char *cut = strstr(self, "/tests/unit/"); /* generated headers are beside the tests */
  assert_non_null(cut);
  *cut = 0;
  snprintf(include, sizeof include, "-I%s/gen", self);
  pid_t pid = fork();
  assert_true(pid >= 0);
  if (pid == 0) {
    if (!freopen("/dev/null", "w", stderr))
      _exit(126);
    execlp("sh", "sh", "-c", "exec $(deploy/local/compiler) -D_GNU_SOURCE -std=gnu23 -I. -fsyntax-only \"$@\"", "sh", include, path, nullptr);
    _exit(127);
  }
  int status = 0;
  assert_int_equal(waitpid(pid, &status, 0), pid);
  unlink(path);
  rmdir(dir);
  return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

static void routes_without_a_permission_do_not_compile(void **state) {
  (void)state;
  if (access("orca-apiserver/rest/routes.c", R_OK) != 0 || compile("API_PERM_VIEW,") == 127)
    skip(); /* not in the source tree, or without a compiler */
  assert_int_equal(compile("API_PERM_VIEW,"), 0);
  assert_int_not_equal(compile(""), 0);
  assert_int_not_equal(compile("0,"), 0);
  assert_int_not_equal(compile("API_PERM_END,"), 0);
  assert_int_not_equal(compile("NULL,"), 0);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(every_route_role_and_project),
      cmocka_unit_test(every_row_has_a_route),
      cmocka_unit_test(routes_without_a_permission_do_not_compile),
  };
  return cmocka_run_group_tests_name("permissions", tests, NULL, NULL);
}
