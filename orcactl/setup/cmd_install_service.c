#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/crypto/crypto.h"
#include "common/file.h"
#include "common/spec/faults.h"
#include "common/spec/node_config.h"
#include "orcactl/core/ctl.h"
#include "orcactl/setup/join.h"
#include "orcactl/setup/run_program.h"
#include "orcactl/setup/systemd_units.h"
#include "orcactl/terminal/prompt.h"

#define NODE_TOML "/etc/orca/node.toml"
#define PACKAGED "/usr/libexec/orca/"

/* The folder of the daemons: /usr/local/libexec/orca/ for /usr/local/bin/orcactl, or orcactl's own folder. */
static int programs_folder(char out[PATH_MAX], struct err *err) {
  char self[PATH_MAX];
  ssize_t n = readlink("/proc/self/exe", self, sizeof self - 1);
  if (n < 0)
    return err_errno(err, errno, "/proc/self/exe");
  self[n] = 0;
  *strrchr(self, '/') = 0; /* it is absolute */
  static const char *const below[] = {"../libexec/orca/", ""};
  for (size_t i = 0; i < sizeof below / sizeof *below; i++) {
    char path[PATH_MAX + 32], real[PATH_MAX];
    int len = snprintf(path, sizeof path, "%s/%sorca-agent", self, below[i]);
    if (len < 0 || (size_t)len >= sizeof path || !realpath(path, real) || access(real, X_OK) < 0)
      continue;
    *(strrchr(real, '/') + 1) = 0;
    if (strpbrk(real, " \t\"'\\%$"))
      return err_set(err, ERR_INVALID, "%s: this path contains characters that cannot be used in a systemd unit", real);
    snprintf(out, PATH_MAX, "%s", real);
    return 0;
  }
  return err_set(err, ERR_NOT_FOUND,
                 "orca-agent not found in ../libexec/orca or next to orcactl (%s): install it with `make install PREFIX=/usr/local`", self);
}

/* Returns the unit's text with this machine's program folder. The caller frees it. */
static char *unit_text(const struct unit_file *unit, const char *folder) {
  struct buf text = BUF_INIT((size_t)1 << 16);
  const char *p = unit->text, *at;
  while ((at = strstr(p, PACKAGED))) {
    buf_add(&text, p, (size_t)(at - p));
    buf_add_str(&text, folder);
    p = at + sizeof PACKAGED - 1;
  }
  buf_add_str(&text, p);
  char *copy = buf_failed(&text) ? NULL : xstrdup(buf_str(&text));
  buf_free(&text);
  return copy;
}

/* "master" or "worker", from the option or node.toml. */
static int role_of(struct ctl *ctl, bool *ret_master, struct err *err) {
  const char *role = ctl_value(ctl, "role");
  if (role) {
    *ret_master = strcmp(role, "master") == 0;
    return *ret_master || strcmp(role, "worker") == 0 ? 0 : err_set(err, ERR_INVALID, "--role %s: expected master or worker", role);
  }
  struct node_config config;
  struct spec_faults faults = {0};
  int rc = node_config_read(NODE_TOML, &config, &faults, err);
  if (rc == 0) {
    *ret_master = config.role == NODE_MASTER;
    node_config_free(&config);
  } else {
    err_context(err, "failed to detect this node's role (specify it with --role)");
  }
  spec_faults_free(&faults);
  return rc;
}

static bool is_packaged(void) {
  return access("/lib/systemd/system/orca-agent.service", F_OK) == 0;
}

static int check_machine(bool joins, struct err *err) {
  if (geteuid() != 0)
    return err_set(err, ERR_DENIED, "creating users and units requires root: use sudo, or preview them with --print");
  if (access("/run/systemd/system", F_OK) < 0)
    return err_set(err, ERR_UNSUPPORTED,
                   "this machine doesn't run systemd: start the daemons with your init system (`make up` starts a test cluster)");
  if (is_packaged() && !joins)
    return err_set(err, ERR_CONFLICT,
                   "the installed orca package already provides the units: run `systemctl enable --now orca-master.target` (or orca-worker.target)");
  return 0;
}

static int install(bool master, bool start, const char *folder, struct err *err) {
  const char *target = master ? "orca-master.target" : "orca-worker.target";
  const char *const sysusers[] = {"systemd-sysusers", "orca.conf", NULL};
  const char *const tmpfiles[] = {"systemd-tmpfiles", "--create", "orca.conf", NULL};
  const char *const reload[] = {"systemctl", "daemon-reload", NULL};
  const char *const enable[] = {"systemctl", "enable", target, NULL}, *const now[] = {"systemctl", "start", target, NULL};
  for (size_t i = 0; i < unit_file_count; i++) {
    if (unit_files[i].master_only && !master)
      continue;
    char path[PATH_MAX], *text = unit_text(&unit_files[i], folder);
    snprintf(path, sizeof path, "%s", unit_files[i].path);
    *strrchr(path, '/') = 0;
    int rc = !text                               ? err_set(err, ERR_MEMORY, "out of memory")
             : file_mkdir_p(path, 0755, err) < 0 ? -1
                                                 : file_write(unit_files[i].path, text, strlen(text), 0644, err);
    free(text);
    if (rc < 0)
      return -1;
    printf("wrote %s\n", unit_files[i].path);
  }
  fflush(stdout);
  return run_program(sysusers, err) < 0 || run_program(tmpfiles, err) < 0 || run_program(reload, err) < 0 || run_program(enable, err) < 0 ||
                 (start && run_program(now, err) < 0)
             ? -1
             : 0;
}

/* The token comes with the leader's address, from --token or from stdin; an address behind the latter two is replaced. */
static int read_word(const struct ctl *ctl, const char *leader, struct join_word *ret, struct err *err) {
  struct buf token = BUF_INIT(JOIN_WORD_MAX);
  char text[2 * JOIN_WORD_MAX];
  if (strchr(leader, '@'))
    return join_word_parse(leader, ret, err);
  int rc = 0;
  if (ctl_value(ctl, "token"))
    buf_add_str(&token, ctl_value(ctl, "token"));
  else
    rc = prompt_hidden("Join token from `orcactl token create --join` (input is not shown): ", &token, err);
  snprintf(text, sizeof text, "%.*s@%.300s", (int)strcspn(buf_str(&token), "@ \r\n"), buf_str(&token), leader);
  if (rc == 0 && join_word_parse(text, ret, err) < 0)
    rc = err_context(err, "--leader HOST:PORT requires a join token, on stdin or with --token");
  crypto_wipe(text, sizeof text);
  buf_wipe(&token);
  return rc;
}

static int join_leader(struct ctl *ctl, const char *leader) {
  struct join_word word;
  struct join join;
  struct err err;
  char folder[PATH_MAX];
  const char *role = ctl_value(ctl, "role");
  if (ctl_flag(ctl, "print") || (role && strcmp(role, "worker") != 0))
    return ctl_usage(
        ctl, "--leader joins as a worker and cannot be used with --print. To add a master, use --role master, then run `orcactl join --master`");
  bool failed = check_machine(true, &err) < 0 || (!is_packaged() && programs_folder(folder, &err) < 0) || read_word(ctl, leader, &word, &err) < 0 ||
                join_prepare(ctl, &word, &join, &err) < 0 || (!is_packaged() && install(false, false, folder, &err) < 0) ||
                join_run(ctl, &join, &err) < 0;
  crypto_wipe(&word, sizeof word);
  return failed ? ctl_fail(ctl, &err) : CTL_OK;
}

int cmd_install_service(struct ctl *ctl) {
  if (ctl_value(ctl, "leader"))
    return join_leader(ctl, ctl_value(ctl, "leader"));
  if (ctl_value(ctl, "token") || ctl_value(ctl, "name") || ctl_value(ctl, "address") || ctl_value(ctl, "network") || ctl_flag(ctl, "behind-nat"))
    return ctl_usage(ctl, "--token, --name, --address, --network and --behind-nat require --leader HOST:PORT");
  struct err err;
  bool master = false;
  char folder[PATH_MAX];
  bool print = ctl_flag(ctl, "print");
  if ((!print && check_machine(false, &err) < 0) || role_of(ctl, &master, &err) < 0 || programs_folder(folder, &err) < 0)
    return ctl_fail(ctl, &err);
  if (!print) {
    if (install(master, ctl_flag(ctl, "start"), folder, &err) < 0)
      return ctl_fail(ctl, &err);
    if (!ctl_flag(ctl, "start"))
      printf("Start it: systemctl start orca-%s.target\n", master ? "master" : "worker");
    return CTL_OK;
  }
  for (size_t i = 0; i < unit_file_count; i++) {
    if (unit_files[i].master_only && !master)
      continue;
    char *text = unit_text(&unit_files[i], folder);
    printf("# ---- %s\n%s\n", unit_files[i].path, text ? text : "");
    free(text);
  }
  return CTL_OK;
}
