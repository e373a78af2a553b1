#include "orca-apiserver/rest/routes.h"

#include <stdio.h>
#include <string.h>

/* A route without a permission doesn't compile: the argument can't be omitted, and 0 is refused here. */
#define PERMISSION(p)                                                                                                                                \
  ((enum api_permission)((p) + 0 * sizeof(struct {                                                                                                   \
                                 _Static_assert((p) != 0 && (p) < API_PERM_END, "a route needs a permission");                                       \
                                 int is_one;                                                                                                         \
                               })))
#define ROUTE(method, path, permission, handler, query, takes, gives, summary)                                                                       \
  {method, path, PERMISSION(permission), handler, query, takes, gives, summary},

#define ONE "project:string"

/* clang-format off */
const struct api_route api_routes[] = {
  ROUTE("GET", "/api/v1/health", API_PERM_OPEN, api_get_health, "", NULL, "Health", "200 if this apiserver reaches a store quorum, else 503")
  ROUTE("GET", "/", API_PERM_OPEN, api_get_page, "", NULL, "text", "The cluster in a browser")
  ROUTE("GET", "/web/{name}", API_PERM_OPEN, api_get_page_file, "", NULL, "text", "A file of the web page")
  ROUTE("GET", "/api/v1/session", API_PERM_VIEW, api_get_session, "", NULL, "Session", "The token of this request: its name, role and projects")
  ROUTE("POST", "/api/v1/session", API_PERM_VIEW, api_post_session, "", NULL, "Session", "Log the web page in: the response sets a cookie that stands for the token for seven days")
  ROUTE("POST", "/api/v1/session/link", API_PERM_VIEW, api_post_session_link, "", NULL, "SessionLink", "Make the code of a link, /#login=CODE, that logs the web page in with this token: once, within ten minutes")
  ROUTE("POST", "/api/v1/session/by-link", API_PERM_OPEN, api_post_session_by_link, "", NULL, "Session", "Log the web page in with the code in the header Orca-Link: the response sets the session's cookie")
  ROUTE("GET", "/api/v1/session/login", API_PERM_OPEN, api_get_login, "", NULL, "text", "Single sign-on: redirects to the provider of [oidc]")
  ROUTE("GET", "/api/v1/session/callback", API_PERM_OPEN, api_get_callback, "code state error", NULL, "text", "Where the provider sends a person back: the response sets the session's cookie")
  ROUTE("DELETE", "/api/v1/session", API_PERM_OPEN, api_delete_session, "", NULL, "SessionEnd", "Log the web page out: its session ends on every master, and the response deletes the cookie")
  ROUTE("GET", "/metrics", API_PERM_METRICS, api_get_metrics, "", NULL, "text", "Prometheus text for the whole cluster")
  ROUTE("GET", "/metrics/nodes", API_PERM_METRICS, api_get_metrics_nodes, "", NULL, "text", "Prometheus text for nodes and instances, under the names of node_exporter and cAdvisor")
  ROUTE("GET", "/api/v1/metrics/history", API_PERM_VIEW, api_get_metrics_history, ONE " service:string node:string metric:string since:string", NULL, "MetricsHistory", "Figures of nodes and services over the last hour, or with since over up to a day")
  ROUTE("GET", "/api/v1/openapi.json", API_PERM_OPEN, api_get_openapi, "", NULL, "Document", "This document")
  ROUTE("POST", "/api/v1/deploy", API_PERM_DEPLOY, api_post_deploy, "dry_run:boolean wait:boolean prune:boolean allow_empty:boolean atomic:boolean apply_secrets:boolean only_new:boolean edit:boolean overwrite:boolean synced:boolean", "Deploy", "Plan",
        "Deploy an infra directory; with wait, report progress as events; with atomic, return all its services when one fails; with apply_secrets, replace instances that run with older values; with only_new, refuse to change a service that exists, or its secrets")
  ROUTE("GET", "/api/v1/templates", API_PERM_VIEW, api_get_templates, "", NULL, "Templates", "The built-in templates of applications and databases")
  ROUTE("POST", "/api/v1/templates/{name}", API_PERM_DEPLOY, api_post_template, "", "TemplateUse", "TemplateFiles", "The files of a template for a project, with random values for the secrets that it lacks; nothing is stored")
  ROUTE("POST", "/api/v1/templates/databases/{name}", API_PERM_DEPLOY, api_post_database_template, "", "DatabaseUse", "TemplateFiles", "The same for a database of this kind, as `orcactl db create` writes it")
  ROUTE("POST", "/api/v1/compose/outline", API_PERM_DEPLOY, api_post_compose_outline, "", "ComposeProject", "ComposeOutline", "The services of a Compose file, and the variables that it lacks; nothing is stored")
  ROUTE("POST", "/api/v1/env-file/parse", API_PERM_DEPLOY, api_post_env_file, "", "EnvFile", "EnvVariables", "Parse a .env file; nothing is stored")
  ROUTE("GET", "/api/v1/deploys", API_PERM_VIEW, api_get_deploys, ONE " service:string limit:integer", NULL, "DeployRecords", "Deploys with their results, newest first")
  ROUTE("GET", "/api/v1/deploys/{name}", API_PERM_VIEW, api_get_deploy, "wait:boolean", NULL, "DeployRecord", "One deploy; with wait, its progress as events until it ends")
  ROUTE("GET", "/api/v1/status", API_PERM_VIEW, api_get_status, ONE, NULL, "Status", "State of all services and jobs")
  ROUTE("GET", "/api/v1/services/{name}", API_PERM_VIEW, api_get_service, ONE, NULL, "ServiceDetail", "One service: spec, revisions, instances, rollout")
  ROUTE("DELETE", "/api/v1/services/{name}", API_PERM_OPERATE, api_delete_service, ONE " purge:boolean", NULL, "Done", "Stop a service; with purge, delete it")
  ROUTE("GET", "/api/v1/services/{name}/explain", API_PERM_VIEW, api_get_explain, ONE, NULL, "Explanation", "Why each instance runs where it does, or why it is pending")
  ROUTE("GET", "/api/v1/services/{name}/history", API_PERM_VIEW, api_get_history, ONE " revision:integer", NULL, "History", "The revisions of a service, newest first; with revision, also that one's spec, difference and last output")
  ROUTE("GET", "/api/v1/services/{name}/exec", API_PERM_OPERATE, api_get_exec, ONE " instance:string member:integer role:string container:string cmd:string env:string tty:boolean stdin:boolean rows:integer cols:integer user:string workdir:string", NULL, "WebSocket", "Run a command in a container of a service or running job, over WebSocket (orca.exec.v1): docs/reference/exec-protocol.md")
  ROUTE("GET", "/api/v1/services/{name}/port-forward", API_PERM_OPERATE, api_get_port_forward, ONE " instance:string port:integer", NULL, "WebSocket", "A TCP connection to a port of an instance, over WebSocket (orca.exec.v1)")
  ROUTE("GET", "/api/v1/services/{name}/files", API_PERM_OPERATE, api_get_files, ONE " instance:string container:string path:string write:boolean", NULL, "WebSocket", "An archive (tar) of a file or folder in a container, over WebSocket (orca.exec.v1); with write, one that is unpacked there")
  ROUTE("GET", "/api/v1/services/{name}/logs", API_PERM_VIEW, api_get_logs, ONE " tail:integer since:string instance:string member:integer container:string follow:boolean run:integer release:boolean previous:boolean requests:boolean timestamps:boolean events:boolean resume:string", NULL, "text", "Logs of a service's instances or a job's runs; with follow, as events; with run, only of that run, until it ends; with release, of the service's newest release command; with previous, what is kept of removed instances; with requests, the requests that the proxies have answered")
  ROUTE("POST", "/api/v1/services/{name}/members/replace", API_PERM_ADMIN, api_post_member_replace, ONE, "MemberReplacement", "ReplacedMember", "Let a member begin anew with empty volumes, on another node if its own is gone or drained; the replaced copies are kept: 202")
  ROUTE("POST", "/api/v1/services/{name}/scale", API_PERM_OPERATE, api_post_scale, ONE, "Scale", "Done", "Set the number of replicas")
  ROUTE("POST", "/api/v1/services/{name}/stop", API_PERM_OPERATE, api_post_stop, ONE, NULL, "Done", "Stop a service and keep its spec")
  ROUTE("POST", "/api/v1/services/{name}/start", API_PERM_OPERATE, api_post_start, ONE, NULL, "Done", "Start a stopped service")
  ROUTE("POST", "/api/v1/services/{name}/pause", API_PERM_OPERATE, api_post_pause, ONE " dependents:boolean", NULL, "Paused", "Stop a service for maintenance; with dependents, also those that depend on it or are anchored to it")
  ROUTE("POST", "/api/v1/services/{name}/resume", API_PERM_OPERATE, api_post_resume, ONE, NULL, "Resumed", "Start a paused service, and those that were paused with it")
  ROUTE("POST", "/api/v1/services/{name}/restart", API_PERM_OPERATE, api_post_restart, ONE, NULL, "Done", "Replace all instances with a rolling update")
  ROUTE("POST", "/api/v1/services/{name}/redeploy", API_PERM_OPERATE, api_post_redeploy, ONE, NULL, "Done", "Pull the image again and replace all instances")
  ROUTE("GET", "/api/v1/services/{name}/whatif", API_PERM_VIEW, api_get_service_whatif, ONE " replicas:integer", NULL, "Steps", "What the scheduler would do for another number of instances")
  ROUTE("GET", "/api/v1/whatif", API_PERM_VIEW, api_get_whatif, "node_down:string drain:string node_add:boolean", NULL, "WhatIf", "What the scheduler would do if a node failed, was drained or came")
  ROUTE("POST", "/api/v1/services/{name}/promote", API_PERM_DEPLOY, api_post_promote, ONE " full:boolean", NULL, "Done", "Give the canary its next weight, or let it replace the old revision")
  ROUTE("POST", "/api/v1/services/{name}/rollback", API_PERM_DEPLOY, api_post_rollback, ONE " to:integer", NULL, "Done", "Return to an earlier revision")
  ROUTE("DELETE", "/api/v1/projects/{name}", API_PERM_OPERATE, api_delete_project, "purge:boolean", NULL, "Stopped", "Stop all services of a project; with purge, delete them")
  ROUTE("POST", "/api/v1/stop", API_PERM_ADMIN, api_post_stop_all, "", NULL, "Stopped", "Stop all services")
  ROUTE("GET", "/api/v1/jobs", API_PERM_VIEW, api_get_jobs, ONE, NULL, "Jobs", "All jobs with schedule, next run and last runs")
  ROUTE("GET", "/api/v1/jobs/{name}", API_PERM_VIEW, api_get_job, ONE " run:integer wait:boolean", NULL, "JobDetail", "One job and its runs, with exit codes and last log lines; with run, only that run; with wait, its progress as events")
  ROUTE("GET", "/api/v1/jobs/{name}/explain", API_PERM_VIEW, api_get_job_explain, ONE, NULL, "JobExplanation", "A job's next run, active runs with their nodes, reasons for pending runs, and last results")
  ROUTE("DELETE", "/api/v1/jobs/{name}", API_PERM_OPERATE, api_delete_job, ONE, NULL, "JobDone", "Stop and delete a job and its runs")
  ROUTE("POST", "/api/v1/jobs/{name}/run", API_PERM_OPERATE, api_post_job_run, ONE " wait:boolean", NULL, "Run", "Run a job now: 202 with the run's number; with wait, its progress as events until it ends")
  ROUTE("POST", "/api/v1/jobs/{name}/stop", API_PERM_OPERATE, api_post_job_stop, ONE, NULL, "JobDone", "Stop a job's runs and suspend its schedule until it is started or deployed")
  ROUTE("POST", "/api/v1/jobs/{name}/start", API_PERM_OPERATE, api_post_job_start, ONE, NULL, "JobDone", "Resume the schedule of a stopped job")
  ROUTE("GET", "/api/v1/tasks", API_PERM_VIEW, api_get_tasks, ONE, NULL, "Tasks", "Tasks and their results")
  ROUTE("POST", "/api/v1/tasks", API_PERM_OPERATE, api_post_task, ONE " wait:boolean", "Task", "Run", "Run a container once")
  ROUTE("GET", "/tasks", API_PERM_VIEW, api_get_tasks, ONE, NULL, "Tasks", "The same as /api/v1/tasks")
  ROUTE("POST", "/tasks", API_PERM_OPERATE, api_post_task, ONE " wait:boolean", "Task", "Run", "The same as /api/v1/tasks")
  ROUTE("GET", "/api/v1/events", API_PERM_VIEW, api_get_events, "since:string project:string service:string kind:string follow:boolean limit:integer", NULL, "Events", "Events of the cluster")
  ROUTE("GET", "/api/v1/changes", API_PERM_VIEW, api_get_changes, "since:string project:string", NULL, "Changes", "What changed in the last 24 hours, or since: specs with their differences, images, placements, certificates, errors")
  ROUTE("GET", "/api/v1/certificates", API_PERM_VIEW, api_get_certificates, "", NULL, "Certificates", "Domains of services, with their certificates")
  ROUTE("GET", "/api/v1/certificates/{name}", API_PERM_VIEW, api_get_certificate, "", NULL, "CertificateDetail", "One name's certificate: where it comes from, why one is missing, what to do")
  ROUTE("GET", "/api/v1/certificates/{name}/dns", API_PERM_VIEW, api_get_domain_dns, "", NULL, "DomainDns", "The addresses that DNS gives for a service's domain now, and whether they are this cluster's")
  ROUTE("POST", "/api/v1/certificates/{name}/retry", API_PERM_DEPLOY, api_post_certificate_retry, "", NULL, "Done", "Repeat a failed order now")
  ROUTE("POST", "/api/v1/certificates/{name}/renew", API_PERM_DEPLOY, api_post_certificate_renew, "", NULL, "Done", "Order a new certificate now, although the present one is valid")
  ROUTE("PUT", "/api/v1/certificates/{name}", API_PERM_DEPLOY, api_put_certificate, "", "OwnCertificate", "Done", "Serve a domain with a certificate of your own")
  ROUTE("DELETE", "/api/v1/certificates/{name}", API_PERM_DEPLOY, api_delete_certificate, "", NULL, "Done", "Remove it: the domain gets an ordered one again")
  ROUTE("GET", "/api/v1/tokens", API_PERM_ADMIN, api_get_tokens, "", NULL, "Tokens", "Tokens with name, role, projects and last use, without their text")
  ROUTE("POST", "/api/v1/tokens", API_PERM_ADMIN, api_post_token, "", "NewToken", "CreatedToken", "Create a token; only this response contains it")
  ROUTE("GET", "/api/v1/tokens/{name}", API_PERM_ADMIN, api_get_token, "", NULL, "OneToken", "One token")
  ROUTE("DELETE", "/api/v1/tokens/{name}", API_PERM_ADMIN, api_delete_token, "", NULL, "Removed", "Revoke a token at once")
  ROUTE("GET", "/api/v1/webhooks", API_PERM_ADMIN, api_get_webhooks, "", NULL, "Webhooks", "Webhooks with their last deliveries, without their secrets")
  ROUTE("POST", "/api/v1/webhooks", API_PERM_ADMIN, api_post_webhook, "", "NewWebhook", "OneWebhook", "Let pushes to a repository deploy a service")
  ROUTE("POST", "/api/v1/webhooks/github", API_PERM_SIGNED, api_post_webhook_github, "", "Delivery", "Deliveries", "A delivery of GitHub, signed in X-Hub-Signature-256")
  ROUTE("POST", "/api/v1/webhooks/gitlab", API_PERM_SIGNED, api_post_webhook_gitlab, "", "Delivery", "Deliveries", "A delivery of GitLab, with the secret in X-Gitlab-Token")
  ROUTE("POST", "/api/v1/webhooks/gitea", API_PERM_SIGNED, api_post_webhook_gitea, "", "Delivery", "Deliveries", "A delivery of Gitea or Forgejo, signed in X-Gitea-Signature")
  ROUTE("POST", "/api/v1/webhooks/generic", API_PERM_SIGNED, api_post_webhook_generic, "", "Delivery", "Deliveries", "A delivery of Bitbucket or of a CI job, signed in X-Hub-Signature-256")
  ROUTE("PUT", "/api/v1/webhooks/{name}", API_PERM_ADMIN, api_put_webhook, "", "WebhookChange", "OneWebhook", "Change a webhook: what the body does not name stays, also the secret")
  ROUTE("DELETE", "/api/v1/webhooks/{name}", API_PERM_ADMIN, api_delete_webhook, "", NULL, "Removed", "Delete a webhook")
  ROUTE("POST", "/api/v1/webhooks/{name}/test", API_PERM_ADMIN, api_post_webhook_test, "", NULL, "Deliveries", "Do what a push would do")
  ROUTE("GET", "/api/v1/registries", API_PERM_ADMIN, api_get_registries, "", NULL, "Registries", "Logins of image registries, without their passwords")
  ROUTE("POST", "/api/v1/registries", API_PERM_ADMIN, api_post_registry, ONE, "RegistryLogin", "OneRegistry", "Set the login of a registry, for a project or for all")
  ROUTE("DELETE", "/api/v1/registries/{name}", API_PERM_ADMIN, api_delete_registry, ONE, NULL, "Removed", "Delete the login of a registry")
  ROUTE("GET", "/api/v1/images", API_PERM_VIEW, api_get_images, ONE, NULL, "Images", "The images that were pushed to projects")
  ROUTE("POST", "/api/v1/images/check", API_PERM_DEPLOY, api_post_image_check, ONE, "NewImage", "MissingLayers", "Begin a push: the node that receives the image, and the layers that it lacks")
  ROUTE("POST", "/api/v1/images/layers/{name}", API_PERM_DEPLOY, api_post_image_layer, ONE " node:string upload:integer offset:integer last:boolean", API_ARCHIVE, "ReceivedLayer", "A part of a layer in gzip, named by the SHA-256 of its uncompressed content; upload is a random number for all parts")
  ROUTE("POST", "/api/v1/images", API_PERM_DEPLOY, api_post_image, ONE " node:string", "NewImage", "OneImage", "End a push: services of the project that name the image run it from their next deploy on")
  ROUTE("DELETE", "/api/v1/images", API_PERM_DEPLOY, api_delete_image, ONE " name:string", NULL, "Removed", "Remove a pushed image that no service or job names")
  ROUTE("GET", "/api/v1/modules", API_PERM_DEPLOY, api_get_module, ONE " image:string", NULL, "Module", "Fetch a WebAssembly module from a registry, with the login that services of the project have")
  ROUTE("POST", "/api/v1/modules/parts", API_PERM_DEPLOY, api_post_module_parts, ONE, "ModuleParts", "MissingParts", "Ask which parts of a WebAssembly module the project lacks, and send one ahead of its deploy")
  ROUTE("GET", "/api/v1/git", API_PERM_VIEW, api_get_git, "", NULL, "Git", "The infra repository: the last commit and its result")
  ROUTE("POST", "/api/v1/git/deploy", API_PERM_ADMIN, api_post_git_deploy, "confirm:boolean", NULL, "Git", "Deploy the branch now; with confirm, although the commit that waits removes most services")
  ROUTE("POST", "/api/v1/git/services/{name}", API_PERM_DEPLOY, api_post_git_service, "project:string", "GitChange", "GitCommit", "Commit a changed service to the infra repository, and deploy that")
  ROUTE("GET", "/api/v1/git/projects/{name}", API_PERM_VIEW, api_get_git_project, "", NULL, "GitProject", "What the infra repository has of a project, and whether new services can be committed")
  ROUTE("POST", "/api/v1/git/projects/{name}", API_PERM_DEPLOY, api_post_git_project, "edit:boolean", "GitAddition", "GitCommit", "Commit new services to the infra repository, set their secrets, and deploy that; nothing that is there is replaced")
  ROUTE("POST", "/api/v1/git/outline", API_PERM_DEPLOY, api_post_git_outline, "", "RepositoryQuestion", "RepositoryOutline", "What a build would find in a repository: its default branch, how it is built, and the port of its Dockerfile")
  ROUTE("POST", "/api/v1/git/backup-targets", API_PERM_ADMIN, api_post_git_backup_target, "", "BackupTarget", "GitCommit", "Commit one more target of backups to cluster.toml in the infra repository, and deploy that")
  ROUTE("POST", "/api/v1/git/key", API_PERM_ADMIN, api_post_git_key, ONE " new:boolean forget_host:boolean", NULL, "GitKey", "The public key that reads the infra repository, or a project's repositories; created when there is none, or with new")
  ROUTE("GET", "/api/v1/drift", API_PERM_VIEW, api_get_drift, "", NULL, "Drift", "What differs between the infra repository and the cluster, and what was changed by hand")
  ROUTE("GET", "/api/v1/audit", API_PERM_ADMIN, api_get_audit, "since:string limit:integer project:string actor:string follow:boolean", NULL, "Audit",
        "The audit log: who changed what, from where, and the result")
  ROUTE("GET", "/api/v1/top", API_PERM_VIEW, api_get_top, ONE, NULL, "Top", "Current CPU, memory, network and requests of services and instances")
  ROUTE("GET", "/api/v1/doctor", API_PERM_ADMIN, api_get_doctor, "", NULL, "Doctor", "Checks of all nodes and of this master")
  ROUTE("GET", "/api/v1/cluster/info", API_PERM_VIEW, api_get_cluster, "", NULL, "Cluster", "Masters, scheduler, store and totals")
  ROUTE("GET", "/api/v1/secrets", API_PERM_ADMIN, api_get_secrets, ONE, NULL, "Secrets", "Names of secrets and the services that use them")
  ROUTE("POST", "/api/v1/secrets", API_PERM_ADMIN, api_post_secrets, ONE " cluster:boolean", "SecretImport", "SecretChange", "Set several secrets, all or none")
  ROUTE("POST", "/api/v1/secrets/encrypted", API_PERM_DEPLOY, api_post_encrypted_secrets, ONE " dry_run:boolean repair:boolean", "EncryptedSecrets", "SecretChange", "Set the secrets of a secrets.enc.toml, which age has encrypted for the key of /git/key; with repair, set only the values that other deploys have replaced; with `revert` instead of `file`, undo those versions if they are not deployed yet")
  ROUTE("POST", "/api/v1/secrets/rotate-key", API_PERM_ADMIN, api_post_rotate_key, "", NULL, "SecretRotation", "Encrypt all secrets with a new key")
  ROUTE("GET", "/api/v1/secrets/{name}", API_PERM_ADMIN, api_get_secret, ONE " cluster:boolean", NULL, "Secret", "One secret, without its value")
  ROUTE("PUT", "/api/v1/secrets/{name}", API_PERM_ADMIN, api_put_secret, ONE " cluster:boolean", "SecretValue", "SecretChange", "Set a secret")
  ROUTE("DELETE", "/api/v1/secrets/{name}", API_PERM_ADMIN, api_delete_secret, ONE " cluster:boolean", NULL, "SecretChange", "Delete a secret")
  ROUTE("GET", "/api/v1/export", API_PERM_VIEW, api_get_export, "", NULL, "Export", "The specs of all services and jobs, and who set their fields")
  ROUTE("GET", "/api/v1/removed", API_PERM_VIEW, api_get_removed, "", NULL, "RemovedServices", "Services that were deleted in the last seven days, with specs that POST /deploy takes")
  ROUTE("GET", "/api/v1/alerts", API_PERM_VIEW, api_get_alerts, "", NULL, "Alerts", "What is wrong now, and whether somebody was told")
  ROUTE("POST", "/api/v1/alerts/test", API_PERM_ADMIN, api_post_alerts_test, "", NULL, "AlertTest", "Send a test message to everyone who gets alerts")
  ROUTE("POST", "/api/v1/alerts/{name}/silence", API_PERM_OPERATE, api_post_alert_silence, "", NULL, "SilencedAlert", "Send no message about an alert, until it has ended")
  ROUTE("POST", "/api/v1/ask", API_PERM_VIEW, api_post_ask, "", "Question", "text", "Ask the assistant: what it looks up and says, as events. Without one, the answer is {\"assistant\": false}")
  ROUTE("POST", "/api/v1/generate", API_PERM_DEPLOY, api_post_generate, "", "Question", "text", "Let the assistant write a service.toml that can be deployed")
  ROUTE("POST", "/mcp", API_PERM_VIEW, api_post_mcp, "", "RpcMessage", "RpcMessage", "Tools for AI assistants: the Model Context Protocol over streamable HTTP")
  ROUTE("GET", "/api/v1/queues", API_PERM_VIEW, api_get_queues, ONE " queue:string", NULL, "QueueMessages", "Messages of queues that wait, or that could not be delivered, without their text")
  ROUTE("POST", "/api/v1/queues/{name}", API_PERM_OPERATE, api_post_queue, ONE, "NewQueueMessage", "PushedMessage", "Put a message into a queue, for the WebAssembly service that has it as a trigger")
  ROUTE("DELETE", "/api/v1/queues/{name}", API_PERM_OPERATE, api_delete_queue, ONE " id:string", NULL, "RemovedMessages", "Delete the messages of a queue, or the one with this id")
  ROUTE("GET", "/api/v1/backups", API_PERM_VIEW, api_get_backups, ONE " service:string", NULL, "Backups", "Backups of volumes, with their restores and proofs")
  ROUTE("POST", "/api/v1/backups", API_PERM_OPERATE, api_post_backup, ONE, "NewBackup", "Backup", "Back up the volumes of a service or job now: 202")
  ROUTE("POST", "/api/v1/backups/key", API_PERM_ADMIN, api_post_backup_key, "", NULL, "BackupKey", "Make a new key for backups of the cluster's state and keys, and the first of them; only this response contains it")
  ROUTE("GET", "/api/v1/backups/{name}", API_PERM_VIEW, api_get_backup, "", NULL, "Backup", "One backup; with its progress while something is done with it")
  ROUTE("POST", "/api/v1/backups/{name}/restore", API_PERM_ADMIN, api_post_backup_restore, "", "Restore", "Backup", "Replace the content of volumes by that of a backup: 202")
  ROUTE("POST", "/api/v1/backups/{name}/verify", API_PERM_ADMIN, api_post_backup_verify, "", NULL, "Backup", "Read every byte of a backup, restore it into scratch volumes and compare: 202")
  ROUTE("GET", "/api/v1/backup-settings", API_PERM_ADMIN, api_get_backup_settings, "", NULL, "BackupSettings", "[backup] of cluster.toml as it is deployed, and whether the cluster's own backups have a key")
  ROUTE("GET", "/api/v1/backup-scan", API_PERM_ADMIN, api_get_backup_scan, "", NULL, "BackupScan", "The newest scan of the repositories")
  ROUTE("POST", "/api/v1/backup-scan", API_PERM_ADMIN, api_post_backup_scan, "", "NewBackupScan", "BackupScan", "Read the repositories' lists of backups into the records: 202")
  ROUTE("POST", "/api/v1/backup-init", API_PERM_ADMIN, api_post_backup_init, "", "BackupInit", "BackupInitDone", "Declare that a target of backups is new or empty now")
  ROUTE("GET", "/api/v1/recovery", API_PERM_ADMIN, api_get_recovery, "", NULL, "Recovery", "Of a restored cluster that is held: which volumes are kept, and which are restored")
  ROUTE("POST", "/api/v1/recovery", API_PERM_ADMIN, api_post_recovery, "", "RecoveryOrder", "Recovery", "End the hold of a restored cluster, and restore the volumes that no node has: 202")
  ROUTE("POST", "/api/v1/recovery/lost-path", API_PERM_ADMIN, api_post_recovery_lost_path, "", "LostPath", "Recovery", "Of a held cluster: report that a host path is missing on its node, so that the plan restores it")
  ROUTE("GET", "/api/v1/operations", API_PERM_ADMIN, api_get_operations, "", NULL, "Operations", "Long-running operations, and those that ended in the last 7 days")
  ROUTE("GET", "/api/v1/operations/{name}", API_PERM_ADMIN, api_get_operation, "", NULL, "Operation", "One operation with its steps")
  ROUTE("POST", "/api/v1/operations/{name}/cancel", API_PERM_ADMIN, api_post_operation_cancel, "", NULL, "Operation", "Cancel a running operation: 202")
  ROUTE("POST", "/api/v1/operations/{name}/retry", API_PERM_ADMIN, api_post_operation_retry, "", NULL, "Operation", "Resume a failed or cancelled operation: 202")
  ROUTE("GET", "/api/v1/services/{name}/builds", API_PERM_VIEW, api_get_builds, ONE, NULL, "Builds", "Builds of the service's image, the newest first")
  ROUTE("POST", "/api/v1/services/{name}/build", API_PERM_DEPLOY, api_post_build, ONE, NULL, "BuildNumber", "Build the newest commit of [service.build] and roll it out")
  ROUTE("POST", "/api/v1/services/{name}/build-files", API_PERM_DEPLOY, api_post_build_files, ONE, API_ARCHIVE, "BuildNumber", "Build the files in the body, a tar archive with a Dockerfile, and roll the image out")
  ROUTE("GET", "/api/v1/builds", API_PERM_VIEW, api_get_all_builds, ONE, NULL, "AllBuilds", "The newest 200 builds of all services and jobs, the newest first")
  ROUTE("POST", "/api/v1/builds", API_PERM_DEPLOY, api_post_builds, "", API_ARCHIVE, "BuildForDeploy", "Build an image for a deploy to come, which names it. The body: one line of JSON with `deploy` (one service or job), `sources` (a SHA-256) and optionally `built` (the new images of its base services, by name), `secrets` (values by name) and `encrypted` (a secrets.enc.toml), both for this build only, then a tar archive. Without the archive: the image that was built from these sources, if any")
  ROUTE("GET", "/api/v1/services/{name}/build-output", API_PERM_VIEW, api_get_build_output, ONE " build:integer follow:boolean", NULL, "text", "The output of a build, by default of the newest, as events")
  ROUTE("GET", "/api/v1/environments", API_PERM_VIEW, api_get_environments, "", NULL, "Environments", "Previews: copies of projects for a branch or a pull request")
  ROUTE("POST", "/api/v1/environments", API_PERM_DEPLOY, api_post_environment, "", "NewEnvironment", "Environment", "Make a preview of a project")
  ROUTE("DELETE", "/api/v1/environments/{name}", API_PERM_DEPLOY, api_delete_environment, "", NULL, "Removed", "Remove a preview with its secrets and volumes")
  ROUTE("GET", "/api/v1/volumes", API_PERM_VIEW, api_get_volumes, ONE " size:boolean", NULL, "Volumes", "The copies of named volumes, with their nodes, users and last backups")
  ROUTE("GET", "/api/v1/volumes/{name}", API_PERM_VIEW, api_get_volume, ONE " size:boolean", NULL, "Volume", "One volume: its state, copies and operations")
  ROUTE("DELETE", "/api/v1/volumes/{name}", API_PERM_ADMIN, api_delete_volume, ONE " copy:integer", NULL, "Removed", "Delete a volume that nothing uses, or one of its old copies")
  ROUTE("POST", "/api/v1/volumes/{name}/seed", API_PERM_DEPLOY, api_post_volume_seed, ONE " upload:integer offset:integer last:boolean uid:integer gid:integer mode:integer", API_ARCHIVE, "ReceivedLayer", "A part of a tar archive with the first content of a volume that waits for its seed; the last one names the owner and mode of its top")
  ROUTE("POST", "/api/v1/volumes/{name}/sync", API_PERM_DEPLOY, api_post_volume_sync, ONE " upload:integer offset:integer last:boolean", API_ARCHIVE, "SeedReport", "A part of a sync request from orcactl: compares a directory with its volume, and stages the changes for a deploy")
  ROUTE("POST", "/api/v1/volumes/{name}/reset", API_PERM_ADMIN, api_post_volume_reset, ONE, "VolumeMove", "VolumeChange", "Give a volume an empty copy; the replaced one is kept: 202")
  ROUTE("POST", "/api/v1/volumes/{name}/revert", API_PERM_ADMIN, api_post_volume_revert, ONE, "VolumeRevert", "VolumeChange", "Make an old copy of a volume the current one: 202")
  ROUTE("POST", "/api/v1/volumes/{name}/failover", API_PERM_ADMIN, api_post_volume_failover, ONE, "VolumeFailover", "VolumeChange", "Make the standby copy of a volume whose node is lost the current one: 202")
  ROUTE("POST", "/api/v1/volumes/{name}/rename", API_PERM_ADMIN, api_post_volume_rename, ONE, "VolumeRename", "VolumeChange", "Give a volume that is not in use another name or project")
  ROUTE("POST", "/api/v1/volumes/{name}/move", API_PERM_ADMIN, api_post_volume_move, ONE, "VolumeMove", "text", "Move a volume, and those that its services use beside it, to another node: progress as events")
  ROUTE("POST", "/api/v1/cluster/rebalance", API_PERM_ADMIN, api_post_rebalance, "dry_run:boolean", NULL, "Rebalance", "Move an instance from the node with the least free memory to the one with the most")
  ROUTE("GET", "/api/v1/cluster/addresses", API_PERM_VIEW, api_get_addresses, "", NULL, "SharedAddresses", "Addresses that move between nodes, and the nodes that have them")
  ROUTE("POST", "/api/v1/cluster/addresses/{name}/drill", API_PERM_ADMIN, api_post_address_drill, "", NULL, "AddressDrill", "Let the node that has the address give it back for some seconds")
  ROUTE("POST", "/api/v1/cluster/cleanup", API_PERM_ADMIN, api_post_cleanup, "dry_run:boolean node:string", NULL, "Cleanup", "Remove unused images, containers, build cache and volumes from all nodes, or from one")
  ROUTE("GET", "/api/v1/cluster/update", API_PERM_ADMIN, api_get_update, "", NULL, "NewestVersion", "Search the package repository for the newest version of orca")
  ROUTE("POST", "/api/v1/cluster/update", API_PERM_ADMIN, api_post_update, "", "ClusterUpdate", "ClusterUpdate", "Install a version of orca on all nodes, one after the other: 202")
  ROUTE("GET", "/api/v1/nodes", API_PERM_VIEW, api_get_nodes, "", NULL, "Nodes", "Nodes with capacity, use, labels and versions")
  ROUTE("GET", "/api/v1/cluster/nodes", API_PERM_VIEW, api_get_nodes, "", NULL, "Nodes", "The same as /api/v1/nodes")
  ROUTE("POST", "/api/v1/cluster/nodes/{name}/drain", API_PERM_ADMIN, api_post_drain, "", NULL, "OneNode", "Place nothing more on a node, and move its instances away")
  ROUTE("POST", "/api/v1/cluster/nodes/{name}/undrain", API_PERM_ADMIN, api_post_undrain, "", NULL, "OneNode", "Place instances on a node again")
  ROUTE("POST", "/api/v1/cluster/nodes/{name}/reboot", API_PERM_ADMIN, api_post_reboot, "", NULL, "OneNode", "Drain a node, reboot its machine, and place instances on it again when it is back: 202")
  ROUTE("POST", "/api/v1/cluster/nodes/{name}/accept", API_PERM_ADMIN, api_post_accept, "", NULL, "OneNode", "Use the capacity that a node shows now, which is more than when it joined")
  ROUTE("PUT", "/api/v1/cluster/nodes/{name}/labels", API_PERM_ADMIN, api_put_labels, "", "Labels", "OneNode", "Set or remove labels of a node")
  ROUTE("DELETE", "/api/v1/cluster/nodes/{name}", API_PERM_ADMIN, api_delete_node, "force:boolean", NULL, "RemovedNode", "Remove a node and revoke its keys at once")
  ROUTE("GET", "/api/v1/cluster/keys", API_PERM_ADMIN, api_get_keys, "", NULL, "ClusterKeys", "The cluster's CA, the masters' public keys, and nodes whose keys are being replaced")
  ROUTE("PUT", "/api/v1/cluster/nodes/{name}/next-keys", API_PERM_ADMIN, api_put_next_keys, "", "NodeKeys", "AnnouncedKeys", "Accept new keys of a node's daemons beside the old ones, and tell the other machines those of a master")
  ROUTE("PUT", "/api/v1/cluster/nodes/{name}/keys", API_PERM_ADMIN, api_put_keys, "", "NodeKeys", "ClusterKeys", "Accept only these keys of a node's daemons")
  ROUTE("POST", "/api/v1/cluster/rotate-ca", API_PERM_ADMIN, api_post_rotate_ca, "", NULL, "ClusterKeys", "Replace the CA that signs the API's certificates")
  ROUTE("GET", "/api/v1/cluster/masters", API_PERM_VIEW, api_get_masters, "", NULL, "Masters", "Masters, and whether their stores lead, vote or follow")
  ROUTE("POST", "/api/v1/cluster/masters/{name}/promote", API_PERM_ADMIN, api_post_promote_master, "", NULL, "Promoted", "Let the store of a master vote")
  ROUTE("DELETE", "/api/v1/cluster/masters/{name}", API_PERM_ADMIN, api_delete_master, "force:boolean", NULL, "RemovedNode", "Remove a master from the cluster and revoke its keys")
  ROUTE("POST", "/api/v1/cluster/witnesses", API_PERM_JOIN, api_post_witness, "", "Witness", "Witnessing", "Join the cluster with a store only, which votes")
  ROUTE("GET", "/api/v1/cluster/join", API_PERM_ADMIN, api_get_join_address, "", NULL, "JoinAddress", "Where machines that join reach this master")
  ROUTE("GET", "/api/v1/cluster/join-requirements", API_PERM_JOIN, api_get_join_requirements, "new:boolean master:boolean", NULL, "JoinRequirements", "What a machine checks before it joins")
  ROUTE("POST", "/api/v1/cluster/join", API_PERM_JOIN, api_post_join, "", "Join", "Joined", "Join the cluster as a node")
  ROUTE("GET", "/api/v1/cluster/install", API_PERM_OPEN, api_get_install, "", NULL, "text", "The script that installs orca on a new machine")
  ROUTE("GET", "/api/v1/cluster/packages/{name}", API_PERM_JOIN, api_get_package, "", NULL, "text", "A package for a new machine")
  ROUTE("GET", "/api/v1/cluster/join/{name}", API_PERM_JOIN, api_get_join, "", NULL, "OneNode", "Whether a node that has joined with this token is ready")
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
