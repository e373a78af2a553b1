/* Changes this machine's packages, as root, by what orca-agent has ordered (common/packages/package_order.h). systemd starts it when there is an
 * order, and again when it was ended before the order was done: every step can be repeated. Exit code 0: the order is done, whatever came of it. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/packages/version.h"
#include "common/text_elide.h"
#include "orca-agent/helpers/update/apt.h"
#include "orca-agent/helpers/update/orca_version.h"
#include "orca-agent/helpers/update/repository.h"

static int find(const struct package_order *order) {
  struct package_found found = {.number = order->number};
  char text[PACKAGE_TEXT_MAX];
  struct err err;
  if (repository_find_newest(order->channel, &found, &err) < 0) {
    found.newest[0] = 0;
    text_format_elided(found.remark, sizeof found.remark, "%s", err.msg);
  }
  package_found_print(&found, text);
  return package_file_write(PACKAGE_FOUND_FILE, text, &err) < 0 ? apt_log(err.msg), -1 : 0;
}

static int work(const struct package_order *order) {
  struct package_status status = {.number = order->number, .state = PACKAGE_DONE};
  struct err err;
  if (orca_version_status(&status, &err) < 0)
    return apt_log(err.msg), -1;
  if ((order->task == PACKAGE_ORCA ? orca_version_install(order, &err) : apt_upgrade_system(&err)) < 0) {
    status.state = PACKAGE_FAILED;
    text_format_elided(status.error, sizeof status.error, "%s", err.msg);
    apt_log(status.error);
  }
  char text[PACKAGE_TEXT_MAX];
  package_status_print(&status, text);
  return package_file_write(PACKAGE_STATUS_FILE, text, &err) < 0 ? apt_log(err.msg), -1 : 0;
}

int main(int argc, char **argv) {
  if (version_print_if_requested("orca-update", argc, argv))
    return 0;

  char text[PACKAGE_TEXT_MAX];
  struct package_order order;
  struct err err;
  if (argc > 1) {
    puts("orca-update takes no arguments: orca-update.service starts it");
    return 2;
  }
  if (geteuid() != 0 || chdir(PACKAGE_RESULT_DIR) < 0) {
    fprintf(stderr, "orca-update: requires root and the directory %s: %s\n", PACKAGE_RESULT_DIR, strerror(errno));
    return 1;
  }
  int rc = package_file_read(PACKAGE_ORDER_FILE, text, &err) < 0 || package_order_parse(text, &order, &err) < 0 ? -1 : 0;
  if (rc < 0)
    fprintf(stderr, "orca-update: %s\n", err.msg);
  else
    rc = order.task == PACKAGE_FIND ? find(&order) : work(&order);
  if (unlink(PACKAGE_ORDER_FILE) < 0 && errno != ENOENT) {
    fprintf(stderr, "orca-update: %s: %s\n", PACKAGE_ORDER_FILE, strerror(errno));
    return 1;
  }
  return rc < 0 ? 1 : 0;
}
