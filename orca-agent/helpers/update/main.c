/* Changes this machine's packages, as root, by what orca-agent has ordered (common/packages/package_order.h). systemd starts it when there is an
 * order, and again when it was ended before the order was done: every step can be repeated. Exit code 0: the order is done, whatever came of it. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/packages/package_order.h"
#include "common/packages/version.h"
#include "orca-agent/helpers/update/request.h"

int main(int argc, char **argv) {
  if (version_print_if_requested("orca-update", argc, argv))
    return 0;

  if (argc > 1) {
    puts("orca-update takes no arguments: orca-update.service starts it");
    return 2;
  }
  if (geteuid() != 0 || chdir(PACKAGE_RESULT_DIR) < 0) {
    fprintf(stderr, "orca-update: requires root and the directory %s: %s\n", PACKAGE_RESULT_DIR, strerror(errno));
    return 1;
  }
  return request_run() < 0 ? 1 : 0;
}
