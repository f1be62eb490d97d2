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

# The check of a chunk index through power cuts (index.c).
add_executable(power_index index.c disk.c)
target_include_directories(power_index PRIVATE ${CMAKE_SOURCE_DIR}/src)
target_link_libraries(power_index PRIVATE tsr_test tessera_flags tsr_chunk)
link_fixtures(power_index ${CMAKE_CURRENT_SOURCE_DIR}/index.c)
set_target_properties(power_index PROPERTIES ENABLE_EXPORTS ON)
add_test(NAME power/index COMMAND power_index)
set_tests_properties(power/index PROPERTIES TIMEOUT 600 LABELS "unit;unsanitized")
add_dependencies(unsanitized_tests power_index)
