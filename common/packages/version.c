#include "common/packages/version.h"

#include <stdio.h>
#include <string.h>

/* The Makefile compiles this file twice. Installed programs link the object that has the real version. Tests link the one in libcommon.a, so that a
 * new commit does not relink them. */
#ifndef ORCA_VERSION
#define ORCA_VERSION "0.0.test"
#endif

const char orca_version[] = ORCA_VERSION;
const char *const orca_user_agent = "orca/" ORCA_VERSION;
const char *const orcactl_user_agent = "orcactl/" ORCA_VERSION;

bool version_print_if_requested(const char *program, int argc, char **argv) {
  if (argc != 2 || strcmp(argv[1], "--version") != 0)
    return false;

  printf("%s %s\n", program, orca_version);
  return true;
}
