/* tesserad --check-config: the checks after the settings file itself. */
#ifndef DAEMON_CONFIG_CHECK_CONFIG_H
#define DAEMON_CONFIG_CHECK_CONFIG_H

struct daemon;

/* Reads the files that the settings name, and prints what is wrong with each. Returns the exit
 * code: 0, or EXIT_CONFIG. */
int check_files(struct daemon *d);

#endif
