"""With the header that its builds get, the thread sanitizer accepts threads that share a JSON value, and reports one that uses a freed value."""
import os
import pathlib
import subprocess
import tempfile

import lib

LONG_ONLY = True  # as all runs of the thread sanitizer

PROGRAM = """
#include <jansson.h>
#include <pthread.h>
static int freed; /* relaxed, so that it orders nothing for the sanitizer */
static void *share(void *value) { for (int i = 0; i < 1000; i++) { json_auto_t *list = json_array(); json_decref(json_incref(value)); } return NULL; }
static void *late(void *value) { while (!__atomic_load_n(&freed, __ATOMIC_RELAXED)) {} return json_incref(value); }
int main(int argc, char **argv)
{
    pthread_t thread;
    json_t *value = json_string("x");
    pthread_create(&thread, NULL, argc > 1 ? late : share, value);
    share(value);
    if (argc > 1) { json_decref(value); __atomic_store_n(&freed, 1, __ATOMIC_RELAXED); }
    return pthread_join(thread, NULL);
}
"""


def main():
    results = lib.Results("thread_sanitizer")
    with tempfile.TemporaryDirectory() as folder:
        source, program = pathlib.Path(folder, "race.c"), f"{folder}/race"
        source.write_text(PROGRAM, encoding="utf-8")

        def report(options, *words):
            subprocess.run(["cc", "-Og", "-fsanitize=thread", *options, "-o", program, source, "-ljansson"], check=True)
            return subprocess.run(["setarch", "-R", program, *words], capture_output=True, text=True, timeout=60, check=False).stderr

        header = ["-include", os.path.join(lib.ROOT, "tools", "cmake", "jansson_atomic.h")]
        results.check("without the header, sharing is reported", "data race" in report([]))
        results.equal("with it, it is not", report(header), "")
        results.check("but a use after free is", "heap-use-after-free" in report(header, "late"))
    return results.close()


if __name__ == "__main__":
    raise SystemExit(main())
