/* What Ctrl-C and SIGTERM do while a command runs. */
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "orcactl/core/ctl.h"
#include "orcactl/terminal/text.h"

static volatile sig_atomic_t interrupted;
static bool has_callback;
static char told_on_interrupt[400];

static void note_interrupt(int signo) {
  interrupted = signo;
}

void ctl_on_interrupt(struct ctl *ctl, void (*call)(void *arg), void *arg) {
  struct sigaction act = {.sa_handler = call ? note_interrupt : SIG_DFL, .sa_flags = (int)SA_RESETHAND};
  sigaction(SIGINT, &act, NULL);
  sigaction(SIGTERM, &act, NULL);
  ctl_check_interrupt(ctl); /* a pending signal belongs to the previous callback */

  ctl->on_interrupt = call;
  ctl->interrupt_arg = arg;
  has_callback = call != NULL;
  told_on_interrupt[0] = 0;
}

void ctl_check_interrupt(struct ctl *ctl) {
  if (!interrupted || !ctl->on_interrupt)
    return;
  interrupted = 0;
  ctl->on_interrupt(ctl->interrupt_arg);
}

static void on_interrupt(int signo) {
  if (write(STDERR_FILENO, told_on_interrupt, strlen(told_on_interrupt)) < 0)
    _exit(CTL_FAILED);
  raise(signo); /* SA_RESETHAND: the default action ends the process */
}

void ctl_set_interrupt_note(const char *fmt, ...) {
  struct sigaction act = {.sa_handler = on_interrupt, .sa_flags = (int)(SA_RESETHAND | SA_NODEFER)};
  va_list ap;
  if (has_callback || told_on_interrupt[0])
    return;
  char raw[300];
  va_start(ap, fmt);
  vsnprintf(raw, sizeof raw, fmt, ap);
  va_end(ap);
  snprintf(told_on_interrupt, sizeof told_on_interrupt, "\norcactl: %s\n", CLEAN(raw));
  sigaction(SIGINT, &act, NULL);
}
