# Metadata stores through random kills and power cuts (main.c). `tools/test --long` runs it for a quarter of an hour.
add_executable(power main.c disk.c)
target_include_directories(power PRIVATE ${CMAKE_CURRENT_SOURCE_DIR} ${CMAKE_SOURCE_DIR}/src)
target_link_libraries(power PRIVATE tessera_flags tsr_sys)
set_target_properties(power PROPERTIES ENABLE_EXPORTS ON) # LMDB calls the functions of disk.c

set(TSR_POWER_SEEDS 1..120)
if(TSR_SANITIZE)
    set(TSR_POWER_SEEDS 1..15)
endif()
add_test(NAME power/short COMMAND power --seeds ${TSR_POWER_SEEDS})
set_tests_properties(power/short PROPERTIES TIMEOUT 600 LABELS "unit;unsanitized")
add_dependencies(unsanitized_tests power)

# The check of a chunk index (index.c), snapshots that share blocks (nights.c), and a start on a full disk (full_start.c), through power cuts.
add_executable(power_index index.c host.c disk.c)
add_executable(power_nights nights.c host.c disk.c)
add_executable(power_full_start full_start.c disk.c)
add_test(NAME power/index COMMAND power_index)
add_test(NAME power/nights COMMAND power_nights)
add_test(NAME power/full_start COMMAND power_full_start)
foreach(name index nights full_start)
    target_include_directories(power_${name} PRIVATE ${CMAKE_SOURCE_DIR}/src)
    target_link_libraries(power_${name} PRIVATE tsr_test tessera_flags tsr_image)
    link_fixtures(power_${name} ${CMAKE_CURRENT_SOURCE_DIR}/${name}.c)
    set_target_properties(power_${name} PROPERTIES ENABLE_EXPORTS ON)
    set_tests_properties(power/${name} PROPERTIES TIMEOUT 600 LABELS "unit;unsanitized")
    add_dependencies(unsanitized_tests power_${name})
endforeach()
