#include "base/processor.h"

#if defined(__x86_64__)
#include <cpuid.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/digest_private.h"

static bool has[PROCESSOR_FEATURES];

/* OpenSSL describes the processor as "OPENSSL_ia32cap=0x...:0x...". The lower half of the second
 * number is EBX of CPUID's leaf 7, without the bits that the operator has masked. */
static unsigned allowed_by_openssl(void)
{
    const char *settings = digest_cpu_settings();
    const char *numbers = settings != NULL ? strstr(settings, "ia32cap=") : NULL;
    const char *colon = numbers != NULL ? strchr(numbers, ':') : NULL;
    return colon != NULL ? (unsigned)strtoull(colon + 1, NULL, 16) : ~0u;
}

/* Unlike CPUID, __builtin_cpu_supports also knows whether the kernel saves the wide registers. */
static void ask_processor(void)
{
    unsigned eax, ebx = 0, ecx, edx;
    (void)__get_cpuid_count(7, 0, &eax, &ebx, &ecx, &edx);
    ebx &= allowed_by_openssl();
    has[PROCESSOR_SHA] = (ebx & bit_SHA) != 0 && __builtin_cpu_supports("sse4.1");
    has[PROCESSOR_AVX2] = (ebx & bit_AVX2) != 0 && __builtin_cpu_supports("avx2");
    has[PROCESSOR_AVX512] = (ebx & bit_AVX512F) != 0 && __builtin_cpu_supports("avx512vl");
}

/* It asks only once, because a virtual machine takes long to answer. */
bool processor_has(enum processor_feature feature)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, ask_processor);
    return has[feature];
}
#else
bool processor_has(enum processor_feature feature)
{
    (void)feature;
    return false;
}
#endif
