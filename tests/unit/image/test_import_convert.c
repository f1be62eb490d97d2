/* Disks that are converted while an import stores them. qemu-img is played. */
#include "stage.h"

#include "tessera/base/str.h"
#include "tessera/image/examine.h"
#include "tessera/sys/fs.h"
#include "tessera/sys/process.h"

enum { SIZE = 50000, MADE = (2 << 20) + 77, HEADER = 512 };

static struct stage s;
static uint8_t *made; /* what the conversions give */

/* --- qemu-img and the disk ----------------------------------------------------------------------
 */

static struct {
    unsigned runs;
    char said[200];
    struct process_options o;
    size_t made; /* bytes of its result */
    int fail;
    bool fills; /* the disk, which ends it */
    bool alone; /* when it is done, no host takes data any more */
} qemu;

static int64_t room; /* on the disk for the files */

static int played_space(struct fs *fs, const char *path, struct fs_space *out)
{
    (void)fs;
    check(str_starts(path, s.w.ctx.convert_dir));
    *out = (struct fs_space){.total = room, .available = room};
    return 0;
}

int process_run(const struct process_options *o, struct err *err)
{
    size_t size;
    char *in;
    qemu.runs++;
    qemu.o = *o;
    qemu.said[0] = '\0';
    for (size_t i = 0; o->argv[i] != NULL; i++) {
        (void)strcat(strcat(qemu.said, i > 0 ? " " : ""), o->argv[i]);
    }
    check_ok(fs_read_file(fs_real(), test_path(o->dir, "in"), 1 << 20, &in, &size));
    check_int(size, SIZE);
    check_int((uint8_t)in[SIZE - 1], image_byte(4, SIZE - 1));
    free(in);
    if (qemu.fail != 0) {
        return err_set(err, qemu.fail, "qemu-img: out of order");
    }
    check(!o->stop(o->arg));
    check_ok(fs_write_file(fs_real(), test_path(o->dir, "out"), made, qemu.made));
    room = qemu.fills ? 0 : room;
    if (qemu.alone) {
        world_hosts(&s.w, 0);
    }
    return o->stop(o->arg) ? TSR_ECANCELED : 0;
}

/* --- imports ------------------------------------------------------------------------------------
 */

/* The part of a 4 KiB qcow2 file that the inspection reads. */
static uint8_t *disk(const char *format)
{
    uint8_t *data = image_data(4, SIZE);
    if (strcmp(format, "qcow2") == 0) {
        memset(data, 0, HEADER);
        memcpy(data, "QFI\xfb\0\0\0\x03", 8);
        data[30] = 0x10;
    }
    return data;
}

static void import_disk(const char *format, const char *container, const char *status)
{
    char body[128];
    uint8_t *data = disk(format);
    (void)snprintf(body, sizeof(body), "{\"disk_format\":\"%s\",\"container_format\":\"%s\"}",
                   format, container);
    world_create(&s.w, body, s.id);
    qemu.runs = 0;
    check_ok(put_data(&s, data, SIZE));
    check_ok(import_direct(&s));
    import_ended(&s, status);
    free(data);
}

static void stage_and_lower_the_limit(const char *format, int64_t limit, const char *status)
{
    uint8_t *data = disk(format);
    s.w.limits.image_size_cap = MADE;
    create_as(&s, format);
    check_ok(put_data(&s, data, SIZE));
    s.w.limits.image_size_cap = limit;
    check_ok(import_direct(&s));
    import_ended(&s, status);
    free(data);
}

static int count(void *arg, const char *name, bool is_dir)
{
    (void)name, (void)is_dir;
    ++*(int *)arg;
    return 0;
}

static int open_files; /* of this process, before the test */

static int files_open(void)
{
    int n = 0;
    check_ok(fs_list(fs_real(), "/proc/self/fd", count, &n));
    return n;
}

/* Everything is done, nothing of it is left on the disk, and its files are closed. */
static void all_removed(void)
{
    int left = 0;
    cluster_settle(&s.w.c);
    check_int(files_open(), open_files);
    check_ok(fs_list(fs_real(), s.w.ctx.convert_dir, count, &left));
    check_int(left, 0);
}

static void has_format(const char *format, int64_t virtual_size)
{
    json_t *record = world_record(&s.w, s.id);
    check_str(json_str(record, "disk_format"), format);
    check_int(json_int(record, "virtual_size", -1), virtual_size);
    json_decref(record);
}

static void the_image_is_what_qemu_makes_of_the_data(void **state)
{
    (void)state;
    import_disk("qcow2", "bare", "active");
    check_int(qemu.runs, 1);
    check_str(qemu.said,
              "qemu-img convert -O raw -t unsafe --image-opts driver=qcow2,file.filename=in out");
    check_int(qemu.o.memory_max, INT64_C(4) << 30);
    check_int(qemu.o.file_max, s.w.limits.image_size_cap + (64 << 20));
    check(qemu.o.confinement != NULL);
    check_int(qemu.o.timeout_ms, 5000);
    check(!qemu.o.network && qemu.o.environment == NULL);
    stage_has(&s, made, MADE);
    has_format("raw", MADE);
    all_removed();

    s.rules.convert_to = "qcow2";
    uint8_t *qcow2 = disk("qcow2");
    memcpy(made, qcow2, HEADER);
    free(qcow2);
    import_disk("raw", "bare", "queued");
    task_is(&s, "failure", "qemu-img made a disk of 4096 bytes from one of 50000 bytes");
    all_removed();
    made[30] = 0xc4; /* SIZE in whole sectors */
    import_disk("raw", "bare", "active");
    check_str(qemu.said,
              "qemu-img convert -O qcow2 -t unsafe --image-opts driver=raw,file.filename=in out");
    stage_has(&s, made, MADE);
    has_format("qcow2", 0xc400);
    all_removed();
}

/* A good qcow2 whose disk begins with another qcow2, or with an archive, would boot nowhere, and
 * nothing would show why. */
static void what_is_no_raw_disk_is_not_wrapped(void **state)
{
    (void)state;
    static const struct {
        const char *start, *is;
    } rows[] = {{"QFI\xfb\0\0\0\x03", "qcow2"}, {"\x1f\x8b\x08\0\0\0\0\0", "packed with gzip"}};
    s.rules.convert_to = "qcow2";
    for (size_t n = 0; n < array_len(rows); n++) {
        uint8_t *data = disk("qcow2");
        memcpy(data, rows[n].start, 8);
        world_create(&s.w, "{\"disk_format\":\"raw\",\"container_format\":\"bare\"}", s.id);
        qemu.runs = 0;
        check_ok(put_data(&s, data, SIZE));
        check_ok(import_direct(&s));
        import_ended(&s, "active");
        check_int(qemu.runs, 0);
        stage_has(&s, data, SIZE);
        has_format("raw", SIZE);
        json_t *record = world_record(&s.w, s.id);
        check_str(json_str(json_obj(record, "props"), IMAGE_DATA_IS), rows[n].is);
        json_decref(record);
        all_removed();
        free(data);
    }
}

static void other_data_stays_as_it_is(void **state)
{
    (void)state;
    static const struct {
        const char *to, *format, *container;
    } rows[] = {{"raw", "raw", "bare"},
                {"raw", "qcow2", "ova"},
                {"none", "qcow2", "bare"},
                {"qcow2", "aki", "aki"}};
    for (size_t i = 0; i < array_len(rows); i++) {
        s.rules.convert_to = rows[i].to;
        import_disk(rows[i].format, rows[i].container, "active");
        check_int(qemu.runs, 0);
        uint8_t *data = disk(rows[i].format);
        stage_has(&s, data, SIZE);
        free(data);
    }
    s.rules.convert_to = "raw";
    s.w.ctx.convert_pool = NULL;
    import_disk("qcow2", "bare", "active");
    check_int(qemu.runs, 0);
}

static void the_task_says_why_a_conversion_failed(void **state)
{
    (void)state;
    qemu.fail = TSR_EIO;
    import_disk("qcow2", "bare", "queued");
    task_is(&s, "failure", "The data could not be converted: qemu-img: out of order");
    has_format("qcow2", -1);
    all_removed();
    qemu.fail = 0;
    qemu.fills = true;
    import_disk("qcow2", "bare", "queued");
    task_is(&s, "failure", "The data could not be converted: no space left");
    all_removed();
    import_disk("qcow2", "bare", "queued"); /* now it is full from the beginning */
    task_is(&s, "failure", "The data could not be stored for its conversion: no space left");
    check_int(qemu.runs, 0);
    all_removed();
    room = INT64_MAX;
    qemu.fills = false;
    s.w.limits.image_size_cap = MADE - 1;
    import_disk("qcow2", "bare", "queued");
    task_is(&s, "failure", "larger than the limit");
    all_removed();
}

static void what_cannot_be_stored_afterwards_fails_the_import(void **state)
{
    (void)state;
    qemu.alone = true;
    import_disk("qcow2", "bare", "queued");
    task_is(&s, "failure", "No host can take image data at present.");
    check_int(qemu.runs, 1);
    all_removed();
    world_hosts(&s.w, HOSTS);
    qemu.alone = false;
    uint8_t *data = disk("qcow2"); /* its disk has 16 MiB */
    data[28] = 1;
    create_as(&s, "qcow2");
    check_ok(put_data(&s, data, SIZE));
    check_ok(import_direct(&s));
    import_ended(&s, "queued");
    task_is(&s, "failure", "The virtual size of the image is larger than the limit.");
    check_int(qemu.runs, 1);
    all_removed();
    s.w.limits.image_size_cap = (16 << 20) + 0x1000; /* exactly as large */
    check_ok(put_data(&s, data, SIZE));
    check_ok(import_direct(&s));
    import_ended(&s, "queued"); /* it passes the limit, but the played result is too small */
    task_is(&s, "failure", "from one of 16781312 bytes, so its end would be lost");
    check_int(qemu.runs, 2);
    all_removed();
    free(data);
}

/* The setting allows more than a manifest can list. */
static void only_a_result_in_qcow2_may_have_a_larger_disk(void **state)
{
    (void)state;
    uint8_t *qcow2 = disk("qcow2");
    memcpy(made, qcow2, HEADER);
    free(qcow2);
    made[30] = 0xc4; /* SIZE in whole sectors */
    s.w.limits.cap_as_set = 4 * MADE;
    s.rules.convert_to = "qcow2";
    qemu.made = SIZE / 2;
    stage_and_lower_the_limit("raw", SIZE - 1, "active");
    stage_has(&s, made, SIZE / 2);

    qemu.made = SIZE;
    stage_and_lower_the_limit("raw", SIZE - 1, "queued");
    task_is(&s, "failure", "limit of 49999 bytes. No image in this cluster can be larger");
    all_removed();

    s.rules.convert_to = "raw";
    qemu.runs = 0;
    stage_and_lower_the_limit("qcow2", 4095, "queued");
    task_is(&s, "failure", "limit of 4095 bytes. No image in this cluster can be larger");
    check_int(qemu.runs, 0);
    all_removed();
}

/* The image can have the new format already, while the staged data has the old one. */
static void the_next_process_converts_again(void **state)
{
    (void)state;
    uint8_t *data = disk("qcow2");
    create_as(&s, "qcow2");
    check_ok(put_data(&s, data, SIZE));
    fake.match = "import.finish";
    fake.refuse = 1;
    check_ok(import_direct(&s));
    for (int i = 0; i < 200000 && fake.refuse > 0; i++) {
        check(virtual_step(&s.w.c.v, UINT64_MAX));
    }
    json_t *record = world_record(&s.w, s.id);
    check_str(json_str(record, "disk_format"), "raw");
    check_str(json_str(record, "status"), "importing");
    json_decref(record);
    stage_restart(&s, 77);
    check_ok(fs_mkdirs(fs_real(), test_path(s.w.ctx.convert_dir, "left")));
    check_ok(fs_write_file(fs_real(), test_path(s.w.ctx.convert_dir, "left/in"), "x", 1));
    qemu.said[0] = '\0';
    image_importer_watch(s.importer);
    import_ended(&s, "active");
    check_int(qemu.runs, 2);
    check_str(qemu.said,
              "qemu-img convert -O raw -t unsafe --image-opts driver=qcow2,file.filename=in out");
    stage_has(&s, made, MADE);
    all_removed();
    free(data);
}

/* --- the world ----------------------------------------------------------------------------------
 */

static int begin(void **state)
{
    (void)state;
    static struct fs_ops ops;
    ops = *fs_real()->ops;
    ops.space = played_space;
    fs_real()->ops = &ops;
    room = INT64_C(1) << 30;
    memset(&qemu, 0, sizeof(qemu));
    qemu.made = MADE;
    open_files = files_open();
    made = image_data(9, MADE);
    stage_open(&s);
    s.w.limits.image_size_cap = MADE;
    s.w.ctx.spool_pool = &s.w.c.v.pools[1].base;
    s.w.ctx.convert_pool = &s.w.c.v.pools[2].base;
    s.w.ctx.convert_dir = test_dir();
    s.rules.convert_to = "raw";
    s.rules.convert_ms = 5000;
    return 0;
}

static int begin_fast(void **state)
{
    world_fast = true;
    int rv = begin(state);
    world_fast = false;
    return rv;
}

static int end(void **state)
{
    (void)state;
    stage_close(&s);
    free(made);
    return 0;
}

#define with(f) cmocka_unit_test_setup_teardown(f, begin, end)

TEST_MAIN(cmocka_unit_test_setup_teardown(the_image_is_what_qemu_makes_of_the_data, begin_fast,
                                          end),
          with(the_image_is_what_qemu_makes_of_the_data), with(other_data_stays_as_it_is),
          with(what_is_no_raw_disk_is_not_wrapped),
          with(only_a_result_in_qcow2_may_have_a_larger_disk),
          with(what_cannot_be_stored_afterwards_fails_the_import),
          with(the_task_says_why_a_conversion_failed), with(the_next_process_converts_again))
