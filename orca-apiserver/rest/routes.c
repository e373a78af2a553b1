#include "orca-apiserver/rest/routes.h"

#include <stdio.h>
#include <string.h>

/* A route without a permission doesn't compile: the argument can't be omitted, and 0 is refused here. */
#define PERMISSION(p)                                                                                                                                \
  ((enum api_permission)((p) + 0 * sizeof(struct {                                                                                                   \
                                 static_assert((p) != 0 && (p) < API_PERM_END, "a route needs a permission");                                        \
                                 int is_one;                                                                                                         \
                               })))
#define ROUTE(method, path, permission, handler, query, takes, gives, summary)                                                                       \
  {method, path, PERMISSION(permission), handler, query, takes, gives, summary},

#define ONE "project:string"

/* clang-format off */
const struct api_route api_routes[] = {
  ROUTE("GET", "/api/v1/health", API_PERM_OPEN, api_get_health, "", NULL, "HealthCheck", "Health check: 200 if this API server is connected to its store, otherwise 503. Quorum is not checked")
  ROUTE("GET", "/", API_PERM_OPEN, api_get_page, "", NULL, "WebPage", "Serve the web UI")
  ROUTE("GET", "/web/{name}", API_PERM_OPEN, api_get_page_file, "", NULL, "WebAsset", "Get a web UI asset")
  ROUTE("GET", "/api/v1/session", API_PERM_VIEW, api_get_session, "", NULL, "Session", "Get the current token's name, role and projects")
  ROUTE("POST", "/api/v1/session", API_PERM_VIEW, api_post_session, "", NULL, "Session", "Log in to the web UI; sets a session cookie that is valid for seven days")
  ROUTE("POST", "/api/v1/session/link", API_PERM_VIEW, api_post_session_link, "", NULL, "SessionLink", "Create a single-use code for a web UI login link (/#login=CODE), valid for ten minutes")
  ROUTE("POST", "/api/v1/session/by-link", API_PERM_OPEN, api_post_session_by_link, "", NULL, "Session", "Log in to the web UI with the code in the Orca-Link header; sets the session cookie")
  ROUTE("GET", "/api/v1/session/login", API_PERM_OPEN, api_get_login, "", NULL, "Redirect", "Start single sign-on; redirects to the [oidc] provider")
  ROUTE("GET", "/api/v1/session/callback", API_PERM_OPEN, api_get_callback, "code state error", NULL, "Redirect", "Single sign-on callback; sets the session cookie")
  ROUTE("DELETE", "/api/v1/session", API_PERM_OPEN, api_delete_session, "", NULL, "SessionEnd", "Log out of the web UI; revokes the session on every master and deletes the cookie")
  ROUTE("GET", "/metrics", API_PERM_METRICS, api_get_metrics, "", NULL, "Metrics", "Get cluster metrics in Prometheus format")
  ROUTE("GET", "/metrics/nodes", API_PERM_METRICS, api_get_metrics_nodes, "", NULL, "Metrics", "Get node and instance metrics in Prometheus format, with node_exporter and cAdvisor names")
  ROUTE("GET", "/api/v1/metrics/history", API_PERM_VIEW, api_get_metrics_history, ONE " service:string node:string metric:string since:string peaks:boolean", NULL, "MetricsHistory", "Get node and service metrics for the last hour, or up to 30 days with since")
  ROUTE("GET", "/api/v1/openapi.json", API_PERM_OPEN, api_get_openapi, "", NULL, "Document", "Get the OpenAPI document")
  ROUTE("POST", "/api/v1/deploy", API_PERM_DEPLOY, api_post_deploy, "dry_run:boolean wait:boolean prune:boolean allow_empty:boolean atomic:boolean apply_secrets:boolean only_new:boolean undelete:boolean edit:boolean overwrite:boolean synced:boolean rehearsal:string", "Deploy", "PlanOrProgress",
        "Deploy an infra directory; with wait, stream progress events; with atomic, roll back all services if one fails; with apply_secrets, replace instances that use outdated secrets; with only_new, reject changes to existing services and their secrets; with undelete, restore the logs and metrics of deleted services; with rehearsal, require that this rehearsal has passed for the same changes, and use its images")
  ROUTE("POST", "/api/v1/rehearsals", API_PERM_DEPLOY, api_post_rehearsal, "prune:boolean allow_empty:boolean apply_secrets:boolean only_new:boolean edit:boolean overwrite:boolean synced:boolean", "Deploy", "RehearsalAccepted",
        "Rehearse a deploy in a sandbox, on a copy of production's data (202)")
  ROUTE("GET", "/api/v1/templates", API_PERM_VIEW, api_get_templates, "", NULL, "Templates", "List the built-in application and database templates")
  ROUTE("POST", "/api/v1/templates/{name}", API_PERM_DEPLOY, api_post_template, "", "TemplateUse", "TemplateFiles", "Render a template for a project and generate its missing secrets; nothing is stored")
  ROUTE("POST", "/api/v1/templates/databases/{name}", API_PERM_DEPLOY, api_post_database_template, "", "DatabaseUse", "TemplateFiles", "Render a database template, as `orcactl db create` does; nothing is stored")
  ROUTE("POST", "/api/v1/catalogs/list", API_PERM_DEPLOY, api_post_catalog_list, "", "Catalog", "CatalogTemplates", "Fetch a Dokploy or Coolify template catalog and list its templates; nothing is stored")
  ROUTE("POST", "/api/v1/catalogs/render", API_PERM_DEPLOY, api_post_catalog_render, "", "CatalogTemplateUse", "CatalogApplication", "Fetch a template catalog and convert one template to a deploy request; nothing is stored")
  ROUTE("POST", "/api/v1/compose/outline", API_PERM_DEPLOY, api_post_compose_outline, "", "ComposeProject", "ComposeOutline", "Parse a Compose file and list its services and unset variables; nothing is stored")
  ROUTE("POST", "/api/v1/env-file/parse", API_PERM_DEPLOY, api_post_env_file, "", "EnvFile", "EnvVariables", "Parse a .env file; nothing is stored")
  ROUTE("GET", "/api/v1/deploys", API_PERM_VIEW, api_get_deploys, ONE " service:string limit:integer", NULL, "DeployRecords", "List deploys and their results, newest first")
  ROUTE("GET", "/api/v1/deploys/{name}", API_PERM_VIEW, api_get_deploy, "wait:boolean", NULL, "DeployOrProgress", "Get a deploy; with wait, stream progress events until it finishes")
  ROUTE("GET", "/api/v1/status", API_PERM_VIEW, api_get_status, ONE, NULL, "Status", "Get the status of all services and jobs")
  ROUTE("GET", "/api/v1/services/{name}", API_PERM_VIEW, api_get_service, ONE, NULL, "ServiceDetail", "Get a service's spec, revisions, instances and rollout")
  ROUTE("DELETE", "/api/v1/services/{name}", API_PERM_OPERATE, api_delete_service, ONE " purge:boolean", NULL, "Done", "Stop a service; with purge, delete it")
  ROUTE("GET", "/api/v1/services/{name}/explain", API_PERM_VIEW, api_get_explain, ONE, NULL, "Explanation", "Explain each instance's placement, or why it is pending")
  ROUTE("GET", "/api/v1/services/{name}/history", API_PERM_VIEW, api_get_history, ONE " revision:integer compare:integer", NULL, "History", "List a service's revisions, newest first; with revision, include its spec, last output and diff from the previous revision or from compare")
  ROUTE("GET", "/api/v1/services/{name}/exec", API_PERM_OPERATE, api_get_exec, ONE " instance:string member:integer role:string container:string cmd:string env:string tty:boolean stdin:boolean rows:integer cols:integer user:string workdir:string", NULL, "WebSocket", "Run a command in a container of a service or running job, over WebSocket (orca.exec.v1): docs/reference/exec-protocol.md")
  ROUTE("POST", "/api/v1/services/{name}/run", API_PERM_OPERATE, api_post_one_off, ONE, "OneOff", "OneOffCreated", "Create a one-off container with the image, environment, network and mounts of a service or job; unless it is detached, it starts when a client attaches")
  ROUTE("GET", "/api/v1/services/{name}/port-forward", API_PERM_OPERATE, api_get_port_forward, ONE " instance:string port:integer", NULL, "WebSocket", "Forward a TCP connection to an instance port, over WebSocket (orca.exec.v1)")
  ROUTE("GET", "/api/v1/services/{name}/files", API_PERM_OPERATE, api_get_files, ONE " instance:string container:string path:string write:boolean", NULL, "WebSocket", "Download a file or directory from a container as a tar archive, over WebSocket (orca.exec.v1); with write, upload and extract one")
  ROUTE("GET", "/api/v1/services/{name}/logs", API_PERM_VIEW, api_get_logs, ONE " tail:integer since:string until:string grep:string ignore_case:boolean limit:integer history:boolean unfiltered:boolean instance:string member:integer container:string follow:boolean run:integer release:boolean previous:boolean requests:boolean timestamps:boolean events:boolean resume:string", NULL, "Logs", "Get service or job logs; since, until, grep and limit search the log history; follow streams them as events; run selects one run, until it finishes; release selects the latest release command; previous selects removed instances; requests selects the proxy access logs")
  ROUTE("POST", "/api/v1/services/{name}/members/replace", API_PERM_ADMIN, api_post_member_replace, ONE, "MemberReplacement", "MemberAccepted", "Recreate a member with empty volumes, on another node if its node is lost or drained; the old copies are kept (202)")
  ROUTE("POST", "/api/v1/services/{name}/scale", API_PERM_OPERATE, api_post_scale, ONE, "Scale", "Done", "Set the number of replicas")
  ROUTE("POST", "/api/v1/services/{name}/stop", API_PERM_OPERATE, api_post_stop, ONE, NULL, "Done", "Stop a service and keep its spec")
  ROUTE("POST", "/api/v1/services/{name}/start", API_PERM_OPERATE, api_post_start, ONE, NULL, "Done", "Start a stopped service")
  ROUTE("POST", "/api/v1/services/{name}/pause", API_PERM_OPERATE, api_post_pause, ONE " dependents:boolean", NULL, "Paused", "Stop a service for maintenance; with dependents, also stop dependent and anchored services")
  ROUTE("POST", "/api/v1/services/{name}/resume", API_PERM_OPERATE, api_post_resume, ONE, NULL, "Resumed", "Resume a paused service and the services paused with it")
  ROUTE("POST", "/api/v1/services/{name}/restart", API_PERM_OPERATE, api_post_restart, ONE, NULL, "Done", "Replace all instances with a rolling update")
  ROUTE("POST", "/api/v1/services/{name}/redeploy", API_PERM_OPERATE, api_post_redeploy, ONE, NULL, "Done", "Pull the image again and replace all instances")
  ROUTE("GET", "/api/v1/services/{name}/whatif", API_PERM_VIEW, api_get_service_whatif, ONE " replicas:integer", NULL, "Steps", "Simulate a change to the replica count")
  ROUTE("GET", "/api/v1/whatif", API_PERM_VIEW, api_get_whatif, "node_down:string drain:string node_add:boolean", NULL, "WhatIf", "Simulate a node failure, drain or addition")
  ROUTE("POST", "/api/v1/services/{name}/promote", API_PERM_DEPLOY, api_post_promote, ONE " full:boolean", NULL, "Done", "Advance the canary to its next weight, or promote it fully")
  ROUTE("POST", "/api/v1/services/{name}/rollback", API_PERM_DEPLOY, api_post_rollback, ONE " to:integer", NULL, "Done", "Roll back to an earlier revision")
  ROUTE("POST", "/api/v1/services/{name}/data-rollback", API_PERM_ADMIN, api_post_data_rollback, ONE " checkpoint:string dry_run:boolean", NULL, "DataRollback", "Restore the code and data of a checkpoint (202); with dry_run, choose the checkpoint and report the effects")
  ROUTE("GET", "/api/v1/checkpoints", API_PERM_VIEW, api_get_checkpoints, ONE " service:string", NULL, "Checkpoints", "List checkpoints, newest first in each project")
  ROUTE("DELETE", "/api/v1/checkpoints/{name}", API_PERM_ADMIN, api_delete_checkpoint, ONE, NULL, "Removed", "Delete a checkpoint and its data")
  ROUTE("DELETE", "/api/v1/projects/{name}", API_PERM_OPERATE, api_delete_project, "purge:boolean", NULL, "Stopped", "Stop all services of a project; with purge, delete them")
  ROUTE("POST", "/api/v1/stop", API_PERM_ADMIN, api_post_stop_all, "", NULL, "Stopped", "Stop all services")
  ROUTE("GET", "/api/v1/jobs", API_PERM_VIEW, api_get_jobs, ONE, NULL, "Jobs", "List jobs with their schedules, next runs and recent runs")
  ROUTE("GET", "/api/v1/jobs/{name}", API_PERM_VIEW, api_get_job, ONE " run:integer wait:boolean", NULL, "JobOrRun", "Get a job and its runs, with exit codes and recent logs; with run, only that run; with wait, stream progress events")
  ROUTE("GET", "/api/v1/jobs/{name}/explain", API_PERM_VIEW, api_get_job_explain, ONE, NULL, "JobExplanation", "Explain a job's next run, active and pending runs, and recent results")
  ROUTE("DELETE", "/api/v1/jobs/{name}", API_PERM_OPERATE, api_delete_job, ONE, NULL, "JobDone", "Stop and delete a job and its runs")
  ROUTE("POST", "/api/v1/jobs/{name}/run", API_PERM_OPERATE, api_post_job_run, ONE " wait:boolean", NULL, "RunAccepted", "Run a job now and return the run number (202); with wait, stream progress events until it finishes")
  ROUTE("GET", "/api/v1/jobs/{name}/attach", API_PERM_OPERATE, api_get_attach, ONE, NULL, "WebSocket", "Start a one-off container and connect to its input and output, over WebSocket (orca.exec.v1): docs/reference/exec-protocol.md")
  ROUTE("POST", "/api/v1/jobs/{name}/stop", API_PERM_OPERATE, api_post_job_stop, ONE, NULL, "JobDone", "Stop a job's runs and suspend its schedule until it is started or deployed")
  ROUTE("POST", "/api/v1/jobs/{name}/start", API_PERM_OPERATE, api_post_job_start, ONE, NULL, "JobDone", "Resume the schedule of a stopped job")
  ROUTE("GET", "/api/v1/tasks", API_PERM_VIEW, api_get_tasks, ONE, NULL, "Tasks", "List tasks and their results")
  ROUTE("POST", "/api/v1/tasks", API_PERM_OPERATE, api_post_task, ONE " wait:boolean", "Task", "RunAccepted", "Run a container once")
  ROUTE("GET", "/tasks", API_PERM_VIEW, api_get_tasks, ONE, NULL, "Tasks", "Alias for /api/v1/tasks")
  ROUTE("POST", "/tasks", API_PERM_OPERATE, api_post_task, ONE " wait:boolean", "Task", "RunAccepted", "Alias for /api/v1/tasks")
  ROUTE("GET", "/api/v1/events", API_PERM_VIEW, api_get_events, "since:string project:string service:string kind:string follow:boolean limit:integer", NULL, "EventsOrStream", "List cluster events")
  ROUTE("GET", "/api/v1/changes", API_PERM_VIEW, api_get_changes, "since:string project:string", NULL, "Changes", "List spec diffs, images, placements, certificates and errors from the last 24 hours, or since a given time")
  ROUTE("GET", "/api/v1/crashes", API_PERM_VIEW, api_get_crashes, ONE " service:string since:string limit:integer", NULL, "Crashes", "List the crashes of services in the last 24 hours, or since a given time, newest first")
  ROUTE("GET", "/api/v1/certificates", API_PERM_VIEW, api_get_certificates, "", NULL, "Certificates", "List service domains and their certificates")
  ROUTE("GET", "/api/v1/certificates/{name}", API_PERM_VIEW, api_get_certificate, "", NULL, "CertificateDetail", "Get a domain's certificate, its source, and troubleshooting advice")
  ROUTE("GET", "/api/v1/certificates/{name}/dns", API_PERM_VIEW, api_get_domain_dns, "", NULL, "DomainDns", "Resolve a service's domain and check whether it points to this cluster")
  ROUTE("POST", "/api/v1/certificates/{name}/retry", API_PERM_DEPLOY, api_post_certificate_retry, "", NULL, "CertificateChange", "Retry a failed certificate order now")
  ROUTE("POST", "/api/v1/certificates/{name}/renew", API_PERM_DEPLOY, api_post_certificate_renew, "", NULL, "CertificateChange", "Renew a certificate now, even if it is still valid")
  ROUTE("PUT", "/api/v1/certificates/{name}", API_PERM_DEPLOY, api_put_certificate, "", "OwnCertificate", "CertificateChange", "Set a custom certificate for a domain")
  ROUTE("DELETE", "/api/v1/certificates/{name}", API_PERM_DEPLOY, api_delete_certificate, "", NULL, "CertificateChange", "Remove a custom certificate and revert to automatic certificates")
  ROUTE("POST", "/api/v1/session/password", API_PERM_LOGIN, api_post_password_login, "", "PasswordLogin", "Login", "Log in with a password, and a TOTP code if required; sets the session cookie")
  ROUTE("POST", "/api/v1/session/challenge", API_PERM_LOGIN, api_post_challenge, "", NULL, "Challenge", "Create a WebAuthn challenge, valid for ten minutes")
  ROUTE("POST", "/api/v1/session/passkey", API_PERM_LOGIN, api_post_passkey_login, "", "PasskeyLogin", "Login", "Log in with a passkey; sets the session cookie")
  ROUTE("POST", "/api/v1/session/recovery", API_PERM_LOGIN, api_post_recovery_login, "", "RecoveryLogin", "Login", "Log in with a single-use recovery code; sets the session cookie")
  ROUTE("POST", "/api/v1/session/invitation", API_PERM_LOGIN, api_post_invitation, "", "InvitationCode", "OneUser", "Get the user that an invitation is for")
  ROUTE("POST", "/api/v1/session/invitation/accept", API_PERM_LOGIN, api_post_invitation_accept, "", "InvitationAcceptance", "Login", "Accept an invitation with a password or passkey; sets the session cookie")
  ROUTE("POST", "/api/v1/session/cli", API_PERM_LOGIN, api_post_cli_login, "", "NewCliLogin", "CliLogin", "Start a CLI login, which a user approves at /#/cli-login/TICKET")
  ROUTE("GET", "/api/v1/session/cli", API_PERM_OPEN, api_get_cli_login, "", NULL, "CliLoginStatus", "Check whether the request's token has been approved")
  ROUTE("POST", "/api/v1/account/tokens", API_PERM_ACCOUNT, api_post_account_token, "", "CliApproval", "AccountChange", "Approve a CLI login, which creates a personal token")
  ROUTE("DELETE", "/api/v1/account/tokens/{name}", API_PERM_ACCOUNT, api_delete_account_token, "", NULL, "Removed", "Revoke one of your personal tokens")
  ROUTE("GET", "/api/v1/account", API_PERM_VIEW, api_get_account, "", NULL, "Account", "Get your user account and personal tokens")
  ROUTE("PUT", "/api/v1/account/password", API_PERM_ACCOUNT, api_put_account_password, "", "NewPassword", "AccountChange", "Set your password")
  ROUTE("DELETE", "/api/v1/account/password", API_PERM_ACCOUNT, api_delete_account_password, "", NULL, "AccountChange", "Remove your password and TOTP key")
  ROUTE("PUT", "/api/v1/account/totp", API_PERM_ACCOUNT, api_put_account_totp, "", "NewTotp", "AccountChange", "Set your TOTP key")
  ROUTE("DELETE", "/api/v1/account/totp", API_PERM_ACCOUNT, api_delete_account_totp, "", NULL, "AccountChange", "Remove your TOTP key")
  ROUTE("POST", "/api/v1/account/passkeys", API_PERM_ACCOUNT, api_post_account_passkey, "", "NewPasskey", "AccountChange", "Add a passkey")
  ROUTE("DELETE", "/api/v1/account/passkeys/{name}", API_PERM_ACCOUNT, api_delete_account_passkey, "", NULL, "AccountChange", "Remove a passkey by its ID")
  ROUTE("POST", "/api/v1/account/recovery-codes", API_PERM_ACCOUNT, api_post_account_recovery_codes, "", NULL, "AccountChange", "Replace your recovery codes; they are returned only once")
  ROUTE("GET", "/api/v1/users", API_PERM_ADMIN, api_get_users, "", NULL, "Users", "List users")
  ROUTE("POST", "/api/v1/users", API_PERM_ADMIN, api_post_user, "", "NewUser", "InvitedUser", "Create a user, and a single-use code for an invitation link (/#invite=CODE)")
  ROUTE("PUT", "/api/v1/users/{name}", API_PERM_ADMIN, api_put_user, "", "UserUpdate", "OneUser", "Change a user's role, projects or second factor requirement; omitted fields are kept")
  ROUTE("POST", "/api/v1/users/{name}/reset", API_PERM_ADMIN, api_post_user_reset, "", "UserReset", "InvitedUser", "Delete a user's credentials, sessions and personal tokens, and create a new invitation")
  ROUTE("DELETE", "/api/v1/users/{name}", API_PERM_ADMIN, api_delete_user, "", NULL, "RemovedUser", "Remove a user, and revoke the user's sessions and personal tokens")
  ROUTE("GET", "/api/v1/tokens", API_PERM_ADMIN, api_get_tokens, "", NULL, "Tokens", "List tokens with their role, projects and last use, without their values")
  ROUTE("POST", "/api/v1/tokens", API_PERM_ADMIN, api_post_token, "", "NewToken", "CreatedToken", "Create a token; its value is returned only once")
  ROUTE("GET", "/api/v1/tokens/{name}", API_PERM_ADMIN, api_get_token, "", NULL, "OneToken", "Get a token")
  ROUTE("DELETE", "/api/v1/tokens/{name}", API_PERM_ADMIN, api_delete_token, "", NULL, "Removed", "Revoke a token immediately")
  ROUTE("GET", "/api/v1/webhooks", API_PERM_ADMIN, api_get_webhooks, "", NULL, "Webhooks", "List webhooks and their recent deliveries, without their secrets")
  ROUTE("POST", "/api/v1/webhooks", API_PERM_ADMIN, api_post_webhook, "", "NewWebhook", "OneWebhook", "Create a webhook that deploys a service on push")
  ROUTE("POST", "/api/v1/webhooks/github", API_PERM_SIGNED, api_post_webhook_github, "", "Delivery", "DeliveryResults", "Receive a GitHub webhook, signed in X-Hub-Signature-256")
  ROUTE("POST", "/api/v1/webhooks/gitlab", API_PERM_SIGNED, api_post_webhook_gitlab, "", "Delivery", "DeliveryResults", "Receive a GitLab webhook, with the secret in X-Gitlab-Token")
  ROUTE("POST", "/api/v1/webhooks/gitea", API_PERM_SIGNED, api_post_webhook_gitea, "", "Delivery", "DeliveryResults", "Receive a Gitea or Forgejo webhook, signed in X-Gitea-Signature")
  ROUTE("POST", "/api/v1/webhooks/generic", API_PERM_SIGNED, api_post_webhook_generic, "", "Delivery", "DeliveryResults", "Receive a Bitbucket or CI webhook, signed in X-Hub-Signature-256")
  ROUTE("PUT", "/api/v1/webhooks/{name}", API_PERM_ADMIN, api_put_webhook, "", "WebhookChange", "OneWebhook", "Update a webhook; omitted fields, including the secret, are unchanged")
  ROUTE("DELETE", "/api/v1/webhooks/{name}", API_PERM_ADMIN, api_delete_webhook, "", NULL, "Removed", "Delete a webhook")
  ROUTE("POST", "/api/v1/webhooks/{name}/test", API_PERM_ADMIN, api_post_webhook_test, "", NULL, "DeliveryResults", "Trigger a webhook manually")
  ROUTE("GET", "/api/v1/registries", API_PERM_ADMIN, api_get_registries, "", NULL, "Registries", "List registry credentials, without passwords")
  ROUTE("POST", "/api/v1/registries", API_PERM_ADMIN, api_post_registry, ONE, "RegistryLogin", "OneRegistry", "Set registry credentials for one project or all projects")
  ROUTE("DELETE", "/api/v1/registries/{name}", API_PERM_ADMIN, api_delete_registry, ONE, NULL, "Removed", "Delete registry credentials")
  ROUTE("GET", "/api/v1/images", API_PERM_VIEW, api_get_images, ONE, NULL, "Images", "List pushed images")
  ROUTE("POST", "/api/v1/images/check", API_PERM_DEPLOY, api_post_image_check, ONE, "NewImage", "MissingLayers", "Start an image push; returns the receiving node and its missing layers")
  ROUTE("POST", "/api/v1/images/layers/{name}", API_PERM_DEPLOY, api_post_image_layer, ONE " node:string upload:integer offset:integer last:boolean", API_ARCHIVE, "ReceivedLayer", "Upload a chunk of a gzip-compressed layer, identified by the SHA-256 of its uncompressed content; upload is a random ID shared by all chunks")
  ROUTE("POST", "/api/v1/images", API_PERM_DEPLOY, api_post_image, ONE " node:string", "NewImage", "OneImage", "Complete an image push; the project's services use the image from their next deploy")
  ROUTE("DELETE", "/api/v1/images", API_PERM_DEPLOY, api_delete_image, ONE " name:string", NULL, "Removed", "Remove an unused pushed image")
  ROUTE("GET", "/api/v1/modules", API_PERM_DEPLOY, api_get_module, ONE " image:string", NULL, "Module", "Fetch a WebAssembly module from a registry with the project's credentials")
  ROUTE("POST", "/api/v1/modules/parts", API_PERM_DEPLOY, api_post_module_parts, ONE, "ModuleParts", "MissingParts", "List the missing chunks of a WebAssembly module, and upload one before a deploy")
  ROUTE("GET", "/api/v1/git", API_PERM_VIEW, api_get_git, "", NULL, "Git", "Get the infra repository's latest commit and deploy result")
  ROUTE("POST", "/api/v1/git/deploy", API_PERM_ADMIN, api_post_git_deploy, "confirm:boolean", NULL, "Git", "Deploy the branch now; with confirm, approve a held commit that removes most services")
  ROUTE("POST", "/api/v1/git/services/{name}", API_PERM_DEPLOY, api_post_git_service, "project:string", "GitChange", "GitCommit", "Commit a service change to the infra repository and deploy it")
  ROUTE("GET", "/api/v1/git/projects/{name}", API_PERM_VIEW, api_get_git_project, "", NULL, "GitProject", "Get a project's contents in the infra repository, and whether new services can be committed")
  ROUTE("POST", "/api/v1/git/projects/{name}", API_PERM_DEPLOY, api_post_git_project, "edit:boolean", "GitAddition", "GitCommit", "Commit new services to the infra repository, set their secrets and deploy them, without replacing anything")
  ROUTE("POST", "/api/v1/git/outline", API_PERM_DEPLOY, api_post_git_outline, "", "RepositoryQuestion", "RepositoryOutline", "Detect a repository's default branch, build method and Dockerfile port")
  ROUTE("POST", "/api/v1/git/backup-targets", API_PERM_ADMIN, api_post_git_backup_target, "", "BackupTarget", "GitCommit", "Add a backup target to cluster.toml in the infra repository and deploy it")
  ROUTE("POST", "/api/v1/git/key", API_PERM_ADMIN, api_post_git_key, ONE " new:boolean forget_host:boolean", NULL, "GitKey", "Get the public deploy key for the infra repository or a project; creates one if none exists or new is set")
  ROUTE("GET", "/api/v1/repositories", API_PERM_VIEW, api_get_repositories, "", NULL, "AppRepositories", "List the projects that are deployed from their application repositories")
  ROUTE("GET", "/api/v1/projects/{name}/repository", API_PERM_VIEW, api_get_repository, "", NULL, "AppRepository", "Get a project's repository, its latest commit and the result")
  ROUTE("PUT", "/api/v1/projects/{name}/repository", API_PERM_DEPLOY, api_put_repository, "confirm:string only_new:boolean", "AppRepositorySettings", "AppRepository", "Connect a project to a repository, or replace its settings, and deploy the branch; confirm is a commit that may replace existing services; with only_new, reject a connected project and changes to secrets that are in use")
  ROUTE("DELETE", "/api/v1/projects/{name}/repository", API_PERM_DEPLOY, api_delete_repository, "", NULL, "Removed", "Disconnect a project from its repository; its services keep running")
  ROUTE("POST", "/api/v1/projects/{name}/repository/inspect", API_PERM_DEPLOY, api_post_repository_inspect, "only_new:boolean", "AppRepositorySettings", "AppRepositoryContents", "Fetch a repository and list the services that these settings would deploy; nothing is stored")
  ROUTE("POST", "/api/v1/projects/{name}/repository/sync", API_PERM_DEPLOY, api_post_repository_sync, "confirm:boolean overwrite:boolean", NULL, "AppRepository", "Deploy the branch now, also after a rollback; with confirm, approve the held commit; with overwrite, discard edits from the web UI")
  ROUTE("GET", "/api/v1/projects/{name}/commit-statuses", API_PERM_VIEW, api_get_commit_statuses, "", NULL, "CommitStatuses", "Get the Git host that receives a project's commit statuses")
  ROUTE("PUT", "/api/v1/projects/{name}/commit-statuses", API_PERM_ADMIN, api_put_commit_statuses, "", "CommitStatusSettings", "CommitStatuses", "Set the Git host and token for a project's commit statuses")
  ROUTE("DELETE", "/api/v1/projects/{name}/commit-statuses", API_PERM_ADMIN, api_delete_commit_statuses, "", NULL, "CommitStatuses", "Delete a project's token for commit statuses")
  ROUTE("GET", "/api/v1/drift", API_PERM_VIEW, api_get_drift, "", NULL, "Drift", "Show drift between the infra repository and the cluster, including manual changes")
  ROUTE("GET", "/api/v1/audit", API_PERM_ADMIN, api_get_audit, "since:string limit:integer project:string actor:string follow:boolean", NULL, "AuditOrStream",
        "Get the audit log: who changed what, from where, and the result")
  ROUTE("GET", "/api/v1/top", API_PERM_VIEW, api_get_top, ONE, NULL, "Top", "Get current CPU, memory, network and request metrics for services and instances")
  ROUTE("GET", "/api/v1/doctor", API_PERM_ADMIN, api_get_doctor, "", NULL, "Doctor", "Run diagnostics on all nodes and this master")
  ROUTE("GET", "/api/v1/cluster/info", API_PERM_VIEW, api_get_cluster, "", NULL, "Cluster", "Get master, scheduler and store status, and cluster totals")
  ROUTE("GET", "/api/v1/secrets", API_PERM_DEPLOY, api_get_secrets, ONE, NULL, "Secrets", "List secret names and the services that use them")
  ROUTE("POST", "/api/v1/secrets", API_PERM_DEPLOY, api_post_secrets, ONE " cluster:boolean", "SecretImport", "SecretChange", "Set several secrets atomically")
  ROUTE("POST", "/api/v1/secrets/encrypted", API_PERM_DEPLOY, api_post_encrypted_secrets, ONE " dry_run:boolean repair:boolean", "EncryptedSecrets", "SecretChange", "Set secrets from a secrets.enc.toml encrypted with age for the key from /git/key; with repair, set only the values that other deploys have replaced; with `revert` instead of `file`, revert those versions if they are not deployed yet")
  ROUTE("POST", "/api/v1/secrets/rotate-key", API_PERM_ADMIN, api_post_rotate_key, "", NULL, "SecretRotation", "Re-encrypt all secrets with a new key")
  ROUTE("GET", "/api/v1/secrets/{name}", API_PERM_DEPLOY, api_get_secret, ONE " cluster:boolean", NULL, "Secret", "Get a secret's metadata")
  ROUTE("PUT", "/api/v1/secrets/{name}", API_PERM_DEPLOY, api_put_secret, ONE " cluster:boolean", "SecretValue", "SecretChange", "Set a secret")
  ROUTE("DELETE", "/api/v1/secrets/{name}", API_PERM_DEPLOY, api_delete_secret, ONE " cluster:boolean", NULL, "SecretChange", "Delete a secret")
  ROUTE("GET", "/api/v1/export", API_PERM_VIEW, api_get_export, "", NULL, "Export", "List all service and job specs, and who set their fields")
  ROUTE("GET", "/api/v1/removed", API_PERM_VIEW, api_get_removed, "", NULL, "RemovedServices", "List services deleted in the last seven days, with specs for POST /deploy")
  ROUTE("GET", "/api/v1/alerts", API_PERM_VIEW, api_get_alerts, "settings:boolean", NULL, "Alerts", "List active alerts and their notification status; with settings (admin), also the deployed [observability] section")
  ROUTE("POST", "/api/v1/alerts/test", API_PERM_ADMIN, api_post_alerts_test, "", NULL, "AlertTest", "Send a test message to all notification channels")
  ROUTE("POST", "/api/v1/alerts/{name}/silence", API_PERM_OPERATE, api_post_alert_silence, "", NULL, "SilencedAlert", "Silence an alert until it is resolved")
  ROUTE("POST", "/api/v1/ask", API_PERM_VIEW, api_post_ask, "", "Question", "AssistantReply", "Ask the assistant and stream its tool calls and reply as events; returns {\"assistant\": false} if none is configured")
  ROUTE("POST", "/api/v1/generate", API_PERM_DEPLOY, api_post_generate, "", "Question", "AssistantFile", "Generate a service.toml with the assistant")
  ROUTE("POST", "/mcp", API_PERM_VIEW, api_post_mcp, "", "RpcMessage", "RpcReply", "Tools for AI assistants: the Model Context Protocol over streamable HTTP")
  ROUTE("GET", "/api/v1/queues", API_PERM_VIEW, api_get_queues, ONE " queue:string", NULL, "QueueMessages", "List pending and undeliverable queue messages, without their bodies")
  ROUTE("POST", "/api/v1/queues/{name}", API_PERM_OPERATE, api_post_queue, ONE, "NewQueueMessage", "PushedMessage", "Publish a message to a queue that triggers a WebAssembly service")
  ROUTE("DELETE", "/api/v1/queues/{name}", API_PERM_OPERATE, api_delete_queue, ONE " id:string", NULL, "RemovedMessages", "Delete all messages in a queue, or one message by id")
  ROUTE("GET", "/api/v1/backups", API_PERM_VIEW, api_get_backups, ONE " service:string", NULL, "Backups", "List volume backups with their restores and verifications")
  ROUTE("POST", "/api/v1/backups", API_PERM_OPERATE, api_post_backup, ONE, "NewBackup", "BackupAccepted", "Back up the volumes of a service or job now (202)")
  ROUTE("POST", "/api/v1/backups/key", API_PERM_ADMIN, api_post_backup_key, "", NULL, "BackupKey", "Create a recovery key and take the first cluster backup; the key is returned only once")
  ROUTE("GET", "/api/v1/backups/{name}", API_PERM_VIEW, api_get_backup, "", NULL, "Backup", "Get a backup and the progress of its current operation")
  ROUTE("POST", "/api/v1/backups/{name}/restore", API_PERM_ADMIN, api_post_backup_restore, "", "Restore", "BackupAccepted", "Restore volumes from a backup (202)")
  ROUTE("POST", "/api/v1/backups/{name}/verify", API_PERM_ADMIN, api_post_backup_verify, "", NULL, "BackupAccepted", "Verify a backup by restoring it to scratch volumes and comparing the data (202)")
  ROUTE("GET", "/api/v1/backup-settings", API_PERM_ADMIN, api_get_backup_settings, "", NULL, "BackupSettings", "Get the deployed [backup] settings, and whether a recovery key exists")
  ROUTE("GET", "/api/v1/backup-scan", API_PERM_ADMIN, api_get_backup_scan, "", NULL, "BackupScan", "Get the latest backup repository scan")
  ROUTE("POST", "/api/v1/backup-scan", API_PERM_ADMIN, api_post_backup_scan, "", "NewBackupScan", "ScanAccepted", "Scan the backup repositories and update the backup list (202)")
  ROUTE("POST", "/api/v1/backup-init", API_PERM_ADMIN, api_post_backup_init, "", "BackupInit", "BackupInitDone", "Mark a backup target as new or empty")
  ROUTE("GET", "/api/v1/recovery", API_PERM_ADMIN, api_get_recovery, "", NULL, "Recovery", "Get the recovery plan of a restored cluster: which volumes are kept and which are restored")
  ROUTE("POST", "/api/v1/recovery", API_PERM_ADMIN, api_post_recovery, "", "RecoveryOrder", "RecoveryAccepted", "Resume a restored cluster and restore its missing volumes (202)")
  ROUTE("POST", "/api/v1/recovery/lost-path", API_PERM_ADMIN, api_post_recovery_lost_path, "", "LostPath", "Recovery", "Mark a host path as missing so that the recovery plan restores it")
  ROUTE("GET", "/api/v1/commands", API_PERM_VIEW, api_get_commands, ONE, NULL, "CommandRuns", "List the deployed entries of commands.toml and their results, oldest first")
  ROUTE("GET", "/api/v1/operations", API_PERM_VIEW, api_get_operations, ONE, NULL, "Operations", "List operations of the last 7 days, running deploys, and builds, backups and volume moves of the last hour")
  ROUTE("GET", "/api/v1/operations/{name}", API_PERM_VIEW, api_get_operation, "", NULL, "Operation", "Get an operation and its steps")
  ROUTE("POST", "/api/v1/operations/{name}/cancel", API_PERM_OPERATE, api_post_operation_cancel, "", NULL, "OperationAccepted", "Cancel a running operation, or dismiss a failed one; requires the role that may start it (202)")
  ROUTE("POST", "/api/v1/operations/{name}/retry", API_PERM_ADMIN, api_post_operation_retry, "", NULL, "OperationAccepted", "Resume a failed or cancelled cluster recovery (202)")
  ROUTE("POST", "/api/v1/services/{name}/database-attach", API_PERM_DEPLOY, api_post_database_attach, ONE " dry_run:boolean", "DatabaseAttach", "Attachment", "Set this database's connection URL as a variable of a service or job in its project; the change is an edit, which later deploys of files keep")
  ROUTE("POST", "/api/v1/services/{name}/database-upgrade", API_PERM_DEPLOY, api_post_database_upgrade, ONE, "DatabaseUpgrade", "OperationAccepted", "Upgrade PostgreSQL to a newer major version, on a new volume (202)")
  ROUTE("POST", "/api/v1/services/{name}/database-import", API_PERM_OPERATE, api_post_database_import, ONE, "DatabaseImport", "OperationAccepted", "Copy another PostgreSQL service into this empty one, and stop the source (202)")
  ROUTE("POST", "/api/v1/database-restore", API_PERM_DEPLOY, api_post_database_restore, "", "DatabaseRestore", "OperationAccepted", "Start a new PostgreSQL service from another one's WAL archive (202)")
  ROUTE("POST", "/api/v1/backup-restore", API_PERM_ADMIN, api_post_backups_restore, "", "BackupsRestore", "OperationAccepted", "Restore several backups in place, one at a time, stopping their services briefly (202)")
  ROUTE("POST", "/api/v1/backup-drill", API_PERM_ADMIN, api_post_backups_drill, "", NULL, "OperationAccepted", "Verify the latest backup of every service (202)")
  ROUTE("POST", "/api/v1/cluster/nodes/{name}/drill", API_PERM_ADMIN, api_post_node_drill, "", NULL, "OperationAccepted", "Drain a node, check service availability, and return the node to its earlier state (202)")
  ROUTE("GET", "/api/v1/services/{name}/builds", API_PERM_VIEW, api_get_builds, ONE, NULL, "Builds", "List a service's builds, newest first")
  ROUTE("POST", "/api/v1/services/{name}/build", API_PERM_DEPLOY, api_post_build, ONE, NULL, "BuildNumber", "Build the latest commit of [service.build] and roll it out")
  ROUTE("POST", "/api/v1/services/{name}/build-files", API_PERM_DEPLOY, api_post_build_files, ONE, API_ARCHIVE, "BuildNumber", "Build an uploaded tar archive containing a Dockerfile, and roll out the image")
  ROUTE("GET", "/api/v1/builds", API_PERM_VIEW, api_get_all_builds, ONE, NULL, "AllBuilds", "List the latest 200 builds of all services and jobs, newest first")
  ROUTE("POST", "/api/v1/builds", API_PERM_DEPLOY, api_post_builds, "", API_ARCHIVE, "BuildForDeploy", "Build an image for a later deploy. The body is one JSON line followed by a tar archive. The JSON has `deploy` (one service or job), `sources` (a SHA-256) and optionally `built` (new base service images, by name), `secrets` (values by name) and `encrypted` (a secrets.enc.toml); secrets apply to this build only. Without an archive, returns any image already built from these sources")
  ROUTE("POST", "/api/v1/services/{name}/team-login", API_PERM_VIEW, api_post_team_login, ONE, "TeamLogin", "TeamLoginCallback", "Get the URL that logs a web UI session's browser in to a service with the team login; valid for one minute")
  ROUTE("GET", "/api/v1/services/{name}/build-output", API_PERM_VIEW, api_get_build_output, ONE " build:integer follow:boolean", NULL, "BuildOutput", "Stream a build's output as events; defaults to the latest build")
  ROUTE("GET", "/api/v1/environments", API_PERM_VIEW, api_get_environments, "", NULL, "Environments", "List branch and pull request previews")
  ROUTE("POST", "/api/v1/environments", API_PERM_DEPLOY, api_post_environment, "", "NewEnvironment", "Environment", "Create a preview of a project")
  ROUTE("DELETE", "/api/v1/environments/{name}", API_PERM_DEPLOY, api_delete_environment, "", NULL, "Removed", "Remove a preview with its secrets and volumes")
  ROUTE("GET", "/api/v1/projects/{name}/preview-data", API_PERM_VIEW, api_get_preview_data, "", NULL, "PreviewDataAccess", "Get whether a project allows previews with data")
  ROUTE("PUT", "/api/v1/projects/{name}/preview-data", API_PERM_ADMIN, api_put_preview_data, "", "PreviewDataAccess", "PreviewDataAccess", "Allow or forbid previews with a project's masked data")
  ROUTE("GET", "/api/v1/volumes", API_PERM_VIEW, api_get_volumes, ONE " size:boolean", NULL, "Volumes", "List named volume copies with their nodes, services and latest backups")
  ROUTE("GET", "/api/v1/volumes/{name}", API_PERM_VIEW, api_get_volume, ONE " size:boolean", NULL, "Volume", "Get a volume's state, copies and operations")
  ROUTE("DELETE", "/api/v1/volumes/{name}", API_PERM_ADMIN, api_delete_volume, ONE " copy:integer", NULL, "Removed", "Delete an unused volume, or one of its old copies")
  ROUTE("POST", "/api/v1/volumes/{name}/seed", API_PERM_DEPLOY, api_post_volume_seed, ONE " upload:integer offset:integer last:boolean uid:integer gid:integer mode:integer", API_ARCHIVE, "ReceivedLayer", "Upload a chunk of the tar archive that seeds a volume; the last chunk sets the owner and mode of the root directory")
  ROUTE("POST", "/api/v1/volumes/{name}/sync", API_PERM_DEPLOY, api_post_volume_sync, ONE " upload:integer offset:integer last:boolean", API_ARCHIVE, "SeedReport", "Upload a chunk of a directory sync request, which compares a directory with its volume and stages the changes for a deploy")
  ROUTE("POST", "/api/v1/volumes/{name}/reset", API_PERM_ADMIN, api_post_volume_reset, ONE, "VolumeMove", "VolumeAccepted", "Reset a volume to empty, keeping its data as an old copy (202)")
  ROUTE("POST", "/api/v1/volumes/{name}/revert", API_PERM_ADMIN, api_post_volume_revert, ONE, "VolumeRevert", "VolumeAccepted", "Make an old copy of a volume the active copy (202)")
  ROUTE("POST", "/api/v1/volumes/{name}/failover", API_PERM_ADMIN, api_post_volume_failover, ONE, "VolumeFailover", "FailoverAccepted", "Fail over to a volume's standby copy after its node is lost (202)")
  ROUTE("POST", "/api/v1/volumes/{name}/rename", API_PERM_ADMIN, api_post_volume_rename, ONE, "VolumeRename", "VolumeChange", "Rename a volume that is not in use, or move it to another project")
  ROUTE("POST", "/api/v1/volumes/{name}/move", API_PERM_ADMIN, api_post_volume_move, ONE, "VolumeMove", "MoveProgress", "Move a volume and its services' other volumes to another node; streams progress events")
  ROUTE("POST", "/api/v1/cluster/rebalance", API_PERM_ADMIN, api_post_rebalance, "dry_run:boolean max_moves:integer", NULL, "Rebalance", "Move instances to less loaded nodes")
  ROUTE("GET", "/api/v1/cluster/addresses", API_PERM_VIEW, api_get_addresses, "", NULL, "SharedAddresses", "List floating IPs and the nodes that hold them")
  ROUTE("POST", "/api/v1/cluster/addresses/{name}/drill", API_PERM_ADMIN, api_post_address_drill, "", NULL, "AddressDrill", "Release a floating IP for a few seconds to test failover")
  ROUTE("POST", "/api/v1/cluster/cleanup", API_PERM_ADMIN, api_post_cleanup, "dry_run:boolean node:string", NULL, "Cleanup", "Remove unused images, containers, build cache and volumes from all nodes, or from one")
  ROUTE("GET", "/api/v1/cluster/update", API_PERM_ADMIN, api_get_update, "", NULL, "NewestVersion", "Search the package repository for the newest version of orca")
  ROUTE("POST", "/api/v1/cluster/update", API_PERM_ADMIN, api_post_update, "", "ClusterUpdate", "UpdateAccepted", "Install an orca version on all nodes, one at a time (202)")
  ROUTE("GET", "/api/v1/nodes", API_PERM_VIEW, api_get_nodes, "", NULL, "Nodes", "List nodes with their capacity, usage, labels and versions")
  ROUTE("GET", "/api/v1/cluster/nodes", API_PERM_VIEW, api_get_nodes, "", NULL, "Nodes", "Alias for /api/v1/nodes")
  ROUTE("POST", "/api/v1/cluster/nodes/{name}/drain", API_PERM_ADMIN, api_post_drain, "", NULL, "OneNode", "Drain a node: stop scheduling on it and move its instances to other nodes")
  ROUTE("POST", "/api/v1/cluster/nodes/{name}/undrain", API_PERM_ADMIN, api_post_undrain, "", NULL, "OneNode", "Make a drained node schedulable again")
  ROUTE("POST", "/api/v1/cluster/nodes/{name}/reboot", API_PERM_ADMIN, api_post_reboot, "", NULL, "RebootAccepted", "Drain a node, reboot it, and make it schedulable again (202)")
  ROUTE("POST", "/api/v1/cluster/nodes/{name}/accept", API_PERM_ADMIN, api_post_accept, "", NULL, "OneNode", "Accept a node's increased CPU and memory capacity")
  ROUTE("PUT", "/api/v1/cluster/nodes/{name}/labels", API_PERM_ADMIN, api_put_labels, "", "Labels", "OneNode", "Set or remove node labels")
  ROUTE("DELETE", "/api/v1/cluster/nodes/{name}", API_PERM_ADMIN, api_delete_node, "force:boolean", NULL, "RemovedNode", "Remove a node and revoke its keys immediately")
  ROUTE("GET", "/api/v1/cluster/keys", API_PERM_ADMIN, api_get_keys, "", NULL, "ClusterKeys", "Get the cluster CA, the masters' public keys, and key rotations in progress")
  ROUTE("PUT", "/api/v1/cluster/nodes/{name}/next-keys", API_PERM_ADMIN, api_put_next_keys, "", "NodeKeys", "AnnouncedKeys", "Start a node key rotation: accept both old and new keys, and distribute a master's new keys")
  ROUTE("PUT", "/api/v1/cluster/nodes/{name}/keys", API_PERM_ADMIN, api_put_keys, "", "NodeKeys", "ClusterKeys", "Complete a node key rotation: accept only these keys")
  ROUTE("POST", "/api/v1/cluster/rotate-ca", API_PERM_ADMIN, api_post_rotate_ca, "", NULL, "ClusterKeys", "Replace the CA that signs the API's certificates")
  ROUTE("GET", "/api/v1/cluster/masters", API_PERM_VIEW, api_get_masters, "", NULL, "Masters", "List masters and their store roles")
  ROUTE("POST", "/api/v1/cluster/masters/{name}/promote", API_PERM_ADMIN, api_post_promote_master, "", NULL, "Promoted", "Promote a master's store to a voter")
  ROUTE("DELETE", "/api/v1/cluster/masters/{name}", API_PERM_ADMIN, api_delete_master, "force:boolean", NULL, "RemovedNode", "Remove a master from the cluster and revoke its keys")
  ROUTE("POST", "/api/v1/cluster/witnesses", API_PERM_JOIN, api_post_witness, "", "Witness", "Witnessing", "Join the cluster as a witness")
  ROUTE("GET", "/api/v1/cluster/join", API_PERM_ADMIN, api_get_join_address, "", NULL, "JoinAddress", "Get this master's join address")
  ROUTE("GET", "/api/v1/cluster/join-requirements", API_PERM_JOIN, api_get_join_requirements, "new:boolean master:boolean", NULL, "JoinRequirements", "Get the requirements for joining the cluster")
  ROUTE("POST", "/api/v1/cluster/join", API_PERM_JOIN, api_post_join, "", "Join", "Joined", "Join the cluster as a node")
  ROUTE("GET", "/api/v1/cluster/install", API_PERM_OPEN, api_get_install, "", NULL, "InstallScript", "Get the install script for a new server")
  ROUTE("GET", "/api/v1/cluster/packages/{name}", API_PERM_JOIN, api_get_package, "", NULL, "Package", "Download a package for a new server")
  ROUTE("GET", "/api/v1/cluster/join/{name}", API_PERM_JOIN, api_get_join, "", NULL, "OneNode", "Check whether a node that joined with this token is ready")
};
/* clang-format on */
const size_t api_route_count = sizeof api_routes / sizeof api_routes[0];

bool api_route_changes(const struct api_route *route) {
  return strcmp(route->method, "GET") != 0 && route->permission != API_PERM_OPEN && route->permission != API_PERM_VIEW;
}

static bool path_matches(const char *pattern, const char *path, char param[API_PARAM_MAX]) {
  param[0] = 0;
  while (*pattern && *path) {
    if (*pattern != '{') {
      if (*pattern++ != *path++)
        return false;
      continue;
    }
    size_t len = strcspn(path, "/");
    if (!len || len >= API_PARAM_MAX)
      return false;
    memcpy(param, path, len);
    param[len] = 0;
    path += len;
    pattern = strchr(pattern, '}') + 1;
  }
  return !*pattern && !*path;
}

enum api_match api_route_find(const char *method, const char *path, const struct api_route **ret, char param[API_PARAM_MAX], char allow[48]) {
  const char *want = strcmp(method, "HEAD") == 0 ? "GET" : method;
  char found[API_PARAM_MAX];
  bool known = false;
  allow[0] = 0;
  for (size_t i = 0; i < api_route_count; i++) {
    if (!path_matches(api_routes[i].path, path, found))
      continue;
    if (strcmp(api_routes[i].method, want) == 0) {
      memcpy(param, found, sizeof found);
      *ret = &api_routes[i];
      return API_MATCH;
    }
    size_t used = strlen(allow);
    snprintf(allow + used, 48 - used, "%s%s", known ? ", " : "", api_routes[i].method);
    known = true;
  }
  return known ? API_MATCH_NO_METHOD : API_MATCH_NONE;
}
