#include "tessera/client/interrupt.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tessera/base/assert.h"
#include "tessera/base/need.h"

static const int numbers[] = {SIGINT, SIGTERM, SIGHUP};

static struct sigaction before_hold[array_len(numbers)], pipe_before_hold;
static volatile sig_atomic_t came; /* the signal, or 0 */
static const char *farewell;
static char *volatile last_result;

static void note(int number)
{
    came = number;
}

static void say(int number)
{
    if (last_result != NULL) {
        (void)!write(STDOUT_FILENO, last_result, strlen(last_result));
        (void)!write(STDOUT_FILENO, "\n", 1);
    }
    (void)!write(STDERR_FILENO, farewell, strlen(farewell));
    (void)signal(number, SIG_DFL);
    (void)raise(number);
}

/* `nohup` has SIGHUP ignored, and that counts. Shells ignore SIGINT for commands in the background,
 * which is no wish of the user. */
static void handle(void (*handler)(int), int flags)
{
    struct sigaction action = {.sa_handler = handler, .sa_flags = flags}, now;
    for (size_t i = 0; i < array_len(numbers); i++) {
        if (numbers[i] == SIGINT || sigaction(numbers[i], NULL, &now) != 0 ||
            now.sa_handler != SIG_IGN) {
            (void)sigaction(numbers[i], &action, NULL);
        }
    }
}

void interrupt_catch(void)
{
    handle(note, (int)SA_RESETHAND);
}

bool interrupt_came(void)
{
    return came != 0;
}

bool interrupt_stops(void *arg)
{
    (void)arg;
    return interrupt_came();
}

void interrupt_say(const char *hint)
{
    farewell = hint;
    handle(say, 0);
}

void interrupt_print(const char *result)
{
    char *before = last_result;
    last_result = result != NULL ? tsr_need(strdup(result)) : NULL;
    free(before);
}

void interrupt_hold(void)
{
    for (size_t i = 0; i < array_len(numbers); i++) {
        (void)sigaction(numbers[i], NULL, &before_hold[i]);
    }
    (void)sigaction(SIGPIPE, &(struct sigaction){.sa_handler = SIG_IGN}, &pipe_before_hold);
    handle(note, (int)SA_RESETHAND | SA_RESTART);
}

void interrupt_release(void)
{
    (void)sigaction(SIGPIPE, &pipe_before_hold, NULL);
    for (size_t i = 0; i < array_len(numbers); i++) {
        if (numbers[i] == came && before_hold[i].sa_handler == SIG_IGN) {
            before_hold[i].sa_handler = SIG_DFL;
        }
        (void)sigaction(numbers[i], &before_hold[i], NULL);
    }
    if (came != 0) {
        (void)raise(came);
    }
}

int interrupt_end(int code)
{
    if (code != 0 && (came == SIGTERM || came == SIGHUP)) {
        (void)signal(came, SIG_DFL);
        (void)raise(came);
    }
    return code;
}
