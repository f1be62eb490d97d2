/* Data for the tests of placement. */
#ifndef TESTS_LIB_SPACE_DATA_H
#define TESTS_LIB_SPACE_DATA_H

#include "tessera/model/space.h"

/* Data that takes so many @bytes on any host. */
static inline struct space_data noise_of(int64_t bytes)
{
    return space_of_record((struct plain_bytes){bytes}, (struct stored_bytes){bytes}, SPACE_EITHER);
}
#define NOISE(bytes) ((struct space_data[]){noise_of(bytes)})

#endif
