# The simulator (docs/internals/simulation.md): whole hosts in one thread, from one seed. tools/sim runs it.
file(GLOB sim_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.c)
add_executable(sim ${sim_sources})
target_include_directories(sim PRIVATE ${CMAKE_CURRENT_SOURCE_DIR} ${CMAKE_SOURCE_DIR}/src)
target_link_libraries(sim PRIVATE tsr_test tessera_flags tsr_host)
target_link_options(sim PRIVATE "LINKER:--wrap=json_loadb") # shortcut_json.c
target_link_options(sim PRIVATE "LINKER:--wrap=fs_fd,--wrap=fs_close,--wrap=file_cache_has,--wrap=file_cache_forget") # descriptors.c
set_source_files_properties(guarantees.c PROPERTIES COMPILE_DEFINITIONS SIM_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
# reactions.c listens in on the first of these, and visits.c and ports.c answer the others for each host.
foreach(wrapped move_choice_next transfers_list transfers_progress transfers_answered_within arrivals_ages)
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

# The tests with the label sim are the gate, except those that are also long. The default tier runs first-seeds.
function(sim_test name labels)
    add_test(NAME sim/${name} COMMAND sim ${ARGN} --jobs ${sim_jobs} --keep-going)
    set(all_labels sim release-only ${labels})
    set_tests_properties(sim/${name} PROPERTIES TIMEOUT ${sim_seconds} PROCESSORS ${sim_jobs} LABELS "${all_labels}")
endfunction()

sim_test(first first-seeds --seeds 1..24 --all-count)
sim_test(stories first-seeds --story all --seeds 1..80)
sim_test(short "" --seeds 25..64 --all-count)
sim_test(pair "" --pair --seeds 1..12)
sim_test(witness "" --witness --seeds 65..76)
sim_test(outages "" --story outage/,move/,start/,promise/witness/other/api-in/data-both --all-reactions)
# All ports in the same directions, and all but that of consensus, so that two hosts keep their quorum.
set(firewalls api-in/data-in/consensus-in api-out/data-out/consensus-out api-both/data-both/consensus-both
              api-in/data-in/consensus-open api-out/data-out/consensus-open api-open/data-both/consensus-open)
list(JOIN firewalls , firewalls)
sim_test(promise "" --story ${firewalls})
sim_test(probes "" --story probe/)
sim_test(stalls "" --story keeps-2000-2500,keeps-3000-3000,loses-2500,/move-,/drain-,/stop-)
sim_test(timing "" --story timing/)
sim_test(same_seed_same_run "" --seeds 1..6 --twice --ms 2000)
sim_test(every_firewall long --story promise/)
sim_test(every_stall long --story stall/)
sim_test(every_choice long --seeds 65..600 --all-count --all-kinds --all-pairs)
sim_test(more_seeds_twice long --seeds 7..20 --twice --ms 2000)

# Sanitized builds run only these.
add_test(NAME sim/few COMMAND sim --seeds 1..3 --ms 3000)
add_test(NAME sim/few_pair COMMAND sim --pair --seeds 2..2 --ms 3000)
set_tests_properties(sim/few sim/few_pair PROPERTIES TIMEOUT ${sim_seconds} LABELS sim)

# The ceilings of the excuses.
add_executable(sim_excuses self/test_excuses.c excuses.c)
target_include_directories(sim_excuses PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(sim_excuses PRIVATE tsr_test tessera_flags)
add_dependencies(sim sim_excuses)
add_test(NAME sim/excuses COMMAND sim_excuses)
set_tests_properties(sim/excuses PROPERTIES LABELS "sim;first-seeds")

# Boot storms: the caches' real scheduling and the real tracker, over simulated links.
add_executable(storm storm/main.c storm/world.c storm/net.c)
target_link_libraries(storm PRIVATE tsr_test tessera_flags tsr_cache)
add_test(NAME sim/storm_faults COMMAND storm faults)
set_tests_properties(sim/storm_faults PROPERTIES TIMEOUT ${sim_seconds} LABELS sim)
add_test(NAME sim/storm_200 COMMAND storm 200)
set_tests_properties(sim/storm_200 PROPERTIES TIMEOUT ${sim_seconds} LABELS "sim;release-only")
