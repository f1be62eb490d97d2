# Runs during `cmake --install`, which may be given another prefix than the build was configured with. Settings then go below that
# prefix too, and the units name the files there. src/model/installed.c finds them by the same rule.
#
# TesseraInstall.cmake sets TSR_CONFIGURED_PREFIX, and for each folder TSR_<FOLDER> as it was given and TSR_FULL_<FOLDER> as configured.
get_filename_component(tsr_prefix "${CMAKE_INSTALL_PREFIX}/" ABSOLUTE)
get_filename_component(tsr_configured_prefix "${TSR_CONFIGURED_PREFIX}/" ABSOLUTE)
string(COMPARE NOTEQUAL "${tsr_prefix}" "${tsr_configured_prefix}" tsr_moved)
string(REGEX REPLACE "/$" "" tsr_prefix "${tsr_prefix}")

foreach(folder BINDIR SBINDIR SYSCONFDIR)
    if(NOT tsr_moved OR IS_ABSOLUTE "${TSR_${folder}}")
        set(CMAKE_INSTALL_FULL_${folder} "${TSR_FULL_${folder}}")
    elseif(folder STREQUAL "SYSCONFDIR" AND tsr_prefix STREQUAL "/usr") # there is no /usr/etc
        set(CMAKE_INSTALL_FULL_${folder} "/${TSR_${folder}}")
    else()
        set(CMAKE_INSTALL_FULL_${folder} "${tsr_prefix}/${TSR_${folder}}")
    endif()
endforeach()

# Writes the installed file at @path below the prefix again, from its template.
function(tsr_place template path mode)
    if(tsr_moved)
        configure_file("${template}" "$ENV{DESTDIR}${tsr_prefix}/${path}" @ONLY
            FILE_PERMISSIONS OWNER_READ OWNER_WRITE GROUP_READ WORLD_READ ${mode})
    endif()
endfunction()
