/* Programs with limits: real ones, small. */
#include "open_files.h"
#include "child.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <netinet/in.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <pthread.h>
#include <time.h>

#include "tessera/sys/fs.h"
#include "tessera/sys/inherited.h"
#include "tessera/sys/process.h"

/* ThreadSanitizer maps terabytes, and it sometimes needs more between setrlimit and exec. */
#if defined(__SANITIZE_THREAD__)
#define MEMORY_MAX (UINT64_C(1) << 57)
#else
#define MEMORY_MAX (UINT64_C(512) << 20)
#endif

static int run_sh(const char *dir, const char *script, uint64_t timeout_ms, bool (*stop)(void *arg),
                  struct err *err)
{
    const char *argv[] = {"sh", "-c", script, NULL};
    struct process_options o = {.argv = argv,
                                .dir = dir,
                                .memory_max = MEMORY_MAX,
                                .file_max = 1 << 20,
                                .timeout_ms = timeout_ms,
                                .stop = stop};
    return process_run(&o, err);
}

static void it_runs_where_it_shall_and_tells_how_it_ended(void **state)
{
    (void)state;
    struct err err = {0};
    const char *dir = test_dir();
    char *text = NULL;
    size_t size;
    check_ok(run_sh(dir, "echo here >made", 10000, NULL, &err));
    check_ok(fs_read_file(fs_real(), test_path(dir, "made"), 100, &text, &size));
    check_str(text, "here\n");
    free(text);
    check_code(run_sh(dir, "echo no; echo bad things >&2; exit 3", 10000, NULL, &err), TSR_EIO);
    check(strstr(err.msg, "bad things") != NULL);
    check_code(run_sh(dir, "seq 10000; printf 'last\\twords\\n'; exit 3", 10000, NULL, &err),
               TSR_EIO);
    check(strncmp(err.msg, "sh failed: ... 9972 9973 ", 25) == 0);
    check_str(err.msg + strlen(err.msg) - 17, "10000 last words ");
    check_code(run_sh(dir, "kill -9 $$", 10000, NULL, &err), TSR_EIO);
    const char *argv[] = {"no-such-program-is-there", NULL};
    struct process_options o = {
        .argv = argv, .dir = dir, .memory_max = MEMORY_MAX, .timeout_ms = 1000};
    check_code(process_run(&o, &err), TSR_ENOENT);
    argv[0] = test_path(dir, "made"); /* is there, and no program */
    check_code(process_run(&o, &err), TSR_EIO);
}

static void a_program_that_uses_too_much_memory_is_ended(void **state)
{
    (void)state;
    struct err err = {0};
    const char *argv[] = {"sh", "-c", "x=$(seq 2000000); sleep 60; :", NULL};
    struct process_options o = {.argv = argv,
                                .dir = "/",
                                .memory_max = MEMORY_MAX,
                                .resident_max = 8 << 20,
                                .timeout_ms = 60000};
    check_code(process_run(&o, &err), TSR_ETOOBIG);
    check_str(err.msg, "sh needs more than 8 MiB of memory");
}

static bool children_are_late;

static void delay_child(void)
{
    (void)nanosleep(&(struct timespec){.tv_nsec = children_are_late ? 400000000 : 0}, NULL);
}

/* On a busy machine, a child may take long to get to its exec. */
static void the_memory_of_the_parent_does_not_count(void **state)
{
    (void)state;
    enum { OWN = 32 << 20 };
    struct err err = {0};
    const char *argv[] = {"true", NULL};
    struct process_options o = {.argv = argv,
                                .dir = "/",
                                .memory_max = MEMORY_MAX,
                                .resident_max = OWN / 2,
                                .timeout_ms = 60000};
    char *volatile own = malloc(OWN);
    memset(own, 1, OWN);
    check_int(pthread_atfork(NULL, NULL, delay_child), 0);
    children_are_late = true;
    int rv = process_run(&o, &err);
    children_are_late = false;
    free(own);
    check_ok(rv);
}

static void it_uses_the_descriptors_of_the_caller(void **state)
{
    (void)state;
    int in[2] = {-1, -1}, out[2] = {-1, -1};
    char got[8] = "";
    check(pipe(in) == 0 && pipe(out) == 0 && write(in[1], "data", 4) == 4 && close(in[1]) == 0);
    struct process_options o = {.argv = (const char *[]){"sh", "-c", "echo log >&2; cat", NULL},
                                .dir = "/",
                                .trusted = true,
                                .network = true,
                                .timeout_ms = 60000,
                                .input_fd = in[0],
                                .output_fd = out[1]};
    check_ok(process_run(&o, NULL));
    check(close(in[0]) == 0 && close(out[1]) == 0);
    check_int(read(out[0], got, sizeof(got) - 1), 4);
    check_str(got, "data");
    check_int(close(out[0]), 0);

    struct buf text = {0};
    o.argv = (const char *[]){"head", "-c", "2000000", "/dev/zero", NULL};
    o.input_fd = o.output_fd = 0;
    o.output = &text;
    check_code(process_run(&o, NULL), TSR_EIO);
    buf_clear(&text);
    o.output_max = 2000000;
    check_ok(process_run(&o, NULL));
    check_int(text.size, 2000000);
    buf_free(&text);
}

static void limits_hold(void **state)
{
    (void)state;
    struct err err = {0};
    const char *dir = test_dir();
    check_code(run_sh(dir, "head -c 2000000 /dev/zero >big", 20000, NULL, &err), TSR_EIO);
    struct fs_stat st;
    check_ok(fs_stat(fs_real(), test_path(dir, "big"), &st));
    check_int(st.size, 1 << 20);
    check_code(run_sh(dir, "sleep 60 & wait", 300, NULL, &err), TSR_ETIMEOUT);
    check_ok(
        run_sh(dir, "test \"$(ulimit -c)\" = 0 && test \"$(ulimit -n)\" = 64", 10000, NULL, &err));
    char memory[64];
    (void)snprintf(memory, sizeof(memory), "test $(ulimit -v) = %llu",
                   (unsigned long long)MEMORY_MAX / 1024);
    check_ok(run_sh(dir, memory, 10000, NULL, &err));
    /* nothing is inherited: 0, 1, 2 and what ls opens */
    check_ok(run_sh(dir, "test $(ls /proc/self/fd | wc -l) -le 4", 10000, NULL, &err));
    check_ok(run_sh(dir, "test -z \"$HOME$USER\"", 10000, NULL, &err));
    check_ok(run_sh(dir, "echo >own && test $(stat -c %a own) = 600", 10000, NULL, &err));
    check_ok(run_sh(dir, "test $(nice) -ge 10", 10000, NULL, &err));
}

static int can_leave_the_network(void)
{
    return unshare(CLONE_NEWNET) == 0 || unshare(CLONE_NEWUSER | CLONE_NEWNET) == 0;
}

static void it_has_no_network_unless_it_needs_one(void **state)
{
    (void)state;
    struct err err = {0};
    char own[64] = "", script[200];
    if (in_child(NULL, can_leave_the_network) != 1) {
        skip();
    }
    check(readlink("/proc/self/ns/net", own, sizeof(own) - 1) > 0);
    (void)snprintf(script, sizeof(script), "test \"$(readlink /proc/self/ns/net)\" != '%s'", own);
    check_ok(run_sh("/", script, 10000, NULL, &err));
}

static void it_can_be_told_more_and_keep_the_network(void **state)
{
    (void)state;
    struct err err = {0};
    static const char script[] = "test \"$A$B\" = 'one two$(id)' && test -n \"$PATH\" &&"
                                 "test \"$(readlink /proc/self/ns/net)\" = \"$NET\" &&"
                                 "grep -q 'CapAmb:.0000000000000000' /proc/self/status";
    char net[64] = "NET=";
    ssize_t n = readlink("/proc/self/ns/net", net + 4, sizeof(net) - 5);
    check(n > 0);
    const char *argv[] = {"sh", "-c", script, NULL};
    const char *environment[] = {"A=one ", "B=two$(id)", net, NULL};
    struct process_options o = {.argv = argv,
                                .dir = "/",
                                .environment = environment,
                                .network = true,
                                .memory_max = UINT64_MAX,
                                .file_max = UINT64_MAX,
                                .timeout_ms = 10000};
    check_ok(process_run(&o, &err));
}

static bool stop_now(void *arg)
{
    (void)arg;
    return true;
}

static void it_can_be_stopped_with_all_it_started(void **state)
{
    (void)state;
    struct err err = {0};
    const char *dir = test_dir();
    time_t began = time(NULL);
    check_code(run_sh(dir, "(sleep 50; echo late >late) & sleep 60", 60000, stop_now, &err),
               TSR_ECANCELED);
    check(time(NULL) - began < 20);
    struct fs_stat st;
    check_code(fs_stat(fs_real(), test_path(dir, "late"), &st), TSR_ENOENT);
}

static void ignore_children(void)
{
    (void)signal(SIGCHLD, SIG_IGN);
}

/* 0: each end was told as it was, or, without a status, as a failure. */
static int failure_is_told(void)
{
    struct err err = {0};
    int bad = run_sh("/", "exit 3", 10000, NULL, &err);
    return bad == TSR_EIO && strstr(err.msg, "not tell how") != NULL ? 0 : 1;
}

static int settled_is_exact(void)
{
    struct err err = {0};
    inherited_settle();
    return run_sh("/", "exit 3", 10000, NULL, &err) == TSR_EIO &&
                   run_sh("/", "exit 0", 10000, NULL, &err) == 0
               ? 0
               : 1;
}

static void an_end_without_a_status_is_a_failure(void **state)
{
    (void)state;
    check_int(in_child(ignore_children, failure_is_told), 0);
    check_int(in_child(ignore_children, settled_is_exact), 0);
}

static void odd_in_every_way(void)
{
    sigset_t all;
    struct rlimit small = {1 << 20, 1 << 20}, few = {40, 40};
    (void)sigfillset(&all);
    for (int number = 1; number < NSIG; number++) {
        (void)signal(number, SIG_IGN);
    }
    (void)sigprocmask(SIG_SETMASK, &all, NULL);
    (void)umask(0777);
    (void)setrlimit(RLIMIT_CPU, &(struct rlimit){5, 5});
    (void)setrlimit(RLIMIT_FSIZE, &small);
    (void)setrlimit(RLIMIT_NOFILE, &few);
    (void)close(0), (void)close(1), (void)close(2);
}

/* No signal is ignored or blocked for the program, and it finds its three files. Its limits are
 * those of this process where they are lower. */
static int program_is_as_always(void)
{
    struct err err = {0};
    static const char script[] =
        "grep -q '^SigIgn:.0000000000000000$' /proc/self/status && "
        "grep -q '^SigBlk:.0000000000000000$' /proc/self/status && "
        "test -e /proc/self/fd/0 && test -e /proc/self/fd/1 && test -e /proc/self/fd/2 && "
        "test $(ulimit -n) = 40 && test $(ulimit -t) = 5 && echo said && exit 3";
    int rv = run_sh("/", script, 60000, NULL, &err);
    return rv == TSR_EIO && strstr(err.msg, "failed: said") != NULL ? 0 : 1;
}

static int process_is_settled(void)
{
    struct sigaction now;
    sigset_t mask;
    inherited_settle();
    bool ok = sigaction(SIGTERM, NULL, &now) == 0 && now.sa_handler == SIG_DFL &&
              sigaction(SIGXFSZ, NULL, &now) == 0 && now.sa_handler == SIG_IGN &&
              pthread_sigmask(SIG_SETMASK, NULL, &mask) == 0 && sigismember(&mask, SIGTERM) == 0 &&
              umask(0) == 077 && open("/dev/null", O_RDONLY) > 2 && inherited_file_max() == 1 << 20;
    return ok ? program_is_as_always() : 2;
}

static void limited_for_now(void)
{
    (void)setrlimit(RLIMIT_NOFILE, &(struct rlimit){40, 80});
    (void)setrlimit(RLIMIT_FSIZE, &(struct rlimit){1 << 20, 2 << 20});
}

static int has_all_it_may_have(void)
{
    struct rlimit files = {0, 0}, size = {0, 0};
    inherited_settle();
    return getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_cur == 80 &&
                   getrlimit(RLIMIT_FSIZE, &size) == 0 && size.rlim_cur == 2 << 20 &&
                   inherited_file_max() == 2 << 20
               ? 0
               : 1;
}

enum { HIGH_FILE = 100, CANNOT = 9 }; /* above the program's own limit */

/* Puts this process into a sandbox that does not know @call. */
static bool forbid(unsigned call)
{
    struct sock_filter steps[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, call, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | ENOSYS),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)};
    struct sock_fprog filter = {.len = array_len(steps), .filter = steps};
    return prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
           prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) == 0;
}

static bool forbid_further_filters(void)
{
    struct sock_filter steps[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_prctl, 0, 3),
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, args)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, PR_SET_SECCOMP, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EINVAL),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)};
    struct sock_fprog filter = {.len = array_len(steps), .filter = steps};
    return prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) == 0;
}

/* Returns 0, or the number of the step that went wrong. */
static int no_network_without_namespaces(void)
{
    struct err err = {0};
    struct sockaddr_in own = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof(own);
    char script[100];
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    if (fd < 0 || bind(fd, (struct sockaddr *)&own, size) != 0 || listen(fd, 1) != 0 ||
        getsockname(fd, (struct sockaddr *)&own, &size) != 0 || !forbid(SYS_unshare)) {
        return CANNOT;
    }
    (void)snprintf(script, sizeof(script), "bash -c ': </dev/tcp/127.0.0.1/%d'",
                   ntohs(own.sin_port));
    if (run_sh("/", script, 60000, NULL, &err) != TSR_EIO ||
        strstr(err.msg, "socket: Permission denied") == NULL) {
        return 1;
    }
    return forbid_further_filters() && run_sh("/", "true", 60000, NULL, &err) == TSR_EIO &&
                   strstr(err.msg, "must run without network") != NULL
               ? 0
               : 2;
}

static void without_namespaces_it_gets_no_socket_or_does_not_run(void **state)
{
    (void)state;
    int rv = in_child(NULL, no_network_without_namespaces);
    if (rv == CANNOT) {
        skip();
    }
    check_int(rv, 0);
}

static int files_stay_here_in_a_sandbox(void)
{
    struct err err = {0};
    if (setrlimit(RLIMIT_NOFILE, &(struct rlimit){2 * HIGH_FILE, 2 * HIGH_FILE}) != 0 ||
        !forbid(SYS_close_range)) {
        return CANNOT;
    }
    int low = dup(0), high = dup2(0, HIGH_FILE);
    char script[100];
    (void)snprintf(script, sizeof(script),
                   "test ! -e /proc/self/fd/%d && test ! -e /proc/self/fd/%d", low, high);
    return low > 2 && high == HIGH_FILE ? -run_sh("/", script, 60000, NULL, &err) : 1;
}

static void no_file_is_handed_on_from_a_sandbox(void **state)
{
    (void)state;
    int rv = in_child(NULL, files_stay_here_in_a_sandbox);
    if (rv == CANNOT) {
        skip();
    }
    check_int(rv, 0);
}

/* As a unit with AmbientCapabilities gives it. */
static int a_lent_right_stays_here(void)
{
    struct __user_cap_header_struct head = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct data[_LINUX_CAPABILITY_U32S_3] = {{0}};
    struct err err = {0};
    if (syscall(SYS_capget, &head, data) != 0) {
        return CANNOT;
    }
    data[0].inheritable |= 1U << CAP_NET_RAW;
    if (syscall(SYS_capset, &head, data) != 0 ||
        prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_RAISE, CAP_NET_RAW, 0, 0) != 0) {
        return CANNOT;
    }
    return -run_sh("/", "grep -q 'CapAmb:.0000000000000000' /proc/self/status", 60000, NULL, &err);
}

static void no_right_is_handed_on(void **state)
{
    (void)state;
    int rv = in_child(NULL, a_lent_right_stays_here);
    if (rv == CANNOT) {
        skip();
    }
    check_int(rv, 0);
}

static void limits_are_raised_as_far_as_allowed(void **state)
{
    (void)state;
    check_int(in_child(limited_for_now, has_all_it_may_have), 0);
}

static void nothing_odd_is_handed_on(void **state)
{
    (void)state;
    check_int(in_child(odd_in_every_way, process_is_settled), 0);
}

/* The first file stands for a socket of the service manager. */
static int passes_on_only_sockets(void)
{
    char pid[24];
    (void)snprintf(pid, sizeof(pid), "%d", (int)getpid());
    bool ready = setenv("LISTEN_PID", pid, 1) == 0 && setenv("LISTEN_FDS", "1", 1) == 0 &&
                 dup2(STDERR_FILENO, 3) == 3 && dup2(STDERR_FILENO, 4) == 4 &&
                 dup2(STDERR_FILENO, 40) == 40;
    inherited_pass_on();
    return ready && fcntl(STDERR_FILENO, F_GETFD) == 0 && fcntl(3, F_GETFD) == 0 &&
                   fcntl(4, F_GETFD) == FD_CLOEXEC && fcntl(40, F_GETFD) == FD_CLOEXEC
               ? 0
               : 1;
}

static void a_restart_keeps_only_the_sockets_of_the_service_manager(void **state)
{
    (void)state;
    check_int(in_child(NULL, passes_on_only_sockets), 0);
}

TEST_MAIN(cmocka_unit_test(a_restart_keeps_only_the_sockets_of_the_service_manager),
          cmocka_unit_test(it_runs_where_it_shall_and_tells_how_it_ended),
          cmocka_unit_test(it_uses_the_descriptors_of_the_caller), cmocka_unit_test(limits_hold),
          cmocka_unit_test(the_memory_of_the_parent_does_not_count),
          cmocka_unit_test(a_program_that_uses_too_much_memory_is_ended),
          cmocka_unit_test(it_has_no_network_unless_it_needs_one),
          cmocka_unit_test(it_can_be_told_more_and_keep_the_network),
          cmocka_unit_test(it_can_be_stopped_with_all_it_started),
          cmocka_unit_test(an_end_without_a_status_is_a_failure),
          cmocka_unit_test(no_file_is_handed_on_from_a_sandbox),
          cmocka_unit_test(without_namespaces_it_gets_no_socket_or_does_not_run),
          cmocka_unit_test(no_right_is_handed_on),
          cmocka_unit_test(limits_are_raised_as_far_as_allowed),
          cmocka_unit_test(nothing_odd_is_handed_on), cmocka_unit_test(all_files_are_closed))
