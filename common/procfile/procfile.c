#include "common/procfile/procfile.h"

#include <ctype.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/buf.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/string_match.h"
#include "common/to_utf8.h"

#define BLANKS " \t"
#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define DIGITS "0123456789"
#define UTF8_MARK "\xef\xbb\xbf"

/* ---- parsing ---- */

static int read_name(const char *text, size_t len, char name[PROCFILE_NAME_MAX + 1], struct err *err) {
  if (len > PROCFILE_NAME_MAX)
    return err_set(err, ERR_INVALID, "the process name is longer than %d characters: shorten it", PROCFILE_NAME_MAX);
  if (!isalpha((unsigned char)text[0]) || !isalnum((unsigned char)text[len - 1]))
    return err_set(err, ERR_INVALID, "invalid process name: start it with a letter, and end it with a letter or a digit");

  for (size_t i = 0; i < len; i++)
    name[i] = (char)(text[i] == '_' ? '-' : tolower((unsigned char)text[i]));
  name[len] = '\0';
  return 0;
}

static int check_command(const char *command, struct err *err) {
  if (!*command || *command == '#')
    return err_set(err, ERR_INVALID, "the process has no command: add one after the colon, or remove the line");
  if (strlen(command) > PROCFILE_COMMAND_MAX)
    return err_set(err, ERR_INVALID, "the command is longer than %d bytes: move it into a script", PROCFILE_COMMAND_MAX);

  for (const char *c = command; *c; c++)
    if (iscntrl((unsigned char)*c) && *c != '\t')
      return err_set(err, ERR_INVALID, "the command contains a control character: remove it");

  if (!pb_utf8_valid(command, strlen(command)))
    return err_set(err, ERR_INVALID, "the command is not valid UTF-8: save the file as UTF-8");
  return 0;
}

/* line: without blanks at its ends. */
static int add_process(struct procfile *procfile, const char *line, unsigned number, struct err *err) {
  size_t name_len = strspn(line, LETTERS DIGITS "_-");
  const char *colon = line + name_len + strspn(line + name_len, BLANKS);
  if (!name_len || *colon != ':')
    return err_set(err, ERR_INVALID, "expected NAME: COMMAND, such as `web: node server.js`");
  if (procfile->count == PROCFILE_PROCESSES_MAX)
    return err_set(err, ERR_INVALID, "there are more than %d processes: remove some", PROCFILE_PROCESSES_MAX);

  struct procfile_process process = {.line = number};
  if (read_name(line, name_len, process.name, err) < 0)
    return -1;

  const struct procfile_process *earlier = procfile_find(procfile, process.name);
  if (earlier)
    return err_set(err, ERR_INVALID, "process %s is already defined on line %u: rename or remove one of them", process.name, earlier->line);

  const char *command = colon + 1 + strspn(colon + 1, BLANKS);
  if (check_command(command, err) < 0)
    return -1;

  process.command = xstrdup(command);
  procfile->processes[procfile->count++] = process;
  return 0;
}

static char *trim(char *line) {
  size_t len = strlen(line);
  while (len && strchr(BLANKS "\r", line[len - 1]))
    line[--len] = '\0';
  return line + strspn(line, BLANKS);
}

int procfile_parse(const char *text, size_t len, struct procfile *ret, struct err *err) {
  AUTO_BUF struct buf decoded = BUF_INIT(2 * PROCFILE_MAX);
  *ret = (struct procfile){0};
  if (len > PROCFILE_MAX)
    return err_set(err, ERR_TOO_LARGE, "Procfile: the file is larger than %zu KiB: move long commands into scripts", PROCFILE_MAX >> 10);
  if (!len)
    return 0;

  if (text_needs_decoding(text, len)) {
    if (text_to_utf8(text, len, &decoded, err) < 0)
      return err_context(err, "Procfile");
    text = buf_str(&decoded);
    len = decoded.len;
  }
  if (memchr(text, '\0', len))
    return err_set(err, ERR_INVALID, "Procfile: the file contains a NUL byte: save it as UTF-8 text");

  AUTO_FREE char *copy = xmemdup(text, len);
  char *rest = starts_with(copy, UTF8_MARK) ? copy + strlen(UTF8_MARK) : copy;
  for (unsigned number = 1; rest; number++) {
    const char *line = trim(strsep(&rest, "\n"));
    if (*line && *line != '#' && add_process(ret, line, number, err) < 0) {
      procfile_free(ret);
      return err_context(err, "Procfile:%u", number);
    }
  }
  return 0;
}

void procfile_free(struct procfile *procfile) {
  for (size_t i = 0; i < procfile->count; i++)
    free(procfile->processes[i].command);
  procfile->count = 0;
}

const struct procfile_process *procfile_find(const struct procfile *procfile, const char *name) {
  for (size_t i = 0; i < procfile->count; i++)
    if (strcmp(procfile->processes[i].name, name) == 0)
      return &procfile->processes[i];
  return NULL;
}

/* ---- the container command ---- */

/* Returns the end of the `$(…)` or `${…}` at `c`, or NULL if it contains quoting or nesting. */
static const char *skip_expansion(const char *c) {
  const char *end = c + 2 + strcspn(c + 2, "(){}'\"`\\#");
  return *end == (c[1] == '(' ? ')' : '}') ? end + 1 : NULL;
}

/* Returns the end of the shell word at `c`, or NULL for syntax that this scanner does not follow. A redirection counts as part of a word. */
static const char *skip_word(const char *c) {
  bool quoted = false;
  while (c && *c && (quoted || !strchr(BLANKS ";&", *c))) {
    if (*c == '`' || (!quoted && strchr("|()\n", *c)))
      return NULL;

    if (*c == '$' && (c[1] == '(' || c[1] == '{')) {
      c = skip_expansion(c);
    } else if (*c == '\'' && !quoted) {
      const char *end = strchr(c + 1, '\'');
      c = end ? end + 1 : NULL;
    } else if ((*c == '\\' && c[1]) || (*c == '>' && c[1] == '&')) {
      c += 2;
    } else {
      quoted ^= *c == '"';
      c++;
    }
  }
  return quoted ? NULL : c;
}

static bool is_assignment(const char *word) {
  size_t len = strspn(word, LETTERS DIGITS "_");
  return len && word[len] == '=' && !isdigit((unsigned char)*word);
}

/* list: words with a space before and after each. */
static bool is_listed(const char *word, const char *list) {
  AUTO_FREE char *spaced = xasprintf(" %.*s ", (int)strcspn(word, BLANKS ";&"), word);
  return strstr(list, spaced) != NULL;
}

/* Returns the program of the last command in a list that is joined by `&&` and `;`, or NULL for any other script. */
static const char *find_last_program(const char *c) {
  /* With these, the shell may have work left after the last command starts. */
  static const char control[] = " ! { case eval for function if time trap until while ";
  const char *program = NULL;

  while (*(c += strspn(c, BLANKS)) && *c != '#') {
    if (*c == ';' || starts_with(c, "&&")) {
      c += *c == ';' ? 1 : 2;
      program = NULL;
      continue;
    }
    if (*c == '&')
      return NULL;

    if (!program && !is_assignment(c)) {
      if (is_listed(c, control))
        return NULL;
      program = c;
    }
    if (!(c = skip_word(c)))
      return NULL;
  }
  return program;
}

char *procfile_script(const char *command) {
  static const char builtins[] =
      " : . alias cd command exec exit export getopts hash read readonly return set shift source type ulimit umask unset wait ";
  const char *program = find_last_program(command);
  if (!program || *program == '-' || is_listed(program, builtins) || strcspn(program, "<>") < strcspn(program, BLANKS))
    return xstrdup(command);

  return xasprintf("%.*sexec %s", (int)(program - command), command, program);
}

char **procfile_argv(const char *command) {
  char **argv = xcalloc(PROCFILE_ARGC, sizeof *argv);
  argv[0] = xstrdup("/bin/sh");
  argv[1] = xstrdup("-c");
  argv[2] = procfile_script(command);
  return argv;
}
