/* The form of errors, from any Accept header, and pages with any text: what a user wrote never
 * becomes a tag. Input: the header, a 0 byte, the message. */
#include "fuzz.h"

#include "api/error_page.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *end = size > 0 ? memchr(data, 0, size) : NULL;
    size_t head = end != NULL ? (size_t)(end - data) : size;
    char *accept = fuzz_text((struct fuzz_in){data, head});
    char *message = fuzz_text(
        (struct fuzz_in){end != NULL ? end + 1 : data + size, size - head - (end != NULL)});
    enum error_form form = error_page_form_of(accept, "fuzz");
    fuzz_check(form == ERROR_JSON || form == ERROR_HTML || form == ERROR_PLAIN);
    struct buf page = {0};
    fuzz_check(error_page(ERROR_HTML, 404, "Not Found", message, &page) != NULL);
    size_t tags = 0;
    for (size_t i = 0; i < page.size; i++) {
        tags += page.data[i] == '<';
    }
    fuzz_check(tags == 13); /* those of the page itself */
    buf_free(&page);
    free(message);
    free(accept);
    return 0;
}
