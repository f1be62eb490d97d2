/* There are two barriers, and either is enough: an empty network namespace, and a seccomp filter.
 * Containers and Ubuntu 24.04 refuse the namespace to ordinary users, and emulators the filter. */
#include "sys/no_network.h"

#include <sched.h>

#include "sys/call_filter.h"
#include "tessera/base/assert.h"

static bool refuse_sockets(void)
{
#ifdef CALL_FILTER_ARCH
    struct sock_filter steps[] = {
        REFUSE_OTHER_ABIS,
        /* This includes local sockets, such as the daemon's, which no namespace hides. */
        REFUSE(SYS_socket, EACCES),
        REFUSE(SYS_connect, EACCES),
        /* A ring makes sockets without a system call. QEMU falls back to epoll. */
        REFUSE(SYS_io_uring_setup, ENOSYS),
        /* These would reach the sockets of the parent. */
        REFUSE(SYS_ptrace, EPERM),
        REFUSE(SYS_process_vm_writev, EPERM),
        REFUSE(SYS_pidfd_getfd, EPERM),
        ALLOW_THE_REST,
    };
    struct sock_fprog filter = {.len = array_len(steps), .filter = steps};
    return prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) == 0;
#else
    return false;
#endif
}

bool network_leave(void)
{
    bool alone = unshare(CLONE_NEWNET) == 0 || unshare(CLONE_NEWUSER | CLONE_NEWNET) == 0;
    bool filtered = refuse_sockets();
    return alone || filtered;
}
