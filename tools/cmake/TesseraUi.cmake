# The web UI: the files of src/ui, embedded in the library of the API by a small program.
add_executable(embed-ui ${CMAKE_SOURCE_DIR}/tools/embed-ui.c)
target_link_libraries(embed-ui PRIVATE PkgConfig::PACKERS)
target_include_directories(embed-ui PRIVATE ${CMAKE_SOURCE_DIR}/include)
file(GLOB ui_files CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/src/ui/*)
list(FILTER ui_files EXCLUDE REGEX "/package[.]json$") # it only tells Node.js that the scripts are modules
set(ui_source ${CMAKE_BINARY_DIR}/ui_files.c)
add_custom_command(OUTPUT ${ui_source} COMMAND embed-ui ${ui_source} ${ui_files} DEPENDS embed-ui ${ui_files} VERBATIM)
target_sources(tsr_api PRIVATE ${ui_source})
