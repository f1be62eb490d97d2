# Links programs on Debian 12 that run on every system of docs/install.md; tools/check_floors verifies the result.
# Small libraries are linked statically, because their sonames and symbol versions differ between distributions.
# glibc, OpenSSL, libcurl and libarchive stay the system's, and get its updates.

set(TSR_NOTICES ${CMAKE_BINARY_DIR}/notices)
file(WRITE ${TSR_NOTICES} "The licences of the code that tessera and tesserad contain, as Debian records them.\n")

function(tessera_notice title path)
    file(READ ${path} text)
    file(APPEND ${TSR_NOTICES} "\n======== ${title} ========\n\n${text}")
endfunction()

# Appends the path of a static library to a list, and the notice of its Debian package to the notices.
function(tessera_static list archive package)
    find_library(path ${archive} REQUIRED NO_CACHE)
    set(${list} ${${list}} ${path} PARENT_SCOPE)
    tessera_notice(${package} ${CMAKE_SYSROOT}/usr/share/doc/${package}/copyright)
endfunction()

tessera_static(static_LIBUV libuv_a.a libuv1-dev)
tessera_static(static_JANSSON libjansson.a libjansson-dev)
tessera_static(static_YAML libyaml.a libyaml-dev)
tessera_static(static_EXPAT libexpat.a libexpat1-dev)
tessera_static(static_PCRE2 libpcre2-8.a libpcre2-dev)
tessera_static(static_PACKERS libz.a zlib1g-dev)
tessera_static(static_PACKERS liblzma.a liblzma-dev)
tessera_static(static_PACKERS libzstd.a libzstd-dev)
tessera_static(static_BZIP2 libbz2.a libbz2-dev)
tessera_static(static_LMDB liblmdb.a liblmdb-dev)
add_library(expat_random STATIC ${CMAKE_CURRENT_LIST_DIR}/expat_random.c)
target_link_libraries(expat_random PRIVATE tessera_flags)
list(APPEND static_EXPAT expat_random)
foreach(name LIBUV JANSSON YAML EXPAT PCRE2 PACKERS)
    set_property(TARGET PkgConfig::${name} PROPERTY INTERFACE_LINK_LIBRARIES ${static_${name}})
endforeach()
set(BZIP2_LIBRARY ${static_BZIP2})
set(LMDB_LIBRARY ${static_LMDB})

tessera_notice(libraft-dev ${RAFT_HEADERS}/../share/doc/libraft-dev/copyright)
tessera_notice(node-llhttp ${CMAKE_SYSROOT}/usr/share/doc/node-llhttp/copyright)
tessera_notice(lit-html ${CMAKE_SOURCE_DIR}/src/ui/lit-html.LICENSE)
foreach(licence LGPL-3 GPL-3) # libraft's notice refers to files that only Debian and Ubuntu have
    tessera_notice(${licence} /usr/share/common-licenses/${licence})
endforeach()

# The system's libcurl and libarchive must call the system's zlib, zstd and expat, and not our copies.
target_link_options(tessera_flags INTERFACE -Wl,--exclude-libs,ALL -Wl,--as-needed)

# Debian's libcurl gives its symbols the version CURL_OPENSSL_4, and Rocky's gives them none. A program that asks for no
# version runs with both. So the linker sees a library that has only libcurl's names; it is never installed or loaded.
execute_process(COMMAND ${CMAKE_NM} --dynamic --defined-only ${CURL_LINK_LIBRARIES}
    OUTPUT_VARIABLE symbols COMMAND_ERROR_IS_FATAL ANY)
string(REGEX MATCHALL "curl_[a-z0-9_]+" functions "${symbols}")
list(TRANSFORM functions REPLACE ".+" "void \\0(void) {}\n")
list(JOIN functions "" source)
file(CONFIGURE OUTPUT curl_names.c CONTENT "${source}")
add_library(curl_names SHARED ${CMAKE_BINARY_DIR}/curl_names.c)
set_target_properties(curl_names PROPERTIES OUTPUT_NAME curl SOVERSION 4 LIBRARY_OUTPUT_DIRECTORY curl_names)
set_property(TARGET PkgConfig::CURL PROPERTY INTERFACE_LINK_LIBRARIES curl_names)
set(CMAKE_SKIP_RPATH ON)
