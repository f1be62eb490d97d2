/* The steps of a seccomp filter that refuses some system calls. CALL_FILTER_ARCH is defined only on
 * the processors for which there are filters. */
#ifndef SYS_CALL_FILTER_H
#define SYS_CALL_FILTER_H

#include <errno.h>
#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <sys/prctl.h>
#include <sys/syscall.h>

#if defined(__x86_64__)
#define CALL_FILTER_ARCH AUDIT_ARCH_X86_64
#elif defined(__aarch64__)
#define CALL_FILTER_ARCH AUDIT_ARCH_AARCH64
#endif

enum { FIRST_X32_CALL = 0x40000000 };

#define LOAD(field) BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, field))
#define FAIL(error) BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | (error))
#define REFUSE(call, error) BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, (call), 0, 1), FAIL(error)
#define ALLOW_THE_REST BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)

/* The first steps, after which the number of the call is loaded. The processor's other ABIs have
 * other numbers for the same calls. */
#define REFUSE_OTHER_ABIS                                                                  \
    LOAD(arch), BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, CALL_FILTER_ARCH, 1, 0), FAIL(ENOSYS), \
        LOAD(nr), BPF_JUMP(BPF_JMP | BPF_JGE | BPF_K, FIRST_X32_CALL, 0, 1), FAIL(ENOSYS)

#endif
