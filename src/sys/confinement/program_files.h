/* The files that a program needs in order to run. */
#ifndef SYS_CONFINEMENT_PROGRAM_FILES_H
#define SYS_CONFINEMENT_PROGRAM_FILES_H

/* Blocking. Calls @cb with each file or directory that the @program at that path may have to read
 * or run. Some of them come twice, or do not exist. */
void program_files_each(const char *program, void (*cb)(void *arg, const char *path), void *arg);

#endif
