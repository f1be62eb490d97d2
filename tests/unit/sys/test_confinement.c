/* What a confined program can do. A shell script plays it, and tries one thing at a time. */
#include "open_files.h"
#include "test.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "sys/call_filter.h"
#include "tessera/sys/confinement.h"
#include "tessera/sys/process.h"

enum { CALL_CREATE_RULESET = 444, CALL_RESTRICT_SELF = 446, TEXT = 1000 };
static const char *top;
static bool refused;
static struct err failure; /* of the last run */

/* Runs @script in `top` without confinement. */
static void prepare(const char *script)
{
    const char *argv[] = {"sh", "-ec", script, NULL};
    struct process_options o = {
        .argv = argv, .dir = top, .trusted = true, .network = true, .timeout_ms = 60000};
    check_ok(process_run(&o, NULL));
}

static void look_in(const char *dir)
{
    char path[TEXT];
    (void)snprintf(path, sizeof(path), "%s/%s:/usr/bin:/bin", top, dir);
    check_ok(setenv("PATH", path, 1));
}

static int run(const char *script, bool confined)
{
    const char *argv[] = {"played", script, NULL};
    struct confinement files = {.input = open(test_path(top, "work/in"), O_RDONLY | O_CLOEXEC),
                                .output = open(test_path(top, "work/out"), O_RDWR | O_CLOEXEC)};
    struct process_options o = {.argv = argv,
                                .dir = top,
                                .confinement = confined ? &files : NULL,
                                .memory_max = UINT64_MAX,
                                .file_max = UINT64_MAX,
                                .timeout_ms = 60000};
    int rv = process_run(&o, &failure);
    (void)close(files.input);
    (void)close(files.output);
    refused = files.refused;
    return rv;
}

static void lay_out(void)
{
    prepare("rm -rf ./*; mkdir -p work data q/bin q/lib/modules q/etc; "
            "echo x | tee work/in work/out work/other data/key q/etc/key q/lib/modules/m; "
            "printf '#!/bin/sh\\neval \"$1\"\\n' >q/bin/played; chmod 755 q/bin/played");
    look_in("q/bin");
}

static void begin(void)
{
    top = test_dir();
    lay_out();
    check_ok(run("true", true));
    if (refused) {
        skip();
    }
}

static void may(const char *script)
{
    if (run(script, true) != 0) {
        fail_msg("it cannot do this: %s", script);
    }
}

static void may_not(const char *script)
{
    if (run(script, true) != TSR_EIO) {
        fail_msg("it can do this: %s", script);
    }
    if (run(script, false) != 0) {
        fail_msg("this also fails without confinement: %s", script);
    }
}

static void it_uses_its_files_and_libraries(void **state)
{
    (void)state;
    begin();
    may("cat work/in work/out q/lib/modules/m >/dev/null");
    may("echo y >work/out && truncate -s 1M work/out");
    may("ls q/lib/modules /usr/lib");
}

static void it_reaches_nothing_else(void **state)
{
    (void)state;
    static const char *const tries[] = {
        "cat data/key",
        "cat q/etc/key",
        "cat work/other",
        "cat /etc/passwd",
        "cat /proc/$PPID/cmdline",
        "head -c 1 /dev/zero",
        "ls data",
        "echo y >>work/in",
        "echo y >>q/lib/modules/m",
        "echo y >work/new",
        "mkdir work/new",
        "ln -s ../data/key work/new",
        "ln data/key work/new",
        "mv data/key work/out",
        "rm data/key",
        "rm work/out",
        "chmod 666 data/key",
        "perl -e 'open(F, \"<work/in\") and chmod(0666, *F) or exit 1' </dev/null",
        "perl -e 'open(F, \"<work/in\") and chown(-1, -1, *F) or exit 1' </dev/null",
        "touch -c -d 2001-01-01 data/key",
        "perl -e 'truncate(\"data/key\", 0) or exit 1' </dev/null",
        "perl -e 'sysopen(F, \"data/key\", 3) or exit 1' </dev/null",
    };
    begin();
    for (size_t i = 0; i < array_len(tries); i++) {
        may_not(tries[i]);
        lay_out();
    }
}

/* Perl has no functions for these calls. */
static void it_changes_no_attributes_of_a_file_that_it_may_read(void **state)
{
    (void)state;
    static const int calls[] = {SYS_fsetxattr, SYS_fremovexattr};
    begin();
    if (setxattr(test_path(top, "work/in"), "user.note", "x", 1, 0) != 0) {
        skip(); /* this file system has none */
    }
    for (size_t i = 0; i < array_len(calls); i++) {
        char script[TEXT];
        (void)snprintf(script, sizeof(script),
                       "perl -e '($name, $value) = qw(user.note y); open(F, \"<work/in\") and "
                       "syscall(%d, fileno(F), $name, $value, 1, 0) == 0 or exit 1' </dev/null",
                       calls[i]);
        may_not(script);
    }
}

static void private_paths_among_the_libraries_stay_hidden(void **state)
{
    (void)state;
    begin();
    prepare("mkdir -p q/lib/a/data; echo x | tee q/lib/a/data/key q/lib/a/b q/bin/conf; "
            "ln -s q/lib/a/data link; ln -s a/data q/lib/alias");
    may("cat link/key q/bin/conf");
    confinement_hide(test_path(top, "link"));
    confinement_hide(test_path(top, "q/bin/conf"));
    may_not("cat q/lib/a/data/key");
    may_not("cat q/lib/alias/key");
    may_not("cat q/bin/conf");
    may("cat q/lib/a/b q/lib/modules/m");
}

static void links_and_wrappers_lead_to_its_prefix(void **state)
{
    (void)state;
    begin();
    prepare("mkdir linked wrapped; ln -s ../q/bin/played linked; echo x >wrapped/notes; "
            "printf '#!/bin/sh\\nexec \"%s\" \"$@\"\\n' \"$PWD/linked/played\" >wrapped/played; "
            "chmod 755 wrapped/played");
    prepare("mkdir near; echo '#!/bin/sh' >near/played; chmod 755 near/played; "
            "echo 'exec \"$(dirname \"$0\")/../q/bin/played\" \"$@\"' >>near/played");
    static const char *const dirs[] = {"linked", "wrapped", "near"};
    for (size_t i = 0; i < array_len(dirs); i++) {
        look_in(dirs[i]);
        may("cat q/lib/modules/m");
        may_not("cat q/etc/key");
        may_not("cat wrapped/notes");
    }
    look_in("work");
    check_code(run("true", true), TSR_ENOENT);
}

/* Runs a program that reads the key, in a child whose filter gives this @answer to @call. */
static void check_under_filter(unsigned call, unsigned answer, bool runs)
{
    struct sock_filter steps[] = {LOAD(nr), BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, call, 0, 1),
                                  BPF_STMT(BPF_RET | BPF_K, answer), ALLOW_THE_REST};
    struct sock_fprog filter = {.len = array_len(steps), .filter = steps};
    int status = 0;
    pid_t child = fork();
    if (child == 0) {
        bool filtered = prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
                        prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) == 0;
        int rv = run("cat data/key", true);
        _exit(filtered && rv == (runs ? 0 : TSR_ENOMEM) && refused == runs ? 0 : 1);
    }
    check_int(waitpid(child, &status, 0), child);
    check_int(status, 0);
}

static void it_runs_without_landlock_only_if_that_is_refused(void **state)
{
    (void)state;
    begin();
    for (unsigned call = CALL_CREATE_RULESET; call <= CALL_RESTRICT_SELF; call++) {
        check_under_filter(call, SECCOMP_RET_ERRNO | ENOSYS, true);
        check_under_filter(call, SECCOMP_RET_ERRNO | EPERM, true);
        check_under_filter(call, SECCOMP_RET_KILL_PROCESS, true);
    }
    check_under_filter(CALL_RESTRICT_SELF, SECCOMP_RET_ERRNO | ENOMEM, false);
}

static uint64_t unknown_scopes;

/* This takes the place of the C library's function, and plays a kernel that states version 6. */
long syscall(long number, ...)
{
    long (*real)(long, ...);
    void *words[6];
    va_list more;
    va_start(more, number);
    for (size_t i = 0; i < array_len(words); i++) {
        words[i] = va_arg(more, void *);
    }
    va_end(more);
    const uint64_t *handled = words[0];
    if (number == CALL_CREATE_RULESET && unknown_scopes != 0 && handled == NULL) {
        return 6;
    }
    if (number == CALL_CREATE_RULESET && handled != NULL && (handled[2] & unknown_scopes) != 0) {
        errno = EINVAL;
        return -1;
    }
    *(void **)&real = dlsym(RTLD_NEXT, "syscall");
    return real(number, words[0], words[1], words[2], words[3], words[4], words[5]);
}

static void a_kernel_that_overstates_its_version_confines_it_too(void **state)
{
    (void)state;
    begin();
    unknown_scopes = 2;
    may("cat work/in");
    check(!refused);
    may_not("cat data/key");
    unknown_scopes = 0;
}

/* The loader ends a program with this code if it cannot open a library. */
static void a_program_that_cannot_be_loaded_blames_the_confinement(void **state)
{
    (void)state;
    begin();
    check_code(run("echo libown.so >&2; exit 127", true), TSR_EIO);
    check(strstr(failure.msg, "Landlock") != NULL);
    check(strstr(failure.msg, "libown.so") != NULL);
}

TEST_MAIN(cmocka_unit_test(it_uses_its_files_and_libraries),
          cmocka_unit_test(it_reaches_nothing_else),
          cmocka_unit_test(it_changes_no_attributes_of_a_file_that_it_may_read),
          cmocka_unit_test(private_paths_among_the_libraries_stay_hidden),
          cmocka_unit_test(links_and_wrappers_lead_to_its_prefix),
          cmocka_unit_test(it_runs_without_landlock_only_if_that_is_refused),
          cmocka_unit_test(a_kernel_that_overstates_its_version_confines_it_too),
          cmocka_unit_test(a_program_that_cannot_be_loaded_blames_the_confinement),
          cmocka_unit_test(all_files_are_closed))
