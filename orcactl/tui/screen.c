#include "orcactl/tui/screen.h"

#include <ncurses.h>
#include <stdlib.h>

#include "common/buf.h"
#include "orcactl/terminal/terminal.h"
#include "orcactl/tui/tui.h"

#define ESCAPE_MS 50 /* how long the rest of a key's sequence may take after its ESC */

static bool is_open, has_color;

void screen_close(void) {
  if (is_open)
    endwin();
  is_open = false;
}

void screen_resume(void) {
  is_open = true;
  clearok(curscr, TRUE);
  refresh();
}

int screen_open(bool color, struct err *err) {
  static const short colors[] = {[TABLE_GREEN] = COLOR_GREEN, [TABLE_YELLOW] = COLOR_YELLOW, [TABLE_RED] = COLOR_RED};
  const char *term = getenv("TERM");
  if (!newterm(NULL, stdout, stdin)) /* the usual way to open a screen ends the program on errors */
    return err_set(err, ERR_INVALID, "TERM=%.40s: unknown terminal", term ? term : "");
  is_open = true;
  atexit(screen_close);
  raw();
  noecho();
  nonl();
  nodelay(stdscr, TRUE);
  keypad(stdscr, TRUE);
  set_escdelay(ESCAPE_MS);
  curs_set(0);
  has_color = color && start_color() == OK && has_colors();
  if (has_color && use_default_colors() == OK)
    for (int i = TABLE_GREEN; i <= TABLE_RED; i++)
      init_pair((short)i, colors[i], -1);
  return 0;
}

static attr_t attributes(struct grid_style style) {
  attr_t a = (style.bold ? A_BOLD : A_NORMAL) | (style.reversed ? A_REVERSE : A_NORMAL);
  if (style.color == TABLE_DIM)
    return a | A_DIM;
  return has_color ? a | (attr_t)COLOR_PAIR(style.color) : a;
}

static bool same_style(struct grid_style a, struct grid_style b) {
  return a.color == b.color && a.bold == b.bold && a.reversed == b.reversed;
}

void screen_show(const struct grid *g) {
  struct buf run = BUF_INIT((size_t)1 << 20);
  for (unsigned row = 0; row < g->rows; row++) {
    const struct grid_cell *line = g->cells + (size_t)row * g->columns;
    for (unsigned from = 0, to; from < g->columns; from = to) {
      buf_reset(&run);
      for (to = from; to < g->columns && same_style(line[to].style, line[from].style); to++)
        buf_add_str(&run, line[to].text);
      attrset((int)attributes(line[from].style));
      mvaddstr((int)row, (int)from, buf_str(&run));
    }
  }
  buf_free(&run);
  refresh();
}

void screen_clear(void) {
  clearok(curscr, TRUE);
}

void screen_size(unsigned *rows, unsigned *columns) {
  uint32_t r, c;
  if (terminal_size(&r, &c)) /* a serial console has none: ncurses knows $LINES or the terminal's usual size */
    resizeterm((int)r, (int)c);
  *rows = (unsigned)LINES;
  *columns = (unsigned)COLS;
}

int screen_key(void) {
  static const struct {
    wint_t curses;
    int key;
  } keys[] = {{KEY_UP, TUI_KEY_UP},           {KEY_DOWN, TUI_KEY_DOWN},          {KEY_PPAGE, TUI_KEY_PAGE_UP},
              {KEY_NPAGE, TUI_KEY_PAGE_DOWN}, {KEY_LEFT, TUI_KEY_LEFT},          {KEY_RIGHT, TUI_KEY_RIGHT},
              {KEY_BTAB, TUI_KEY_UP},         {KEY_HOME, TUI_KEY_HOME},          {KEY_END, TUI_KEY_END},
              {KEY_ENTER, TUI_KEY_ENTER},     {KEY_BACKSPACE, TUI_KEY_BACKSPACE}};
  wint_t c;
  int kind = get_wch(&c);
  if (kind == ERR)
    return -1;
  if (kind == KEY_CODE_YES) {
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
      if (keys[i].curses == c)
        return keys[i].key;
    return TUI_KEY_NONE;
  }
  return c == '\r' || c == '\n' ? TUI_KEY_ENTER : c == 27 ? TUI_KEY_ESCAPE : c == 127 || c == 8 ? TUI_KEY_BACKSPACE : (int)c;
}
