/* How many columns text takes on a terminal. Letters of East Asia and emoji take two, and accents
 * that combine with the letter before take none. Thread: any. */
#ifndef TESSERA_BASE_WIDTH_H
#define TESSERA_BASE_WIDTH_H

#include <stddef.h>

/* For bytes that are not UTF-8, their number. */
size_t text_width(const char *text);
/* The number of bytes at the start of @text that take at most @columns. */
size_t text_start(const char *text, size_t columns);
/* Cuts @text to at most @columns by replacing its middle with "...", because names differ at their
 * ends, where versions and dates are. @columns: at least 4. */
void text_cut(char *text, size_t columns);

#endif
