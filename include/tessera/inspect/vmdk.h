/* The parts of a sparse VMDK that the unpacking of an archive rewrites (archive/unpack.h). Pure. */
#ifndef TESSERA_INSPECT_VMDK_H
#define TESSERA_INSPECT_VMDK_H

#include <stdbool.h>
#include <stdint.h>

enum {
    VMDK_HEADER = 512,
    VMDK_TAIL = 3 * 512, /* a marker, the footer, and the marker of the end */
};

/* Whether the data is a VMDK whose header leaves the place of its grain directory to a footer. */
bool inspect_vmdk_has_footer(const uint8_t header[VMDK_HEADER]);
/* Gives such a @header what only the footer in @tail says, so that no reader needs the footer.
 * False, with the header unchanged: the footer is missing, or contradicts the header. */
bool inspect_vmdk_complete_header(uint8_t header[VMDK_HEADER], const uint8_t tail[VMDK_TAIL]);
/* How many bytes behind the header are for the descriptor. 0: the data is no VMDK with one. */
uint64_t inspect_vmdk_descriptor_size(const uint8_t header[VMDK_HEADER]);

#endif
