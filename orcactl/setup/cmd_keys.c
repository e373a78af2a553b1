/* orcactl keys: replaces the keys of this machine's daemons or the cluster's CA, and fetches what others have replaced. Private keys of daemons are
 * made here and stay here. */
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/json.h"
#include "common/spec/faults.h"
#include "orcactl/core/api.h"
#include "orcactl/core/key_verbs.h"
#include "orcactl/setup/key_files.h"
#include "orcactl/setup/run_program.h"
#include "orcactl/setup/systemd_units.h"
#include "orcactl/setup/trusted_keys.h"
#include "orcactl/terminal/text.h"

#define KEYS "/api/v1/cluster/keys"
#define TOLD_WITHIN 5       /* seconds until the other machines know a master's next keys */
#define RESTARTED_WITHIN 20 /* until the daemons are connected with them */

struct machine {
  char node_toml[PATH_MAX];
  struct node_config config;
  int lock;
};

static int machine_open(const struct ctl *ctl, struct machine *m, struct err *err) {
  const char *root = ctl_value(ctl, "root");
  struct spec_faults faults = {0};
  *m = (struct machine){.lock = -1};
  if (snprintf(m->node_toml, sizeof m->node_toml, "%s/node.toml", root ? root : "/etc/orca") >= (int)sizeof m->node_toml)
    return err_set(err, ERR_INVALID, "--root is too long");
  if (access(m->node_toml, F_OK) < 0)
    return err_set(err, ERR_NOT_FOUND, "%s does not exist: run this command on the node", m->node_toml);
  int rc = node_config_read(m->node_toml, &m->config, &faults, err);
  spec_faults_free(&faults);
  return rc < 0 || (m->lock = key_files_lock(&m->config, err)) < 0 ? -1 : 0;
}

static void machine_close(struct machine *m) {
  if (m->lock >= 0)
    close(m->lock);
  node_config_free(&m->config);
}

static int fetch(struct ctl *ctl, const struct machine *m, struct err *err) {
  json_t *keys = NULL;
  int rc = api_call(ctl, "GET", KEYS, NULL, &keys, err) < 0 || trusted_keys_write(m->node_toml, keys, err) < 0
               ? -1
               : trusted_keys_write_lists(&m->config, keys, err);
  json_decref(keys);
  return rc;
}

/* ---- this machine's keys ---- */

static void pause_briefly(void) {
  nanosleep(&(struct timespec){.tv_nsec = 200000000}, NULL);
}

static int put_keys(struct ctl *ctl, const struct machine *m, const char *tail, json_t **ret, struct err *err) {
  char path[160];
  json_t *keys = key_files_new_keys(&m->config, err);
  if (!keys)
    return -1;
  json_t *body = json_pack("{s:o}", "keys", keys);
  snprintf(path, sizeof path, "/api/v1/cluster/nodes/%s/%s", m->config.name, tail);
  int rc = api_call(ctl, "PUT", path, body, ret, err);
  json_decref(body);
  return rc;
}

static int judge_missed(const struct ctl *ctl, const json_t *reply, struct err *err) {
  const json_t *missed = json_object_get(reply, "missed");
  char names[200] = "";
  json_each(name, missed) snprintf(names + strlen(names), sizeof names - strlen(names), "%s%s", *names ? ", " : "", CLEAN(json_as_text(name)));
  if (!json_flag(reply, "stores_ready"))
    return err_set(
        err, ERR_CONFLICT,
        "the stores did not accept this master's new key, so the keys were not rotated: check `orcactl master list` and update all masters");
  if (!json_array_size(missed))
    return 0;
  if (!ctl_flag(ctl, "force"))
    return err_set(err, ERR_CONFLICT,
                   "the keys were not rotated, because the new keys cannot be sent to %s: start or update those nodes, or skip them with --force",
                   names);
  fprintf(stderr, "Warning: the new keys were not sent to %s. If a node fails to reconnect, run `orcactl keys fetch` on it.\n", names);
  return 0;
}

static int announce(struct ctl *ctl, const struct machine *m, struct err *err) {
  for (time_t end = time(NULL) + TOLD_WITHIN;; pause_briefly()) {
    json_t *reply = NULL;
    if (put_keys(ctl, m, "next-keys", &reply, err) < 0)
      return -1;
    bool last = time(NULL) >= end || (json_flag(reply, "stores_ready") && !json_array_size(json_object_get(reply, "missed")));
    int rc = last ? judge_missed(ctl, reply, err) : 0;
    json_decref(reply);
    if (last)
      return rc;
  }
}

static bool is_restarting(const json_t *keys, const char *node) {
  json_each(one, json_object_get(keys, "unfinished")) if (strcmp(json_text(one, "node"), node) == 0) return !json_flag(one, "switched");
  return false;
}

/* Returns whether the daemons are connected with the new keys. On a master, the API itself is away for a moment. */
static bool wait_for_daemons(struct ctl *ctl, const struct machine *m) {
  for (time_t end = time(NULL) + RESTARTED_WITHIN; time(NULL) < end; pause_briefly()) {
    json_t *keys = NULL;
    struct err err;
    bool back = api_call(ctl, "GET", KEYS, NULL, &keys, &err) == 0 && !is_restarting(keys, m->config.name);
    json_decref(keys);
    if (back)
      return true;
  }
  return false;
}

/* After the switch nothing on this machine can use the old keys again, so they are retired also if its daemons are stopped. */
static int retire(struct ctl *ctl, const struct machine *m, struct err *err) {
  json_t *keys = NULL;
  bool back = wait_for_daemons(ctl, m);
  int rc = put_keys(ctl, m, "keys", &keys, err) < 0 || trusted_keys_write(m->node_toml, keys, err) < 0 ? -1 : key_files_finish(&m->config, err);
  json_decref(keys);
  if (rc < 0)
    return err_context(err, "the daemons have new keys, but the old ones may still be accepted: run this again");
  if (!back)
    fprintf(stderr, "Warning: the agent or proxy on %s is not connected: start the daemons, or check their logs.\n", m->config.name);
  return 0;
}

static int prepare(struct ctl *ctl, const struct machine *m, struct err *err) {
  struct err why;
  if (fetch(ctl, m, err) < 0) /* which also refuses the context of another cluster */
    return -1;
  if (key_files_make_next(&m->config, err) == 0 && announce(ctl, m, err) == 0 && fetch(ctl, m, err) == 0)
    return 0;
  if (key_files_drop_next(&m->config, &why) < 0)
    fprintf(stderr, "Warning: %s\n", why.msg);
  return -1;
}

static int rotate(struct ctl *ctl, const struct machine *m, struct err *err) {
  if ((!key_files_are_switched(&m->config) && prepare(ctl, m, err) < 0) || key_files_switch(&m->config, err) < 0)
    return -1;
  ctl_say(ctl, "Restarting the daemons on %s with new keys\n", m->config.name);
  fflush(stdout);
  return retire(ctl, m, err);
}

int cmd_keys_rotate(struct ctl *ctl) {
  struct machine m;
  struct err err;
  ctl_set_interrupt_note("The cluster works, but may still accept the old keys: run `orcactl keys rotate` again.");
  int rc = machine_open(ctl, &m, &err) < 0 || rotate(ctl, &m, &err) < 0 ? ctl_fail(ctl, &err) : CTL_OK;
  if (rc == CTL_OK) {
    ctl_say(ctl, "Node %s has new keys. Its old keys are revoked.\n", m.config.name);
    ctl_print_done(ctl, "node", json_string(m.config.name));
  }
  machine_close(&m);
  return rc;
}

int cmd_keys_fetch(struct ctl *ctl) {
  static const char *const units[] = {"orca-agent", "orca-proxy"};
  struct machine m;
  struct err err;
  bool restarts = !ctl_value(ctl, "root") && systemd_units_installed();
  int rc = machine_open(ctl, &m, &err) < 0 ? -1 : fetch(ctl, &m, &err);
  for (size_t i = 0; rc == 0 && restarts && i < sizeof units / sizeof *units; i++)
    rc = run_program((const char *const[]){"systemctl", "try-restart", "--quiet", units[i], NULL}, &err);
  if (rc == 0) {
    ctl_say(ctl, "Node %s has the current master keys and CA certificate.%s\n", m.config.name, restarts ? "" : " Restart orca-agent and orca-proxy.");
    ctl_print_done(ctl, "node", json_string(m.config.name));
  }
  machine_close(&m);
  return rc < 0 ? ctl_fail(ctl, &err) : CTL_OK;
}

/* ---- the CA ---- */

static void print_keys(struct ctl *ctl, const json_t *keys) {
  (void)ctl;
  printf("CA: sha256:%s, expires %.10s\n", CLEAN(json_text(keys, "ca_sha256")), CLEAN(json_text(keys, "ca_expires")));
  json_each(m, json_object_get(keys, "masters")) printf("Master %s: %s\n", CLEAN(json_text(m, "name")), CLEAN(json_text(m, "key")));
  json_each(one, json_object_get(keys, "unfinished"))
      printf("Node %s: its old keys may still be accepted; run `orcactl keys rotate` there again\n", CLEAN(json_text(one, "node")));
}

int cmd_keys_show(struct ctl *ctl) {
  return api_show(ctl, "GET", KEYS, NULL, print_keys);
}

static int follow_ca(const struct ctl *ctl, const json_t *keys, struct err *err) {
  const struct context *c = &ctl->context;
  if (context_replace_ca(c->name, json_text(keys, "ca_pem"), err) < 0 ||
      (*c->node && access(c->node, W_OK) == 0 && trusted_keys_write(c->node, keys, err) < 0))
    return err_context(err, "the CA was replaced, but this machine still trusts the old one");
  return 0;
}

int cmd_keys_rotate_ca(struct ctl *ctl) {
  struct err err;
  json_t *keys = NULL;
  int rc = ctl_confirm(
      ctl, "Replace the cluster's CA? Other contexts that pin it and existing join commands will stop working until they have the new hash.");
  if (rc != CTL_OK)
    return rc;
  if (api_call(ctl, "POST", "/api/v1/cluster/rotate-ca", NULL, &keys, &err) < 0)
    return ctl_fail(ctl, &err);
  if (ctl->output == CTL_JSON)
    rc = ctl_print_json(ctl, keys);
  else
    printf("The cluster has a new CA. On every other machine with a context that pins the CA, run:\n\n"
           "    orcactl context trust sha256:%s\n\n"
           "On every other master, update ca.pem with: orcactl keys fetch\n",
           CLEAN(json_text(keys, "ca_sha256")));
  if (follow_ca(ctl, keys, &err) < 0)
    rc = ctl_fail(ctl, &err);
  json_decref(keys);
  return rc;
}
