/* Quoting of text that somebody else chose, so that it cannot end the quotes or fields of the line
 * around it. Thread: any. */
#ifndef TESSERA_BASE_QUOTE_H
#define TESSERA_BASE_QUOTE_H

#include <stdbool.h>
#include <stddef.h>

struct buf;

/* Does @text hold a control character (U+0000 to U+001F, U+007F to U+009F)? */
bool text_has_control(const char *text);
/* The size of the control character at @p; 0: it is none. Those above U+007F have two bytes in
 * UTF-8, and terminals obey them like the others. */
size_t text_control_size(const char *p);
/* Replaces each control character of @text with one byte, and returns @text. */
char *text_replace_controls(char *text, char with);

/* Escapes quotation marks, backslashes and control characters, for text inside quotation marks in a
 * log line. Text that does not fit into @size bytes is left out. @out is always terminated and
 * returned. */
const char *quote_log(const char *text, char *out, size_t size);

/* Appends a line that gives the environment variable @name exactly that value in sh, bash and zsh.
 * The line contains no control characters, so it can be shown on a terminal. TSR_ENOMEM. */
int quote_export(struct buf *out, const char *name, const char *value);
/* Appends @value as one word of a shell command, in quotes if it needs them. */
int quote_word(struct buf *out, const char *value);

#endif
