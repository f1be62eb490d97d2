/* Lines of the log that are about data have its whole name, with which operators look for it. */
#include "replicas.h"
#include "tessera/base/log.h"

static const struct {
    const char *text;
    bool chunk; /* the name is that of the first chunk, not of the image's manifest */
} lines[] = {{"replica is present manifest=", false},
             {"replica dropped manifest=", false},
             {"bad copy quarantined chunk=", true},
             {"bad or lost copy replaced chunk=", true},
             {"DATA_LOST: no host has all of the data manifest=", false}};
static unsigned found[array_len(lines)];
static char manifest[65], chunk[65];

static void look(void *arg, enum log_level level, const char *line)
{
    (void)arg;
    (void)level;
    for (size_t i = 0; i < array_len(lines); i++) {
        const char *at = strstr(line, lines[i].text);
        found[i] += at != NULL &&
                    strncmp(at + strlen(lines[i].text), lines[i].chunk ? chunk : manifest, 64) == 0;
    }
}

static void a_line_about_data_names_it(void **state)
{
    static const uint64_t two[] = {1, 2};
    (void)state;
    uint8_t data[TEST_CHUNK];
    struct chunk_id first, id = stored(1, two, 2, "[1,2,3]");
    char path[128];
    uint64_t good;
    for (unsigned i = 0; i < TEST_CHUNK; i++) {
        data[i] = image_byte(1, i);
    }
    digest_of(DIGEST_SHA256, data, sizeof(data), first.bytes);
    hex_encode(first.bytes, 32, chunk);
    hex_encode(id.bytes, 32, manifest);
    snprintf(path, sizeof(path), "/images/chunks/%.2s/%s", chunk, chunk);
    log_set_sink(look, NULL);

    starts(3);
    virtual_sleep(&w.c.v, 5000);
    check_ok(enters("{'op':'image.place','id':'%s','placement':[1,2]}", image_id(1)));
    virtual_sleep(&w.c.v, 10000);
    check(sim_fs_flip(w.c.envs[1].fs, path, 5, 1));
    cluster_store_again(&w.c, 1);
    check_ok(cluster_read(&w.c, 1, &id, 1, 0, UINT64_MAX, two, 2, false, &good));
    cluster_settle(&w.c);
    check_ok(fs_unlink(w.c.envs[1].fs, path));
    check_ok(fs_unlink(w.c.envs[2].fs, path));
    check_ok(enters("{'op':'image.place','id':'%s','placement':[1,2,3]}", image_id(1)));
    virtual_sleep(&w.c.v, 30000);

    log_set_sink(NULL, NULL);
    for (size_t i = 0; i < array_len(lines); i++) {
        if (found[i] != 1) {
            print_error("%s %u\n", lines[i].text, found[i]);
        }
        check_int(found[i], 1);
    }
}

TEST_MAIN(with(a_line_about_data_names_it))
