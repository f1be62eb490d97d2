/* In a zone with leap seconds, such as right/UTC, the C library counts them even in gmtime_r and
 * timegm. The system's clock and the other hosts do not, so times would be 27 seconds off. */
#ifndef TESSERA_SYS_TIME_ZONE_H
#define TESSERA_SYS_TIME_ZONE_H

/* Makes the C library use plain UTC, also where OpenSSL calls it. Programs that this one starts
 * keep the user's zone. Call it before the first thread starts. A later call of tzset, mktime or
 * localtime would undo it. */
void time_zone_use_utc(void);

#endif
