/* Sizes and durations for people. */
#ifndef TESSERA_CLIENT_FORMAT_H
#define TESSERA_CLIENT_FORMAT_H

#include <stdint.h>

/* "1.2 GiB", or "-" for a negative number. */
void format_bytes(int64_t bytes, char out[32]);
/* "4 min", "35 s", "2 h 10 min", "5 days". */
void format_duration(uint64_t seconds, char out[32]);

#endif
