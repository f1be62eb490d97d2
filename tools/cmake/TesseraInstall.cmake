# What `cmake --install` puts where. This is also the only list of the packages' files: component NAME becomes
# the package tessera-NAME in every format (tools/package).
include(GNUInstallDirs)
find_package(Python3 REQUIRED COMPONENTS Interpreter)

# The programs look for their settings where the units do.
set_property(SOURCE src/model/installed.c PROPERTY COMPILE_DEFINITIONS TSR_SYSCONFDIR="${CMAKE_INSTALL_FULL_SYSCONFDIR}"
    TSR_DATADIR="${CMAKE_INSTALL_FULL_DATADIR}" TSR_PREFIX="${CMAKE_INSTALL_PREFIX}")

# Man pages and completion say what the programs say of themselves.
set(TSR_MANUAL ${CMAKE_BINARY_DIR}/manual)
set(manual_files tessera.1 tesserad.8 tesserad.conf.5 tesserad.conf tessera.bash _tessera)
list(TRANSFORM manual_files PREPEND ${TSR_MANUAL}/)
add_custom_command(OUTPUT ${manual_files}
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_SOURCE_DIR}/tools/manual $<TARGET_FILE:tessera> $<TARGET_FILE:tesserad> ${TSR_MANUAL}
        ${CMAKE_CROSSCOMPILING_EMULATOR}
    DEPENDS tessera tesserad ${CMAKE_SOURCE_DIR}/tools/manual ${CMAKE_SOURCE_DIR}/docs/monitoring.md
    COMMENT "Writing man pages and shell completion" VERBATIM)
add_custom_target(manual ALL DEPENDS ${manual_files})

# `cmake --install --prefix` decides only then where the files go.
set(configured "set(TSR_CONFIGURED_PREFIX [==[${CMAKE_INSTALL_PREFIX}]==])\n")
foreach(folder BINDIR SBINDIR SYSCONFDIR)
    string(APPEND configured "set(TSR_${folder} [==[${CMAKE_INSTALL_${folder}}]==])\n"
        "set(TSR_FULL_${folder} [==[${CMAKE_INSTALL_FULL_${folder}}]==])\n")
endforeach()
install(CODE "${configured}" ALL_COMPONENTS)
install(SCRIPT ${CMAKE_CURRENT_LIST_DIR}/TesseraPlace.cmake ALL_COMPONENTS)

set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME doc)
install(DIRECTORY docs/ DESTINATION ${CMAKE_INSTALL_DOCDIR})
install(DIRECTORY ${TSR_MANUAL}/html DESTINATION ${CMAKE_INSTALL_DOCDIR} OPTIONAL) # tools/package builds the site

set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME client)
install(TARGETS tessera DESTINATION ${CMAKE_INSTALL_BINDIR})
if(TSR_PORTABLE) # the server's package depends on this one
    install(FILES ${TSR_NOTICES} DESTINATION ${CMAKE_INSTALL_DATADIR}/tessera)
endif()
# `tessera help` prints these pages. Minimal systems discard what a package puts into their folder for documentation.
install(DIRECTORY docs DESTINATION share/tessera FILES_MATCHING PATTERN *.md PATTERN images EXCLUDE)
install(FILES ${TSR_MANUAL}/tessera.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
install(FILES ${TSR_MANUAL}/tessera.bash DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions RENAME tessera)
install(FILES ${TSR_MANUAL}/_tessera DESTINATION ${CMAKE_INSTALL_DATADIR}/zsh/vendor-completions)

# Both services run in the same sandbox.
file(READ deploy/systemd/sandbox.conf sandbox)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS deploy/systemd/sandbox.conf)

# Installs the daemon as a service with its settings from conf/. Further arguments are further units.
function(install_daemon service settings generator)
    set(templates ${CMAKE_SOURCE_DIR}/deploy/systemd)
    install(CODE "
        set(service ${service})
        set(settings ${settings})
        file(READ \"${templates}/sandbox.conf\" sandbox)")
    install(TARGETS tesserad DESTINATION ${CMAKE_INSTALL_SBINDIR})
    install(FILES ${TSR_MANUAL}/tesserad.conf.5 DESTINATION ${CMAKE_INSTALL_MANDIR}/man5)
    install(FILES ${TSR_MANUAL}/tesserad.8 DESTINATION ${CMAKE_INSTALL_MANDIR}/man8)
    foreach(unit ${service}.service ${ARGN})
        configure_file(deploy/systemd/${unit}.in ${unit} @ONLY)
        install(FILES ${CMAKE_BINARY_DIR}/${unit} DESTINATION lib/systemd/system)
        install(CODE "tsr_place(\"${templates}/${unit}.in\" lib/systemd/system/${unit} \"\")")
    endforeach()
    configure_file(deploy/systemd/tessera-generator.in ${generator} @ONLY)
    install(PROGRAMS ${CMAKE_BINARY_DIR}/${generator} DESTINATION lib/systemd/system-generators)
    install(CODE "tsr_place(\"${templates}/tessera-generator.in\" lib/systemd/system-generators/${generator}
        \"OWNER_EXECUTE;GROUP_EXECUTE;WORLD_EXECUTE\")")
    install(FILES deploy/systemd/tesserad.sysusers DESTINATION lib/sysusers.d RENAME tessera.conf)

    # Settings that are there stay.
    install(CODE "
        set(folder \"\${CMAKE_INSTALL_FULL_SYSCONFDIR}/tessera\")
        if(NOT EXISTS \"\$ENV{DESTDIR}\${folder}/${settings}\")
            file(INSTALL \"${CMAKE_SOURCE_DIR}/conf/${settings}\" DESTINATION \"\${folder}\")
        endif()")
endfunction()

set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME server)
install_daemon(tesserad tesserad.conf tessera-generator tessera-volumes.service tessera-volumes.timer
    tessera-backup.service tessera-backup.timer tessera-backup-verify.service tessera-backup-verify.timer
    tessera-mirror.service tessera-mirror.timer tessera-ceph.service)
install(FILES deploy/systemd/tessera-ceph.sysusers DESTINATION lib/sysusers.d RENAME tessera-ceph.conf)
install(PROGRAMS deploy/os-brick-connector DESTINATION libexec/tessera)
install(FILES ${TSR_MANUAL}/tesserad.conf conf/volumes.conf conf/backup.conf deploy/prometheus/tessera.rules.yml
    DESTINATION ${CMAKE_INSTALL_DATADIR}/tessera)
install(FILES deploy/grafana/tessera.json DESTINATION ${CMAKE_INSTALL_DATADIR}/tessera/grafana)
install(CODE "file(INSTALL \"${CMAKE_SOURCE_DIR}/deploy/logrotate/tesserad\" DESTINATION \"\${CMAKE_INSTALL_FULL_SYSCONFDIR}/logrotate.d\")")
install(CODE "file(INSTALL \"${CMAKE_SOURCE_DIR}/deploy/needrestart/tessera.conf\" DESTINATION \"\${CMAKE_INSTALL_FULL_SYSCONFDIR}/needrestart/conf.d\")")
install(FILES deploy/firewalld/tessera.xml DESTINATION lib/firewalld/services)

set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME hypervisor)
install_daemon(tessera-cache cache.conf tessera-cache-generator tessera-cache.socket)
install(FILES deploy/firewalld/tessera-cache.xml DESTINATION lib/firewalld/services)
