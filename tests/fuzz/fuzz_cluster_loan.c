/* The borrowed virtual IP. Input: the faults of loan_world.h. */
#include "fuzz.h"
#include "loan_world.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    (void)loan_world_run(data, size);
    return 0;
}
