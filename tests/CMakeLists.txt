# Unit tests: tests/unit/<folder>/test_<file>.c is one cmocka program, linked to that folder's library
# and those on its left. tests/lib holds helpers for all of them. Most tests of the upper folders run everything in one
# thread, on a virtual clock.
#
#   label        tests                                                  the target that builds just these
#   unit         all of them                                            <folder>_tests, for each folder
#   threads      those that run in several threads                      threaded_tests
#   unsanitized  those that check more in a build without a sanitizer   unsanitized_tests
find_library(CMOCKA_LIBRARY cmocka REQUIRED)
# With the sanitizers, most of a link would go into the relocations of a position-independent program.
add_link_options(${TSR_TEST_LINKER} -no-pie)

file(GLOB lib_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/lib/*.c)
if(lib_sources)
    add_library(tsr_test STATIC ${lib_sources})
    target_include_directories(tsr_test PUBLIC ${CMAKE_CURRENT_SOURCE_DIR}/lib)
    target_link_libraries(tsr_test PUBLIC tessera_flags tsr_archive ${CMOCKA_LIBRARY})
    if(TSR_FUZZ) # only GCC defines this, and without it lib/heap.c would replace the sanitizer's malloc
        target_compile_definitions(tsr_test PRIVATE __SANITIZE_ADDRESS__)
    endif()
endif()

# Optimizing a test takes longer than it saves, and without it all builds give the same warnings.
set(TSR_TEST_OPTIONS -O0 -U_FORTIFY_SOURCE)
# Half of a test's link time goes into copying the debug information of the libraries. A failed check names its line without it, and
# the preset dev keeps it for a debugger.
set(TSR_TEST_LINK_OPTIONS)
if(CMAKE_BUILD_TYPE STREQUAL Release)
    list(APPEND TSR_TEST_OPTIONS -g0)
    set(TSR_TEST_LINK_OPTIONS LINKER:--strip-debug)
endif()

# A fixture is a header in tests/unit. If it has a source of the same name, that is compiled once.
file(GLOB fixtures CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR}/unit ${CMAKE_CURRENT_SOURCE_DIR}/unit/*/*.c)
list(FILTER fixtures EXCLUDE REGEX "/test_[^/]*$")
foreach(source IN LISTS fixtures)
    string(REGEX REPLACE "(.*)/(.*)[.]c" "fixture_\\1_\\2" name ${source})
    add_library(${name} OBJECT unit/${source})
    target_include_directories(${name} PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/lib ${CMAKE_SOURCE_DIR}/src)
    target_link_libraries(${name} PRIVATE tessera_flags)
    set_source_files_properties(unit/${source} PROPERTIES COMPILE_OPTIONS "${TSR_TEST_OPTIONS}")
endforeach()

# link_fixtures(target source): links the fixtures that the source includes, directly or through others. Many of them replace functions
# of the product, so no test may get one that it has not asked for.
function(link_fixtures target source)
    set(unread ${source})
    set(known)
    while(unread)
        list(POP_FRONT unread path)
        get_filename_component(folder ${path} DIRECTORY)
        file(STRINGS ${path} includes REGEX "^#include \"([.][.]/[^\"]*|[^/\"]*)\"")
        foreach(line IN LISTS includes)
            string(REGEX MATCH "\"([^\"]*)\"" quoted "${line}")
            get_filename_component(header ${CMAKE_MATCH_1} ABSOLUTE BASE_DIR ${folder})
            if(EXISTS ${header} AND NOT header IN_LIST known)
                list(APPEND known ${header})
                list(APPEND unread ${header})
                string(REGEX REPLACE ".*/([^/]*)/([^/]*)[.]h$" "fixture_\\1_\\2" name ${header})
                if(TARGET ${name})
                    target_sources(${target} PRIVATE $<TARGET_OBJECTS:${name}>)
                endif()
            endif()
        endforeach()
    endwhile()
endfunction()

# A test that hangs ends then. A sanitizer or a busy machine makes a program some ten times slower.
set(TSR_TEST_SECONDS 600)
if(TSR_SANITIZE)
    set(TSR_TEST_SECONDS 2400) # both together
endif()

set(TSR_THREADED_LAYERS sys http archive)
add_custom_target(threaded_tests)

# A sanitizer has its own heap, which cannot be made to fail or be measured, and long loops skip cases under it.
set(TSR_UNSANITIZED "heap_fail|heap_can_fail|mallinfo|test_stride|__SANITIZE_")
add_custom_target(unsanitized_tests)

foreach(layer IN LISTS TSR_LAYERS ITEMS client agents cli daemon)
    file(GLOB tests CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/unit/${layer}/test_*.c)
    add_custom_target(${layer}_tests)
    foreach(source IN LISTS tests)
        get_filename_component(stem ${source} NAME_WE)
        set(name unit_${layer}_${stem})
        add_executable(${name} ${source})
        add_dependencies(${layer}_tests ${name})
        target_include_directories(${name} PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/lib ${CMAKE_SOURCE_DIR}/src)
        target_include_directories(${name} SYSTEM PRIVATE ${TSR_HEADERS_${layer}})
        if(TARGET tsr_test) # before the layers, which it may use
            target_link_libraries(${name} PRIVATE tsr_test)
        endif()
        target_link_libraries(${name} PRIVATE tessera_flags tsr_${layer} ${CMOCKA_LIBRARY})
        link_fixtures(${name} ${source})
        target_link_options(${name} PRIVATE ${TSR_TEST_LINK_OPTIONS})
        set_source_files_properties(${source} PROPERTIES COMPILE_OPTIONS "${TSR_TEST_OPTIONS}")
        set(labels unit)
        file(STRINGS ${source} threads REGEX "(pthread_create|thread_pool_new|writer_start)\\(" LIMIT_COUNT 1)
        if(layer STREQUAL cluster) # plans for a million images take minutes there
            set(threads)
        endif()
        if(threads OR layer IN_LIST TSR_THREADED_LAYERS)
            list(APPEND labels threads)
            add_dependencies(threaded_tests ${name})
        endif()
        file(STRINGS ${source} unsanitized REGEX ${TSR_UNSANITIZED} LIMIT_COUNT 1)
        if(unsanitized)
            list(APPEND labels unsanitized)
            add_dependencies(unsanitized_tests ${name})
        endif()
        add_test(NAME ${layer}/${stem} COMMAND ${name})
        set_tests_properties(${layer}/${stem} PROPERTIES TIMEOUT ${TSR_TEST_SECONDS} LABELS "${labels}"
            ENVIRONMENT "TSR_SOURCE_DIR=${CMAKE_SOURCE_DIR}")
    endforeach()
endforeach()

# Replicas are read, fetched and written without consensus and meta. This test links neither, and gets every object of
# both libraries whether it calls it or not, so a single use of a higher layer fails to link.
target_link_options(unit_replica_test_threads PRIVATE
    "LINKER:--whole-archive,$<TARGET_FILE:tsr_replica>,$<TARGET_FILE:tsr_chunk>,--no-whole-archive")

# This test covers the memory pools of all layers.
target_link_libraries(unit_base_test_poison PRIVATE tsr_image)

# These tests of engines also call their commands.
target_link_libraries(unit_agents_test_backup_prune PRIVATE tsr_cli)
target_link_libraries(unit_agents_test_volume_sync PRIVATE tsr_cli)

# unit/agents/volume_world.h plays what is outside of `tessera volume`.
foreach(played http_client_call clouds_find connection_try_checked cli_connect_socket disk_host_await_report volume_settings_load
        records_prepare fs_read_file fs_write_file unlink geteuid time sleep usleep nanosleep)
    target_link_options(unit_agents_test_volume_sync PRIVATE "LINKER:--wrap=${played}")
endforeach()

# For the scenarios: what a newer version would leave in a log.
add_executable(append_entry scenario/lib/programs/append_entry.c)
target_include_directories(append_entry PRIVATE ${CMAKE_SOURCE_DIR}/src)
target_link_libraries(append_entry PRIVATE tessera_flags tsr_consensus)
# What a host would answer under given files of rules.
add_executable(ask_rules scenario/lib/programs/ask_rules.c)
target_link_libraries(ask_rules PRIVATE tessera_flags tsr_identity)
add_custom_target(scenario_programs DEPENDS append_entry ask_rules)

foreach(extra sim fuzz bench power)
    if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${extra}/CMakeLists.txt)
        add_subdirectory(${extra})
    endif()
endforeach()

add_custom_target(sim_tests DEPENDS sim storm)
add_custom_target(power_tests DEPENDS power power_index power_nights)
add_custom_target(fuzz_tests)
add_dependencies(fuzz_tests fuzz_targets)

# A seed that has failed once stays in the gate.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS sim/failed_seeds.txt)
file(STRINGS sim/failed_seeds.txt failed_runs REGEX "^--")
foreach(run IN LISTS failed_runs)
    string(REGEX REPLACE "[^a-z0-9]+" "_" name "failed ${run}")
    separate_arguments(run)
    add_test(NAME sim/${name} COMMAND sim ${run})
    set_tests_properties(sim/${name} PROPERTIES LABELS "sim;release-only")
endforeach()

# The checks that guard the tree are tested too.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME tools/check_layers_can_fail
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_SOURCE_DIR}/tools/check_layers --self-test)
set_tests_properties(tools/check_layers_can_fail PROPERTIES LABELS tools)
add_test(NAME tools/mutants_can_build COMMAND ${Python3_EXECUTABLE} ${CMAKE_SOURCE_DIR}/tools/mutants --self-test)
set_tests_properties(tools/mutants_can_build PROPERTIES LABELS tools)

# The scenarios of the main job, which need the stock clients. tools/test starts them through their own runner instead.
if(NOT TSR_SANITIZE AND NOT TSR_FUZZ)
    set(runner ${CMAKE_CURRENT_SOURCE_DIR}/scenario/run)
    file(STRINGS ${runner} main_line REGEX "^MAIN = ")
    string(REGEX MATCHALL "[a-z_]+" main_scenarios "${main_line}")
    foreach(name IN LISTS main_scenarios)
        add_test(NAME scenario/${name} COMMAND ${Python3_EXECUTABLE} ${runner} ${name})
        set_tests_properties(scenario/${name} PROPERTIES LABELS scenario RUN_SERIAL ON
            ENVIRONMENT "TESSERA_BIN=${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")
    endforeach()
endif()
