# Programs that measure; `ninja bench` builds them, the scripts beside them drive them (docs/internals/testing.md).
add_custom_target(bench)

function(bench_program name)
    add_executable(${name} EXCLUDE_FROM_ALL ${ARGN})
    target_link_libraries(${name} PRIVATE tessera_flags tsr_model)
    add_dependencies(bench ${name})
endfunction()

bench_program(bench_bare bare.c)
bench_program(bench_distance distance.c)
bench_program(bench_limits limits.c)
bench_program(bench_load load.c client.c requests.c transfer.c)

# The commit path in three processes of its own, for tests/bench/etcd.
bench_program(bench_commit commit.c commit_load.c host.c)
target_link_libraries(bench_commit PRIVATE tsr_meta tsr_consensus tsr_peer)

# A million images for a host that is stopped, and pages of them, for tests/bench/million.
bench_program(bench_fill fill.c host.c)
target_link_libraries(bench_fill PRIVATE tsr_meta tsr_consensus tsr_peer)
bench_program(bench_pages pages.c host.c)
target_link_libraries(bench_pages PRIVATE tsr_meta tsr_consensus tsr_peer)

# Listings at the usual size and at ten times it, as a ratio.
bench_program(bench_scale scale.c host.c)
target_link_libraries(bench_scale PRIVATE tsr_meta tsr_consensus tsr_peer)

# Loads etcd, for tests/bench/etcd only: it speaks HTTP/2, for which the project has no other use.
find_library(BENCH_CURL curl REQUIRED)
add_executable(bench_etcd_load EXCLUDE_FROM_ALL etcd_load.c)
target_link_libraries(bench_etcd_load PRIVATE tessera_flags ${BENCH_CURL} jansson)
add_dependencies(bench bench_etcd_load)

# A planning round over a million images.
bench_program(bench_plan plan.c)
target_include_directories(bench_plan PRIVATE ${CMAKE_SOURCE_DIR}/src)
target_link_libraries(bench_plan PRIVATE tsr_cluster)
