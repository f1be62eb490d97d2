#include "archive/ovf.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

static const char too_many[] = "its descriptor has too many files or devices";

static void refuse(struct ovf *o, const char *why)
{
    o->trouble = o->trouble != NULL ? o->trouble : why;
}

static bool is(const char *a, const char *b)
{
    return strcmp(a, b) == 0;
}

static struct name name_from(const char *beside, const char *text)
{
    return text[0] != 0 ? name_of(beside, text, strlen(text)) : (struct name){0};
}

enum likeness ovf_likeness(const struct ovf_file *file, const struct name *name)
{
    enum likeness a = name_likeness(&file->href, name), b = name_likeness(&file->decoded, name);
    return a > b ? a : b;
}

const struct ovf_disk *ovf_disk_named(const struct ovf *o, const struct name *name)
{
    const struct ovf_disk *best = NULL;
    enum likeness most = LIKE_NOT;
    for (size_t n = 0; n < o->disk_count; n++) {
        enum likeness like = ovf_likeness(o->disks[n].file, name);
        if (like > most) {
            most = like;
            best = &o->disks[n];
        }
    }
    return best;
}

/* --- files and disks ------------------------------------------------------------------------ */

static int64_t size_from(struct ovf *o, const char *attribute)
{
    int64_t size = -1;
    const char *text = xml_attribute(&o->xml, attribute);
    if (text[0] != 0 && str_to_i64(text, -1, INT64_MAX, &size) != 0) {
        refuse(o, "its descriptor has a size that is no number");
    }
    return size;
}

static void take_file(struct ovf *o, struct xml *x)
{
    if (o->file_count == OVF_FILES_MAX) {
        refuse(o, too_many);
        return;
    }
    struct ovf_file *file = &o->files[o->file_count++];
    char bytes[XML_VALUE_MAX];
    const char *text = xml_attribute(x, "href");
    char_auto_t *href = strdup(xml_as_written(x, text, bytes) ? bytes : text);
    if (href == NULL || href[0] == 0) {
        refuse(o, href == NULL ? "there is no memory for its descriptor"
                               : "its descriptor has a file without a name");
        return;
    }
    file->href = name_from(o->path, text);
    if (percent_decode(href, strlen(href), false, href) > 0) {
        file->decoded = name_from(o->path, href);
    }
    file->id = name_from("", xml_attribute(x, "id"));
    file->size = size_from(o, "size");
    file->chunk_size = size_from(o, "chunkSize");
    const char *compression = xml_attribute(x, "compression");
    (void)str_copy(file->compression, sizeof(file->compression),
                   str_ieq(compression, "identity") ? "" : compression);
}

/* The unit is "byte" or "byte * 2^N". A capacity may also be a variable, which says nothing. */
static uint64_t least_capacity(struct xml *x)
{
    int64_t count, shift = 0;
    if (str_to_i64(xml_attribute(x, "capacity"), 1, INT64_MAX, &count) != 0) {
        return 0;
    }
    const char *unit = xml_attribute(x, "capacityAllocationUnits"), *power = strstr(unit, "2^");
    bool known = power != NULL ? str_to_i64(power + 2, 0, 62, &shift) == 0
                               : unit[0] == 0 || is(unit, "byte");
    return known && count <= INT64_MAX >> shift ? ((uint64_t)(count - 1) << shift) + 1 : 0;
}

/* oVirt calls raw disks "vmdk.html#sparse", so that says nothing. */
static const char *format_of(const char *url)
{
    static const char *const formats[][2] = {{"#streamOptimized", "VMDK"},
                                             {"#compressed", "VMDK"},
                                             {"qcow", "qcow2"},
                                             {"vhd", "VHD"},
                                             {"bb676673", "VHD"}};
    for (size_t n = 0; n < array_len(formats); n++) {
        if (strcasestr(url, formats[n][0]) != NULL) {
            return formats[n][1];
        }
    }
    return NULL;
}

/* A disk without a file is created empty when the appliance is deployed. */
static void take_disk(struct ovf *o, struct xml *x)
{
    struct name file = name_from("", xml_attribute(x, "fileRef"));
    if (file.path == 0 && o->empty_count < OVF_FILES_MAX) {
        struct name id = name_from("", xml_attribute(x, "diskId"));
        o->empties[o->empty_count++] = (struct ovf_empty_disk){id, least_capacity(x)};
    }
    if (file.path == 0) {
        return;
    }
    if (o->element_count == OVF_FILES_MAX) {
        refuse(o, too_many);
        return;
    }
    if (xml_attribute(x, "parentRef")[0] != 0) {
        refuse(o, "its disk has only the changes to another disk. Export a full clone");
    }
    struct ovf_disk_element *e = &o->elements[o->element_count++];
    *e = (struct ovf_disk_element){.file_id = file};
    e->id = name_from("", xml_attribute(x, "diskId"));
    e->disk.least_capacity = least_capacity(x);
    e->disk.format = format_of(xml_attribute(x, "format"));
}

/* The reference is the file's id. oVirt puts a folder before it. */
static const struct ovf_file *file_of(const struct ovf *o, const struct ovf_disk_element *e)
{
    const struct ovf_file *best = NULL;
    enum likeness most = LIKE_ASCII;
    for (size_t n = o->first_file; n < o->file_count; n++) {
        enum likeness like = name_likeness(&o->files[n].id, &e->file_id);
        if (like > most) {
            most = like;
            best = &o->files[n];
        }
    }
    return best;
}

/* --- which disks boot ----------------------------------------------------------------------- */

static struct ovf_disk *disk_in(struct ovf *o, const struct ovf_item *drive)
{
    for (size_t n = 0; n < o->element_count; n++) {
        if (name_likeness(&drive->disk, &o->elements[n].id) >= LIKE_BASE) {
            return &o->elements[n].disk;
        }
    }
    return NULL;
}

/* Volumes have whole GiB. */
static void note_empty_disk(const struct ovf *o, const struct ovf_item *drive, struct machine *m)
{
    char size[32] = "unknown size";
    for (const struct ovf_empty_disk *e = o->empties; e < o->empties + o->empty_count; e++) {
        if (name_likeness(&drive->disk, &e->id) >= LIKE_BASE && e->least_capacity > 0) {
            unsigned long long gib = ((e->least_capacity - 1) >> 30) + 1;
            (void)snprintf(size, sizeof(size), "%llu GiB", gib);
        }
    }
    size_t used = strlen(m->empty_disks), room = sizeof(m->empty_disks) - used;
    if (room > strlen(size) + sizeof(", , ...")) {
        (void)snprintf(m->empty_disks + used, room, "%s%s", used > 0 ? ", " : "", size);
    } else if (strstr(m->empty_disks, "...") == NULL) {
        (void)snprintf(m->empty_disks + used, room, ", ...");
    }
}

/* Returns the disk from which the machine @index boots, or NULL if none has a file. */
static struct ovf_disk *find_boot_disk(struct ovf *o, size_t index)
{
    struct ovf_hardware *h = &o->hardware;
    const struct ovf_item *boot = NULL, *any = NULL;
    for (const struct ovf_item *i = h->items; i < h->items + h->item_count; i++) {
        if (i->machine != index || !ovf_hardware_is_drive(i)) {
            continue;
        }
        any = any != NULL ? any : i;
        if (disk_in(o, i) == NULL) {
            note_empty_disk(o, i, &h->machines[index]);
        } else if (boot == NULL || ovf_hardware_boots_before(h, i, boot)) {
            boot = i;
        }
    }
    if (any != NULL) {
        h->machines[index].bus = ovf_hardware_bus(h, boot != NULL ? boot : any);
    }
    if (boot == NULL) { /* its drives name their disks in a way that is not known here */
        h->machines[index].empty_disks[0] = 0;
    }
    return boot != NULL ? disk_in(o, boot) : NULL;
}

/* Returns the first disk that boots. If no drive names its disk, that is the first of all. */
static struct ovf_disk *mark_boot_disks(struct ovf *o)
{
    struct ovf_disk *first = NULL;
    for (size_t n = 0; n <= o->hardware.machine; n++) {
        struct ovf_disk *disk = find_boot_disk(o, n);
        if (disk != NULL && !disk->boots) {
            disk->boots = true;
            disk->machine = o->hardware.machines[n];
            first = first != NULL ? first : disk;
        }
    }
    if (first == NULL) {
        first = &o->elements[0].disk;
        first->boots = true;
        first->machine = o->hardware.machines[0];
    }
    return first;
}

static void merge_disk(struct ovf *o, struct ovf_disk *known, const struct ovf_disk *more)
{
    const char *firmware = known->machine.firmware, *other = more->machine.firmware;
    if (firmware != NULL && other != NULL && !is(firmware, other)) {
        refuse(o, "its descriptors name different firmware");
    }
    if (more->boots && (!known->boots || known->machine.bus == BUS_UNKNOWN)) {
        known->boots = true;
        known->machine = more->machine;
    }
    known->machine.firmware = firmware != NULL ? firmware : other;
    known->format = known->format != NULL ? known->format : more->format;
    if (more->least_capacity > known->least_capacity) {
        known->least_capacity = more->least_capacity;
    }
}

/* Only the first descriptor with disks may add some, because their numbers must not change. */
static void add_disk(struct ovf *o, const struct ovf_disk *disk, bool may_add)
{
    enum likeness same = may_add ? LIKE_PATH : LIKE_BASE;
    const struct ovf_disk *known = ovf_disk_named(o, &disk->file->href);
    if (known != NULL && ovf_likeness(known->file, &disk->file->href) >= same) {
        merge_disk(o, &o->disks[known - o->disks], disk);
    } else if (may_add) {
        o->disks[o->disk_count++] = *disk;
    } else {
        refuse(o, "it has more than one disk, each with a descriptor of its own. Unpack it, and "
                  "upload each .ovf");
    }
}

static void add_disks(struct ovf *o)
{
    bool may_add = o->disk_count == 0;
    for (size_t n = 0; n < o->element_count; n++) {
        o->elements[n].disk.file = file_of(o, &o->elements[n]);
        if (o->elements[n].disk.file == NULL) {
            refuse(o, "its descriptor has no file for its disk");
            return;
        }
    }
    add_disk(o, mark_boot_disks(o), may_add);
    for (size_t n = 0; n < o->element_count; n++) {
        add_disk(o, &o->elements[n].disk, may_add);
    }
}

/* --- the document --------------------------------------------------------------------------- */

static void on_open(void *arg, const char *element, struct xml *x)
{
    struct ovf *o = arg;
    if (is(element, "References")) {
        o->in_references = true;
    } else if (is(element, "File") && o->in_references) {
        take_file(o, x);
    } else if (is(element, "Disk")) {
        take_disk(o, x);
    } else {
        ovf_hardware_open(&o->hardware, element, x);
    }
}

static void on_close(void *arg, const char *element, const char *text)
{
    struct ovf *o = arg;
    if (is(element, "References")) {
        o->in_references = false;
    } else {
        ovf_hardware_close(&o->hardware, element, text);
    }
}

void ovf_begin(struct ovf *o, const char *path)
{
    o->descriptors++;
    o->path = path;
    o->first_file = o->file_count;
    o->element_count = o->empty_count = 0;
    o->in_references = false;
    memset(&o->hardware, 0, sizeof(o->hardware));
    xml_begin(&o->xml, (struct xml_events){on_open, on_close, o});
}

void ovf_write(struct ovf *o, const void *data, size_t size)
{
    xml_write(&o->xml, data, size);
}

void ovf_end(struct ovf *o)
{
    const char *malformed = xml_end(&o->xml);
    if (malformed != NULL && o->trouble == NULL) {
        (void)snprintf(o->xml_trouble, sizeof(o->xml_trouble), "its descriptor %s", malformed);
        refuse(o, o->xml_trouble);
    }
    if (o->hardware.overflowed) {
        refuse(o, too_many);
    }
    if (o->element_count > 0) {
        add_disks(o);
        return;
    }
    (void)find_boot_disk(o, 0);
    merge_disk(o, &o->unnamed,
               &(struct ovf_disk){.boots = true, .machine = o->hardware.machines[0]});
}

void ovf_free(struct ovf *o)
{
    xml_free(&o->xml);
}
