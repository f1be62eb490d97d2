/* Debian's static expat salts its hash tables with arc4random_buf, which glibc has only since 2.36.
 * The portable programs must run with 2.34, so they contain this one. */
#include <stdlib.h>
#include <unistd.h>

/* expat asks for a few bytes, and getentropy gives up to 256. Like glibc's, this cannot fail. */
void arc4random_buf(void *out, size_t size)
{
    if (getentropy(out, size) != 0) {
        abort();
    }
}
