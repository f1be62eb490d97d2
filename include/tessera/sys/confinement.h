/* Confines a program that parses untrusted data, with Landlock. The program may read and run the
 * system's programs and libraries and its own, and use /dev/null, its input and its output. It can
 * open no other file, and can create, rename or delete none. process_run applies this. */
#ifndef TESSERA_SYS_CONFINEMENT_H
#define TESSERA_SYS_CONFINEMENT_H

#include <stdbool.h>

#include "tessera/base/err.h"

struct confinement {
    int input, output; /* the files that it may read, and also write; -1: none */
    bool refused;      /* out: the kernel or a filter refuses Landlock, so it ran without */
};

/* This process keeps something private at @path. No confined program gets at it from now on, even
 * if it lies among the libraries, as in /usr/local/lib. Any thread. */
void confinement_hide(const char *path);

/* Blocking. Makes the rules for the @program at that path. *rules_out is a descriptor that the
 * caller closes, or -1 after an error or if c->refused. */
int confinement_prepare(struct confinement *c, const char *program, int *rules_out,
                        struct err *err);
/* Confines this process and all that it starts. It only calls the kernel, so it may run between
 * fork and exec. The caller has set PR_SET_NO_NEW_PRIVS. */
bool confinement_enter(int rules);

#endif
