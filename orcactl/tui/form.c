#include "orcactl/tui/form.h"

#include <stdio.h>
#include <string.h>

#include "orcactl/tui/tui.h"

static void delete_last(char *text) {
  size_t len = strlen(text);
  while (len && ((unsigned char)text[len - 1] & 0xc0) == 0x80)
    len--;
  text[len ? len - 1 : 0] = 0;
}

static void append(char *text, size_t size, int key) {
  unsigned c = (unsigned)key;
  size_t used = strlen(text);
  if (c < 0x20 || (c >= 0x7f && c < 0xa0) || c >= TUI_KEY_UP || used + 5 > size)
    return;
  if (c < 0x80)
    snprintf(text + used, size - used, "%c", (char)c);
  else if (c < 0x800)
    snprintf(text + used, size - used, "%c%c", (char)(0xc0 | c >> 6), (char)(0x80 | (c & 0x3f)));
  else if (c < 0x10000)
    snprintf(text + used, size - used, "%c%c%c", (char)(0xe0 | c >> 12), (char)(0x80 | (c >> 6 & 0x3f)), (char)(0x80 | (c & 0x3f)));
  else
    snprintf(text + used, size - used, "%c%c%c%c", (char)(0xf0 | c >> 18), (char)(0x80 | (c >> 12 & 0x3f)), (char)(0x80 | (c >> 6 & 0x3f)),
             (char)(0x80 | (c & 0x3f)));
}

void form_edit_text(char *text, size_t size, int key) {
  if (key == TUI_KEY_BACKSPACE)
    delete_last(text);
  else if (key == TUI_CTRL('u'))
    memset(text, 0, size);
  else
    append(text, size, key);
}

/* The first field is never hidden. */
static void move_focus(struct form *form, bool forward) {
  do
    form->focus = (form->focus + (forward ? 1 : form->count - 1)) % form->count;
  while (form->fields[form->focus].hidden);
}

static void move_choice(struct form_field *field, bool forward) {
  size_t count = 1;
  while (field->choices[count])
    count++;
  field->choice = (field->choice + (forward ? 1 : count - 1)) % count;
}

void form_key(struct form *form, int key) {
  struct form_field *field = &form->fields[form->focus];
  if (key == '\t' || key == TUI_KEY_DOWN || key == TUI_KEY_UP)
    move_focus(form, key != TUI_KEY_UP);
  else if (!field->choices)
    form_edit_text(field->text, sizeof field->text, key);
  else if (key == ' ' || key == TUI_KEY_RIGHT || key == TUI_KEY_LEFT)
    move_choice(field, key != TUI_KEY_LEFT);
}
