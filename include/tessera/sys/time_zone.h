/* In a zone with leap seconds, such as right/UTC, the C library counts them even in gmtime_r and
 * timegm. The system's clock and the other hosts do not, so times would be 27 seconds off. */
#ifndef TESSERA_SYS_TIME_ZONE_H
#define TESSERA_SYS_TIME_ZONE_H

/* Makes the C library use plain UTC, also where other libraries call it. TZ stays changed, because
 * each call of mktime reads it again. Call this once, before the first thread starts. */
void time_zone_use_utc(void);

/* The environment with the user's own zone, for a program that the user has named. The caller frees
 * the array, but not its texts. */
char **time_zone_users_environment(void);

#endif
