/* The table of all routes of the REST API. Dispatch, permissions and the OpenAPI document use it. Threads: constant data, pure functions. */
#ifndef ORCA_APISERVER_ROUTES_H
#define ORCA_APISERVER_ROUTES_H

#include <stddef.h>

#include "orca-apiserver/rest/request.h"

struct api_route {
  const char *method; /* GET also answers HEAD */
  const char *path;   /* at most one {name}, which matches one segment */
  enum api_permission permission;
  void (*handler)(struct api_request *request);
  const char *query; /* "dry_run:boolean wait:boolean", for the document */
  const char *takes; /* schema of the request's body, NULL: none */
  const char *gives; /* in schemas.yaml: an entry of `responses`, or the schema of a 200 response */
  const char *summary;
};

extern const struct api_route api_routes[];
extern const size_t api_route_count;

/* Whether the route may change the cluster. Open routes and those for viewing don't, whatever their method. */
bool api_route_changes(const struct api_route *route);

enum api_match { API_MATCH, API_MATCH_NO_METHOD, API_MATCH_NONE };
/* Finds the route of a request. param: the value of {name}. allow, for NO_METHOD: "GET, DELETE". */
enum api_match api_route_find(const char *method, const char *path, const struct api_route **ret, char param[API_PARAM_MAX], char allow[48]);

/* Handlers, by file. Each route has its own. */
void api_get_health(struct api_request *request); /* api_cluster.c */
void api_get_cluster(struct api_request *request);
void api_get_nodes(struct api_request *request); /* api_nodes.c */
void api_post_drain(struct api_request *request);
void api_post_undrain(struct api_request *request);
void api_post_accept(struct api_request *request);
void api_put_labels(struct api_request *request);
void api_delete_node(struct api_request *request);
void api_get_masters(struct api_request *request);
void api_post_witness(struct api_request *request);
void api_post_promote_master(struct api_request *request);
void api_delete_master(struct api_request *request);
void api_post_join(struct api_request *request); /* api_join.c */
void api_get_join(struct api_request *request);
void api_get_join_address(struct api_request *request);
void api_get_join_requirements(struct api_request *request);
void api_get_keys(struct api_request *request); /* api_keys.c */
void api_put_next_keys(struct api_request *request);
void api_put_keys(struct api_request *request);
void api_post_rotate_ca(struct api_request *request);
void api_get_install(struct api_request *request); /* api_install.c */
void api_get_package(struct api_request *request);
void api_get_openapi(struct api_request *request); /* openapi.c */
void api_get_metrics(struct api_request *request); /* metrics.c */
void api_post_deploy(struct api_request *request); /* api_deploy.c */
void api_post_rehearsal(struct api_request *request);
void api_get_deploys(struct api_request *request); /* api_deploys.c */
void api_get_deploy(struct api_request *request);
void api_get_checkpoints(struct api_request *request); /* api_checkpoints.c */
void api_delete_checkpoint(struct api_request *request);
void api_post_data_rollback(struct api_request *request);
void api_get_status(struct api_request *request); /* api_service.c */
void api_get_service(struct api_request *request);
void api_get_history(struct api_request *request);
void api_get_explain(struct api_request *request);
void api_post_scale(struct api_request *request); /* api_change.c */
void api_post_pause(struct api_request *request);
void api_post_resume(struct api_request *request);
void api_post_stop(struct api_request *request);
void api_post_start(struct api_request *request);
void api_post_restart(struct api_request *request);
void api_post_redeploy(struct api_request *request);
void api_post_promote(struct api_request *request);
void api_get_whatif(struct api_request *request);
void api_get_service_whatif(struct api_request *request);
void api_post_rollback(struct api_request *request);
void api_delete_service(struct api_request *request);
void api_delete_project(struct api_request *request);
void api_post_stop_all(struct api_request *request);
void api_get_removed(struct api_request *request); /* api_removed.c */
void api_get_queues(struct api_request *request);  /* api_queues.c */
void api_post_queue(struct api_request *request);
void api_delete_queue(struct api_request *request);
void api_get_alerts(struct api_request *request); /* api_alerts.c */
void api_post_alert_silence(struct api_request *request);
void api_post_alerts_test(struct api_request *request);
void api_get_backups(struct api_request *request); /* api_backups.c */
void api_post_backup(struct api_request *request);
void api_post_backup_key(struct api_request *request);
void api_get_backup(struct api_request *request);
void api_post_backup_restore(struct api_request *request);
void api_post_backup_verify(struct api_request *request);
void api_get_backup_scan(struct api_request *request); /* api_backup_targets.c */
void api_post_backup_scan(struct api_request *request);
void api_get_backup_settings(struct api_request *request);
void api_post_backup_init(struct api_request *request);
void api_get_recovery(struct api_request *request); /* api_recovery.c */
void api_post_recovery(struct api_request *request);
void api_post_recovery_lost_path(struct api_request *request);
void api_get_operations(struct api_request *request); /* api_operations.c */
void api_get_operation(struct api_request *request);
void api_post_operation_cancel(struct api_request *request);
void api_post_operation_retry(struct api_request *request);
void api_post_database_upgrade(struct api_request *request); /* api_database_operations.c */
void api_post_database_import(struct api_request *request);
void api_post_database_attach(struct api_request *request); /* api_attach.c */
void api_get_commands(struct api_request *request);         /* api_commands.c */
void api_post_database_restore(struct api_request *request);
void api_post_backups_restore(struct api_request *request); /* api_backup_series.c */
void api_post_backups_drill(struct api_request *request);
void api_get_secrets(struct api_request *request); /* api_secrets.c */
void api_post_secrets(struct api_request *request);
void api_get_secret(struct api_request *request);
void api_put_secret(struct api_request *request);
void api_delete_secret(struct api_request *request);
void api_post_rotate_key(struct api_request *request);
void api_get_module(struct api_request *request); /* api_modules.c */
void api_post_module_parts(struct api_request *request);
void api_post_encrypted_secrets(struct api_request *request); /* api_encrypted_secrets.c */
void api_get_jobs(struct api_request *request);               /* api_jobs.c */
void api_get_job(struct api_request *request);
void api_get_job_explain(struct api_request *request);
void api_get_tasks(struct api_request *request);
void api_post_job_run(struct api_request *request); /* api_job_change.c */
void api_post_job_stop(struct api_request *request);
void api_post_job_start(struct api_request *request);
void api_delete_job(struct api_request *request);
void api_post_task(struct api_request *request);
void api_post_one_off(struct api_request *request); /* api_one_off.c */
void api_get_events(struct api_request *request);   /* api_events.c */
void api_get_top(struct api_request *request);      /* api_top.c */
void api_get_doctor(struct api_request *request);   /* api_doctor.c */
void api_get_logs(struct api_request *request);     /* log_relay.c */
void api_put_certificate(struct api_request *request);
void api_delete_certificate(struct api_request *request);
void api_get_certificates(struct api_request *request); /* api_certificates.c */
void api_get_certificate(struct api_request *request);
void api_get_domain_dns(struct api_request *request); /* api_domain_dns.c */
void api_post_certificate_retry(struct api_request *request);
void api_post_certificate_renew(struct api_request *request);
void api_post_password_login(struct api_request *request); /* api_login.c */
void api_post_challenge(struct api_request *request);
void api_post_passkey_login(struct api_request *request);
void api_post_recovery_login(struct api_request *request);
void api_post_invitation(struct api_request *request); /* api_invitation.c */
void api_post_invitation_accept(struct api_request *request);
void api_post_cli_login(struct api_request *request); /* api_personal_tokens.c */
void api_get_cli_login(struct api_request *request);
void api_post_account_token(struct api_request *request);
void api_delete_account_token(struct api_request *request);
void api_get_account(struct api_request *request); /* api_account.c */
void api_put_account_password(struct api_request *request);
void api_delete_account_password(struct api_request *request);
void api_put_account_totp(struct api_request *request);
void api_delete_account_totp(struct api_request *request);
void api_post_account_passkey(struct api_request *request);
void api_delete_account_passkey(struct api_request *request);
void api_post_account_recovery_codes(struct api_request *request);
void api_get_users(struct api_request *request); /* api_users.c */
void api_post_user(struct api_request *request);
void api_put_user(struct api_request *request);
void api_post_user_reset(struct api_request *request);
void api_delete_user(struct api_request *request);
void api_get_tokens(struct api_request *request); /* api_tokens.c */
void api_get_token(struct api_request *request);
void api_post_token(struct api_request *request);
void api_delete_token(struct api_request *request);
void api_get_audit(struct api_request *request);    /* api_audit.c */
void api_get_webhooks(struct api_request *request); /* api_webhooks.c */
void api_post_webhook(struct api_request *request);
void api_put_webhook(struct api_request *request);
void api_delete_webhook(struct api_request *request);
void api_post_webhook_github(struct api_request *request); /* api_deliveries.c */
void api_post_webhook_gitlab(struct api_request *request);
void api_post_webhook_gitea(struct api_request *request);
void api_post_webhook_generic(struct api_request *request);
void api_post_webhook_test(struct api_request *request);
void api_get_registries(struct api_request *request); /* api_registries.c */
void api_post_registry(struct api_request *request);
void api_delete_registry(struct api_request *request);
void api_get_git(struct api_request *request); /* api_git.c */
void api_post_git_deploy(struct api_request *request);
void api_post_git_key(struct api_request *request);
void api_get_drift(struct api_request *request);
void api_get_export(struct api_request *request);
void api_get_page(struct api_request *request); /* api_page.c */
void api_get_page_file(struct api_request *request);
void api_post_git_service(struct api_request *request); /* api_git_change.c */
void api_get_git_project(struct api_request *request);
void api_post_git_backup_target(struct api_request *request);
void api_post_git_project(struct api_request *request);
void api_post_git_outline(struct api_request *request); /* api_git_outline.c */
void api_get_repositories(struct api_request *request); /* api_repositories.c */
void api_get_repository(struct api_request *request);
void api_put_repository(struct api_request *request);
void api_delete_repository(struct api_request *request);
void api_post_repository_sync(struct api_request *request);
void api_post_repository_inspect(struct api_request *request); /* api_repository_inspect.c */
void api_get_commit_statuses(struct api_request *request);     /* api_commit_statuses.c */
void api_put_commit_statuses(struct api_request *request);
void api_delete_commit_statuses(struct api_request *request);
void api_get_templates(struct api_request *request); /* api_templates.c */
void api_post_template(struct api_request *request);
void api_post_database_template(struct api_request *request);
void api_post_env_file(struct api_request *request);     /* api_env_file.c */
void api_post_catalog_list(struct api_request *request); /* api_catalogs.c */
void api_post_catalog_render(struct api_request *request);
void api_post_compose_outline(struct api_request *request); /* api_compose.c */
void api_get_login(struct api_request *request);            /* api_sign_on.c */
void api_get_callback(struct api_request *request);
void api_get_session(struct api_request *request); /* api_session.c */
void api_post_session(struct api_request *request);
void api_delete_session(struct api_request *request);
void api_post_session_link(struct api_request *request);
void api_post_session_by_link(struct api_request *request);

void api_get_addresses(struct api_request *request); /* api_drill.c */
void api_post_address_drill(struct api_request *request);
void api_post_node_drill(struct api_request *request);
void api_post_ask(struct api_request *request); /* api_ask.c */
void api_post_generate(struct api_request *request);
void api_post_mcp(struct api_request *request);            /* api_mcp.c */
void api_get_metrics_nodes(struct api_request *request);   /* metrics_nodes.c */
void api_get_metrics_history(struct api_request *request); /* api_metrics_history.c */
void api_get_changes(struct api_request *request);         /* api_changes.c */
void api_get_crashes(struct api_request *request);         /* api_crashes.c */
void api_post_cleanup(struct api_request *request);        /* api_cleanup.c */
void api_get_update(struct api_request *request);          /* api_update.c */
void api_post_update(struct api_request *request);
void api_post_rebalance(struct api_request *request);
void api_post_reboot(struct api_request *request);
void api_get_builds(struct api_request *request); /* api_builds.c */
void api_get_all_builds(struct api_request *request);
void api_post_build(struct api_request *request);
void api_post_builds(struct api_request *request);
void api_post_build_files(struct api_request *request);
void api_post_team_login(struct api_request *request);
void api_get_build_output(struct api_request *request);
void api_get_images(struct api_request *request); /* api_images.c */
void api_post_image(struct api_request *request);
void api_delete_image(struct api_request *request);
void api_post_image_check(struct api_request *request); /* api_image_layers.c */
void api_post_image_layer(struct api_request *request);
void api_get_environments(struct api_request *request); /* api_environments.c */
void api_post_environment(struct api_request *request);
void api_delete_environment(struct api_request *request);
void api_get_preview_data(struct api_request *request); /* api_preview_data.c */
void api_put_preview_data(struct api_request *request);
void api_get_volumes(struct api_request *request);
void api_get_volume(struct api_request *request);
void api_post_volume_move(struct api_request *request); /* api_volume_change.c */
void api_post_volume_seed(struct api_request *request);
void api_post_volume_sync(struct api_request *request);
void api_post_member_replace(struct api_request *r);
void api_post_volume_reset(struct api_request *request);
void api_post_volume_revert(struct api_request *request);
void api_post_volume_failover(struct api_request *request);
void api_post_volume_rename(struct api_request *request);
void api_delete_volume(struct api_request *request);
void api_get_exec(struct api_request *request); /* api_exec.c */
void api_get_attach(struct api_request *request);
void api_get_port_forward(struct api_request *request);
void api_get_files(struct api_request *request);

#endif
