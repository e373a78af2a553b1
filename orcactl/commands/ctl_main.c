/* One run of orcactl: sets up the process, parses the command line and runs the verb. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/crypto/crypto.h"
#include "orcactl/core/api.h"
#include "orcactl/core/complete.h"
#include "orcactl/core/manual.h"
#include "orcactl/core/reference.h"
#include "orcactl/core/service_names.h"
#include "orcactl/infra/current_project.h"
#include "orcactl/terminal/text.h"

int ctl_main(int argc, char **argv) {
  struct ctl ctl = {0};
  const char *no_color = getenv("NO_COLOR"), *term = getenv("TERM");
  bool dumb = term && strcmp(term, "dumb") == 0, may_color = !(no_color && *no_color) && !dumb;
  struct winsize size;
  signal(SIGPIPE, SIG_IGN); /* `orcactl events -f | head` ends when a write fails */
  crypto_private_process(); /* this process holds a token and secret values */
  json_set_alloc_funcs(xmalloc, free);
  text_init();
  if (argc == 2 && strcmp(argv[1], "--man") == 0)
    return manual_print();
  if (argc == 2 && strcmp(argv[1], "--markdown") == 0)
    return reference_print();
  if (argc > 1 && strcmp(argv[1], "--complete") == 0)
    return complete_print(argc - 2, argv + 2);
  ctl.tty = isatty(STDOUT_FILENO);
  ctl.live = ctl.tty && !dumb;
  ctl.color = ctl.tty && may_color;
  ctl.complain_color = isatty(STDERR_FILENO) && may_color;
  if (ctl.tty)
    ctl.width = ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col ? size.ws_col : 80;
  bool stop;
  int rc = ctl_parse(&ctl, argc, argv, &stop);
  if (!stop)
    rc = service_names_read(&ctl);
  if (!stop && rc == CTL_OK)
    rc = current_project_qualify_names(&ctl);
  if (!stop && rc == CTL_OK)
    rc = ctl.command->run(&ctl);
  api_end(&ctl);
  if (fflush(stdout) != 0 && rc == CTL_OK)
    rc = CTL_FAILED;
  return rc;
}
