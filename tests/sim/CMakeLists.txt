# The simulator (docs/internals/simulation.md): whole hosts in one thread, from one seed. tools/sim runs it.
file(GLOB sim_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.c)
add_executable(sim ${sim_sources})
target_include_directories(sim PRIVATE ${CMAKE_CURRENT_SOURCE_DIR} ${CMAKE_SOURCE_DIR}/src)
target_link_libraries(sim PRIVATE tsr_test tessera_flags tsr_host)
target_link_options(sim PRIVATE "LINKER:--wrap=json_loadb") # shortcut_json.c
target_link_options(sim PRIVATE "LINKER:--wrap=fs_fd,--wrap=fs_close") # descriptors.c
set_source_files_properties(guarantees.c PROPERTIES COMPILE_DEFINITIONS SIM_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
# reactions.c listens in on the first of these, and visits.c answers the others for each host.
foreach(wrapped move_choice_next transfers_list transfers_progress transfers_answered_within)
    target_link_options(sim PRIVATE "LINKER:--wrap=${wrapped}")
endforeach()

# A busy machine must not reach this limit. The simulator itself limits the processor time of each seed.
set(sim_seconds 3600)
include(ProcessorCount)
ProcessorCount(sim_jobs)
if(sim_jobs LESS 2)
    set(sim_jobs 2)
elseif(sim_jobs GREATER 16)
    set(sim_jobs 16)
endif()

# Each seed must count, that is, have enough operations and faults. The default tier runs the tests with the label first-seeds, CI runs
# all 300 seeds, and sanitized builds run a few.
add_test(NAME sim/first COMMAND sim --seeds 1..40 --jobs ${sim_jobs} --all-count)
set_tests_properties(sim/first PROPERTIES TIMEOUT ${sim_seconds} PROCESSORS ${sim_jobs} LABELS "sim;first-seeds;release-only")
add_test(NAME sim/short COMMAND sim --seeds 41..300 --jobs ${sim_jobs} --all-count)
set_tests_properties(sim/short PROPERTIES TIMEOUT ${sim_seconds} PROCESSORS ${sim_jobs} LABELS "sim;release-only")
add_test(NAME sim/pair COMMAND sim --pair --seeds 1..20)
set_tests_properties(sim/pair PROPERTIES TIMEOUT ${sim_seconds} LABELS "sim;first-seeds;release-only")
add_test(NAME sim/stories COMMAND sim --story all --seeds 1..80)
set_tests_properties(sim/stories PROPERTIES TIMEOUT ${sim_seconds} LABELS "sim;first-seeds;release-only")
add_test(NAME sim/outages COMMAND sim --story outage/,move/,start/ --jobs ${sim_jobs} --all-reactions)
set_tests_properties(sim/outages PROPERTIES TIMEOUT ${sim_seconds} PROCESSORS ${sim_jobs} LABELS "sim;release-only")
add_test(NAME sim/few_pair COMMAND sim --pair --seeds 2..2 --ms 3000)
set_tests_properties(sim/few_pair PROPERTIES TIMEOUT ${sim_seconds} LABELS sim)
add_test(NAME sim/same_seed_same_run COMMAND sim --seeds 1..20 --twice --ms 2000)
set_tests_properties(sim/same_seed_same_run PROPERTIES TIMEOUT ${sim_seconds} LABELS "sim;release-only")
add_test(NAME sim/few COMMAND sim --seeds 1..3 --ms 3000)
set_tests_properties(sim/few PROPERTIES TIMEOUT ${sim_seconds} LABELS sim)

# Boot storms: the caches' real scheduling and the real tracker, over simulated links.
add_executable(storm storm/main.c storm/world.c storm/net.c)
target_link_libraries(storm PRIVATE tsr_test tessera_flags tsr_cache)
add_test(NAME sim/storm_faults COMMAND storm faults)
set_tests_properties(sim/storm_faults PROPERTIES TIMEOUT ${sim_seconds} LABELS sim)
add_test(NAME sim/storm_200 COMMAND storm 200)
set_tests_properties(sim/storm_200 PROPERTIES TIMEOUT ${sim_seconds} LABELS "sim;release-only")
