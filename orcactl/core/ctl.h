/* The core of orcactl: the command table, the state that each command receives, errors and exit codes.
 *
 * commands.c contains the table: verb, arguments, options, help and handler. Parsing, --help and "did you mean" use it. A handler prints its result
 * to stdout, reports errors with ctl_fail() and returns an exit code. A verb of two words ("secrets set") has its own entry; an entry without a
 * handler ("secrets") is a group, which lists its verbs. The longest name matches first, so "job" can be a verb besides "job run". Threads: none. */
#ifndef ORCA_ORCACTL_CTL_H
#define ORCA_ORCACTL_CTL_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

#include "common/err.h"
#include "orcactl/connect/context.h"

enum ctl_exit { CTL_OK = 0, CTL_FAILED = 1, CTL_USAGE = 2, CTL_UNREACHABLE = 3, CTL_DENIED = 4 };
enum ctl_output { CTL_TABLE, CTL_WIDE, CTL_JSON };

#define CTL_OPTIONS_MAX 20
#define CTL_GIVEN_MAX 128

struct ctl;

struct ctl_option {
  const char *name;  /* "watch" */
  char letter;       /* 0: none */
  const char *value; /* "SECONDS"; NULL: a flag; "[=all]": a flag that may also be given that value */
  const char *help;
};
struct ctl_command {
  const char *name, *args;       /* "scale", "NAME N"; "secrets set", "NAME [VALUE]" */
  int min_args, max_args;        /* -1: any number */
  int (*run)(struct ctl *ctl);   /* NULL: a group of verbs */
  const char *summary, *details; /* details may be NULL */
  const char *examples;          /* command lines, separated by newlines; NULL for a group of verbs */
  struct ctl_option options[CTL_OPTIONS_MAX];
};
extern const struct ctl_command ctl_commands[];
extern const size_t ctl_command_count;
extern const struct ctl_option ctl_globals[]; /* accepted by every command */
extern const size_t ctl_global_count;

struct ctl {
  const struct ctl_command *command;
  const char *group;                   /* the first word of a verb, until the second is parsed */
  const char *alias;                   /* the word that was typed, if it is not the command's name; else NULL */
  int argc;                            /* the arguments: words that are neither verb nor option, and all after "--" */
  char **argv;                         /* points into main()'s array */
  const char *values[CTL_OPTIONS_MAX]; /* the last value of each option */
  struct {                             /* all options in their order */
    const struct ctl_option *option;
    const char *value;
  } given[CTL_GIVEN_MAX];
  size_t given_count;
  const char *context_name, *dir;
  enum ctl_output output;
  bool yes;
  char source[200];         /* HOST:DIRECTORY of the files that are deployed; "": none */
  bool without_infra;       /* Compose files are deployed, whatever infra directory is around them */
  bool omits_private_files; /* builds upload neither .env nor what Git ignores */
  bool applies_secrets;     /* deploys replace the instances that run with older values */
  bool tty, live, color;    /* properties of stdout; live: the cursor can be moved */
  bool complain_color;
  unsigned width; /* of the terminal; 0: not a terminal, print full lines */
  struct context context;
  bool has_context, unreachable;
  char tried_masters[1280]; /* URLs that could not be reached, each with a space behind it */
  json_t *details;          /* of the last refused request: [{"path", "message"}] */
  void *curl;
  bool connection_checked; /* the server at its other end may receive the token */
  int cancel_fd;           /* a request ends when this descriptor is readable; 0: none */
  void (*on_interrupt)(void *arg);
  void *interrupt_arg;
  struct err server_error; /* why the server may not receive the token; ERR_NONE: it may */
};

/* Whether the option takes the next word as its value. */
static inline bool ctl_needs_value(const struct ctl_option *o) {
  return o->value && o->value[0] != '[';
}

/* Runs orcactl and returns its exit code. */
int ctl_main(int argc, char **argv);
/* Parses the arguments. *ret_stop: help or a usage error was printed; exit with the return value. */
int ctl_parse(struct ctl *ctl, int argc, char **argv, bool *ret_stop);

bool ctl_flag(const struct ctl *ctl, const char *option);
const char *ctl_value(const struct ctl *ctl, const char *option); /* NULL: not given */

/* Sets an option as if it had been given; no effect if the command doesn't have it. */
void ctl_set_option(struct ctl *ctl, const char *option, const char *value);

/* The nth value of an option that may be repeated; NULL after the last. */
const char *ctl_value_at(const struct ctl *ctl, const char *option, size_t n);

/* Prints "orcactl: MESSAGE", the details of the response and advice. Returns the exit code. */
int ctl_fail(struct ctl *ctl, const struct err *err);
int ctl_error(struct ctl *ctl, enum err_code code, const char *fmt, ...) __attribute__((format(printf, 3, 4))); /* the same from a text */
int ctl_usage(struct ctl *ctl, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Asks for confirmation on the terminal; --yes confirms. Without a terminal: a usage error. CTL_OK: confirmed. */
int ctl_confirm(struct ctl *ctl, const char *question);
int ctl_confirm_arguments(struct ctl *ctl, const char *before, const char *after); /* asks "BEFORE a, bAFTER" */
/* printf(), unless the output is JSON. */
void ctl_say(const struct ctl *ctl, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Returns the infra directory: -C, $ORCA_DIR, the nearest parent with a cluster.toml, or ./infra. The caller frees it. */
char *ctl_infra_dir(struct ctl *ctl, struct err *err);
/* Prints JSON to stdout, indented. */
int ctl_print_json(struct ctl *ctl, const json_t *json);
/* With -o json, prints {KEY: what}. Takes `what`. */
void ctl_print_done(struct ctl *ctl, const char *key, json_t *what);
int ctl_print_json_line(const struct ctl *ctl, const json_t *json);
/* Sets the message that Ctrl-C prints before orcactl ends, about what continues in the cluster. Only the first call has an effect. */
void ctl_set_interrupt_note(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
/* Replaces the note with a callback for the first Ctrl-C or SIGTERM. The second signal ends orcactl. NULL restores the default actions. */
void ctl_on_interrupt(struct ctl *ctl, void (*call)(void *arg), void *arg);
/* Call it while streaming or polling: runs the function above if a signal has arrived. */
void ctl_check_interrupt(struct ctl *ctl);
/* Whether the reader of stdout, a pipe or socket, has closed it. */
bool ctl_stdout_closed(void);
/* A write has failed for a reason other than a closed pipe, such as a full disk. */
bool ctl_stdout_failed(void);
/* The most similar name in the list, if it is similar enough; else NULL. */
const char *ctl_nearest(const char *text, const char *(*name)(const void *list, size_t i), const void *list);

int cmd_deploy(struct ctl *ctl);
int cmd_plan(struct ctl *ctl);
int cmd_launch(struct ctl *ctl);
int cmd_status(struct ctl *ctl);
int cmd_ps(struct ctl *ctl);
int cmd_inspect(struct ctl *ctl);
int cmd_explain(struct ctl *ctl);
int cmd_deploys(struct ctl *ctl);
int cmd_history(struct ctl *ctl);
int cmd_scale(struct ctl *ctl);
int cmd_stop(struct ctl *ctl);
int cmd_start(struct ctl *ctl);
int cmd_volume_list(struct ctl *ctl);
int cmd_volume_inspect(struct ctl *ctl);
int cmd_volume_move(struct ctl *ctl);
int cmd_member_replace(struct ctl *ctl);
int cmd_volume_reset(struct ctl *ctl);
int cmd_volume_revert(struct ctl *ctl);
int cmd_volume_failover(struct ctl *ctl);
int cmd_volume_rename(struct ctl *ctl);
int cmd_volume_rm(struct ctl *ctl);
int cmd_build(struct ctl *ctl);
int cmd_env_list(struct ctl *ctl);
int cmd_env_create(struct ctl *ctl);
int cmd_env_rm(struct ctl *ctl);
int cmd_env_data(struct ctl *ctl);
int cmd_changes(struct ctl *ctl);
int cmd_commands(struct ctl *ctl);
int cmd_cleanup(struct ctl *ctl);
int cmd_rebalance(struct ctl *ctl);
int cmd_node_reboot(struct ctl *ctl);
int cmd_update(struct ctl *ctl);
int cmd_cp(struct ctl *ctl);
int cmd_port_forward(struct ctl *ctl);
int cmd_pause(struct ctl *ctl);
int cmd_resume(struct ctl *ctl);
int cmd_restart(struct ctl *ctl);
int cmd_redeploy(struct ctl *ctl);
int cmd_promote(struct ctl *ctl);
int cmd_whatif_node_down(struct ctl *ctl);
int cmd_whatif_drain(struct ctl *ctl);
int cmd_whatif_node_add(struct ctl *ctl);
int cmd_whatif_scale(struct ctl *ctl);
int cmd_rollback(struct ctl *ctl);
int cmd_rollback_with_data(struct ctl *ctl); /* rollback --with-data */
int cmd_checkpoint_list(struct ctl *ctl);
int cmd_checkpoint_rm(struct ctl *ctl);
int cmd_rm(struct ctl *ctl);
int cmd_down(struct ctl *ctl);
int cmd_run(struct ctl *ctl);
int cmd_job_list(struct ctl *ctl);
int cmd_job_run(struct ctl *ctl);
int cmd_job_history(struct ctl *ctl);
int cmd_job_stop(struct ctl *ctl);
int cmd_job_start(struct ctl *ctl);
int cmd_job_rm(struct ctl *ctl);
int cmd_nodes(struct ctl *ctl);
int cmd_node_add(struct ctl *ctl);
int cmd_node_drain(struct ctl *ctl);
int cmd_node_undrain(struct ctl *ctl);
int cmd_node_accept(struct ctl *ctl);
int cmd_node_label(struct ctl *ctl);
int cmd_node_address(struct ctl *ctl);
int cmd_node_rm(struct ctl *ctl);
int cmd_master_list(struct ctl *ctl);
int cmd_master_promote(struct ctl *ctl);
int cmd_master_rm(struct ctl *ctl);
int cmd_join(struct ctl *ctl);
int cmd_events(struct ctl *ctl);
int cmd_top(struct ctl *ctl);
int cmd_wasm_run(struct ctl *ctl);
int cmd_queue_push(struct ctl *ctl);
int cmd_queue_list(struct ctl *ctl);
int cmd_queue_rm(struct ctl *ctl);
int cmd_tui(struct ctl *ctl);
int cmd_doctor(struct ctl *ctl);
int cmd_logs(struct ctl *ctl);
int cmd_logs_summarize(struct ctl *ctl); /* logs --summarize */
int cmd_shell(struct ctl *ctl);
int cmd_exec(struct ctl *ctl);
int cmd_drill_address(struct ctl *ctl);
int cmd_drill_node(struct ctl *ctl);
int cmd_drill_backup(struct ctl *ctl);
int cmd_mcp(struct ctl *ctl);
int cmd_ask(struct ctl *ctl);
int cmd_generate(struct ctl *ctl);
int cmd_undo(struct ctl *ctl);
int cmd_alerts_list(struct ctl *ctl);
int cmd_alerts_test(struct ctl *ctl);
int cmd_alerts_silence(struct ctl *ctl);
int cmd_backup_create(struct ctl *ctl);
int cmd_backup_list(struct ctl *ctl);
int cmd_backup_restore(struct ctl *ctl);
int cmd_backup_verify(struct ctl *ctl);
int cmd_backup_scan(struct ctl *ctl);
int cmd_backup_init(struct ctl *ctl);
int cmd_backup_key(struct ctl *ctl);
int cmd_restore_cluster(struct ctl *ctl);
int cmd_operations_list(struct ctl *ctl);
int cmd_operations_follow(struct ctl *ctl);
int cmd_operations_cancel(struct ctl *ctl);
int cmd_operations_retry(struct ctl *ctl);
int cmd_secrets_set(struct ctl *ctl);
int cmd_secrets_list(struct ctl *ctl);
int cmd_secrets_rm(struct ctl *ctl);
int cmd_secrets_import(struct ctl *ctl);
int cmd_secrets_rotate_key(struct ctl *ctl);
int cmd_token_create(struct ctl *ctl);
int cmd_token_list(struct ctl *ctl);
int cmd_token_rm(struct ctl *ctl);
int cmd_user_invite(struct ctl *ctl);
int cmd_user_list(struct ctl *ctl);
int cmd_user_update(struct ctl *ctl);
int cmd_user_reset(struct ctl *ctl);
int cmd_user_rm(struct ctl *ctl);
int cmd_registry_login(struct ctl *ctl);
int cmd_registry_list(struct ctl *ctl);
int cmd_registry_import(struct ctl *ctl);
int cmd_registry_logout(struct ctl *ctl);
int cmd_image_push(struct ctl *ctl);
int cmd_image_list(struct ctl *ctl);
int cmd_image_rm(struct ctl *ctl);
int cmd_git_status(struct ctl *ctl);
int cmd_git_deploy(struct ctl *ctl);
int cmd_git_key(struct ctl *ctl);
int cmd_deploy_confirm(struct ctl *ctl); /* deploy --confirm */
int cmd_drift(struct ctl *ctl);
int cmd_export(struct ctl *ctl);
int cmd_repo_inspect(struct ctl *ctl);
int cmd_repo_connect(struct ctl *ctl);
int cmd_repo_status(struct ctl *ctl);
int cmd_repo_sync(struct ctl *ctl);
int cmd_repo_disconnect(struct ctl *ctl);
int cmd_repo_statuses(struct ctl *ctl);
int cmd_webhooks_add(struct ctl *ctl);
int cmd_webhooks_edit(struct ctl *ctl);
int cmd_webhooks_list(struct ctl *ctl);
int cmd_webhooks_test(struct ctl *ctl);
int cmd_webhooks_rm(struct ctl *ctl);
int cmd_audit(struct ctl *ctl);
int cmd_cert_list(struct ctl *ctl);
int cmd_cert_explain(struct ctl *ctl);
int cmd_cert_retry(struct ctl *ctl);
int cmd_cert_renew(struct ctl *ctl);
int cmd_login(struct ctl *ctl);
int cmd_logout(struct ctl *ctl);
int cmd_whoami(struct ctl *ctl);
int cmd_open(struct ctl *ctl);
int cmd_web(struct ctl *ctl);
int cmd_context_list(struct ctl *ctl);
int cmd_context_use(struct ctl *ctl);
int cmd_context_rm(struct ctl *ctl);
int cmd_version(struct ctl *ctl);
int cmd_init(struct ctl *ctl);
int cmd_setup(struct ctl *ctl);
int cmd_completion(struct ctl *ctl);
int cmd_install_service(struct ctl *ctl);
int cmd_import_compose(struct ctl *ctl);
int cmd_import_docker(struct ctl *ctl);
int cmd_adopt(struct ctl *ctl);
int cmd_import_swarm(struct ctl *ctl);
int cmd_import_kamal(struct ctl *ctl);
int cmd_import_orbit(struct ctl *ctl);
int cmd_import_orcastra(struct ctl *ctl);
int cmd_template_list(struct ctl *ctl);
int cmd_template_source(struct ctl *ctl);
int cmd_template_show(struct ctl *ctl);
int cmd_template_add(struct ctl *ctl);
int cmd_db_list(struct ctl *ctl);
int cmd_db_create(struct ctl *ctl);
int cmd_db_attach(struct ctl *ctl);
int cmd_db_status(struct ctl *ctl);
int cmd_db_switchover(struct ctl *ctl);
int cmd_db_shell(struct ctl *ctl);
int cmd_db_restore(struct ctl *ctl);
int cmd_db_upgrade(struct ctl *ctl);
int cmd_db_import(struct ctl *ctl);
int cmd_help(struct ctl *ctl);

#endif
