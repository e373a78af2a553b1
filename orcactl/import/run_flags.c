#include "orcactl/import/run_flags.h"

#include <string.h>

#include "orcactl/import/engine_tree.h"

/* Their keys have _ for -. */
#define SINGLE                                                                                                                                       \
  "cpus cpu-shares cpu-quota cpu-period domainname entrypoint hostname init ipc mac-address oom-kill-disable oom-score-adj pid pids-limit "          \
  "platform privileged read-only restart runtime shm-size stop-signal tty user uts"
#define REPEATED "cap-add cap-drop dns dns-search expose group-add security-opt tmpfs"

static const struct {
  const char *flags, *key;
  bool repeated;
} renamed[] = {
    {"memory m", "mem_limit", false},
    {"memory-reservation", "mem_reservation", false},
    {"memory-swap", "memswap_limit", false},
    {"memory-swappiness", "mem_swappiness", false},
    {"cpuset-cpus", "cpuset", false},
    {"workdir w", "working_dir", false},
    {"interactive", "stdin_open", false},
    {"userns", "userns_mode", false},
    {"cgroupns", "cgroup", false},
    {"add-host", "extra_hosts", true},
    {"device", "devices", true},
    {"device-cgroup-rule", "device_cgroup_rules", true},
    {"dns-option", "dns_opt", true},
    {"sysctl", "sysctls", true},
    {"publish p", "ports", true},
    {"volume v", "volumes", true},
};

/* NULL: it has none. */
static const char *key_of(struct importer *im, const char *flag, bool *ret_repeated) {
  for (size_t i = 0; i < sizeof renamed / sizeof *renamed; i++)
    if (is_listed(flag, renamed[i].flags)) {
      *ret_repeated = renamed[i].repeated;
      return renamed[i].key;
    }
  *ret_repeated = is_listed(flag, REPEATED);
  if (!*ret_repeated && !is_listed(flag, SINGLE))
    return NULL;
  char *key = tree_alloc(&im->tree, strlen(flag) + 1);
  for (size_t i = 0; flag[i]; i++)
    key[i] = (char)(flag[i] == '-' ? '_' : flag[i]);
  return key;
}

/* "nofile=1024:2048" */
static void take_ulimit(struct importer *im, struct tree_node *service, const char *text) {
  struct tree_node *limit = tree_new(&im->tree, TREE_MAP, service);
  size_t len = strcspn(text, "=");
  const char *soft = text + len + (text[len] == '='), *colon = strchr(soft, ':');
  tree_set_text(&im->tree, limit, "soft", tree_copy(&im->tree, soft, strcspn(soft, ":")));
  tree_set_text(&im->tree, limit, "hard", colon ? colon + 1 : soft);
  tree_set(&im->tree, service, "ulimits", tree_with(&im->tree, tree_get(service, "ulimits"), tree_copy(&im->tree, text, len), limit));
}

/* Returns whether the flag has a key. */
static bool take_run_flag(struct importer *im, struct tree_node *service, const char *flag, const struct tree_node *value) {
  bool repeated;
  const char *key = key_of(im, flag, &repeated);
  if (!tree_text(value))
    return false;
  if (strcmp(flag, "ulimit") == 0)
    take_ulimit(im, service, value->text);
  else if (strcmp(flag, "stop-timeout") == 0)
    tree_set_text(&im->tree, service, "stop_grace_period", tree_printf(&im->tree, "%ss", value->text));
  else if (strcmp(flag, "network") == 0 && tree_is(value, "host"))
    tree_set(&im->tree, service, "network_mode", value);
  else if (key && repeated)
    append_text(im, service, key, value->text);
  else if (key)
    tree_set(&im->tree, service, key, value);
  else
    return false;
  return true;
}

void take_run_flags(const struct other_keys *of, struct tree_node *service, const struct tree_node *flags) {
  struct importer *im = of->im;
  struct tree_node *others = tree_new(&im->tree, TREE_MAP, service);
  tree_each(e, flags) {
    if (!e->key)
      continue;
    const struct tree_node *value = e->value->type == TREE_NULL ? tree_new_text(&im->tree, e->value, "true") : e->value;
    bool taken = value->type == TREE_LIST || take_run_flag(im, service, e->key, value);
    tree_each(item, value) taken &= take_run_flag(im, service, e->key, item->value);
    tree_set(&im->tree, others, e->key, taken ? NULL : value);
  }
  note_other_keys(of, "options.", others, "");
}
