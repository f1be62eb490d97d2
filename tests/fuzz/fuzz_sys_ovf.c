/* The descriptor of an OVA. Input: its bytes. In one piece and in small ones it says the same; the
 * disk is one of its files; names can be printed. The bytes are also read as a VMDK's descriptor.
 */
#include "fuzz.h"
#include "sys/archive/extents.h"
#include "sys/archive/ovf.h"
#include "tessera/base/str.h"

static struct ovf *read_in_pieces(const uint8_t *data, size_t size, size_t piece)
{
    struct ovf *o = calloc(1, sizeof(*o));
    fuzz_check(o != NULL);
    ovf_begin(o, "vm/a.ovf");
    for (size_t at = 0; at < size; at += piece) {
        ovf_write(o, data + at, size - at < piece ? size - at : piece);
    }
    ovf_end(o);
    return o;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct ovf *a = read_in_pieces(data, size, size), *b = read_in_pieces(data, size, 1 + size % 5);
    fuzz_check(a->trouble == b->trouble && a->file_count == b->file_count);
    fuzz_check(a->hardware.firmware == b->hardware.firmware);
    fuzz_check(a->hardware.disk_bus == b->hardware.disk_bus);
    fuzz_check(a->disk == NULL || (a->disk >= a->files && a->disk < a->files + a->file_count));
    for (size_t n = 0; a->trouble == NULL && n < a->file_count; n++) {
        const struct ovf_file *file = &a->files[n];
        fuzz_check(ovf_likeness(file, &b->files[n].href) == LIKE_PATH);
        fuzz_check(file->size == b->files[n].size && file->size >= -1 && file->chunk_size >= -1);
        fuzz_check(utf8_valid(file->href.shown, strlen(file->href.shown)));
    }
    free(a);
    free(b);
    struct extents e = extents_read("vm/a.vmdk", (const char *)data, size);
    fuzz_check(e.trouble != NULL || (e.file.path != 0 && e.size % 512 == 0));
    return 0;
}
