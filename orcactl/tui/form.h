/* A form of `orcactl tui`: lines of text and choices, which keys edit. Threads: none. */
#ifndef ORCA_ORCACTL_FORM_H
#define ORCA_ORCACTL_FORM_H

#include <stdbool.h>
#include <stddef.h>

#define FORM_FIELDS_MAX 8
#define FORM_TEXT_MAX 1030 /* bytes: the longest value that the API takes, in any script */

struct form_field {
  const char *label, *hint;
  const char *const *choices; /* ends with NULL; NULL: it has text */
  size_t choice;
  char text[FORM_TEXT_MAX];
  bool masked; /* its text is drawn as stars */
  bool hidden; /* by another field's choice */
};
struct form {
  char title[340];
  struct form_field fields[FORM_FIELDS_MAX];
  size_t count, focus;
};

/* Moves the focus, changes a choice or edits a text. key: of tui.h; others than those are ignored. */
void form_key(struct form *form, int key);
/* Backspace, Ctrl-U, or a character that is appended if it fits. */
void form_edit_text(char *text, size_t size, int key);

#endif
