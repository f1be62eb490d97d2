/* The command inspects a file before it sends it, with code that is linked into it. The web UI
 * cannot link that, so it asks a host. Nothing is read from the store or changed. */
#include "api/ui/file_head.h"

#include <string.h>

#include "tessera/archive/unpack.h"
#include "tessera/base/id.h"
#include "tessera/inspect.h"

enum { HEAD_BYTES = 36 * 1024 }; /* reaches the descriptors of an ISO image */

/* What the file is in place of a disk. A disk that is unsafe is refused when it is uploaded. */
static int find_no_disk(const uint8_t *head, size_t head_size, uint64_t size, struct data_type *out)
{
    struct err refusal = {0};
    int64_t virtual_size;
    struct inspect *i = inspect_new("raw", "bare");
    if (i == NULL) {
        return TSR_ENOMEM;
    }
    int rv = inspect_write(i, head, head_size, &refusal);
    if (rv == 0) {
        rv = inspect_finish(i, size, &virtual_size, &refusal);
    }
    if (inspect_found_delta(i)) {
        *out = DATA_TYPE_SNAPSHOT;
    } else if (rv == 0 && inspect_is_no_disk(inspect_verdict(i)->data_is.kind)) {
        *out = inspect_verdict(i)->data_is;
    }
    inspect_free(i);
    return rv == TSR_EMEDIA ? 0 : rv;
}

void file_head_inspect(struct api_req *r)
{
    uint8_t head[HEAD_BYTES];
    const char *text = json_str(r->body, "head");
    int64_t size = json_int(r->body, "size", -1);
    long head_size = text != NULL ? base64url_decode(text, strlen(text), head, sizeof(head)) : -1;
    if (head_size < 0 || head_size != (size < HEAD_BYTES ? size : HEAD_BYTES)) {
        api_errorf(r, TSR_EINVAL,
                   "The body needs the file's size, and as head its first %d bytes in base64url.",
                   HEAD_BYTES);
        return;
    }
    struct data_type is = inspect_other_by_ending(json_str_or(r->body, "name", ""));
    int rv = find_no_disk(head, (size_t)head_size, (uint64_t)size, &is);
    if (rv != 0) {
        api_error(r, rv, NULL);
        return;
    }
    bool packed = inspect_is_container(is.kind);
    api_json(r, 200,
             json_pack("{s:s?, s:b, s:b}", "data_is", is.name, "packed", packed, "unpackable",
                       packed && unpack_detect(head, (size_t)head_size) != UNPACK_NONE));
}
