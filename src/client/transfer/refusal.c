#include "client/transfer/refusal.h"

#include <stdio.h>

#include "tessera/base/assert.h"
#include "tessera/client/connection.h"
#include "tessera/client/observer.h"
#include "tessera/model/reason.h"

static const struct advice {
    int status;
    enum reason reason;
    const char *text;
} advices[] = {
    {404, REASON_NONE,
     "the image was deleted, or its upload has ended: the same command begins a new one"},
    {413, REASON_LIMIT,
     "if that is a quota, delete images that nobody needs; or ask an administrator whether a "
     "higher limit is possible"},
    {413, REASON_NO_ROOM,
     "delete images that nobody needs and purge those that are kept, or ask an administrator for "
     "more room"},
    {413, REASON_NONE,
     "this reply is not from Tessera: a proxy in between refuses so large a request, and must "
     "allow it (nginx: client_max_body_size)"},
    {415, REASON_OVA, "upload the disk that is in the archive: --unpack does that"},
    {415, REASON_VMDK_PART,
     "convert the whole disk: `qemu-img convert -O qcow2 DISK.vmdk NEW`, where DISK.vmdk is the "
     "small file that names the parts"},
    {415, REASON_INCOMPLETE, "a part of the file is missing or damaged: get the file again"},
    {415, REASON_UNSAFE,
     "make one ordinary file of the disk, say with `qemu-img convert -O qcow2 OLD NEW`, and upload "
     "that"},
    {415, REASON_WRONG_FORMAT,
     "leave --disk-format out: the command detects the format itself, and warns if a file is not a "
     "disk"},
};

bool upload_lacks_room(int status, const json_t *answer)
{
    return status == 413 && reason_of_reply(status, answer) == REASON_NO_ROOM;
}

int upload_refused(int status, const json_t *answer)
{
    if (retry_is_timeout(status)) {
        observer_problem("upload failed: the request took too long (HTTP %d). A proxy in between "
                         "may have to allow more time for it",
                         status);
        return TSR_EUNAVAILABLE;
    }
    enum reason reason = reason_of_reply(status, answer);
    int rv = connection_refused(status, answer);
    for (size_t i = 0; i < array_len(advices); i++) {
        if (advices[i].status == status && advices[i].reason == reason) {
            observer_problem("%s", advices[i].text);
            break;
        }
    }
    return rv;
}
