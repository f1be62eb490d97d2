/* Where the programs find the operator's files. The units name the folder that the build was
 * configured with, which is /usr/local/etc/tessera with CMake's default prefix, or DIR/etc/tessera
 * after `cmake --install --prefix DIR`. Releases before 0.7.0 looked only in /etc/tessera, so a
 * file that is there still comes first. Thread: any. */
#ifndef TESSERA_MODEL_INSTALLED_H
#define TESSERA_MODEL_INSTALLED_H

enum installed_file {
    INSTALLED_HOST_SETTINGS,
    INSTALLED_CACHE_SETTINGS,
    INSTALLED_VOLUME_SETTINGS,
    INSTALLED_MIRROR_CLOUDS,
    INSTALLED_BACKUP_SETTINGS,
    INSTALLED_BACKUP_SAMPLE,
};

/* The path that a program reads. If the file is in neither folder, it is that of the units. */
const char *installed_path(enum installed_file file);
/* The path that systemd's units read, whether the file exists or not. */
const char *installed_unit_path(enum installed_file file);

#endif
