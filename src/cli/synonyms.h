/* The words that people know from other programs. They work, but the help does not list them. */
#ifndef CLI_SYNONYMS_H
#define CLI_SYNONYMS_H

#include <stdbool.h>
#include <stddef.h>

enum synonym_kind {
    SYNONYM_WORD,    /* stands for one word in the name of any command */
    SYNONYM_COMMAND, /* stands for a command that takes the same arguments */
    SYNONYM_NAMED,   /* the same, but only if a name follows */
    SYNONYM_HINT, /* is only answered with that command, which does something slightly different */
};
struct synonym {
    enum synonym_kind kind;
    const char *meaning;
    const char *typed; /* alternatives, separated by '|' */
};

/* Whether @typed is the word of @size bytes at @word, or stands for it. */
bool synonym_is_word(const char *typed, const char *word, size_t size);
/* The number of words in @name, which ends at a '|', if @words begin with them. Otherwise 0. */
int synonym_match(const char *name, int count, char *const *words);
/* The meaning of the longest synonym of that kind with which @words begin, or NULL. */
const char *synonym_find(enum synonym_kind kind, int count, char *const *words, int *used_out);

#endif
