/* The library keeps one message in each lane of a vector register. A pass takes the same time
 * however many lanes are in use, and one with the sixteen lanes of AVX-512 takes longer than one
 * with the eight of AVX2. So AVX-512 gets only the batches that AVX2 cannot take at once.
 *
 * The library's structs change between its minor versions, although its file keeps the name. So we
 * use only the version whose header we were compiled with, and compare its first results with
 * OpenSSL's. */
#include "base/multi_buffer.h"

#ifdef TSR_IPSEC_MB
#include <intel-ipsec-mb.h>
#endif

#if defined(IMB_VERSION_NUM) && IMB_VERSION_NUM >= 0x10300 /* older ones take one at a time */
#include <dlfcn.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "base/processor.h"
#include "tessera/base/assert.h"

enum { MAJOR = IMB_VERSION_NUM >> 16, MINOR = IMB_VERSION_NUM >> 8 & 0xff };
enum { SUM_BYTES = 32, IDLE_MAX = 8 };

/* One set of instructions. A manager has the state of a batch. Making one takes long, so those
 * that are not in use are kept. */
struct engine {
    void (*init)(IMB_MGR *manager);
    IMB_MGR *idle[IDLE_MAX];
    size_t idle_count;
};

static struct {
    unsigned (*version)(void);
    uint64_t (*features)(void);
    IMB_MGR *(*alloc)(uint64_t flags);
    void (*free)(IMB_MGR *manager);
    int (*error)(IMB_MGR *manager);
    struct engine avx2, avx512;
    size_t width;
    char problem[128];
    pthread_mutex_t lock; /* guards the idle managers */
} library = {.lock = PTHREAD_MUTEX_INITIALIZER};

/* --- hashing -------------------------------------------------------------------------------- */

static IMB_MGR *manager_take(struct engine *engine)
{
    pthread_mutex_lock(&library.lock);
    IMB_MGR *manager = engine->idle_count > 0 ? engine->idle[--engine->idle_count] : NULL;
    pthread_mutex_unlock(&library.lock);
    if (manager != NULL || (manager = library.alloc(IMB_FLAG_SHANI_OFF)) == NULL) {
        return manager;
    }
    engine->init(manager);
    if (library.error(manager) != 0) {
        library.free(manager);
        return NULL;
    }
    return manager;
}

static void manager_return(struct engine *engine, IMB_MGR *manager)
{
    pthread_mutex_lock(&library.lock);
    bool kept = engine->idle_count < IDLE_MAX;
    if (kept) {
        engine->idle[engine->idle_count++] = manager;
    }
    pthread_mutex_unlock(&library.lock);
    if (!kept) {
        library.free(manager);
    }
}

/* Returns a job that has ended, or NULL. The library's checks of a job are made for packets, and
 * are skipped. */
static const IMB_JOB *submit(IMB_MGR *manager, const struct digest_input *input)
{
    IMB_JOB *job = IMB_GET_NEXT_JOB(manager);
    *job = (IMB_JOB){.cipher_mode = IMB_CIPHER_NULL,
                     .cipher_direction = IMB_DIR_ENCRYPT,
                     .chain_order = IMB_ORDER_HASH_CIPHER,
                     .hash_alg = IMB_AUTH_SHA_256,
                     .auth_tag_output = input->out,
                     .auth_tag_output_len_in_bytes = SUM_BYTES};
    job->src = input->data;
    job->msg_len_to_hash_in_bytes = input->size;
    return IMB_SUBMIT_JOB_NOCHECK(manager);
}

bool multi_buffer_hash(const struct digest_input *inputs, size_t count)
{
    struct engine *engine = count > DIGEST_BATCH ? &library.avx512 : &library.avx2;
    const IMB_JOB *job;
    size_t completed = 0;
    tsr_assert(count <= library.width);
    IMB_MGR *manager = manager_take(engine);
    if (manager == NULL) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        job = submit(manager, &inputs[i]);
        completed += job != NULL && job->status == IMB_STATUS_COMPLETED;
    }
    while ((job = IMB_FLUSH_JOB(manager)) != NULL) {
        completed += job->status == IMB_STATUS_COMPLETED;
    }
    manager_return(engine, manager);
    return completed == count;
}

/* --- loading -------------------------------------------------------------------------------- */

/* ISO C has no cast from the result of dlsym to a pointer to a function. */
static bool find(void *handle, const char *name, void *function_out)
{
    void *address = dlsym(handle, name);
    memcpy(function_out, &address, sizeof(address));
    return address != NULL;
}

static bool find_all(void *handle)
{
    return find(handle, "imb_get_version", &library.version) &&
           library.version() >> 8 == IMB_VERSION_NUM >> 8 &&
           find(handle, "imb_get_feature_flags", &library.features) &&
           find(handle, "alloc_mb_mgr", &library.alloc) &&
           find(handle, "free_mb_mgr", &library.free) &&
           find(handle, "imb_get_errno", &library.error) &&
           find(handle, "init_mb_mgr_avx2", &library.avx2.init) &&
           find(handle, "init_mb_mgr_avx512", &library.avx512.init);
}

/* Hashes @width messages of different lengths in both ways. If they agree, that width is used. */
static bool try_width(size_t width)
{
    enum { STEP = 61 };
    uint8_t data[DIGEST_BATCH_WIDEST * STEP], sums[DIGEST_BATCH_WIDEST][SUM_BYTES], want[SUM_BYTES];
    struct digest_input inputs[DIGEST_BATCH_WIDEST];
    size_t before = library.width;
    for (size_t i = 0; i < sizeof(data); i++) {
        data[i] = (uint8_t)i;
    }
    for (size_t i = 0; i < width; i++) {
        inputs[i] = (struct digest_input){data, (i + 1) * STEP, sums[i]};
    }
    library.width = width;
    bool agree = multi_buffer_hash(inputs, width);
    for (size_t i = 0; agree && i < width; i++) {
        digest_of(DIGEST_SHA256, data, inputs[i].size, want);
        agree = memcmp(want, sums[i], SUM_BYTES) == 0;
    }
    library.width = agree ? width : before;
    return agree;
}

/* A manager also sets up the library's ciphers, and crashes if the processor lacks their
 * instructions. Virtual processors often have AVX2 without AES-NI or PCLMULQDQ. */
static bool has_all(uint64_t features)
{
    return (library.features() & features) == features;
}

static void set_problem(const char *what)
{
    (void)snprintf(library.problem, sizeof(library.problem), "version %d.%d of libipsec-mb %s",
                   MAJOR, MINOR, what);
}

static bool runs_where_built(void)
{
    char line[256];
    bool same = false;
    FILE *file = fopen("/etc/os-release", "re");
    if (file == NULL) {
        return false;
    }
    while (!same && fgets(line, sizeof(line), file) != NULL) {
        same = strcmp(line, "PRETTY_NAME=\"" TSR_BUILT_ON "\"\n") == 0;
    }
    (void)fclose(file);
    return same;
}

/* Only the system on which the program was built is known to offer the version that it needs. */
static void explain_absence(void)
{
    if (runs_where_built()) {
        set_problem("is not installed");
    } else {
        (void)snprintf(
            library.problem, sizeof(library.problem),
            "this program was built on %.40s, and can use only the libipsec-mb of that system",
            TSR_BUILT_ON);
    }
}

static void load(void)
{
    char name[32];
    (void)snprintf(name, sizeof(name), "libIPSec_MB.so.%d", MAJOR);
    void *handle = dlopen(name, RTLD_NOW | RTLD_LOCAL);
    if (handle == NULL || !find_all(handle)) {
        explain_absence();
    } else if (!has_all(IMB_CPUFLAGS_AVX2)) {
        set_problem("needs instructions that this processor lacks, such as AES-NI or PCLMULQDQ");
    } else if (!try_width(DIGEST_BATCH)) {
        set_problem("does not work on this processor");
    } else if (processor_has(PROCESSOR_AVX512) && has_all(IMB_CPUFLAGS_AVX512)) {
        (void)try_width(DIGEST_BATCH_WIDEST);
    }
}

const char *multi_buffer_problem(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    if (!processor_has(PROCESSOR_AVX2)) {
        return "the processor lacks AVX2";
    }
    (void)pthread_once(&once, load);
    return library.width > 0 ? NULL : library.problem;
}

size_t multi_buffer_width(void)
{
    return library.width;
}
#else
const char *multi_buffer_problem(void)
{
    return "this program was built without libipsec-mb";
}

size_t multi_buffer_width(void)
{
    return 0;
}

bool multi_buffer_hash(const struct digest_input *inputs, size_t count)
{
    (void)inputs;
    (void)count;
    return false;
}
#endif
