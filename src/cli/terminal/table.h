/* Text of other people on a terminal. Private to cli/. table_new and its companions are in cli.h.
 *
 * On a terminal each row of a table has one line, so long texts are cut in the middle. A title that
 * ends with '?' is that of a column that a terminal only shows if there is room for it. Those with
 * two question marks give way first. The last title may end with '!': its texts are never cut. */
#ifndef CLI_TERMINAL_TABLE_H
#define CLI_TERMINAL_TABLE_H

#include "cli/cli.h"

/* The width of the terminal, or of $COLUMNS, which `watch` sets. 0: the output goes to a program or
 * a file, which gets whole texts. */
size_t table_screen_width(void);
/* A copy of @cell as print_text shows it, and "-" for NULL. The caller frees it. */
char *print_safe(const char *cell);
/* @value as JSON in which all control characters are escaped, also those that JSON would allow.
 * @layout: jansson's flags. The caller frees it. */
char *print_safe_json(const json_t *value, size_t layout);
/* Prints text in which no character breaks lines or moves the cursor. */
void print_text(const char *text);
/* The same, cut or filled up to @width columns. */
void print_column(const char *text, size_t width);
/* Prints a line of a `show` command: a label and its value. Prints nothing for NULL or "". */
void print_fact(const char *label, const char *text);
void print_fact_format(const char *label, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

#endif
